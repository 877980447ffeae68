//! `JSON_CONCAT` and `TO_JSON_STRING`: functions that build JSON strings.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Value, simple_text, time_text};
use tidemill_text::NumberText;

use super::super::overload::mismatch;
use super::super::signature::{BoundFunction, CallTypes, EvaluationError, Outcome};
use super::document::{Json, unique};

pub(super) fn concat(values: &[Value]) -> Outcome {
    let mut documents = Vec::with_capacity(values.len());
    for value in values {
        let Value::String(text) = value else { return mismatch(values) };
        let Some(json) = Json::read(text)? else { return Ok(Value::Null) };
        documents.push(json);
    }
    let fields: Option<Vec<_>> = documents.iter().map(|json| json.fields()).collect();
    Ok(match (fields, &documents[..]) {
        (Some(fields), _) => {
            let fields = unique(fields.into_iter().flatten().collect());
            Value::text(object(fields.into_iter().map(|(name, value)| (name, value.compact()))))
        }
        (None, [single]) => Value::text(single.compact()),
        (None, _) => {
            let elements = documents.iter().flat_map(|json| json.elements().unwrap_or_else(|| vec![*json]));
            Value::text(format!("[{}]", elements.map(Json::compact).collect::<Vec<_>>().join(",")))
        }
    })
}

fn object(fields: impl Iterator<Item = (String, String)>) -> String {
    let fields: Vec<String> = fields.map(|(name, value)| format!("{}:{value}", quoted(&name))).collect();
    format!("{{{}}}", fields.join(","))
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

pub(super) fn to_json(types: &CallTypes) -> BoundFunction {
    let kind = types.arguments.first().cloned().unwrap_or(SqlType::String);
    Box::new(move |values| match values {
        [value] => Ok(Value::text(json(value, &kind)?)),
        _ => mismatch(values),
    })
}

/// Serializes a value as JSON with sorted object keys.
fn json(value: &Value, kind: &SqlType) -> Result<String, EvaluationError> {
    Ok(match (value, kind) {
        (Value::Null, _) => "null".to_owned(),
        (Value::Double(number), _) if !number.is_finite() => quoted(&NumberText(*number).to_string()),
        (Value::String(text), _) => quoted(text),
        (Value::Bytes(bytes), _) => quoted(&STANDARD.encode(bytes)),
        (Value::Array(values), SqlType::Array(kind)) => {
            let elements: Result<Vec<String>, _> = values.iter().map(|value| json(value, kind)).collect();
            format!("[{}]", elements?.join(","))
        }
        (Value::Map(entries), SqlType::Map(_, kind)) => {
            let entries = entries.iter().map(|(key, value)| {
                Ok((simple_text(key).or_else(|| time_text(key)).unwrap_or_default(), json(value, kind)?))
            });
            sorted_object(entries.collect::<Result<_, EvaluationError>>()?)
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let fields = fields.iter().zip(values.iter());
            let fields = fields.map(|(field, value)| Ok((field.name.to_string(), json(value, &field.kind)?)));
            sorted_object(fields.collect::<Result<_, EvaluationError>>()?)
        }
        _ => match (simple_text(value), time_text(value)) {
            (Some(text), _) => text,
            (None, Some(text)) => quoted(&text),
            (None, None) => return Err(EvaluationError(format!("cannot convert a {kind} value to JSON"))),
        },
    })
}

fn sorted_object(mut fields: Vec<(String, String)>) -> String {
    fields.sort();
    object(fields.into_iter())
}
