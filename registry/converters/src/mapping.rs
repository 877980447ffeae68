//! Parts of the mapping that the formats share.

use std::sync::Arc;

use tidemill_connect_api::{
    DECIMAL, Field, LogicalType, Schema, SchemaKind, Value, decimal_from_text, decimal_scale, decimal_text,
};
use tidemill_schemas::limits::{Budget, MAX_DEPTH, MAX_VALUES, too_deep};
use tidemill_schemas::{InvalidData, InvalidSchema, Json};

use crate::Options;

/// The parameter with the precision of a decimal.
pub const DECIMAL_PRECISION: &str = "connect.decimal.precision";
/// The parameter with the number of a Protobuf field.
pub const FIELD_NUMBER: &str = "io.confluent.connect.protobuf.Tag";
/// The parameter with the aliases of an Avro field, one on each line; see [`Options::lists_aliases`].
pub const ALIASES: &str = "tidemill.avro.aliases";
/// The names of the structs that stand for unions. Protobuf's is followed by the name of the oneof.
pub(crate) const AVRO_UNION: &str = "io.confluent.connect.avro.Union";
pub(crate) const JSON_UNION: &str = "io.confluent.connect.json.OneOf";
pub(crate) const PROTOBUF_UNION: &str = "io.confluent.connect.protobuf.Union.";
/// The number of types in an imported schema, in which each use of a named type counts.
const MAX_TYPES: usize = 100_000;
/// The size of the names, descriptions and parameters of those types.
const MAX_TEXT_MEBIBYTES: usize = 128;

/// Returns whether a struct stands for a union, of whose fields one is set.
#[must_use]
pub fn is_union(schema: &Schema) -> bool {
    schema
        .name
        .as_deref()
        .is_some_and(|name| [AVRO_UNION, JSON_UNION].contains(&name) || name.starts_with(PROTOBUF_UNION))
}

/// Returns the schema of a value that has no Connect type and is carried as JSON text.
pub(crate) fn json_text() -> Schema {
    Schema::new(SchemaKind::String).named(LogicalType::Json.name()).optional()
}

/// Parses the text of a [`json_text`] value.
pub(crate) fn parse_json(text: &str) -> Result<Json, InvalidData> {
    Json::parse(text.as_bytes()).map_err(|error| InvalidData::new(format!("invalid JSON: {error}")))
}

/// Bounds the import of a schema, and detects recursion.
pub(crate) struct Expansion<T> {
    /// The named types that enclose the current one.
    pub(crate) open: Vec<T>,
    /// The values that the defaults of all types may still expand to.
    pub(crate) defaults: Budget,
    types: usize,
    text_bytes: usize,
}

impl<T> Expansion<T> {
    pub(crate) fn new() -> Self {
        Self { open: Vec::new(), defaults: Budget::new(0), types: 0, text_bytes: 0 }
    }

    /// Accounts for one more type.
    pub(crate) fn count(&mut self) -> Result<(), InvalidSchema> {
        self.types += 1;
        match (self.types > MAX_TYPES, self.open.len() > MAX_DEPTH) {
            (true, _) => {
                Err(InvalidSchema::new(format!("the schema expands to more than {MAX_TYPES} types")))
            }
            (_, true) => Err(InvalidSchema::new(too_deep("schema"))),
            _ => Ok(()),
        }
    }

    /// Accounts for the text and the default of an imported type, which each use of a named type copies.
    pub(crate) fn count_content(&mut self, schema: &Schema) -> Result<(), InvalidSchema> {
        self.defaults.check().map_err(|_| {
            InvalidSchema::new(format!(
                "the defaults of the schema expand to more than {MAX_VALUES} values, or meet too many alternatives"
            ))
        })?;
        self.text_bytes += schema.parameters.len() * size_of::<[String; 2]>();
        for (name, value) in &schema.parameters {
            self.count_text(name)?;
            self.count_text(value)?;
        }
        self.count_text(schema.name.as_deref().unwrap_or_default())?;
        self.count_text(schema.doc.as_deref().unwrap_or_default())
    }

    /// Accounts for a copy of a text of the schema.
    pub(crate) fn count_text(&mut self, text: &str) -> Result<(), InvalidSchema> {
        self.count_bytes(text.len())
    }

    /// Accounts for copies of fields, which share their names and types with the originals.
    #[cfg(feature = "json-schema")]
    pub(crate) fn count_fields(&mut self, count: usize) -> Result<(), InvalidSchema> {
        self.count_bytes(count * size_of::<Field>())
    }

    fn count_bytes(&mut self, count: usize) -> Result<(), InvalidSchema> {
        self.text_bytes += count;
        if self.text_bytes > MAX_TEXT_MEBIBYTES << 20 {
            let message = format!("the schema expands to more than {MAX_TEXT_MEBIBYTES} MiB of text");
            return Err(InvalidSchema::new(message));
        }
        Ok(())
    }
}

pub(crate) fn mismatch(value: &Value, target: &str) -> InvalidData {
    InvalidData::new(format!("a {} value cannot be written as {target}", value.kind_name()))
}

/// Returns the value to write for a field, which is its default if it is null and the options do not forbid that.
pub(crate) fn or_default<'a>(value: &'a Value, schema: &'a Schema, options: &Options) -> &'a Value {
    let is_replaced = value.is_null() && !(options.ignores_defaults && schema.is_optional);
    schema.default.as_ref().filter(|_| is_replaced).unwrap_or(value)
}

/// Returns the member of a union struct that is set.
pub(crate) fn union_member<'a>(schema: &'a Schema, value: &'a Value) -> Option<(&'a Field, &'a Value)> {
    let Value::Struct(values) = value else { return None };
    schema.fields().iter().zip(values).find(|(_, value)| !value.is_null())
}

/// Returns the digits of a decimal, which is either unscaled bytes or already text.
pub(crate) fn digits(schema: &Schema, value: &Value) -> Option<String> {
    match value {
        Value::Bytes(bytes) if schema.is_named(DECIMAL) => Some(decimal_text(bytes, decimal_scale(schema))),
        Value::String(text) if schema.is_named(DECIMAL) => Some(text.to_string()),
        _ => None,
    }
}

/// Returns the unscaled bytes of a number at `scale`, unless that needs rounding.
pub(crate) fn unscaled(text: &str, scale: i32) -> Result<bytes::Bytes, InvalidData> {
    decimal_from_text(text, scale)
        .ok_or_else(|| InvalidData::new(format!("the decimal {text} does not fit the scale {scale}")))
}

/// Converts decoded digits to a value of a decimal schema.
pub(crate) fn decimal(text: &str, schema: &Schema, options: &Options) -> Result<Value, InvalidData> {
    if options.decimals_as_text {
        Ok(text.into())
    } else {
        unscaled(text, decimal_scale(schema)).map(Value::Bytes)
    }
}

/// Converts an integer to the width of a schema.
pub(crate) fn integer(number: i64, kind: &SchemaKind) -> Result<Value, InvalidData> {
    let narrowed = match kind {
        SchemaKind::Int8 => number.try_into().map(Value::Int8),
        SchemaKind::Int16 => number.try_into().map(Value::Int16),
        SchemaKind::Int32 => number.try_into().map(Value::Int32),
        _ => Ok(Value::Int64(number)),
    };
    narrowed.map_err(|_| InvalidData::new(format!("{number} is out of range for {}", kind.name())))
}

/// Returns the string members of an object, as schema parameters.
pub(crate) fn parameters_of(json: Option<&Json>) -> impl Iterator<Item = (String, String)> {
    let members = json.map_or(&[][..], Json::members).iter();
    members.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
}

/// Returns the symbols of an enum, from the parameters `<prefix>.<symbol>`, with the parameters' values.
pub(crate) fn symbols<'a>(schema: &'a Schema, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    schema.parameters.iter().filter_map(move |(name, value)| {
        Some((name.strip_prefix(prefix)?.strip_prefix('.')?, value.as_str()))
    })
}

fn scrubbed_name(name: &str) -> String {
    let valid = name.bytes().map(|byte| match byte {
        b' ' | b'-' | b'.' | b'*' | b'_' => "_".to_owned(),
        _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("_{byte:02X}"),
    });
    let prefix = if name.starts_with(|first: char| first.is_ascii_digit()) { "x" } else { "" };
    prefix.to_owned() + &valid.collect::<String>()
}

/// Replaces the characters that Avro and Protobuf forbid in the names of structs and fields (`scrub.invalid.names`).
#[must_use]
pub fn scrubbed(schema: &Schema) -> Schema {
    let inner = |schema: &Arc<Schema>| Arc::new(scrubbed(schema));
    let mut name = schema.name.clone();
    let kind = match &schema.kind {
        SchemaKind::Array(element) => SchemaKind::Array(inner(element)),
        SchemaKind::Map(key, value) => SchemaKind::Map(inner(key), inner(value)),
        SchemaKind::Struct(fields) => {
            name = name.map(|name| Vec::from_iter(name.split('.').map(scrubbed_name)).join(".").into());
            SchemaKind::Struct(
                fields
                    .iter()
                    .map(|field| Field {
                        name: scrubbed_name(&field.name).into(),
                        schema: inner(&field.schema),
                    })
                    .collect(),
            )
        }
        scalar => scalar.clone(),
    };
    Schema { kind, name, ..schema.clone() }
}
