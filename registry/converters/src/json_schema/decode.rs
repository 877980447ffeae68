//! Converts JSON to Connect values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, Value};
use tidemill_schemas::{InvalidData, Json};

use super::EMBEDDED;
use crate::Options;
use crate::mapping::{JSON_UNION, decimal, integer};

pub(crate) fn decode(json: &Json, schema: &Schema, options: &Options) -> Result<Value, InvalidData> {
    let invalid = || {
        InvalidData::new(format!(
            "expected {}, found {}",
            schema.kind.name(),
            json.to_string().chars().take(60).collect::<String>()
        ))
    };
    Ok(match (&schema.kind, json) {
        (_, Json::Null) if schema.is_optional => Value::Null,
        (_, Json::Null) => schema.default.clone().unwrap_or(Value::Null),
        _ if schema.parameters.contains_key(EMBEDDED) => json.to_string().into(),
        (SchemaKind::Boolean, Json::Boolean(value)) => Value::Boolean(*value),
        (
            SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 | SchemaKind::Int64,
            Json::Number(text),
        ) => {
            // JSON Schema counts 1.0 as an integer.
            let whole = text
                .split_once('.')
                .filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'))
                .map_or(&**text, |(whole, _)| whole);
            integer(whole.parse().map_err(|_| invalid())?, &schema.kind)?
        }
        (SchemaKind::Float64, Json::Number(text))
            if options.decimals_as_text && text.len() > f64::DIGITS as usize =>
        {
            text.as_str().into()
        }
        (SchemaKind::Float32, _) => Value::Float32(json.as_float().ok_or_else(invalid)?),
        (SchemaKind::Float64, _) => Value::Float64(json.as_float().ok_or_else(invalid)?),
        (SchemaKind::String, Json::String(text)) => text.as_str().into(),
        (SchemaKind::Bytes, Json::Number(text)) if schema.is_named(DECIMAL) => {
            decimal(text, schema, options)?
        }
        (SchemaKind::Bytes, Json::String(text)) => {
            Value::Bytes(STANDARD.decode(text).map_err(|_| invalid())?.into())
        }
        (SchemaKind::Array(element), Json::Array(elements)) => Value::Array(
            elements.iter().map(|json| decode(json, element, options)).collect::<Result<_, _>>()?,
        ),
        (SchemaKind::Map(_, element), Json::Object(members)) => {
            let entry =
                |(key, json): &(String, Json)| Ok((key.as_str().into(), decode(json, element, options)?));
            Value::Map(members.iter().map(entry).collect::<Result<_, InvalidData>>()?)
        }
        (SchemaKind::Map(key, value), Json::Array(entries)) => {
            let part =
                |entry: &Json, name, schema| decode(entry.get(name).unwrap_or(&Json::Null), schema, options);
            let entry = |entry: &Json| Ok((part(entry, "key", key)?, part(entry, "value", value)?));
            Value::Map(entries.iter().map(entry).collect::<Result<_, InvalidData>>()?)
        }
        (SchemaKind::Struct(fields), _) if schema.is_named(JSON_UNION) => {
            union(json, fields, options).ok_or_else(invalid)?
        }
        (SchemaKind::Struct(fields), Json::Object(_)) => {
            let field = |Field { name, schema }: &Field| match json.get(name) {
                Some(json) => decode(json, schema, options).map_err(|error| error.in_field(name)),
                None => Ok(schema.default.clone().unwrap_or(Value::Null)),
            };
            Value::Struct(fields.iter().map(field).collect::<Result<_, _>>()?)
        }
        _ => return Err(invalid()),
    })
}

/// Sets the first member that accepts the value. Among structs, the one that declares most of its properties comes first.
fn union(json: &Json, members: &[Field], options: &Options) -> Option<Value> {
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.sort_by_key(|index| {
        json.members().iter().filter(|(name, _)| members[*index].schema.position(name).is_none()).count()
    });
    let (index, value) = order
        .into_iter()
        .find_map(|index| Some((index, decode(json, &members[index].schema, options).ok()?)))?;
    let mut values = vec![Value::Null; members.len()];
    values[index] = value;
    Some(Value::Struct(values))
}
