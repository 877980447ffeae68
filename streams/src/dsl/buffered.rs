//! The stored form of a buffered record (suppression, join grace period), in the format of Kafka Streams'
//! buffers.
//!
//! ```text
//! i64 timestamp | i64 offset | string topic | i32 partition | i32 count, headers of string key and bytes value
//! bytes prior value | bytes old value, or i32 -2 if it is the prior one | bytes new value | i64 buffer time
//! ```
//!
//! Strings and bytes are prefixed by their `i32` length, -1 for null. All numbers are big-endian.

use std::sync::Arc;

use bytes::Bytes;

use crate::operator::OperatorContext;
use crate::record::{Data, Header, Headers, Origin, Record};
use crate::serde::{Presence, Serde, SerdeError, StoredFormat};

const NULL: i32 = -1;
const SAME_AS_PRIOR: i32 = -2;

/// A buffered record with its source position.
#[derive(Debug, Clone)]
pub(super) struct Buffered<V> {
    pub(super) timestamp: i64,
    pub(super) offset: i64,
    pub(super) topic: Arc<str>,
    pub(super) partition: i32,
    pub(super) headers: Headers,
    /// The value that was forwarded last.
    pub(super) prior: Option<V>,
    /// The value before the last update.
    pub(super) old: Option<V>,
    pub(super) new: Option<V>,
    /// The buffer time, which determines when it is released, in milliseconds.
    pub(super) time_ms: i64,
}

impl<V: Data> Buffered<V> {
    /// Creates a buffered record with the buffer time `time_ms` and neither an old nor a prior value.
    pub(super) fn new(
        new: Option<V>,
        timestamp: i64,
        origin: Origin,
        time_ms: i64,
        context: &OperatorContext<'_>,
    ) -> Self {
        Self {
            timestamp,
            offset: origin.offset,
            topic: context.topic.cloned().unwrap_or_else(|| Arc::from("")),
            partition: context.task.partition,
            headers: origin.headers,
            prior: None,
            old: None,
            new,
            time_ms,
        }
    }

    /// Rebuilds the original record, with the value that `value` derives from the new and the old value.
    pub(super) fn into_record<K: Data, R: Data>(
        self,
        key: K,
        value: impl FnOnce(Option<V>, Option<V>) -> Option<R>,
    ) -> Option<Record<K, R>> {
        let origin = Origin { headers: self.headers, offset: self.offset, timestamp: self.timestamp };
        Some(Record::caused_by(origin, key, value(self.new, self.old)?, self.timestamp))
    }
}

/// The serde of [`Buffered`], wrapping the value serde.
pub(super) struct BufferedSerde<V>(pub(super) Arc<dyn Serde<V>>);

impl<V: Data> BufferedSerde<V> {
    fn write_value(&self, value: Option<&V>, output: &mut Vec<u8>) -> Result<(), SerdeError> {
        let start = output.len();
        output.extend_from_slice(&NULL.to_be_bytes());
        if let Some(value) = value
            && self.0.serialize(value, output)? == Presence::Present
        {
            let length = length_of(&output[start + size_of::<i32>()..]);
            output[start..start + size_of::<i32>()].copy_from_slice(&length.to_be_bytes());
        }
        Ok(())
    }

    fn read_value(&self, bytes: Option<&[u8]>) -> Result<Option<V>, SerdeError> {
        bytes.map(|bytes| self.0.deserialize(Some(bytes))).transpose()
    }
}

impl<V: Data> Serde<Buffered<V>> for BufferedSerde<V> {
    fn serialize(&self, buffered: &Buffered<V>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        output.extend_from_slice(&buffered.timestamp.to_be_bytes());
        output.extend_from_slice(&buffered.offset.to_be_bytes());
        write_bytes(Some(buffered.topic.as_bytes()), output);
        output.extend_from_slice(&buffered.partition.to_be_bytes());
        let headers = buffered.headers.as_slice();
        output.extend_from_slice(&i32::try_from(headers.len()).unwrap_or(i32::MAX).to_be_bytes());
        for header in headers {
            write_bytes(Some(header.key.as_bytes()), output);
            write_bytes(header.value.as_deref(), output);
        }
        let prior_start = output.len();
        self.write_value(buffered.prior.as_ref(), output)?;
        let old_start = output.len();
        self.write_value(buffered.old.as_ref(), output)?;
        if buffered.old.is_some() && output[prior_start..old_start] == output[old_start..] {
            output.truncate(old_start);
            output.extend_from_slice(&SAME_AS_PRIOR.to_be_bytes());
        }
        self.write_value(buffered.new.as_ref(), output)?;
        output.extend_from_slice(&buffered.time_ms.to_be_bytes());
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Buffered<V>, SerdeError> {
        let mut reader = BufferedRecordReader(bytes.unwrap_or_default());
        let timestamp = reader.i64()?;
        let offset = reader.i64()?;
        let topic = reader.text()?.into();
        let partition = reader.i32()?;
        let mut headers = Vec::new();
        for _ in 0..reader.i32()? {
            let key = reader.text()?;
            headers.push(Header { key, value: reader.bytes()?.map(Bytes::copy_from_slice) });
        }
        let prior_bytes = reader.bytes()?;
        let old = match reader.i32()? {
            SAME_AS_PRIOR => prior_bytes,
            length => reader.sized(length)?,
        };
        Ok(Buffered {
            timestamp,
            offset,
            topic,
            partition,
            headers: Headers::from_list(headers),
            prior: self.read_value(prior_bytes)?,
            old: self.read_value(old)?,
            new: self.read_value(reader.bytes()?)?,
            time_ms: reader.i64()?,
        })
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        self.0.stored_format()
    }
}

fn length_of(bytes: &[u8]) -> i32 {
    i32::try_from(bytes.len()).unwrap_or(i32::MAX)
}

fn write_bytes(bytes: Option<&[u8]>, output: &mut Vec<u8>) {
    output.extend_from_slice(&bytes.map_or(NULL, length_of).to_be_bytes());
    output.extend_from_slice(bytes.unwrap_or_default());
}

/// A cursor over a serialized buffered record.
struct BufferedRecordReader<'a>(&'a [u8]);

impl<'a> BufferedRecordReader<'a> {
    fn too_short() -> SerdeError {
        SerdeError::Invalid { type_name: "a buffered record", reason: "it is truncated".to_owned() }
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], SerdeError> {
        let (field, rest) = self.0.split_first_chunk().ok_or_else(Self::too_short)?;
        self.0 = rest;
        Ok(*field)
    }

    fn i32(&mut self) -> Result<i32, SerdeError> {
        self.fixed().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> Result<i64, SerdeError> {
        self.fixed().map(i64::from_be_bytes)
    }

    fn sized(&mut self, length: i32) -> Result<Option<&'a [u8]>, SerdeError> {
        let Ok(length) = usize::try_from(length) else {
            return Ok(None);
        };
        let (field, rest) = self.0.split_at_checked(length).ok_or_else(Self::too_short)?;
        self.0 = rest;
        Ok(Some(field))
    }

    fn bytes(&mut self) -> Result<Option<&'a [u8]>, SerdeError> {
        let length = self.i32()?;
        self.sized(length)
    }

    fn text(&mut self) -> Result<String, SerdeError> {
        Ok(String::from_utf8_lossy(self.bytes()?.unwrap_or_default()).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;

    #[test]
    fn buffered_record_round_trips_and_deduplicates_the_old_value() {
        let serde = BufferedSerde(Arc::new(string()) as Arc<dyn Serde<String>>);
        let buffered = Buffered {
            timestamp: 1,
            offset: 2,
            topic: "t".into(),
            partition: 3,
            headers: Headers::default().with("h", "x"),
            prior: Some("ab".to_owned()),
            old: Some("ab".to_owned()),
            new: None,
            time_ms: 4,
        };
        let mut bytes = Vec::new();
        serde.serialize(&buffered, &mut bytes).unwrap();
        let values =
            [&[0, 0, 0, 2][..], b"ab", &[255, 255, 255, 254], &[255; 4], &[0, 0, 0, 0, 0, 0, 0, 4]].concat();
        assert!(bytes.ends_with(&values));
        let read = serde.deserialize(Some(&bytes)).unwrap();
        assert_eq!((read.old.as_deref(), read.new, read.time_ms), (Some("ab"), None, 4));
        assert_eq!((&*read.topic, read.partition, read.headers), ("t", 3, buffered.headers));
        assert!(serde.deserialize(Some(&bytes[..bytes.len() - 1])).is_err());
    }
}
