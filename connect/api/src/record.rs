//! The records that connectors produce and consume, with their headers and origin.

use std::fmt;
use std::sync::Arc;

use crate::value::Datum;

/// A record header.
#[derive(Debug, Clone, PartialEq)]
pub struct Header {
    /// The header name, which need not be unique.
    pub key: String,
    /// The header value.
    pub datum: Datum,
}

/// A partition of a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition number.
    pub partition: i32,
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.topic, self.partition)
    }
}

/// The partition and offset from which a sink record was consumed. Transforms do not change it, even if they
/// change the topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// The topic and its partition.
    pub partition: TopicPartition,
    /// The offset in the partition.
    pub offset: i64,
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at offset {}", self.partition, self.offset)
    }
}

/// A source or sink record.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition. In a source record, `None` lets the producer choose by key.
    pub partition: Option<i32>,
    /// The key.
    pub key: Datum,
    /// The value.
    pub value: Datum,
    /// The headers, in order.
    pub headers: Vec<Header>,
    /// Milliseconds since the Unix epoch.
    pub timestamp: Option<i64>,
    /// The position from which a sink record was consumed; `None` for a source record.
    pub origin: Option<Origin>,
}

impl Record {
    /// Creates a source record without a key or headers.
    #[must_use]
    pub fn new(topic: Arc<str>, value: Datum) -> Self {
        Self {
            topic,
            partition: None,
            key: Datum::NULL,
            value,
            headers: Vec::new(),
            timestamp: None,
            origin: None,
        }
    }
}
