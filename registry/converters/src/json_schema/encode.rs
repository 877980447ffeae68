//! Converts Connect values to JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, Value};
use tidemill_schemas::{InvalidData, Json};

use super::merging::is_conditional;
use super::{ADDITIONAL_PROPERTIES, EMBEDDED, is_object};
use crate::Options;
use crate::mapping::{JSON_UNION, digits, mismatch, or_default, parse_json, union_member};

pub(crate) fn encode(value: &Value, schema: &Schema, options: &Options) -> Result<Json, InvalidData> {
    let invalid = || mismatch(value, schema.kind.name());
    Ok(match (value, &schema.kind) {
        (Value::Null, _) => Json::Null,
        _ if schema.is_named(DECIMAL) && options.numeric_decimals => {
            Json::Number(digits(schema, value).ok_or_else(invalid)?)
        }
        (Value::String(text), _) if schema.parameters.contains_key(EMBEDDED) => {
            // SQL reads a string without its quotes.
            parse_json(text).unwrap_or_else(|_| (**text).into())
        }
        (Value::Boolean(value), _) => Json::Boolean(*value),
        (Value::Float32(value), _) => Json::float(value),
        (Value::Float64(value), _) => Json::float(value),
        (Value::String(text), _) => (**text).into(),
        (Value::Bytes(bytes), _) => Json::String(STANDARD.encode(bytes)),
        (Value::Array(values), SchemaKind::Array(element)) => {
            Json::Array(values.iter().map(|value| encode(value, element, options)).collect::<Result<_, _>>()?)
        }
        (Value::Map(entries), SchemaKind::Map(key, element)) if is_object(key) => {
            let entry = |(key, value): &(Value, Value)| {
                Ok((
                    key.as_text().ok_or_else(|| mismatch(key, "a map key"))?.to_owned(),
                    encode(value, element, options)?,
                ))
            };
            Json::Object(entries.iter().map(entry).collect::<Result<_, InvalidData>>()?)
        }
        (Value::Map(entries), SchemaKind::Map(key, element)) => {
            let entry = |entry: &(Value, Value)| {
                Ok(Json::object([
                    ("key", encode(&entry.0, key, options)?),
                    ("value", encode(&entry.1, element, options)?),
                ]))
            };
            Json::Array(entries.iter().map(entry).collect::<Result<_, InvalidData>>()?)
        }
        (Value::Struct(_), _) if schema.is_named(JSON_UNION) => union_member(schema, value)
            .map_or(Ok(Json::Null), |(field, value)| encode(value, &field.schema, options))?,
        (Value::Struct(values), SchemaKind::Struct(fields)) => {
            let mut members = Vec::with_capacity(fields.len());
            for (field, value) in fields.iter().zip(values) {
                let value = or_default(value, &field.schema, options);
                if *field.name == *ADDITIONAL_PROPERTIES && field.schema.parameters.contains_key(EMBEDDED) {
                    match encode(value, &field.schema, options)? {
                        Json::Null => {}
                        Json::Object(others) => members.extend(others),
                        other => return Ok(other),
                    }
                    continue;
                }
                let omits_null = options.omits_conditional_nulls && is_conditional(&field.schema);
                // A required property may be absent, but not null.
                if !value.is_null() || (field.schema.is_optional && !omits_null) {
                    members.push((
                        field.name.to_string(),
                        encode(value, &field.schema, options).map_err(|error| error.in_field(&field.name))?,
                    ));
                }
            }
            Json::Object(members)
        }
        _ => Json::number(value.as_integer().ok_or_else(invalid)?),
    })
}

/// Returns the path of a field of unknown or varying type whose text is written as a JSON value other than that string. The
/// path of the root is empty. [`ADDITIONAL_PROPERTIES`] is exempt, because its text is always meant as JSON.
#[must_use]
pub fn path_of_parsed_text<'a>(value: &Value, schema: &'a Schema) -> Option<Vec<&'a str>> {
    match (value, &schema.kind) {
        (Value::Array(values), SchemaKind::Array(element)) => {
            values.iter().find_map(|value| path_of_parsed_text(value, element))
        }
        (Value::Map(entries), SchemaKind::Map(_, element)) => {
            entries.iter().find_map(|(_, value)| path_of_parsed_text(value, element))
        }
        (Value::Struct(values), SchemaKind::Struct(fields)) => {
            let mut members =
                fields.iter().zip(values).filter(|(field, _)| *field.name != *ADDITIONAL_PROPERTIES);
            members.find_map(|(Field { name, schema }, value)| {
                let mut path = path_of_parsed_text(value, schema)?;
                path.insert(0, name);
                Some(path)
            })
        }
        (Value::String(text), _) if schema.parameters.contains_key(EMBEDDED) => {
            parse_json(text).is_ok().then(Vec::new)
        }
        _ => None,
    }
}
