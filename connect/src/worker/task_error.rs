//! Errors that end a task, and their classification as retriable or fatal.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::retention::{InspectError, TableCleanup};
use tidemill_client::{
    AdminError, BatchError, CommitError, ConfigError, DeliveryError, ErrorCode, OffsetError, PollError,
    SendError, SubscribeError, TransactionError,
};
use tidemill_config::ProviderError;
use tidemill_connect_api::sort::SortError;
use tidemill_connect_api::{ConfigProblem, ConnectorError, DataError};
use tidemill_recovery::{Recoverable, Recovery};

use super::error_policy::ProcessingStage;
use crate::converters::is_outage;
use crate::storage::StorageError;

/// An error that ends a task.
#[derive(Debug, thiserror::Error)]
pub(super) enum TaskError {
    #[error(transparent)]
    Connector(#[from] ConnectorError),
    #[error("invalid configuration: {}", .problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Config { problems: Vec<ConfigProblem> },
    #[error("cannot resolve a secret")]
    Secret(#[source] ProviderError),
    #[error("{} failed for {record} (errors.tolerance=all skips such records)", .stage.name())]
    Data { stage: ProcessingStage, record: String, source: DataError },
    #[error(transparent)]
    Registry(DataError),
    #[error("cannot create a Kafka client")]
    Client(#[source] ConfigError),
    #[error("cannot send {record}{}", advice_for_sending(.source))]
    Send { record: String, source: SendError },
    #[error("cannot deliver a record{}", advice_for_storing(.0))]
    Delivery(#[source] DeliveryError),
    #[error("cannot write records and source offsets in a transaction{}", advice_for_code(.0.code()))]
    Transaction(#[source] TransactionError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("cannot subscribe to the topics")]
    Subscribe(#[source] SubscribeError),
    #[error("cannot read the topics")]
    Poll(#[source] PollError),
    #[error("cannot seek to the requested offsets")]
    Seek(#[source] OffsetError),
    #[error("a fetched batch is corrupt")]
    Batch(#[source] BatchError),
    #[error("cannot commit the offsets of the sink")]
    Commit(#[source] CommitError),
    #[error("cannot fetch the record from {record} again for the dead letter queue")]
    NotReread { record: String },
    #[error("cannot describe the topics")]
    Topics(#[source] AdminError),
    #[error("cannot check a topic for removed records")]
    Inspect(#[source] InspectError),
    #[error("the Kafka cluster did not respond within {limit:?}")]
    ClusterTimeout { limit: Duration },
    #[error(transparent)]
    Sort(#[from] SortError),
    #[error("cannot convert a record of topic {topic}")]
    Conversion { topic: String, source: DataError },
    #[error("{0}")]
    Incomparable(String),
    #[error("stopped reading topic {topic}")]
    OfTopic { topic: Arc<str>, source: Box<TaskError> },
    #[error("the task was stopped")]
    Stopped,
    #[error("cannot create topic {topic}")]
    Topic { topic: String, source: Box<AdminError> },
    #[error(
        "cannot write a record without a key to the compacted topic {topic}; run: {}",
        TableCleanup::KeepAll.command(.topic)
    )]
    Compacted { topic: String, source: Box<AdminError> },
    #[error("cannot write the cuts of the source to topic {topic}: {source}")]
    Cuts { topic: String, source: Box<dyn Error + Send + Sync>, is_retriable: bool },
    #[error("the connector panicked: {message}")]
    Panicked { message: String },
    #[error("the connector did not return from {method} within {limit:?} (tidemill.task.call.timeout.ms)")]
    Stuck { method: &'static str, limit: Duration },
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
}

impl TaskError {
    /// Returns the error for a record of a topic that a converter cannot read or write.
    pub(crate) fn of_conversion(topic: &str, source: DataError) -> Self {
        if is_outage(&source) {
            Self::Registry(source)
        } else {
            Self::Conversion { topic: topic.to_owned(), source }
        }
    }

    /// Returns whether restarting the task may succeed.
    pub(super) fn is_retriable(&self) -> bool {
        let is_temporary =
            |error: &dyn Recoverable| matches!(error.recovery(), Recovery::Retry | Recovery::Refresh);
        match self {
            Self::Connector(error) => is_temporary(error),
            Self::Storage(_)
            | Self::Registry(_)
            | Self::Thread(_)
            | Self::NotReread { .. }
            | Self::Inspect(_)
            | Self::ClusterTimeout { .. } => true,
            Self::Transaction(error)
            | Self::Send { source: SendError::Transaction { source: error }, .. } => {
                is_temporary(error) || (ends_transaction(error) && !error.code().is_some_and(rejects_record))
            }
            Self::Send { source, .. } => is_temporary(source),
            Self::Cuts { is_retriable, .. } => *is_retriable,
            Self::Delivery(error) => is_temporary(error) || ends_transaction(error),
            Self::Poll(error) => is_temporary(error),
            Self::Seek(error) => is_temporary(error),
            Self::Topics(error) => is_temporary(error),
            // The partitions were reassigned; the restarted task rejoins and resumes from the committed
            // offsets.
            Self::Commit(error) => is_temporary(error) || error.recovery() == Recovery::Fenced,
            Self::Topic { source, .. } | Self::Compacted { source, .. } => is_temporary(source.as_ref()),
            _ => false,
        }
    }

    /// Returns whether a record exceeded the size limit of the producer or the topic.
    pub(super) fn is_too_large(&self) -> bool {
        matches!(
            self,
            Self::Send { source: SendError::TooLarge { .. }, .. }
                | Self::Delivery(DeliveryError::Refused { code: ErrorCode::MessageTooLarge, .. })
        )
    }
}

/// Returns whether an error ends only the current transaction, which may have timed out while the task waited
/// for its source. If the task was fenced, either the other instance has ended or the herder stops this one.
fn ends_transaction(error: &dyn Recoverable) -> bool {
    matches!(error.recovery(), Recovery::Abort | Recovery::Fenced)
}

/// Returns whether a broker that responds with `code` would reject the same record in every transaction.
fn rejects_record(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::MessageTooLarge
            | ErrorCode::RecordListTooLarge
            | ErrorCode::InvalidRecord
            | ErrorCode::InvalidTimestamp
            | ErrorCode::InvalidTopicException
            | ErrorCode::TopicAuthorizationFailed
            | ErrorCode::UnsupportedCompressionType
            | ErrorCode::UnsupportedForMessageFormat
    )
}

fn advice_for_sending(error: &SendError) -> &'static str {
    match error {
        SendError::TooLarge { .. } => {
            ": raise producer.override.max.request.size and the topic's max.message.bytes, or drop the \
             largest field"
        }
        SendError::Transaction { source } => advice_for_code(source.code()),
        _ => "",
    }
}

fn advice_for_storing(error: &DeliveryError) -> &'static str {
    match error {
        DeliveryError::Refused { code, .. } => advice_for_code(Some(*code)),
        _ => "",
    }
}

fn advice_for_code(code: Option<ErrorCode>) -> &'static str {
    match code {
        Some(ErrorCode::MessageTooLarge) => {
            ": raise the topic's max.message.bytes, or drop the largest field"
        }
        _ => "",
    }
}

/// Formats an error and its causes on one line, root cause first.
pub(crate) fn explain(error: &dyn Error) -> String {
    let mut causes = vec![error.to_string()];
    let mut next = error.source();
    while let Some(cause) = next {
        causes.push(cause.to_string());
        next = cause.source();
    }
    causes.reverse();
    causes.dedup();
    causes.join("; therefore: ")
}

#[cfg(test)]
mod tests {
    use tidemill_client::TransactionFailure;

    use super::*;

    #[test]
    fn an_aborted_transaction_is_retried_unless_the_broker_rejects_a_record() {
        for (code, is_retriable) in [
            (None, true),
            (Some(ErrorCode::InvalidProducerEpoch), true),
            (Some(ErrorCode::MessageTooLarge), false),
            (Some(ErrorCode::TopicAuthorizationFailed), false),
        ] {
            let cause =
                TransactionFailure { during: "Produce", code, reason: "".into(), may_be_committed: false };
            let aborted = TransactionError::Abortable { cause };
            let source = SendError::Transaction { source: aborted.clone() };
            assert_eq!(
                TaskError::Send { record: String::new(), source }.is_retriable(),
                is_retriable,
                "{code:?}"
            );
            assert_eq!(TaskError::Transaction(aborted).is_retriable(), is_retriable, "{code:?}");
        }
    }

    #[test]
    fn the_root_cause_comes_first() {
        let source = io::Error::other("permission denied");
        let error = TaskError::from(ConnectorError::failed("read a.txt", source));
        assert_eq!(explain(&error), "permission denied; therefore: cannot read a.txt");
        assert!(!error.is_retriable());
    }
}
