//! Maps Kafka Connect JSON schemas to SQL types and back, and infers a source's columns from a record.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use tidemill_connect_api::{Field, LogicalType, Schema, SchemaKind, TimeUnit};

use super::read::loses_precision;
use super::{ColumnTypes, Payload, fits, object};
use crate::formats::FormatError;
use crate::formats::exact_rows::change_event_schema;
use crate::schema::{Column, SqlType, StructField, UNBOUNDED_DECIMAL, is_system};

/// Maximum precision of a SQL decimal.
const MAX_DIGITS: u32 = 38;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ConnectSchema {
    #[serde(rename = "type")]
    pub(super) kind: String,
    name: Option<String>,
    /// The field name in the enclosing struct.
    pub(super) field: String,
    pub(super) parameters: BTreeMap<String, String>,
    pub(super) fields: Vec<Self>,
    /// The elements of an array, or the values of a map.
    #[serde(alias = "values")]
    pub(super) items: Option<Box<Self>>,
    keys: Option<Box<Self>>,
}

impl ConnectSchema {
    pub(super) fn parse(json: &RawValue) -> Result<Self, FormatError> {
        serde_json::from_str(json.get())
            .map_err(|error| FormatError::InvalidSchema { error: error.to_string() })
    }

    /// Converts the schema of a struct's field, or with an empty `field` any other schema.
    pub(super) fn of(field: &str, schema: &Schema) -> Self {
        let inner = |schema: &Schema| Some(Box::new(Self::of("", schema)));
        let (keys, items) = match &schema.kind {
            SchemaKind::Array(element) => (None, inner(element)),
            SchemaKind::Map(key, value) => (inner(key), inner(value)),
            _ => (None, None),
        };
        Self {
            kind: schema.kind.name().to_owned(),
            name: schema.name.as_deref().map(str::to_owned),
            field: field.to_owned(),
            parameters: schema.parameters.clone(),
            fields: schema.fields().iter().map(|field| Self::of(&field.name, &field.schema)).collect(),
            items,
            keys,
        }
    }

    pub(super) fn logical(&self) -> Option<LogicalType> {
        LogicalType::named(self.name.as_deref()?)
    }

    pub(super) fn field(&self, name: &str) -> Option<&Self> {
        self.fields.iter().find(|field| field.field == name)
    }

    pub(super) fn scale(&self) -> i32 {
        self.parameters.get("scale").and_then(|scale| scale.parse().ok()).unwrap_or(0)
    }

    /// Returns whether a column of the row has a parameter.
    pub(super) fn has_column_with(&self, parameter: &str) -> bool {
        self.row().fields.iter().any(|field| field.parameters.contains_key(parameter))
    }

    /// Returns the schema of the row in a change event.
    pub(super) fn row(&self) -> &Self {
        self.field("after").filter(|_| self.is_envelope()).unwrap_or(self)
    }

    pub(super) fn is_envelope(&self) -> bool {
        self.name.as_deref().is_some_and(|name| name.ends_with("Envelope"))
    }

    pub(super) fn sql_type(&self) -> SqlType {
        let items = || Box::new(self.items.as_ref().map_or(SqlType::String, |items| items.sql_type()));
        match (self.logical(), self.kind.as_str()) {
            (Some(LogicalType::Decimal), _) => self.decimal_type(),
            (Some(LogicalType::VariableDecimal), _) => UNBOUNDED_DECIMAL,
            (Some(LogicalType::Date | LogicalType::IsoDate), _) => SqlType::Date,
            (Some(LogicalType::Time(_) | LogicalType::IsoTime | LogicalType::ZonedTime), _) => SqlType::Time,
            (
                Some(LogicalType::Timestamp(_) | LogicalType::IsoTimestamp | LogicalType::ZonedTimestamp),
                _,
            ) => SqlType::Timestamp,
            (_, "boolean") => SqlType::Boolean,
            (_, "int8" | "int16" | "int32") => SqlType::Integer,
            (_, "int64") => SqlType::Bigint,
            (_, "float" | "double") => SqlType::Double,
            (_, "bytes") => SqlType::Bytes,
            (_, "array") => SqlType::Array(items()),
            (_, "map") if self.keys.as_ref().is_some_and(|keys| keys.kind == "string") => {
                SqlType::Map(Box::new(SqlType::String), items())
            }
            (_, "struct") => {
                let field = |field: &Self| StructField {
                    name: sql_name(&field.field).into(),
                    kind: field.sql_type(),
                };
                SqlType::Struct(self.fields.iter().map(field).collect())
            }
            _ => SqlType::String,
        }
    }

    /// A decimal whose precision exceeds the SQL maximum is read as a string.
    fn decimal_type(&self) -> SqlType {
        let precision =
            self.parameters.get("connect.decimal.precision").and_then(|digits| digits.parse().ok());
        let precision: u32 = precision.unwrap_or(MAX_DIGITS);
        let scale = self.scale();
        let precision = if scale < 0 { precision.saturating_add(scale.unsigned_abs()) } else { precision };
        let scale = scale.max(0).unsigned_abs();
        match precision.max(scale) {
            precision @ 1..=MAX_DIGITS => SqlType::Decimal { precision, scale },
            _ => SqlType::String,
        }
    }
}

/// Upper-cases names that need no quotes in Postgres, so that they need none in SQL either. Names of system
/// columns, such as `rowtime`, keep their case.
pub fn sql_name(name: &str) -> String {
    let folded = name.to_ascii_uppercase();
    if name.chars().any(char::is_uppercase) || is_system(&folded) { name.to_owned() } else { folded }
}

/// The inverse of `sql_name`.
pub fn field_name(name: &str) -> String {
    if name.bytes().any(|byte| byte.is_ascii_lowercase()) {
        name.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

/// Returns whether [`field_name`] changes a name. If Postgres has such a name, the catalog loses its case.
pub fn is_upper_case(name: &str) -> bool {
    name.bytes().any(|byte| byte.is_ascii_uppercase()) && !name.bytes().any(|byte| byte.is_ascii_lowercase())
}

/// Returns an upper-case name without its double quotes, which keep its case within a query.
pub fn unquoted_name(name: &str) -> Option<&str> {
    name.strip_prefix('"')?.strip_suffix('"').filter(|inner| is_upper_case(inner))
}

/// Infers the columns, key columns first, and their logical types from a record's schemas.
///
/// # Errors
/// Returns [`FormatError`] if the record is malformed or carries no schema.
pub fn infer_columns(key: Option<&[u8]>, value: &[u8]) -> Result<(Vec<Column>, ColumnTypes), FormatError> {
    let schema = |bytes| ConnectSchema::parse(Payload::of(bytes)?.schema.ok_or(FormatError::MissingSchema)?);
    let key_fields = key.map(Payload::of).transpose()?.and_then(|key| object(key.value)).unwrap_or_default();
    let is_too_precise = |field: &ConnectSchema| {
        key_fields
            .get(&*field.field)
            .is_some_and(|json| loses_precision(json, Some(field), &field.sql_type()))
    };
    Ok(columns_of(&key.map(schema).transpose()?.unwrap_or_default(), &schema(value)?, is_too_precise))
}

/// Derives the columns from the schemas of keys and values. A key field that `is_too_precise` becomes a string.
pub(super) fn columns_of(
    key: &ConnectSchema,
    value: &ConnectSchema,
    is_too_precise: impl Fn(&ConnectSchema) -> bool,
) -> (Vec<Column>, ColumnTypes) {
    // Milliseconds would merge keys that differ in microseconds.
    let key_type =
        |field: &ConnectSchema| if is_too_precise(field) { SqlType::String } else { field.sql_type() };
    let row = value.row();
    let keys = key.fields.iter().map(|field| Column::key(sql_name(&field.field), key_type(field)));
    let others = row.fields.iter().filter(|field| key.field(&field.field).is_none());
    let columns = keys.chain(others.map(|field| Column::value(sql_name(&field.field), field.sql_type())));
    let typed = key.fields.iter().chain(&row.fields).filter_map(|field| {
        let logical = field.logical().filter(|logical| fits(*logical, &key_type(field)))?;
        Some((sql_name(&field.field).into(), logical))
    });
    (columns.collect(), typed.collect())
}

/// Returns the schema of a struct with these fields.
pub(super) fn of_fields<'a>(fields: impl Iterator<Item = (&'a str, &'a SqlType)>) -> Json {
    let field = |(name, kind)| {
        let mut schema = of_type(kind);
        schema["field"] = field_name(name).into();
        schema
    };
    json!({ "type": "struct", "optional": true, "fields": fields.map(field).collect::<Vec<_>>() })
}

fn of_type(kind: &SqlType) -> Json {
    let plain = |kind: &str| json!({ "type": kind, "optional": true });
    let logical = |kind: &str, logical: LogicalType| json!({ "type": kind, "optional": true, "name": logical.name(), "version": 1 });
    match kind {
        SqlType::Boolean => plain("boolean"),
        SqlType::Integer => plain("int32"),
        SqlType::Bigint => plain("int64"),
        SqlType::Double => plain("double"),
        SqlType::String => plain("string"),
        SqlType::Bytes => plain("bytes"),
        SqlType::Decimal { precision, scale } => {
            let mut schema = logical("bytes", LogicalType::Decimal);
            schema["parameters"] =
                json!({ "scale": scale.to_string(), "connect.decimal.precision": precision.to_string() });
            schema
        }
        SqlType::Date => logical("int32", LogicalType::Date),
        SqlType::Time => logical("int32", LogicalType::Time(TimeUnit::Millis)),
        SqlType::Timestamp => logical("int64", LogicalType::Timestamp(TimeUnit::Millis)),
        SqlType::Exact(exact) => written(&change_event_schema(exact)),
        SqlType::Array(element) => json!({ "type": "array", "optional": true, "items": of_type(element) }),
        SqlType::Map(_, value) => {
            json!({ "type": "map", "optional": true, "keys": { "type": "string" }, "values": of_type(value) })
        }
        SqlType::Struct(fields) => of_fields(fields.iter().map(|field| (&*field.name, &field.kind))),
    }
}

/// Returns the JSON of a scalar's schema, or of a struct of scalars.
fn written(schema: &Schema) -> Json {
    let kind = if schema.kind == SchemaKind::Float32 { "float" } else { schema.kind.name() };
    let mut json = json!({ "type": kind, "optional": schema.is_optional });
    if let Some(name) = &schema.name {
        json["name"] = (**name).into();
        json["version"] = 1.into();
    }
    if let SchemaKind::Struct(fields) = &schema.kind {
        let field = |field: &Field| {
            let mut json = written(&field.schema);
            json["field"] = (*field.name).into();
            json
        };
        json["fields"] = fields.iter().map(field).collect();
    }
    json
}
