//! The serialized records that a task passes to its thread to be produced.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::record::Headers;

/// How the partition of a record is chosen.
pub(crate) enum Placement {
    /// By the hash of these key bytes.
    ByKey(Bytes),
    /// By the producer, because the record has no key.
    Any,
    /// By a custom partitioner, which is given the partition count.
    Chosen(Box<dyn FnOnce(i32) -> i32 + Send>),
}

impl fmt::Debug for Placement {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ByKey(part) => write!(formatter, "ByKey({part:?})"),
            Self::Any => formatter.write_str("Any"),
            Self::Chosen(_) => formatter.write_str("Chosen"),
        }
    }
}

/// A record for a topic.
#[derive(Debug)]
pub(crate) struct OutgoingRecord {
    /// The topic on the cluster.
    pub(crate) topic: Arc<str>,
    /// The serialized key.
    pub(crate) key: Option<Bytes>,
    /// How to choose its partition.
    pub(crate) placement: Placement,
    /// The serialized value.
    pub(crate) value: Option<Bytes>,
    /// Milliseconds since the Unix epoch.
    pub(crate) timestamp: i64,
    /// The headers.
    pub(crate) headers: Headers,
}
