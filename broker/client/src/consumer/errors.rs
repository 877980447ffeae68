//! The error types of the consumer.

use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::BatchError;
use tidemill_recovery::{Recoverable, Recovery};

use crate::TopicPartition;
use crate::connection::CallError;

/// An error from `poll`. Positions are unchanged.
#[derive(Debug, thiserror::Error)]
pub enum PollError {
    /// A position is out of range and `auto.offset.reset=none`.
    #[error("position {offset} of {partition} is out of range and auto.offset.reset is none")]
    OffsetOutOfRange {
        /// The partition.
        partition: TopicPartition,
        /// The position.
        offset: i64,
    },
    /// A partition has no committed offset and `auto.offset.reset=none`.
    #[error("{partition} has no committed offset and auto.offset.reset is none")]
    NoOffset {
        /// The partition.
        partition: TopicPartition,
    },
    /// The log was truncated below the position and `auto.offset.reset=none`.
    #[error("the log of {partition} was truncated to {end_offset}, below position {offset}")]
    Truncated {
        /// The partition.
        partition: TopicPartition,
        /// The position.
        offset: i64,
        /// The offset at which the logs diverge.
        end_offset: i64,
    },
    /// A batch is corrupt. Seek past it to continue.
    #[error("a batch of {partition} at or after offset {offset} is corrupt")]
    Corrupt {
        /// The partition.
        partition: TopicPartition,
        /// The position.
        offset: i64,
        /// The decoding error.
        source: BatchError,
    },
    /// The broker returned an error for a partition.
    #[error("cannot read {partition}: {}", code.name())]
    Refused {
        /// The partition.
        partition: TopicPartition,
        /// The broker's error.
        code: ErrorCode,
    },
    /// The coordinator rejected the member.
    ///
    /// Any consumer, also one without a group, reports a TLS or SASL failure with `SASL_AUTHENTICATION_FAILED`.
    #[error("{}", rejected_member(group_id, *code))]
    Group {
        /// `group.id`.
        group_id: String,
        /// The coordinator's error.
        code: ErrorCode,
    },
    /// The assignor failed.
    #[error("cannot assign the partitions of group {group_id}: {reason}")]
    Assignor {
        /// `group.id`.
        group_id: String,
        /// The assignor's error message.
        reason: String,
    },
    /// The consumer has no subscription and no assignment.
    #[error("the consumer has neither a subscription nor assigned partitions")]
    NothingToPoll,
    /// The consumer was closed.
    #[error("the consumer is closed")]
    Closed,
}

impl PollError {
    /// Returns the partition, if the error is about its position, so that a seek resolves it.
    pub(super) fn invalid_position(&self) -> Option<&TopicPartition> {
        match self {
            Self::OffsetOutOfRange { partition, .. }
            | Self::NoOffset { partition }
            | Self::Truncated { partition, .. }
            | Self::Corrupt { partition, .. } => Some(partition),
            _ => None,
        }
    }
}

fn rejected_member(group_id: &str, code: ErrorCode) -> String {
    if code == ErrorCode::SaslAuthenticationFailed {
        return "TLS or SASL authentication with the cluster failed; a warning in the log has the cause"
            .to_owned();
    }
    format!("group {group_id} rejected this member: {} ({})", code.name(), code.message())
}

impl Recoverable for PollError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Corrupt { .. } | Self::Refused { code: ErrorCode::CorruptMessage, .. } => Recovery::Corrupt,
            Self::Group { code: ErrorCode::FencedInstanceId, .. } => Recovery::Fenced,
            Self::Group { code, .. } | Self::Refused { code, .. } if code.is_retriable() => Recovery::Retry,
            Self::Assignor { .. } => Recovery::Retry,
            _ => Recovery::Fatal,
        }
    }
}

/// A subscription or assignment that conflicts with the consumer's state or configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubscribeError {
    /// Subscribing requires `group.id`.
    #[error("subscribing requires group.id")]
    NoGroup,
    /// `assign` was called while the consumer is subscribed.
    #[error("cannot assign partitions manually while the consumer is subscribed; unsubscribe first")]
    Subscribed,
    /// `subscribe` was called while the consumer has a manual assignment.
    #[error("cannot subscribe while partitions are assigned manually; unsubscribe first")]
    Assigned,
    /// The pattern is not a valid regular expression.
    #[error("{pattern} is not a valid regular expression: {reason}")]
    Pattern {
        /// The pattern given.
        pattern: String,
        /// The parser's error message.
        reason: String,
    },
    /// The consumer was closed.
    #[error("the consumer is closed")]
    Closed,
}

impl Recoverable for SubscribeError {
    fn recovery(&self) -> Recovery {
        Recovery::Fatal
    }
}

/// The failure of an offset lookup, seek, pause or resume.
#[derive(Debug, Clone, thiserror::Error)]
pub enum OffsetError {
    /// The partition is not assigned to the consumer.
    #[error("{partition} is not assigned to this consumer")]
    NotAssigned {
        /// The partition.
        partition: TopicPartition,
    },
    /// The offset is negative.
    #[error("offset {offset} of {partition} is negative")]
    Negative {
        /// The partition.
        partition: TopicPartition,
        /// The offset given.
        offset: i64,
    },
    /// The broker returned an error.
    #[error("{partition}: {} ({})", code.name(), code.message())]
    Refused {
        /// The partition.
        partition: TopicPartition,
        /// The broker's error.
        code: ErrorCode,
    },
    /// The call did not succeed within `default.api.timeout.ms`.
    #[error("the offset lookup timed out after {timeout:?}: {last}")]
    Timeout {
        /// The timeout that expired.
        timeout: Duration,
        /// The error of the last attempt.
        last: String,
    },
    /// The request failed without a valid response.
    #[error("the offset request failed")]
    Call {
        /// The underlying error.
        source: CallError,
    },
    /// Reading committed offsets requires `group.id`.
    #[error("reading committed offsets requires group.id")]
    NoGroup,
}

impl Recoverable for OffsetError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Timeout { .. } => Recovery::Retry,
            Self::Refused { code, .. } if code.is_retriable() => Recovery::Retry,
            Self::Call { source } => source.recovery(),
            _ => Recovery::Fatal,
        }
    }
}

/// Committing offsets failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CommitError {
    /// The member is not in the group's current generation, so its partitions may belong to another member.
    #[error(
        "not a current member of group {group_id} ({}): the partitions may have been reassigned",
        code.name()
    )]
    Fenced {
        /// `group.id`.
        group_id: String,
        /// The coordinator's error.
        code: ErrorCode,
    },
    /// The group is rebalancing. Poll, then commit the partitions that are still assigned.
    #[error("group {group_id} is rebalancing")]
    Rebalancing {
        /// `group.id`.
        group_id: String,
    },
    /// The coordinator rejected a partition's offset.
    #[error("cannot commit the offset of {partition}: {} ({})", code.name(), code.message())]
    Refused {
        /// The partition.
        partition: TopicPartition,
        /// The coordinator's error.
        code: ErrorCode,
    },
    /// The commit did not succeed in time.
    #[error("the offset commit timed out after {timeout:?}: {last}")]
    Timeout {
        /// The timeout that expired.
        timeout: Duration,
        /// The error of the last attempt.
        last: String,
    },
    /// The request failed without a valid response.
    #[error("the offset commit request failed")]
    Call {
        /// The underlying error.
        source: CallError,
    },
    /// Committing requires `group.id`.
    #[error("committing offsets requires group.id")]
    NoGroup,
}

impl Recoverable for CommitError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Fenced { .. } => Recovery::Fenced,
            Self::Rebalancing { .. } | Self::Timeout { .. } => Recovery::Retry,
            Self::Refused { code, .. } if code.is_retriable() => Recovery::Retry,
            Self::Call { source } => source.recovery(),
            Self::Refused { .. } | Self::NoGroup => Recovery::Fatal,
        }
    }
}
