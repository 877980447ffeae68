//! Unwraps the `{"schema": .., "payload": ..}` envelope of Kafka Connect's JSON converter.

use std::collections::HashMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{DECIMAL, decimal_text};
use tidemill_schemas::Json;

/// Longer decimals stay in base64, because converting them takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 1024;

/// Returns the payload, with its decimals as numbers, if `json` is an envelope.
pub(super) fn payload(json: &Json) -> Option<Json> {
    let schema = json.get("schema")?;
    let payload = json.get("payload")?;
    (json.members().len() == 2 && schema.text("type").is_some()).then(|| decoded(schema, payload))
}

fn decoded(schema: &Json, value: &Json) -> Json {
    let part = |schema: Option<&Json>, value: &Json| {
        schema.map_or_else(|| value.clone(), |schema| decoded(schema, value))
    };
    match value {
        Json::String(text) if schema.text("name") == Some(DECIMAL) => {
            decimal(schema, text).unwrap_or_else(|| value.clone())
        }
        Json::Array(items) => Json::Array(items.iter().map(|item| part(schema.get("items"), item)).collect()),
        Json::Object(members) => {
            let fields: HashMap<_, _> = (schema.get("fields").into_iter().flat_map(Json::elements))
                .filter_map(|field| Some((field.text("field")?, field)))
                .collect();
            let of = |name: &str| fields.get(name).copied().or_else(|| schema.get("values"));
            Json::Object(members.iter().map(|(name, value)| (name.clone(), part(of(name), value))).collect())
        }
        _ => value.clone(),
    }
}

fn decimal(schema: &Json, base64: &str) -> Option<Json> {
    let scale = schema.get("parameters")?.text("scale")?.parse().ok()?;
    let bytes = STANDARD.decode(base64).ok().filter(|bytes| bytes.len() <= MAX_DECIMAL_BYTES)?;
    Some(Json::Number(decimal_text(&bytes, scale)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unwrapped(text: &str) -> Option<String> {
        payload(&Json::parse(text.as_bytes()).unwrap()).map(|payload| payload.to_string())
    }

    #[test]
    fn nested_decimals_become_numbers() {
        let decimal = format!(r#""type": "bytes", "name": "{DECIMAL}", "parameters": {{"scale": "2"}}"#);
        let fields = format!(
            r#"{{"field": "sum", {decimal}}}, {{"field": "all", "type": "array", "items": {{{decimal}}}}}"#
        );
        let envelope = format!(
            r#"{{"schema": {{"type": "struct", "fields": [{fields}]}},
                "payload": {{"sum": "BNI=", "all": ["/w==", null], "other": "BNI="}}}}"#
        );
        assert_eq!(unwrapped(&envelope).unwrap(), r#"{"sum":12.34,"all":[-0.01,null],"other":"BNI="}"#);
    }

    #[test]
    fn other_objects_with_these_members_are_not_envelopes() {
        assert_eq!(unwrapped(r#"{"schema": "public", "payload": 1}"#), None);
        assert_eq!(unwrapped(r#"{"schema": {"type": "int32"}, "payload": 1, "id": 2}"#), None);
    }
}
