//! Formats scalar values as `CAST(x AS STRING)` does.

use tidemill_text::NumberText;

use super::Value;

/// Formats a number, boolean or string. Returns `None` for other values.
pub fn simple_text(value: &Value) -> Option<String> {
    match value {
        Value::Boolean(value) => Some(value.to_string()),
        Value::Integer(value) => Some(value.to_string()),
        Value::Bigint(value) => Some(value.to_string()),
        Value::Double(value) => Some(NumberText(*value).to_string()),
        Value::Decimal(value) => Some(value.to_string()),
        Value::String(value) => Some(value.to_string()),
        _ => None,
    }
}
