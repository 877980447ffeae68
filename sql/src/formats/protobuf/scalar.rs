//! Encodes and decodes Protobuf scalars: booleans, numbers, strings and bytes.

use super::wire::{self, Part};
use crate::formats::FormatError;
use crate::schema::SqlType;
use crate::value::Value;

pub(super) fn wire_type(kind: &SqlType) -> u64 {
    match kind {
        SqlType::Boolean | SqlType::Integer | SqlType::Bigint => wire::VARINT,
        SqlType::Double => wire::FIXED64,
        _ => wire::BYTES,
    }
}

/// Returns the proto3 default value of an absent field.
pub(super) fn default(kind: &SqlType) -> Value {
    match kind {
        SqlType::Boolean => Value::Boolean(false),
        SqlType::Integer => Value::Integer(0),
        SqlType::Bigint => Value::Bigint(0),
        SqlType::Double => Value::Double(0.0),
        SqlType::Bytes => Value::Bytes([].into()),
        _ => Value::text(""),
    }
}

/// Reads a value. Returns `None` if the wire type differs, since such a field counts as unknown.
pub(super) fn read(kind: &SqlType, part: Part<'_>) -> Result<Option<Value>, FormatError> {
    Ok(Some(match (kind, part) {
        (SqlType::Boolean, Part::Varint(number)) => Value::Boolean(number != 0),
        (SqlType::Integer, Part::Varint(number)) => Value::Integer(number as i32),
        (SqlType::Bigint, Part::Varint(number)) => Value::Bigint(number as i64),
        (SqlType::Double, Part::Fixed64(bits)) => Value::Double(f64::from_bits(bits)),
        (SqlType::Bytes, Part::Bytes(bytes)) => Value::Bytes(bytes.into()),
        (SqlType::String, Part::Bytes(bytes)) => {
            let text = std::str::from_utf8(bytes).map_err(|error| FormatError::Data(error.to_string()))?;
            Value::text(text)
        }
        _ => return Ok(None),
    }))
}

/// Appends a value without its tag.
pub(super) fn write(value: &Value, output: &mut Vec<u8>) -> Result<(), FormatError> {
    let mut sized = |bytes: &[u8]| {
        wire::varint(bytes.len() as u64, output);
        output.extend(bytes);
    };
    match value {
        Value::String(value) => sized(value.as_bytes()),
        Value::Bytes(value) => sized(value),
        Value::Boolean(value) => wire::varint(u64::from(*value), output),
        Value::Integer(value) => wire::varint(i64::from(*value) as u64, output),
        Value::Bigint(value) => wire::varint(*value as u64, output),
        Value::Double(value) => output.extend(value.to_le_bytes()),
        _ => return Err(FormatError::Data(format!("value {value:?} does not match its column's type"))),
    }
    Ok(())
}
