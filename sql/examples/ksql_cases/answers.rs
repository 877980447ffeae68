//! Compares REST responses with the expectations of a case. A response may have fields that the case does not
//! list.

use std::collections::BTreeMap;

use crate::bytes::from_base64;
use crate::case::Case;
use crate::json::Json;
use crate::messages;

type Fields = Vec<(String, Json)>;

fn field<'a>(fields: &'a Fields, name: &str) -> Option<&'a Json> {
    fields.iter().find(|(known, _)| known == name).map(|(_, value)| value)
}

fn elements(json: &Json) -> &[Json] {
    if let Json::Array(elements) = json { elements } else { &[] }
}

/// Compares an error.
pub(crate) fn error(case: &Case, status: u16, body: &str) -> Result<(), String> {
    let Some(expected) = &case.expected_error else {
        return Err(format!("unexpected error: {status} {body}"));
    };
    if expected.status.is_some_and(|expected| expected != status) {
        return Err(format!(
            "the status is {status}, expected {}: {body}",
            expected.status.unwrap_or_default()
        ));
    }
    let message = match Json::read(body) {
        Ok(Json::Object(fields)) => field(&fields, "message").map(Json::plain).unwrap_or_default(),
        _ => body.to_owned(),
    };
    match &expected.message {
        Some(expected) if !message.contains(&**expected) => {
            Err(format!("the message is {message}\nexpected: {expected}"))
        }
        _ => Ok(()),
    }
}

/// Compares the responses to statements.
pub(crate) fn admin(expected: &[BTreeMap<String, Json>], body: &str) -> Result<(), String> {
    let found = Json::read(body).map_err(|error| format!("{error}: {body}"))?;
    for (index, expected) in expected.iter().enumerate() {
        let found =
            elements(&found).get(index).ok_or_else(|| format!("response {index} is missing: {body}"))?;
        if !expected.get("admin").is_some_and(|expected| fits(expected, found)) {
            return Err(format!("response {index} is {found}, expected {expected:?}"));
        }
    }
    Ok(())
}

/// Returns the string at a two-level path.
fn text_at(part: &Json, outer: &str, inner: &str) -> Option<String> {
    let Json::Object(fields) = part else { return None };
    let Json::Object(fields) = field(fields, outer)? else { return None };
    Some(field(fields, inner)?.plain())
}

/// Converts Protobuf rows to the text format that cases use.
fn readable(found: &Json) -> Result<Json, String> {
    let head = elements(found).first().and_then(|head| text_at(head, "header", "protoSchema"));
    let declaration = head.ok_or_else(|| format!("returned {found}, without a schema"))?;
    let part = |part: &Json| -> Result<Json, String> {
        let Some(row) = text_at(part, "row", "protobufBytes") else { return Ok(part.clone()) };
        let text =
            messages::text(&declaration, &from_base64(&row)?).ok_or("a row does not match the schema")?;
        Ok(Json::Object(vec![("row".to_owned(), Json::Text(text))]))
    };
    elements(found).iter().map(part).collect::<Result<_, _>>().map(Json::Array)
}

/// Compares the response to a query.
pub(crate) fn query(case: &Case, expected: &BTreeMap<String, Json>, body: &str) -> Result<(), String> {
    let mut found = Json::read(body).map_err(|error| format!("returned {body}: {error}"))?;
    if expected.contains_key("queryProto") {
        found = readable(&found)?;
    }
    let expected = expected.get("query").or(expected.get("queryProto")).ok_or("no rows are expected")?;
    let expected = elements(expected);
    let mut left = elements(&found).to_vec();
    let is_ordered = case
        .output_conditions
        .as_ref()
        .is_some_and(|conditions| conditions.get("verifyOrder") == Some(&Json::Boolean(true)));
    let differs = || {
        format!(
            "returned {}, expected {}",
            found.to_string().replace("},{", "},\n{"),
            Json::Array(expected.to_vec())
        )
    };
    if expected.len() != left.len() {
        return Err(differs());
    }
    for (index, expected) in expected.iter().enumerate() {
        // The header and the final message must be in position; rows may be in any order.
        let is_row = matches!(expected, Json::Object(fields) if field(fields, "row").is_some());
        let place = if is_ordered || !is_row {
            fits(expected, &left[0]).then_some(0)
        } else {
            left.iter().position(|found| fits(expected, found))
        };
        let place = place.ok_or_else(|| format!("(part {index}) {}", differs()))?;
        left.remove(place);
    }
    Ok(())
}

/// Returns whether `found` contains everything in `expected`.
fn fits(expected: &Json, found: &Json) -> bool {
    match (expected, found) {
        (Json::Object(expected), Json::Object(found)) => {
            expected.iter().all(|(name, expected)| match (name.strip_suffix("|starts_with"), expected) {
                (Some(name), Json::Text(start)) => {
                    matches!(field(found, name), Some(Json::Text(text)) if text.starts_with(&**start))
                }
                _ => field(found, name).is_some_and(|found| fits(expected, found)),
            })
        }
        (Json::Array(expected), Json::Array(found)) => {
            expected.len() == found.len()
                && expected.iter().zip(found).all(|(expected, found)| fits(expected, found))
        }
        (Json::Number(expected), Json::Number(found)) => {
            match (expected.parse::<f64>(), found.parse::<f64>()) {
                (Ok(expected), Ok(found)) => (expected - found).abs() <= expected.abs() * 1e-12,
                _ => expected == found,
            }
        }
        _ => expected == found,
    }
}
