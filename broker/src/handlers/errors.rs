//! Maps internal errors to Kafka error codes.

use tidemill_log::{AppendError, ProducerError, ReadError, ScanError, ValidationError};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::BatchError;

use crate::catalog::metadata::CommitError;
use crate::catalog::metadata_log::MetadataLogError;
use crate::catalog::topics::TopicError;
use crate::partition::group_commit::AppendFailure;
use crate::partition::waiters::Closed;
use crate::transaction::coordinator::TransactionReply;

pub(super) fn of_topic(error: &TopicError) -> ErrorCode {
    match error {
        TopicError::InvalidName { .. } | TopicError::Collides { .. } => ErrorCode::InvalidTopicException,
        TopicError::Reserved { .. } => ErrorCode::InvalidRequest,
        TopicError::PartitionLimit { .. } => ErrorCode::PolicyViolation,
        TopicError::Exists { .. } => ErrorCode::TopicAlreadyExists,
        TopicError::Unknown => ErrorCode::UnknownTopicOrPartition,
        TopicError::InvalidPartitions { .. } | TopicError::NotAnIncrease { .. } => {
            ErrorCode::InvalidPartitions
        }
        TopicError::InvalidReplicationFactor { .. } => ErrorCode::InvalidReplicationFactor,
        TopicError::InvalidAssignment { .. } => ErrorCode::InvalidReplicaAssignment,
    }
}

pub(crate) fn of_commit(error: &CommitError) -> ErrorCode {
    tracing::error!(error = crate::error_chain::chain(error), "metadata change failed");
    match error {
        CommitError::Unconfirmed { .. } => ErrorCode::RequestTimedOut,
        CommitError::Apply(_) => ErrorCode::UnknownServerError,
        // Kafka's code for a request that needs too many metadata records.
        CommitError::Log(MetadataLogError::Append(AppendError::Invalid(ValidationError::TooLarge {
            ..
        }))) => ErrorCode::PolicyViolation,
        CommitError::Log(_) | CommitError::Partition(_) => ErrorCode::KafkaStorageError,
    }
}

pub(crate) fn of_append(failure: &AppendFailure) -> ErrorCode {
    match failure {
        AppendFailure::Closed => ErrorCode::NotLeaderOrFollower,
        AppendFailure::Refused(error) => of_append_error(error),
    }
}

pub(crate) fn of_closed(closed: Closed) -> ErrorCode {
    match closed {
        Closed::SyncFailed => ErrorCode::KafkaStorageError,
        Closed::NotEnoughReplicas => ErrorCode::NotEnoughReplicasAfterAppend,
        Closed::Gone => ErrorCode::NotLeaderOrFollower,
    }
}

/// Maps PRODUCER_FENCED to INVALID_PRODUCER_EPOCH for clients that do not support it.
pub(super) fn of_fenced(error: ErrorCode, knows_fenced: bool) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if !knows_fenced => ErrorCode::InvalidProducerEpoch,
        error => error,
    }
}

/// Handles a coordinator reply that does not match the request, which is a broker bug.
pub(super) fn of_wrong_reply(reply: &TransactionReply) -> ErrorCode {
    tracing::error!(?reply, "unexpected reply from the transaction coordinator");
    ErrorCode::UnknownServerError
}

fn of_append_error(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::Invalid(error) => of_validation(error),
        AppendError::Producer(error) => of_producer(error),
        AppendError::Compression(_) => ErrorCode::CorruptMessage,
        AppendError::Storage(_) | AppendError::Refused(_) => ErrorCode::KafkaStorageError,
    }
}

fn of_validation(error: &ValidationError) -> ErrorCode {
    match error {
        ValidationError::Malformed(error) => of_batch(error),
        ValidationError::BatchCount { .. } | ValidationError::InvalidRecord { .. } => {
            ErrorCode::InvalidRecord
        }
        ValidationError::TooLarge { .. } => ErrorCode::MessageTooLarge,
        ValidationError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
        ValidationError::InvalidTimestamp { .. } => ErrorCode::InvalidTimestamp,
        ValidationError::OffsetGap { .. } => ErrorCode::UnknownServerError,
    }
}

fn of_batch(error: &BatchError) -> ErrorCode {
    match error {
        BatchError::UnsupportedMagic { .. } => ErrorCode::UnsupportedForMessageFormat,
        // Not CORRUPT_MESSAGE, which is retriable: the checksum is valid, so a retry cannot help.
        BatchError::InvalidOffsetDelta { .. }
        | BatchError::Record { .. }
        | BatchError::Decompression { .. } => ErrorCode::InvalidRecord,
        BatchError::UnknownCompression { .. } => ErrorCode::UnsupportedCompressionType,
        BatchError::Incomplete { .. }
        | BatchError::InvalidLength { .. }
        | BatchError::ChecksumMismatch { .. } => ErrorCode::CorruptMessage,
    }
}

pub(crate) fn of_producer(error: &ProducerError) -> ErrorCode {
    match error {
        ProducerError::OldEpoch { .. } => ErrorCode::InvalidProducerEpoch,
        ProducerError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
        // A marker overtook the verification. It may be a late duplicate, so the client retries and is verified again.
        ProducerError::NotAdmitted { .. } => ErrorCode::NotEnoughReplicas,
        ProducerError::NotTransactional { .. } => ErrorCode::InvalidTxnState,
        ProducerError::CoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
    }
}

pub(super) fn of_read(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        // Kafka's consumer throws on CORRUPT_MESSAGE, but would retry KAFKA_STORAGE_ERROR forever.
        ReadError::Damaged(_) | ReadError::Scan(ScanError::Damaged { .. }) => ErrorCode::CorruptMessage,
        ReadError::Scan(ScanError::Storage(_)) => ErrorCode::KafkaStorageError,
    }
}
