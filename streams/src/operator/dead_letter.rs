//! Records for a topic of dead letters: as they came, with headers that say where they were and why they are there (KIP-1034).

use std::sync::Arc;

use bytes::Bytes;

use super::output::{OutgoingRecord, Placement};
use super::partition_queue::SourceRecord;
use crate::record::{Header, Headers};

// Values of the exception header. Consumers match on them, so they do not follow the module layout.
pub(crate) const TASK_ERROR: &str = "tidemill_streams::runtime::error::TaskError";
pub(crate) const THREAD_ERROR: &str = "tidemill_streams::runtime::error::ThreadError";

/// A record that nobody could make sense of.
#[derive(Debug, Clone)]
pub(crate) struct RawRecord {
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) timestamp: i64,
    pub(crate) headers: Headers,
}

/// Why a record is a dead letter.
pub(crate) struct Reason<'a> {
    /// The type of the error.
    pub(crate) exception: &'static str,
    pub(crate) message: String,
    /// Topic, partition and offset of the source record, if they are known.
    pub(crate) source: Option<(&'a str, i32, i64)>,
}

impl RawRecord {
    /// Copies a record as it came.
    pub(crate) fn copy_of(record: &SourceRecord<'_>) -> Self {
        Self {
            key: record.key.map(Bytes::copy_from_slice),
            value: record.value.map(Bytes::copy_from_slice),
            timestamp: record.timestamp,
            headers: record.headers.clone(),
        }
    }

    /// Returns the record for `topic`.
    pub(crate) fn into_dead_letter(self, topic: Arc<str>, reason: Reason<'_>) -> OutgoingRecord {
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
