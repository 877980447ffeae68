//! Confluent's wire format.
//!
//! ```text
//! 0 | schema id, 32 bits, big-endian | payload
//! ```

pub use tidemill_schemas::apparent_id;

use crate::RecordError;

/// The length of the magic byte and the schema id.
pub const HEADER_BYTES: usize = 5;

/// Returns the bytes that precede a payload.
#[must_use]
pub fn header(id: i32) -> [u8; HEADER_BYTES] {
    let [a, b, c, d] = id.to_be_bytes();
    [0, a, b, c, d]
}

/// Splits a key or value into its schema id and its payload.
///
/// # Errors
/// [`RecordError::NoHeader`] if the bytes do not have the wire format.
#[inline]
pub fn split(bytes: &[u8]) -> Result<(i32, &[u8]), RecordError> {
    let reason = match bytes {
        [0, a, b, c, d, payload @ ..] => return Ok((i32::from_be_bytes([*a, *b, *c, *d]), payload)),
        [] | [0, ..] => {
            format!("the record is truncated: it has {} of the header's {HEADER_BYTES} bytes", bytes.len())
        }
        [first @ (b'{' | b'[' | b'"'), ..] => {
            format!("unknown magic byte {first:#04x}: the record looks like plain JSON without a schema id")
        }
        [first, ..] => {
            format!("unknown magic byte {first:#04x}: the record was not written with a schema id")
        }
    };
    Err(RecordError::NoHeader { reason })
}
