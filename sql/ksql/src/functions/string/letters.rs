//! Character-level string functions: case conversion, `CHR` and `REPLACE`.

use std::sync::Arc;

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::mismatch;
use super::super::signature::Outcome;

pub(super) fn change(values: &[Value], changed: fn(&str) -> Arc<str>) -> Outcome {
    let [Value::String(text)] = values else { return mismatch(values) };
    Ok(Value::String(changed(text)))
}

/// ASCII input that is already in lower case is not copied.
pub(super) fn lcase(values: &[Value]) -> Outcome {
    let is_small = |byte: u8| byte.is_ascii() && !byte.is_ascii_uppercase();
    match values {
        [Value::String(text)] if text.bytes().all(is_small) => Ok(values[0].clone()),
        _ => change(values, |text| text.to_lowercase().into()),
    }
}

pub(super) fn chr(values: &[Value]) -> Outcome {
    match values {
        [Value::Integer(code)] => {
            let character = u32::try_from(*code).ok().and_then(char::from_u32);
            Ok(character.map_or(Value::Null, |character| Value::text(character.to_string())))
        }
        // JSON has the same escapes as Java.
        [Value::String(code)] if code.len() >= 6 && code.starts_with("\\u") => {
            Ok(serde_json::from_str(&format!("\"{code}\""))
                .map_or(Value::Null, |text: String| Value::text(text)))
        }
        [Value::String(_)] => Ok(Value::Null),
        _ => mismatch(values),
    }
}

/// Leading whitespace is dropped, as in ksqlDB.
pub(super) fn initcap(values: &[Value]) -> Outcome {
    change(values, |text| {
        let is_space = |character: char| character.is_ascii_whitespace() || character == '\u{b}';
        let mut after_space = true;
        let mut result = String::with_capacity(text.len());
        for character in text.to_lowercase().trim_start_matches(is_space).chars() {
            if after_space {
                result.extend(character.to_uppercase())
            } else {
                result.push(character)
            }
            after_space = is_space(character);
        }
        result.into()
    })
}

pub(super) fn replace(values: &[Value]) -> Outcome {
    let [Value::String(text), Value::String(old), Value::String(new)] = values else {
        return mismatch(values);
    };
    if check_size(text.len() + 1, new.len()).is_err() {
        check_size(text.matches(&**old).count(), new.len())?;
    }
    Ok(Value::text(text.replace(&**old, new)))
}
