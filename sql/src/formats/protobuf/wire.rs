//! The wire format of Protocol Buffers: a message is a sequence of fields, in any order.
//!
//! ```text
//! number * 8 + wire type (a varint) | a varint (0), 8 bytes (1), a length and as many bytes (2), or 4 bytes (5)
//! ```
//!
//! Groups (wire types 3 and 4), which proto3 does not have, are rejected.

use smallvec::SmallVec;

use crate::formats::FormatError;

pub(super) const VARINT: u64 = 0;
pub(super) const FIXED64: u64 = 1;
pub(super) const BYTES: u64 = 2;
const FIXED32: u64 = 5;

/// One occurrence of a field in a message.
#[derive(Debug, Clone, Copy)]
pub(super) enum Part<'a> {
    Varint(u64),
    Fixed64(u64),
    /// Length-delimited: a string, bytes, a message or packed numbers.
    Bytes(&'a [u8]),
    /// No SQL type uses this wire type.
    Fixed32,
}

/// All occurrences of a field in a message.
pub(super) type Parts<'a> = SmallVec<[Part<'a>; 1]>;

fn malformed() -> FormatError {
    FormatError::Data("malformed Protobuf message".to_owned())
}

/// Collects the occurrences of the first `count` fields and skips the others. Several messages are merged.
pub(super) fn fields<'a>(messages: &[Part<'a>], count: usize) -> Result<Vec<Parts<'a>>, FormatError> {
    let mut fields = vec![Parts::new(); count];
    for message in messages {
        let Part::Bytes(bytes) = *message else { continue };
        let mut reader = Reader(bytes);
        while !reader.0.is_empty() {
            let (index, part) = reader.field().ok_or_else(malformed)?;
            if let Some(parts) = fields.get_mut(index) {
                parts.push(part);
            }
        }
    }
    Ok(fields)
}

/// Splits a packed repeated field.
pub(super) fn packed(bytes: &[u8], wire_type: u64) -> Result<Vec<Part<'_>>, FormatError> {
    let (mut reader, mut numbers) = (Reader(bytes), Vec::new());
    while !reader.0.is_empty() {
        numbers.push(reader.part(wire_type).ok_or_else(malformed)?);
    }
    Ok(numbers)
}

/// A cursor over bytes. Its methods return `None` for truncated or malformed input.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.take(1)?.first()?;
            value |= u64::from(byte & 0x7F) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    /// Reads a field and returns its index (the field number minus one) and payload.
    fn field(&mut self) -> Option<(usize, Part<'a>)> {
        let tag = self.varint()?;
        let index = usize::try_from(tag >> 3).ok()?.checked_sub(1)?;
        Some((index, self.part(tag & 7)?))
    }

    fn part(&mut self, wire_type: u64) -> Option<Part<'a>> {
        Some(match wire_type {
            VARINT => Part::Varint(self.varint()?),
            FIXED64 => Part::Fixed64(u64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            BYTES => {
                let length = usize::try_from(self.varint()?).ok()?;
                Part::Bytes(self.take(length)?)
            }
            FIXED32 => self.take(4).map(|_| Part::Fixed32)?,
            _ => return None,
        })
    }
}

/// Appends a varint: seven bits per byte, least significant first.
pub(super) fn varint(mut value: u64, output: &mut Vec<u8>) {
    while value >= 0x80 {
        output.push(value as u8 | 0x80);
        value >>= 7;
    }
    output.push(value as u8);
}

/// Appends a field's tag.
pub(super) fn tag(number: u64, wire_type: u64, output: &mut Vec<u8>) {
    varint((number << 3) | wire_type, output);
}

/// Appends a length-delimited field whose payload `write` appends.
pub(super) fn sized(
    number: u64,
    output: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), FormatError>,
) -> Result<(), FormatError> {
    tag(number, BYTES, output);
    let start = output.len();
    write(output)?;
    let end = output.len();
    varint((end - start) as u64, output);
    // Move the length, which is known only now, in front of the payload.
    let length_bytes = output.len() - end;
    output[start..].rotate_right(length_bytes);
    Ok(())
}
