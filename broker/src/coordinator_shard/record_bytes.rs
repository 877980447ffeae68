//! Encodes coordinator record keys and values: a two-byte type or version, followed by the fields.

use bytes::Bytes;
use tidemill_protocol::{Message, Writer};

/// Encodes `number` followed by `fields` at `version`.
///
/// # Panics
/// If a string is too long for the format. Shards reject such strings before building a record.
pub(crate) fn encode(number: i16, fields: &impl Message, version: i16) -> Bytes {
    let mut writer = Writer::new();
    fields.encode(&mut writer, version).expect("shards reject strings that are too long for a record");
    let (body, _holes) = writer.finish();
    let mut bytes = Vec::with_capacity(size_of::<i16>() + body.len());
    bytes.extend_from_slice(&number.to_be_bytes());
    bytes.extend_from_slice(&body);
    Bytes::from(bytes)
}
