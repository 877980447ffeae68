//! Functions that validate JSON strings and inspect their arrays and objects.

use std::sync::Arc;

use tidemill_sql_core::value::Value;

use super::super::overload::{failure, mismatch};
use super::super::signature::Outcome;
use super::document::Json;

pub(super) fn is_json(values: &[Value]) -> Outcome {
    Ok(Value::Boolean(matches!(values, [Value::String(text)] if matches!(Json::read(text), Ok(Some(_))))))
}

pub(super) fn contains(values: &[Value]) -> Outcome {
    let (text, searched) = match values {
        [Value::Null, _] => return Ok(Value::Null),
        [Value::String(text), searched] => (text, searched),
        _ => return mismatch(values),
    };
    let elements = Json::read(text).ok().flatten().and_then(Json::elements).unwrap_or_default();
    Ok(Value::Boolean(elements.into_iter().any(|element| is_value(element, searched))))
}

/// Returns whether the JSON equals `value`. Integers never equal floating-point numbers.
fn is_value(json: Json<'_>, value: &Value) -> bool {
    let source = json.source();
    match value {
        Value::Null => source == "null",
        Value::Boolean(value) => source == if *value { "true" } else { "false" },
        Value::Integer(_) | Value::Bigint(_) => source.parse().ok() == value.as_bigint(),
        Value::Double(value) => source.contains(['.', 'e', 'E']) && source.parse() == Ok(*value),
        Value::String(value) => json.is_text(value),
        _ => false,
    }
}

pub(super) fn length(values: &[Value]) -> Outcome {
    let elements = read(values)?.and_then(Json::elements);
    let length = elements.and_then(|elements| i32::try_from(elements.len()).ok());
    Ok(length.map_or(Value::Null, Value::Integer))
}

pub(super) fn items(values: &[Value]) -> Outcome {
    match read(values)?.and_then(Json::elements) {
        Some(elements) => Ok(texts(elements.into_iter().map(Json::compact))),
        None => {
            let input = values.first().and_then(tidemill_sql_core::value::simple_text).unwrap_or_default();
            failure(format!("Invalid JSON format: expected an array: {input}"))
        }
    }
}

pub(super) fn keys(values: &[Value]) -> Outcome {
    let fields = read(values)?.and_then(Json::fields);
    Ok(fields.map_or(Value::Null, |fields| texts(fields.into_iter().map(|(name, _)| name))))
}

pub(super) fn records(values: &[Value]) -> Outcome {
    let fields = read(values)?.and_then(Json::fields);
    let entry = |(name, value): (String, Json<'_>)| (Value::text(name), Value::text(value.text()));
    Ok(fields.map_or(Value::Null, |fields| Value::Map(Arc::new(fields.into_iter().map(entry).collect()))))
}

fn read(values: &[Value]) -> Result<Option<Json<'_>>, super::super::EvaluationError> {
    match values {
        [Value::String(text)] => Json::read(text),
        _ => mismatch(values).map(|_| None),
    }
}

fn texts(texts: impl Iterator<Item = String>) -> Value {
    Value::Array(Arc::new(texts.map(Value::text).collect()))
}
