//! The type `jsonb`. It is stored as its output, in which keys are unique and sorted, and numbers have no exponent.

use std::cmp::Ordering;

use tidemill_connect_api::json::write_text;
pub use tidemill_schemas::Json;

use super::{Numeric, ValueError};
use crate::value::Value;

/// Parses JSON, keeping the order of members and the digits of numbers.
pub fn parse(text: &str) -> Result<Json, ValueError> {
    Json::parse(text.as_bytes()).map_err(|_| ValueError::syntax("json", text))
}

/// Shorter keys come first.
pub fn compare_keys(one: &str, other: &str) -> Ordering {
    one.len().cmp(&other.len()).then_with(|| one.cmp(other))
}

/// Returns the stored form of a value. Of several members with one key, the last is kept.
pub fn to_value(json: &Json) -> Result<Value, ValueError> {
    let mut output = Vec::new();
    write(json, &mut output)?;
    Ok(Value::text(String::from_utf8(output).expect("JSON is written as UTF-8")))
}

fn write_string(text: &str, output: &mut Vec<u8>) -> Result<(), ValueError> {
    if text.contains('\0') {
        return Err(ValueError::undefined("unsupported Unicode escape sequence: jsonb cannot hold \\u0000"));
    }
    write_text(output, text);
    Ok(())
}

fn write(json: &Json, output: &mut Vec<u8>) -> Result<(), ValueError> {
    let separator = |index: usize| if index > 0 { ", " } else { "" }.bytes();
    match json {
        Json::Null | Json::Boolean(_) => output.extend(json.to_string().bytes()),
        Json::Number(digits) => output.extend(digits.parse::<Numeric>()?.to_string().bytes()),
        Json::String(text) => write_string(text, output)?,
        Json::Array(elements) => {
            output.push(b'[');
            for (index, element) in elements.iter().enumerate() {
                output.extend(separator(index));
                write(element, output)?;
            }
            output.push(b']');
        }
        Json::Object(members) => {
            let mut members: Vec<_> = members.iter().rev().collect();
            members.sort_by(|one, other| compare_keys(&one.0, &other.0));
            members.dedup_by(|later, first| later.0 == first.0);
            output.push(b'{');
            for (index, (key, member)) in members.into_iter().enumerate() {
                output.extend(separator(index));
                write_string(key, output)?;
                output.extend(b": ");
                write(member, output)?;
            }
            output.push(b'}');
        }
    }
    // An exponent can expand to many digits.
    if output.len() > crate::value::MAX_ROW_BYTES { Err(ValueError::TooLarge) } else { Ok(()) }
}
