//! What a task wants to be sent.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::record::Headers;

/// Which partition a record goes to.
pub(crate) enum Placement {
    /// The one of this part of the key's hash.
    ByKey(Bytes),
    /// Any: the record has no key.
    Any,
    /// What the user chooses of so many.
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
    /// The serialised key.
    pub(crate) key: Option<Bytes>,
    /// Its partition.
    pub(crate) placement: Placement,
    /// The serialised value.
    pub(crate) value: Option<Bytes>,
    /// Milliseconds since the Unix epoch.
    pub(crate) timestamp: i64,
    /// The headers.
    pub(crate) headers: Headers,
}
