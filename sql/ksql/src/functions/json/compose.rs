//! `JSON_CONCAT` and `TO_JSON_STRING`: functions that build JSON strings.

use tidemill_sql_core::formats::JsonWriter;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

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
        [value] => {
            let json = JsonWriter::FUNCTION.text(value, &kind);
            json.map(Value::text)
                .map_err(|_| EvaluationError(format!("cannot convert a {kind} value to JSON")))
        }
        _ => mismatch(values),
    })
}
