//! Builds dead-letter records: the raw input, with headers that give its source position and the error
//! (KIP-1034).

use std::sync::Arc;

use bytes::Bytes;

use super::output::{OutgoingRecord, Placement};
use super::partition_queue::SourceRecord;
use crate::record::{Header, Headers};

// Values of the exception header. Consumers match on them, so they do not follow the module layout.
pub(crate) const TASK_ERROR: &str = "tidemill_streams::runtime::error::TaskError";
pub(crate) const THREAD_ERROR: &str = "tidemill_streams::runtime::error::ThreadError";

/// An owned copy of a serialized record.
#[derive(Debug, Clone)]
pub(crate) struct RawRecord {
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) timestamp: i64,
    pub(crate) headers: Headers,
}

/// The contents of the error headers of a dead-letter record.
pub(crate) struct DeadLetterReason<'a> {
    /// The type of the error.
    pub(crate) exception: &'static str,
    pub(crate) message: String,
    /// Topic, partition and offset of the source record, if they are known.
    pub(crate) source: Option<(&'a str, i32, i64)>,
}

impl RawRecord {
    /// Copies a fetched record.
    pub(crate) fn copy_of(record: &SourceRecord<'_>) -> Self {
        Self {
            key: record.key.map(Bytes::copy_from_slice),
            value: record.value.map(Bytes::copy_from_slice),
            timestamp: record.timestamp,
            headers: record.headers.clone(),
        }
    }

    /// Converts it into a dead-letter record for `topic`.
    pub(crate) fn into_dead_letter(self, topic: Arc<str>, reason: DeadLetterReason<'_>) -> OutgoingRecord {
        let mut about = vec![("exception", reason.exception.to_owned()), ("message", reason.message)];
        if let Some((source, partition, offset)) = reason.source {
            about.push(("topic", source.to_owned()));
            about.push(("partition", partition.to_string()));
            about.push(("offset", offset.to_string()));
        }
        let about = about.into_iter().map(|(name, value)| Header {
            key: format!("__streams.errors.{name}"),
            value: Some(Bytes::from(value)),
        });
        let headers = self.headers.as_slice().iter().cloned().chain(about).collect();
        OutgoingRecord {
            topic,
            placement: self.key.clone().map_or(Placement::Any, Placement::ByKey),
            key: self.key,
            value: self.value,
            timestamp: self.timestamp.max(0),
            headers: Headers::from_list(headers),
        }
    }
}
