//! The error types of the producer: `SendError` before a record is accepted, and `DeliveryError` afterwards.

use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_recovery::{Recoverable, Recovery};

use super::TransactionError;
use crate::TopicPartition;
use crate::connection::AUTHENTICATION_FAILED;

/// A record was not accepted.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SendError {
    /// The topic's metadata did not arrive in time.
    #[error("no metadata for topic {topic} after {waited:?}: {reason}")]
    NoMetadata {
        /// The topic.
        topic: Arc<str>,
        /// How long sending waited (`max.block.ms`).
        waited: Duration,
        /// The last error of a metadata request.
        reason: String,
    },
    /// The cluster returned a non-retriable error for the topic.
    #[error("topic {topic} cannot be used: {}", code.name())]
    Topic {
        /// The topic.
        topic: Arc<str>,
        /// The cluster's error.
        code: ErrorCode,
    },
    /// The topic has no such partition.
    #[error("partition {partition} does not exist: topic {topic} has {count} partitions")]
    UnknownPartition {
        /// The topic.
        topic: Arc<str>,
        /// The requested partition.
        partition: i32,
        /// Number of partitions of the topic.
        count: usize,
    },
    /// No buffer memory became free in time.
    #[error("timed out after {waited:?} waiting for {size} bytes of buffer.memory")]
    BufferFull {
        /// The number of bytes needed.
        size: usize,
        /// How long sending waited (`max.block.ms`).
        waited: Duration,
    },
    /// The record exceeds `max.request.size` or `buffer.memory`.
    #[error("a record of {size} bytes is larger than {limit} ({key})")]
    TooLarge {
        /// Size of the record, in bytes.
        size: usize,
        /// The limit, in bytes.
        limit: usize,
        /// The key that sets the limit.
        key: &'static str,
    },
    /// The timestamp is negative.
    #[error("timestamp {timestamp} is negative")]
    InvalidTimestamp {
        /// The timestamp given.
        timestamp: i64,
    },
    /// The key or the value could not be serialised.
    #[error("cannot serialise a record for {topic}: {reason}")]
    Serialise {
        /// The topic.
        topic: Arc<str>,
        /// The serialiser's error message.
        reason: String,
    },
    /// A transactional producer accepts records only while a transaction is open and has not failed.
    #[error("cannot add the record to a transaction")]
    Transaction {
        /// The producer's state, or the failure of the transaction.
        source: TransactionError,
    },
    /// The producer was closed.
    #[error("the producer is closed")]
    Closed,
}

impl Recoverable for SendError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::NoMetadata { reason, .. } if reason.contains(AUTHENTICATION_FAILED) => Recovery::Fatal,
            Self::NoMetadata { .. } | Self::BufferFull { .. } => Recovery::Retry,
            Self::UnknownPartition { .. } => Recovery::Refresh,
            Self::Transaction { source } => source.recovery(),
            Self::Topic { .. }
            | Self::TooLarge { .. }
            | Self::InvalidTimestamp { .. }
            | Self::Serialise { .. }
            | Self::Closed => Recovery::Fatal,
        }
    }
}

/// An accepted record was not acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DeliveryError {
    /// The broker rejected the batch, so it is not in the log. After NETWORK_EXCEPTION or REQUEST_TIMED_OUT
    /// it may be.
    #[error("a batch for {partition} failed with {}{}", code.name(), detail(message.as_ref()))]
    Refused {
        /// The batch's partition.
        partition: TopicPartition,
        /// The broker's error.
        code: ErrorCode,
        /// The broker's error message.
        message: Option<Arc<str>>,
    },
    /// The batch was not acknowledged within `delivery.timeout.ms`; it may or may not be in the log.
    #[error("a batch for {partition} was not acknowledged within {timeout:?}{}", detail(last.as_ref()))]
    Timeout {
        /// The batch's partition.
        partition: TopicPartition,
        /// `delivery.timeout.ms`.
        timeout: Duration,
        /// The error of the last attempt.
        last: Option<Arc<str>>,
    },
    /// The batch could not be encoded.
    #[error("a batch for {partition} cannot be encoded: {reason}")]
    Encode {
        /// The batch's partition.
        partition: TopicPartition,
        /// The encoding error.
        reason: Arc<str>,
    },
    /// The batch was never sent: its transaction was aborted or has failed.
    #[error("a batch for {partition} was dropped: {reason}")]
    Dropped {
        /// The batch's partition.
        partition: TopicPartition,
        /// The reason why the transaction ended.
        reason: Arc<str>,
    },
    /// The producer was closed before the acknowledgement arrived; the record may or may not be in the log.
    #[error("the producer was closed before a batch for {partition} was acknowledged")]
    Closed {
        /// The batch's partition.
        partition: TopicPartition,
    },
}

fn detail(text: Option<&Arc<str>>) -> String {
    text.map(|text| format!(": {text}")).unwrap_or_default()
}

impl Recoverable for DeliveryError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Timeout { .. } => Recovery::Retry,
            Self::Refused { code, .. } => match code {
                ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced => Recovery::Fenced,
                ErrorCode::TransactionAbortable => Recovery::Abort,
                ErrorCode::CorruptMessage => Recovery::Corrupt,
                code if code.is_retriable() => Recovery::Retry,
                _ => Recovery::Fatal,
            },
            Self::Dropped { .. } => Recovery::Abort,
            Self::Encode { .. } | Self::Closed { .. } => Recovery::Fatal,
        }
    }
}
