//! What a sink is to do, whichever connector's keys said so.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::elasticsearch::connection::ConnectionConfig;

/// See the module.
pub(super) struct SinkConfig {
    pub(super) connection: ConnectionConfig,
    pub(super) bulk: BulkConfig,
    pub(super) documents: DocumentConfig,
    pub(super) target: Target,
    /// `topic.index.map`: index names that replace those of topics.
    pub(super) index_names: BTreeMap<String, String>,
    /// Topics whose schemas make no mapping.
    pub(super) schema_ignored: Topics,
    pub(super) on_invalid: OnBadRecord,
    pub(super) on_malformed: OnBadRecord,
}

/// How records become documents.
pub(super) struct DocumentConfig {
    pub(super) method: WriteMethod,
    /// Topics whose keys are no ids.
    pub(super) key_ignored: Topics,
    pub(super) id_without_key: IdWithoutKey,
    pub(super) on_null: OnNull,
    /// The header that has a document's version; without one the offset is it.
    pub(super) version_header: Option<String>,
    /// Whether maps with texts as keys become objects.
    pub(super) has_compact_maps: bool,
    /// For data streams: the fields that may have a document's time. The record's stands for a missing one.
    pub(super) time_fields: Option<Vec<String>>,
    pub(super) placeholder: tidemill_connect_api::Placeholder,
}

/// What a record does to a document that is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteMethod {
    /// It takes its place.
    Insert,
    /// Its fields take the place of those that are there.
    Upsert,
}

/// The id of a document if the key is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdWithoutKey {
    /// `TOPIC+PARTITION+OFFSET`: a record that comes twice makes one document.
    Position,
    /// The server's choice.
    Generated,
}

/// What a record without a value means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnNull {
    Fail,
    Ignore,
    Delete,
}

/// What becomes of a record that can be no document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnBadRecord {
    /// `errors.tolerance` decides whether it ends the task.
    Report,
    /// It is skipped, with a warning in the log.
    Warn,
    /// It is skipped.
    Ignore,
}

/// Some topics, or all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Topics {
    pub(super) all: bool,
    pub(super) names: Vec<String>,
}

impl Topics {
    /// Says whether a topic is one of them.
    pub(super) fn contain(&self, topic: &str) -> bool {
        self.all || self.names.iter().any(|name| name == topic)
    }
}

/// Where documents go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Target {
    /// To an index with the name of the topic.
    Index,
    /// To a data stream: `PREFIX-NAMESPACE`, where `${topic}` in the latter stands for the topic.
    DataStream { prefix: String, namespace: String },
    /// To what is there already, by topic.
    Existing(BTreeMap<String, String>),
}

/// How documents are sent.
#[derive(Debug, Clone, Copy)]
pub(super) struct BulkConfig {
    /// How many operations a request has at most.
    pub(super) max_operations: usize,
    /// How many bytes a request has at most, unless one operation has more.
    pub(super) max_bytes: usize,
    pub(super) max_in_flight: usize,
    /// How many operations wait or are on their way at most.
    pub(super) max_buffered: u32,
    pub(super) linger: Duration,
    pub(super) flush_timeout: Duration,
    pub(super) max_retries: u32,
    pub(super) retry_backoff: Duration,
}
