//! Encodes SQL values as JSON for query responses. Times are strings, and decimals keep all their digits.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_text::NumberText;

use crate::schema::SqlType;
use crate::value::{Value, simple_text, time_text};

fn text(text: &str, output: &mut String) {
    output.push_str(&serde_json::Value::from(text).to_string());
}

fn list<T>(
    open: char,
    close: char,
    items: impl Iterator<Item = T>,
    output: &mut String,
    mut write_item: impl FnMut(T, &mut String),
) {
    output.push(open);
    for (index, item) in items.enumerate() {
        if index > 0 {
            output.push(',');
        }
        write_item(item, output);
    }
    output.push(close);
}

/// Appends the JSON of a value of type `kind`.
pub fn write(value: &Value, kind: &SqlType, output: &mut String) {
    match (value, kind) {
        (Value::Null, _) => output.push_str("null"),
        (Value::Double(value), _) if value.is_finite() => output.push_str(&NumberText(*value).to_string()),
        (Value::Boolean(_) | Value::Integer(_) | Value::Bigint(_) | Value::Decimal(_), _) => {
            output.push_str(&simple_text(value).unwrap_or_default());
        }
        (Value::String(_) | Value::Double(_), _) => text(&simple_text(value).unwrap_or_default(), output),
        (Value::Bytes(bytes), _) => text(&STANDARD.encode(bytes), output),
        (Value::Time(_) | Value::Date(_) | Value::Timestamp(_), _) => {
            text(&time_text(value).unwrap_or_default(), output)
        }
        (Value::Array(elements), SqlType::Array(kind)) => {
            list('[', ']', elements.iter(), output, |element, output| write(element, kind, output));
        }
        (Value::Map(entries), SqlType::Map(_, kind)) => {
            list('{', '}', entries.iter(), output, |(key, value), output| {
                text(&simple_text(key).unwrap_or_else(|| "null".to_owned()), output);
                output.push(':');
                write(value, kind, output);
            });
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            list('{', '}', fields.iter().zip(&**values), output, |(field, value), output| {
                text(&field.name, output);
                output.push(':');
                write(value, &field.kind, output);
            });
        }
        (value, _) => text(&format!("{value:?}"), output),
    }
}

/// Appends the values of a row as an array.
pub fn write_row<'a>(values: impl Iterator<Item = (&'a Value, &'a SqlType)>, output: &mut String) {
    list('[', ']', values, output, |(value, kind), output| write(value, kind, output));
}
