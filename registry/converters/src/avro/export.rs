//! Derives an Avro schema from a Connect schema.

use tidemill_connect_api::{DECIMAL, Schema, SchemaKind, Value, decimal_scale};
use tidemill_schemas::{InvalidSchema, Json};

use super::{DEFAULT_PRECISION, ENUM, FIXED_SIZE, LOGICAL_TYPES, MAP_ENTRY, NAMESPACE};
use crate::mapping::{AVRO_UNION, symbols, union_member};
use crate::{DECIMAL_PRECISION, Options};

struct AvroExporter {
    options: Options,
    /// The named types so far, with the structure that each name stands for.
    defined: Vec<(String, SchemaKind)>,
    /// The number of structs without a name.
    unnamed: usize,
}

pub(crate) fn export(schema: &Schema, options: Options) -> Result<Json, InvalidSchema> {
    AvroExporter { options, defined: Vec::new(), unnamed: 0 }.nullable(schema)
}

fn typed(name: &str) -> Json {
    Json::object([("type", name.into())])
}

fn has_plain_keys(key: &Schema) -> bool {
    key.kind == SchemaKind::String && !key.is_optional
}

/// Returns a default in Avro's JSON form, or `None` if it has none.
fn default_json(schema: &Schema, value: &Value) -> Option<Json> {
    Some(match (value, &schema.kind) {
        (Value::Null, _) => Json::Null,
        (Value::Boolean(value), _) => Json::Boolean(*value),
        (Value::Float32(value), _) if value.is_finite() => Json::float(value),
        (Value::Float64(value), _) if value.is_finite() => Json::float(value),
        (Value::String(text), _) => (**text).into(),
        (Value::Bytes(bytes), _) => Json::String(bytes.iter().copied().map(char::from).collect()),
        (Value::Array(values), SchemaKind::Array(element)) => {
            Json::Array(values.iter().map(|value| default_json(element, value)).collect::<Option<_>>()?)
        }
        (Value::Map(entries), SchemaKind::Map(key, element)) if has_plain_keys(key) => {
            let entry = |(key, value): &(Value, Value)| {
                Some((key.as_text()?.to_owned(), default_json(element, value)?))
            };
            Json::Object(entries.iter().map(entry).collect::<Option<_>>()?)
        }
        (Value::Struct(_), _) if schema.is_named(AVRO_UNION) => {
            union_member(schema, value).and_then(|(field, value)| default_json(&field.schema, value))?
        }
        (Value::Struct(values), SchemaKind::Struct(fields)) => {
            let members = fields
                .iter()
                .zip(values)
                .map(|(field, value)| Some((field.name.to_string(), default_json(&field.schema, value)?)));
            Json::Object(members.collect::<Option<_>>()?)
        }
        _ => Json::number(value.as_integer()?),
    })
}

/// Returns the default that a field of this schema gets. An optional struct always defaults to null.
fn field_default(schema: &Schema) -> Option<Json> {
    let is_optional_struct = schema.is_optional && matches!(schema.kind, SchemaKind::Struct(_));
    let own = schema.default.as_ref().filter(|value| !value.is_null() && !is_optional_struct);
    own.and_then(|value| default_json(schema, value))
}

impl AvroExporter {
    fn nullable(&mut self, schema: &Schema) -> Result<Json, InvalidSchema> {
        let mut branches = match schema.is_named(AVRO_UNION) {
            true => {
                schema.fields().iter().map(|field| self.required(&field.schema)).collect::<Result<_, _>>()?
            }
            false if schema.is_optional => vec![self.required(schema)?],
            false => return self.required(schema),
        };
        if schema.is_optional {
            // A default belongs to the first branch.
            branches.insert(if field_default(schema).is_some() { branches.len() } else { 0 }, "null".into());
        }
        Ok(Json::Array(branches))
    }

    fn required(&mut self, schema: &Schema) -> Result<Json, InvalidSchema> {
        let mut json = match (&schema.kind, &schema.name) {
            (SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32, _) => typed("int"),
            (SchemaKind::Int64, _) => typed("long"),
            (SchemaKind::Bytes, Some(name))
                if schema.parameters.contains_key(FIXED_SIZE) && !schema.is_named(DECIMAL) =>
            {
                let size =
                    Json::number(schema.parameters[FIXED_SIZE].parse::<u32>().map_err(InvalidSchema::new)?);
                self.named(name, "fixed", &schema.kind, |_| Ok(("size", size)))?
            }
            (SchemaKind::String, _) if self.options.is_enhanced && schema.parameters.contains_key(ENUM) => {
                let symbols = Json::Array(symbols(schema, ENUM).map(|(symbol, _)| symbol.into()).collect());
                self.named(&schema.parameters[ENUM], "enum", &schema.kind, |_| Ok(("symbols", symbols)))?
            }
            (SchemaKind::Array(element), _) => {
                Json::object([("type", "array".into()), ("items", self.nullable(element)?)])
            }
            (SchemaKind::Map(key, value), _) if has_plain_keys(key) => {
                Json::object([("type", "map".into()), ("values", self.nullable(value)?)])
            }
            (SchemaKind::Map(key, value), name) => {
                let fields = [("key", &**key), ("value", &**value)];
                let mut entry =
                    self.named(name.as_deref().unwrap_or(MAP_ENTRY), "record", &schema.kind, |this| {
                        this.fields(fields)
                    })?;
                if name.is_some() {
                    entry.set("connect.internal.type", "MapEntry");
                }
                Json::object([("type", "array".into()), ("items", entry)])
            }
            (SchemaKind::Struct(fields), name) => {
                let name = name.as_deref().map_or_else(|| self.default_name(&schema.kind), str::to_owned);
                self.named(&name, "record", &schema.kind, |this| {
                    this.fields(fields.iter().map(|field| (&*field.name, &*field.schema)))
                })?
            }
            (primitive, _) => typed(primitive.name()),
        };
        self.annotate(&mut json, schema);
        Ok(json)
    }

    fn default_name(&mut self, kind: &SchemaKind) -> String {
        let prefix = format!("{NAMESPACE}.ConnectDefault");
        if let Some((name, _)) =
            self.defined.iter().find(|(name, known)| name.starts_with(&prefix) && known == kind)
        {
            return name.clone();
        }
        self.unnamed += 1;
        if self.unnamed == 1 { prefix } else { format!("{prefix}{}", self.unnamed) }
    }

    /// Defines a named type, or refers to its earlier definition.
    fn named(
        &mut self,
        name: &str,
        type_name: &str,
        kind: &SchemaKind,
        content: impl FnOnce(&mut Self) -> Result<(&'static str, Json), InvalidSchema>,
    ) -> Result<Json, InvalidSchema> {
        match self.defined.iter().find(|(known, _)| known == name) {
            Some((_, known)) if known == kind => return Ok(name.into()),
            Some(_) => return Err(InvalidSchema::new(format!("two different types have the name {name}"))),
            None => self.defined.push((name.to_owned(), kind.clone())),
        }
        let (namespace, simple) = name.rsplit_once('.').unwrap_or(("", name));
        Ok(Json::object([
            ("type", type_name.into()),
            ("name", simple.into()),
            ("namespace", namespace.into()),
            content(self)?,
        ]))
    }

    fn fields<'a>(
        &mut self,
        fields: impl IntoIterator<Item = (&'a str, &'a Schema)>,
    ) -> Result<(&'static str, Json), InvalidSchema> {
        let field = |(name, schema): (&str, &Schema)| {
            let mut json = Json::object([("name", name.into()), ("type", self.nullable(schema)?)]);
            field_default(schema)
                .or(schema.is_optional.then_some(Json::Null))
                .into_iter()
                .for_each(|default| json.set("default", default));
            Ok(json)
        };
        Ok(("fields", Json::Array(fields.into_iter().map(field).collect::<Result<_, InvalidSchema>>()?)))
    }

    /// Adds the attributes from which a Connect schema can be restored. A reference by name takes none.
    fn annotate(&self, json: &mut Json, schema: &Schema) {
        if schema.is_named(DECIMAL) {
            let precision = schema.parameters.get(DECIMAL_PRECISION).and_then(|digits| digits.parse().ok());
            json.set("scale", Json::number(decimal_scale(schema)));
            json.set("precision", Json::number(precision.unwrap_or(DEFAULT_PRECISION)));
        }
        let parameters = Json::object(
            schema.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str().into())),
        );
        let metadata = [
            ("connect.doc", schema.doc.as_deref().map(Json::from)),
            ("connect.version", schema.version.map(Json::number)),
            ("connect.parameters", (!schema.parameters.is_empty()).then_some(parameters)),
            ("connect.default", field_default(schema)),
            ("connect.name", schema.name.as_deref().map(Json::from)),
            (
                "connect.type",
                matches!(schema.kind, SchemaKind::Int8 | SchemaKind::Int16)
                    .then(|| schema.kind.name().into()),
            ),
        ];
        for (name, value) in metadata.into_iter().filter(|_| !self.options.omits_metadata) {
            value.into_iter().for_each(|value| json.set(name, value));
        }
        if let Some((_, logical)) = LOGICAL_TYPES.iter().find(|(name, _)| schema.is_named(name)) {
            json.set("logicalType", *logical);
        }
    }
}
