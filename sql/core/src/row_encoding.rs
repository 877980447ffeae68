//! A compact binary format of rows, for state stores, internal topics and other servers.
//!
//! ```text
//! version | count | value..
//! value     tag, then: nothing (null, false, true) | 4 or 8 bytes | scale and 16 bytes | length and bytes | count and values
//! ```
//!
//! Numbers are little-endian; lengths and counts are 32 bits. The binary format is durable: later versions
//! must read it.

use std::sync::Arc;

use tidemill_streams::serde::{Presence, Serde, SerdeError};

use crate::value::{Decimal, Row, Value, memory_bytes, nulls};

const VERSION: u8 = 1;
/// The maximum nesting depth of a value. No type is nested more deeply.
const MAX_DEPTH: usize = 100;
/// Caps the initial capacity of a list, because a corrupt count could be arbitrarily large.
const EXPECTED_VALUES: usize = 32;

/// The serde of the binary row format.
#[derive(Debug, Clone, Copy)]
pub struct RowSerde;

fn length(output: &mut Vec<u8>, length: usize) {
    output.extend(u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes());
}

fn write(value: &Value, output: &mut Vec<u8>) {
    match value {
        Value::Null => output.push(0),
        Value::Boolean(value) => output.push(if *value { 2 } else { 1 }),
        Value::Integer(value) => tagged(3, &value.to_le_bytes(), output),
        Value::Bigint(value) => tagged(4, &value.to_le_bytes(), output),
        Value::Double(value) => tagged(5, &value.to_le_bytes(), output),
        Value::Decimal(value) => {
            tagged(6, &value.scale().to_le_bytes(), output);
            output.extend(value.unscaled().to_le_bytes());
        }
        Value::String(value) => sized(7, value.as_bytes(), output),
        Value::Bytes(value) => sized(8, value, output),
        Value::Time(value) => tagged(9, &value.to_le_bytes(), output),
        Value::Date(value) => tagged(10, &value.to_le_bytes(), output),
        Value::Timestamp(value) => tagged(11, &value.to_le_bytes(), output),
        Value::Array(values) => all(12, values, output),
        Value::Map(entries) => {
            output.push(13);
            length(output, entries.len());
            entries.iter().for_each(|(key, value)| {
                write(key, output);
                write(value, output);
            });
        }
        Value::Struct(values) => all(14, values, output),
    }
}

fn tagged(tag: u8, bytes: &[u8], output: &mut Vec<u8>) {
    output.push(tag);
    output.extend(bytes);
}

fn sized(tag: u8, bytes: &[u8], output: &mut Vec<u8>) {
    output.push(tag);
    length(output, bytes.len());
    output.extend(bytes);
}

fn all(tag: u8, values: &[Value], output: &mut Vec<u8>) {
    output.push(tag);
    length(output, values.len());
    values.iter().for_each(|value| write(value, output));
}

/// A cursor over serialized bytes. Its methods return `None` if the input is truncated.
struct ByteCursor<'a>(&'a [u8]);

impl ByteCursor<'_> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    fn length(&mut self) -> Option<usize> {
        usize::try_from(u32::from_le_bytes(self.take()?)).ok()
    }

    fn bytes(&mut self) -> Option<&[u8]> {
        let length = self.length()?;
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    /// Reads a count. Each value takes at least one byte, so a count above the remaining length is invalid.
    fn count(&mut self) -> Option<usize> {
        self.length().filter(|count| *count <= self.0.len())
    }

    fn row(&mut self) -> Option<Row> {
        let mut row: Row = nulls(self.count()?);
        for place in Arc::make_mut(&mut row) {
            *place = self.value(MAX_DEPTH)?;
        }
        Some(row)
    }

    fn values(&mut self, depth: usize) -> Option<Vec<Value>> {
        let count = self.count()?;
        let mut values = Vec::with_capacity(count.min(EXPECTED_VALUES));
        for _ in 0..count {
            values.push(self.value(depth)?);
        }
        Some(values)
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        let depth = depth.checked_sub(1)?;
        Some(match self.take::<1>()?[0] {
            0 => Value::Null,
            1 => Value::Boolean(false),
            2 => Value::Boolean(true),
            3 => Value::Integer(i32::from_le_bytes(self.take()?)),
            4 => Value::Bigint(i64::from_le_bytes(self.take()?)),
            5 => Value::Double(f64::from_le_bytes(self.take()?)),
            6 => {
                let scale = u32::from_le_bytes(self.take()?);
                Value::Decimal(Decimal::new(i128::from_le_bytes(self.take()?), scale))
            }
            7 => Value::text(std::str::from_utf8(self.bytes()?).ok()?),
            8 => Value::Bytes(self.bytes()?.into()),
            9 => Value::Time(i32::from_le_bytes(self.take()?)),
            10 => Value::Date(i32::from_le_bytes(self.take()?)),
            11 => Value::Timestamp(i64::from_le_bytes(self.take()?)),
            12 => Value::Array(Arc::new(self.values(depth)?)),
            13 => {
                let entries = (0..self.count()?).map(|_| Some((self.value(depth)?, self.value(depth)?)));
                Value::Map(Arc::new(entries.collect::<Option<_>>()?))
            }
            14 => Value::structure(self.values(depth)?),
            _ => return None,
        })
    }
}

fn read<T>(
    bytes: Option<&[u8]>,
    values: impl FnOnce(&mut ByteCursor<'_>) -> Option<T>,
) -> Result<T, SerdeError> {
    let bytes = bytes.ok_or(SerdeError::Null { type_name: "a row" })?;
    let values = bytes.strip_prefix(&[VERSION]).and_then(|bytes| {
        let mut reader = ByteCursor(bytes);
        values(&mut reader).filter(|_| reader.0.is_empty())
    });
    values.ok_or_else(|| SerdeError::Invalid {
        type_name: "a row",
        reason: "the data is corrupt or was written by a newer version".to_owned(),
    })
}

/// Serializes a list of values. Two lists have equal bytes only if their values are bitwise identical.
pub fn write_all(values: &[Value], output: &mut Vec<u8>) {
    output.push(VERSION);
    length(output, values.len());
    values.iter().for_each(|value| write(value, output));
}

/// Returns a row in the binary format.
pub fn encode_row(row: &[Value]) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_all(row, &mut bytes);
    bytes
}

/// Reads a row in the binary format.
///
/// # Errors
/// [`SerdeError::Invalid`] if the bytes are corrupt or have a later version.
pub fn decode_row(bytes: &[u8]) -> Result<Row, SerdeError> {
    RowSerde.deserialize(Some(bytes))
}

impl Serde<Row> for RowSerde {
    fn serialize(&self, row: &Row, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        write_all(row, output);
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Row, SerdeError> {
        read(bytes, |reader| reader.row())
    }

    fn owned_bytes(&self, row: &Row, _serialized_bytes: usize) -> usize {
        memory_bytes(row)
    }
}

/// The serde of aggregation state.
impl Serde<Vec<Value>> for RowSerde {
    fn serialize(&self, row: &Vec<Value>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        write_all(row, output);
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Vec<Value>, SerdeError> {
        read(bytes, |reader| reader.values(MAX_DEPTH))
    }

    fn owned_bytes(&self, row: &Vec<Value>, _serialized_bytes: usize) -> usize {
        memory_bytes(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_round_trip() {
        let inner = Value::Map(Arc::new(vec![(Value::text("a"), Value::structure(vec![Value::Date(-1)]))]));
        let row: Row =
            [Value::Null, Value::Decimal("1.50".parse().unwrap()), Value::Array(Arc::new(vec![inner]))]
                .into();
        let mut bytes = Vec::new();
        RowSerde.serialize(&row, &mut bytes).unwrap();
        let read: Row = RowSerde.deserialize(Some(&bytes)).unwrap();
        assert_eq!(read, row);
        for length in 0..bytes.len() {
            assert!(Serde::<Row>::deserialize(&RowSerde, Some(&bytes[..length])).is_err());
        }
    }

    #[test]
    fn aggregation_state_size_includes_nested_values() {
        let groups = [1, 100].map(|count| vec![Value::array(vec![Value::Bigint(7); count])]);
        let [one, many] = groups.map(|group| RowSerde.owned_bytes(&group, 0));
        assert_eq!(many - one, 99 * size_of::<Value>());
    }
}
