//! Serializes SQL values as JSON.

use std::io::Write;

use base64::Engine;
use serde::Serialize;
use tidemill_text::{NumberText, plain_json_length};

use super::node::{Fields, Node};
use crate::formats::FormatError;
use crate::formats::scalar::BASE64;
use crate::value::Value;

pub(super) fn write_fields(
    fields: &Fields,
    values: &[Value],
    output: &mut Vec<u8>,
) -> Result<(), FormatError> {
    output.push(b'{');
    for (index, (field, value)) in fields.fields.iter().zip(values).enumerate() {
        if index > 0 {
            output.push(b',');
        }
        output.extend_from_slice(&field.label);
        write(&field.node, value, output)?;
    }
    output.push(b'}');
    Ok(())
}

pub(super) fn write(node: &Node, value: &Value, output: &mut Vec<u8>) -> Result<(), FormatError> {
    match (node, value) {
        (_, Value::Null) => scalar(&(), output),
        (_, Value::Boolean(value)) => scalar(value, output),
        (_, Value::Integer(value) | Value::Time(value) | Value::Date(value)) => scalar(value, output),
        (_, Value::Bigint(value) | Value::Timestamp(value)) => scalar(value, output),
        (_, Value::Double(value)) if value.is_finite() => scalar(value, output),
        (_, Value::Double(value)) => scalar(&NumberText(*value).to_string(), output),
        (_, Value::Decimal(value)) => {
            write!(output, "{value}").map_err(|error| FormatError::Data(error.to_string()))
        }
        (_, Value::String(value)) => text(value, output),
        (_, Value::Bytes(value)) => scalar(&BASE64.encode(value), output),
        (Node::Array(element), Value::Array(values)) => {
            list(b"[]", values, output, |value, output| write(element, value, output))
        }
        (Node::Map(node), Value::Map(entries)) => list(b"{}", entries, output, |(key, value), output| {
            match key {
                Value::String(key) => text(key, output)?,
                Value::Null => scalar("null", output)?,
                _ => return Err(FormatError::Data("JSON map keys must be strings".to_owned())),
            }
            output.push(b':');
            write(node, value, output)
        }),
        (Node::Struct(fields), Value::Struct(values)) => write_fields(fields, values, output),
        _ => Err(FormatError::Data(format!("value {value:?} does not match its column's type"))),
    }
}

fn list<T>(
    brackets: &[u8; 2],
    items: &[T],
    output: &mut Vec<u8>,
    mut write: impl FnMut(&T, &mut Vec<u8>) -> Result<(), FormatError>,
) -> Result<(), FormatError> {
    output.push(brackets[0]);
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            output.push(b',');
        }
        write(item, output)?;
    }
    output.push(brackets[1]);
    Ok(())
}

fn text(text: &str, output: &mut Vec<u8>) -> Result<(), FormatError> {
    if plain_json_length(text).is_some() {
        return scalar(text, output);
    }
    output.push(b'"');
    output.extend_from_slice(text.as_bytes());
    output.push(b'"');
    Ok(())
}

fn scalar(value: &(impl Serialize + ?Sized), output: &mut Vec<u8>) -> Result<(), FormatError> {
    serde_json::to_writer(output, value).map_err(|error| FormatError::Data(error.to_string()))
}
