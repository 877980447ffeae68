//! Writes rows as change events with a schema, so that a sink connector with default converters can create its target.

use serde_json::json;
use tidemill_connect_api::json::{write_bytes, write_text};
use tidemill_connect_api::{Moment, TimeUnit, decimal_bytes};

use super::ColumnTypes;
use super::schema::{field_name, of_fields};
use crate::formats::FormatError;
use crate::schema::{Column, SqlType};
use crate::value::{Rounding, Value};

/// Returns the JSON prefix that precedes the row in a key or value. Every row is an upsert; a deleted row is
/// a tombstone.
pub(super) fn head(columns: &[Column], types: &ColumnTypes, is_key: bool) -> String {
    let mut row = of_fields(columns.iter().map(|column| (&*column.name, &column.kind)));
    for (position, column) in columns.iter().enumerate() {
        if let Some(logical) = types.get(&column.name) {
            let field = &mut row["fields"][position];
            field["type"] = "string".into();
            field["name"] = logical.name().into();
            field["version"] = 1.into();
        }
    }
    if is_key {
        row["name"] = "tidemill.Key".into();
        return format!(r#"{{"schema":{row},"payload":"#);
    }
    row["name"] = "tidemill.Value".into();
    row["field"] = "after".into();
    let text = |field: &str| json!({ "type": "string", "optional": false, "field": field });
    let source =
        json!({ "type": "struct", "optional": false, "field": "source", "fields": [text("connector")] });
    let schema = json!({ "type": "struct", "optional": false, "name": "tidemill.Envelope", "fields": [row, source, text("op")] });
    format!(r#"{{"schema":{schema},"payload":{{"op":"c","source":{{"connector":"tidemill"}},"after":"#)
}

/// Returns a timestamp as Debezium writes a `timestamptz`.
pub(in crate::formats) fn zoned_text(millis: i64) -> String {
    let text = Moment::of_timestamp(millis, TimeUnit::Millis).iso_text(true);
    if text.ends_with(|last: char| last.is_ascii_digit()) { text + "Z" } else { text }
}

/// Writes values as an object with these fields.
pub(super) fn object<'a>(
    fields: impl Iterator<Item = (&'a str, &'a SqlType)>,
    values: &[Value],
    output: &mut Vec<u8>,
) -> Result<(), FormatError> {
    list(b'{', b'}', fields.zip(values), output, |((name, kind), value), output| {
        write_text(output, &field_name(name));
        output.push(b':');
        write(value, kind, output)
    })
}

fn write(value: &Value, kind: &SqlType, output: &mut Vec<u8>) -> Result<(), FormatError> {
    match (value, kind) {
        (Value::Null, _) => output.extend(b"null"),
        (Value::Boolean(value), _) => output.extend(value.to_string().bytes()),
        (Value::Integer(value) | Value::Time(value) | Value::Date(value), _) => {
            output.extend(value.to_string().bytes())
        }
        (Value::Bigint(value) | Value::Timestamp(value), _) => output.extend(value.to_string().bytes()),
        (Value::Double(value), _) if value.is_finite() => output.extend(format!("{value:?}").bytes()),
        (Value::Double(value), _) => write_text(output, &value.to_string().replace("inf", "Infinity")),
        (Value::Decimal(value), SqlType::Decimal { scale, .. }) => {
            let scaled = value.with_scale(*scale, Rounding::HalfUp)?;
            write_bytes(output, &decimal_bytes(scaled.unscaled()));
        }
        (Value::String(text), _) => write_text(output, text),
        (Value::Bytes(bytes), _) => write_bytes(output, bytes),
        (Value::Array(values), SqlType::Array(kind)) => {
            list(b'[', b']', values.iter(), output, |value, output| write(value, kind, output))?;
        }
        (Value::Map(entries), SqlType::Map(_, kind)) => {
            list(b'{', b'}', entries.iter(), output, |(key, value), output| {
                write_text(output, if let Value::String(key) = key { key } else { "null" });
                output.push(b':');
                write(value, kind, output)
            })?;
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            object(fields.iter().map(|field| (&*field.name, &field.kind)), values, output)?;
        }
        _ => return Err(FormatError::WrongValue { kind: kind.clone() }),
    }
    Ok(())
}

fn list<T>(
    open: u8,
    close: u8,
    items: impl Iterator<Item = T>,
    output: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>) -> Result<(), FormatError>,
) -> Result<(), FormatError> {
    output.push(open);
    for (index, item) in items.enumerate() {
        if index > 0 {
            output.push(b',');
        }
        write(item, output)?;
    }
    output.push(close);
    Ok(())
}
