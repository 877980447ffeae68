//! Serializes a failed source record for the dead letter queue. The record has no original bytes, so it is
//! written as JSON with schemas.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::Header;
use tidemill_connect_api::{Config, Datum, Origin, Record, TopicPartition};

use crate::converters;
use crate::worker::conversion::headers;
use crate::worker::dead_letters::RawRecord;
use crate::worker::task_error::TaskError;

/// A source record serialized for the dead letter queue.
pub(super) struct SourceDeadLetter {
    origin: Origin,
    key: Option<Bytes>,
    value: Option<Bytes>,
    headers: Vec<Header>,
    timestamp: i64,
}

impl SourceDeadLetter {
    /// Serializes a record as the source produced it. The timestamp defaults to `now_ms`.
    pub(super) fn new(record: &Record, now_ms: i64) -> Result<Self, TaskError> {
        let wrong = |problems| TaskError::Config { problems };
        let mut json = converters::build("JsonConverter", &Config::new()).map_err(wrong)?;
        let mut bytes = |datum: &Datum| {
            if datum.value.is_null() {
                return None;
            }
            // A value that does not match its schema cannot be written as JSON, so it is written as a string.
            json.write(&record.topic, datum).unwrap_or_else(|_| Some(datum.to_string().into()))
        };
        let topic = Arc::clone(&record.topic);
        Ok(Self {
            // The record was never written, so it has no partition or offset.
            origin: Origin { partition: TopicPartition { topic, partition: -1 }, offset: -1 },
            key: bytes(&record.key),
            value: bytes(&record.value),
            headers: headers(record),
            timestamp: record.timestamp.unwrap_or(now_ms),
        })
    }

    /// Returns the record in the same form as a consumed one.
    pub(super) fn raw(&self) -> RawRecord<'_> {
        RawRecord {
            origin: self.origin.clone(),
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: self.headers.clone(),
            timestamp: self.timestamp,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};
    use tidemill_connect_api::{Schema, SchemaKind, Value};

    use super::*;

    #[test]
    fn a_record_is_written_as_json_with_its_schema_or_else_as_a_string() {
        let schema = Arc::new(Schema::new(SchemaKind::String));
        let dead_letter = |value: Value| {
            let record = Record::new("lines".into(), Datum::new(Arc::clone(&schema), value));
            SourceDeadLetter::new(&record, 7).unwrap()
        };
        let whole = dead_letter(Value::from("a"));
        let raw = whole.raw();
        assert_eq!((raw.key, raw.timestamp, &*raw.origin.partition.topic), (None, 7, "lines"));
        let written: Json = serde_json::from_slice(raw.value.unwrap()).unwrap();
        assert_eq!((&written["schema"]["type"], &written["payload"]), (&json!("string"), &json!("a")));
        assert_eq!(dead_letter(Value::Int32(5)).raw().value, Some(b"5".as_slice()));
    }
}
