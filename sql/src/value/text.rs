//! Values as texts, as `CAST(x AS STRING)` makes them.

use tidemill_text::NumberText;

use super::Value;

/// Prints a number, a truth value or a text; anything else has a text of its own, which depends on its type.
pub(crate) fn simple_text(value: &Value) -> Option<String> {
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
