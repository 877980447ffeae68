//! Converts between the JSON of a case and Connect values, with the leniency of ksqlDB's test runner.

use tidemill_connect_api::{DECIMAL, Schema, SchemaKind, Value, decimal_scale, decimal_text};

use crate::bytes::{base64, from_base64};
use crate::json::Json;

/// Builds a value. Scalars are parsed from their text, and field names ignore case.
pub(crate) fn value_of(json: &Json, schema: &Schema) -> Result<Value, String> {
    let text = json.plain();
    let failed = || format!("{json} is not a valid {}", schema.kind.name());
    Ok(match (&schema.kind, json) {
        (_, Json::Null) => Value::Null,
        _ if schema.is_named(DECIMAL) => Value::from(text),
        (SchemaKind::Boolean, _) => Value::Boolean(text.eq_ignore_ascii_case("true")),
        (SchemaKind::Int8, _) => Value::Int8(text.parse().map_err(|_| failed())?),
        (SchemaKind::Int16, _) => Value::Int16(text.parse().map_err(|_| failed())?),
        (SchemaKind::Int32, _) => Value::Int32(text.parse().map_err(|_| failed())?),
        (SchemaKind::Int64, _) => Value::Int64(text.parse().map_err(|_| failed())?),
        (SchemaKind::Float32, _) => Value::Float32(text.parse().map_err(|_| failed())?),
        (SchemaKind::Float64, _) => Value::Float64(text.parse().map_err(|_| failed())?),
        (SchemaKind::String, _) => Value::from(text),
        (SchemaKind::Bytes, _) => Value::Bytes(from_base64(&text)?.into()),
        (SchemaKind::Array(element), Json::Array(elements)) => {
            Value::Array(elements.iter().map(|json| value_of(json, element)).collect::<Result<_, _>>()?)
        }
        (SchemaKind::Map(key, value), Json::Object(entries)) => {
            let entry = |(name, json): &(String, Json)| {
                Ok((value_of(&Json::Text(name.clone()), key)?, value_of(json, value)?))
            };
            Value::Map(entries.iter().map(entry).collect::<Result<_, String>>()?)
        }
        (SchemaKind::Struct(fields), Json::Object(given)) => {
            let values = fields.iter().map(|field| {
                let exact = given.iter().find(|(name, _)| *name == *field.name);
                let found =
                    exact.or_else(|| given.iter().find(|(name, _)| name.eq_ignore_ascii_case(&field.name)));
                found.map_or(Ok(Value::Null), |(_, json)| value_of(json, &field.schema))
            });
            Value::Struct(values.collect::<Result<_, _>>()?)
        }
        _ => return Err(failed()),
    })
}

/// Renders a value. Maps become objects, and temporal values numbers.
pub(crate) fn json_of(value: &Value, schema: &Schema) -> Json {
    match (value, &schema.kind) {
        (Value::String(text), _) if schema.is_named(DECIMAL) => Json::Number(text.to_string()),
        (Value::Bytes(bytes), _) if schema.is_named(DECIMAL) => {
            Json::Number(decimal_text(bytes, decimal_scale(schema)))
        }
        (Value::Boolean(value), _) => Json::Boolean(*value),
        (Value::Float32(number), _) => Json::Number(format!("{number:?}")),
        (Value::Float64(number), _) => Json::Number(format!("{number:?}")),
        (Value::String(text), _) => Json::Text(text.to_string()),
        (Value::Bytes(bytes), _) => Json::Text(base64(bytes)),
        (Value::Array(elements), SchemaKind::Array(element)) => {
            Json::Array(elements.iter().map(|value| json_of(value, element)).collect())
        }
        (Value::Map(entries), SchemaKind::Map(keys, values)) => Json::Object(
            entries.iter().map(|(key, value)| (json_of(key, keys).plain(), json_of(value, values))).collect(),
        ),
        (Value::Struct(values), SchemaKind::Struct(fields)) => Json::Object(
            fields
                .iter()
                .zip(values)
                .map(|(field, value)| (field.name.to_string(), json_of(value, &field.schema)))
                .collect(),
        ),
        _ => value.as_integer().map_or(Json::Null, |number| Json::Number(number.to_string())),
    }
}
