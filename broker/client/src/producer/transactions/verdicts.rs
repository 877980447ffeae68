//! Classifies broker errors by their effect on a transaction (KIP-588, KIP-890, KIP-1050).

use tidemill_protocol::ErrorCode;

use super::effects::Call;

/// The consequence of an error code, in increasing order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ErrorVerdict {
    /// No error.
    Done,
    /// The request is retried.
    Retry,
    /// The transaction can only be aborted.
    Abort,
    /// Like `Abort`, and a new producer id is needed because the coordinator no longer knows this one.
    AbortAndRenew,
    /// A newer producer took over.
    Fenced,
    /// The producer has failed permanently.
    Fatal,
}

/// Classifies a coordinator's error code for `call`.
pub(super) fn of_call(call: &Call, code: ErrorCode) -> ErrorVerdict {
    match code {
        ErrorCode::None => ErrorVerdict::Done,
        ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch => ErrorVerdict::Fenced,
        ErrorCode::TransactionAbortable => ErrorVerdict::Abort,
        ErrorCode::UnknownProducerId | ErrorCode::InvalidProducerIdMapping => match call {
            Call::Init { .. } => ErrorVerdict::Fatal,
            _ => ErrorVerdict::AbortAndRenew,
        },
        code if code.is_retriable() => ErrorVerdict::Retry,
        code => match call {
            Call::AddPartitions { .. } if is_of_partition(code) => ErrorVerdict::Abort,
            Call::AddOffsets { .. } | Call::CommitOffsets { .. } if is_of_group(code) => ErrorVerdict::Abort,
            _ => ErrorVerdict::Fatal,
        },
    }
}

/// Classifies the error code of a failed batch.
///
/// An old epoch is not fatal here. The transaction may have timed out, which the response to the abort will
/// show.
pub(super) fn of_batch(code: ErrorCode) -> ErrorVerdict {
    match code {
        ErrorCode::ProducerFenced => ErrorVerdict::Fenced,
        ErrorCode::ClusterAuthorizationFailed
        | ErrorCode::TransactionalIdAuthorizationFailed
        | ErrorCode::UnsupportedVersion => ErrorVerdict::Fatal,
        ErrorCode::InvalidProducerIdMapping => ErrorVerdict::AbortAndRenew,
        _ => ErrorVerdict::Abort,
    }
}

fn is_of_partition(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::TopicAuthorizationFailed
            | ErrorCode::OperationNotAttempted
            | ErrorCode::InvalidTopicException
    )
}

fn is_of_group(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::GroupAuthorizationFailed
            | ErrorCode::TopicAuthorizationFailed
            | ErrorCode::InvalidGroupId
            | ErrorCode::FencedInstanceId
            | ErrorCode::UnknownMemberId
            | ErrorCode::IllegalGeneration
            | ErrorCode::StaleMemberEpoch
            | ErrorCode::RebalanceInProgress
            | ErrorCode::OffsetMetadataTooLarge
            | ErrorCode::InvalidCommitOffsetSize
            | ErrorCode::GroupIdNotFound
    )
}
