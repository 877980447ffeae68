//! Converts Connect values to JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, Value};
use tidemill_schemas::{InvalidData, Json};

use super::{ADDITIONAL_PROPERTIES, CONDITIONAL, EMBEDDED, JSON_DEFAULT, is_object};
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
                let omits_null =
                    options.omits_conditional_nulls && field.schema.parameters.contains_key(CONDITIONAL);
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
    find_path(value, schema, |value, schema| {
        schema.parameters.contains_key(EMBEDDED)
            && value.as_text().is_some_and(|text| parse_json(text).is_ok())
    })
}

/// Returns the path of a null that its schema does not allow, and that readers therefore replace with a [`JSON_DEFAULT`].
#[must_use]
pub fn path_of_replaced_null<'a>(value: &Value, schema: &'a Schema) -> Option<Vec<&'a str>> {
    find_path(value, schema, |value, schema| {
        value.is_null()
            && !schema.is_optional
            && schema.parameters.get(JSON_DEFAULT).is_some_and(|text| text != "null")
    })
}

/// Returns the property names that lead to the first scalar or null that `is_wanted` accepts.
fn find_path<'a>(
    value: &Value,
    schema: &'a Schema,
    is_wanted: fn(&Value, &Schema) -> bool,
) -> Option<Vec<&'a str>> {
    match (value, &schema.kind) {
        (Value::Array(values), SchemaKind::Array(element)) => {
            values.iter().find_map(|value| find_path(value, element, is_wanted))
        }
        (Value::Map(entries), SchemaKind::Map(_, element)) => {
            entries.iter().find_map(|(_, value)| find_path(value, element, is_wanted))
        }
        (Value::Struct(values), SchemaKind::Struct(fields)) => {
            let mut members =
                fields.iter().zip(values).filter(|(field, _)| *field.name != *ADDITIONAL_PROPERTIES);
            members.find_map(|(Field { name, schema }, value)| {
                let mut path = find_path(value, schema, is_wanted)?;
                path.insert(0, name);
                Some(path)
            })
        }
        _ => is_wanted(value, schema).then(Vec::new),
    }
}
