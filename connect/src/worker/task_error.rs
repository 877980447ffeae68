//! What ends a task.

use std::error::Error;
use std::io;
use std::time::Duration;

use tidemill_client::{
    AdminError, BatchError, CommitError, ConfigError, DeliveryError, ErrorCode, OffsetError, PollError,
    SendError, SubscribeError, TransactionError,
};
use tidemill_config::ProviderError;
use tidemill_connect_api::{ConfigProblem, ConnectorError, DataError};
use tidemill_recovery::{Recoverable, Recovery};

use super::error_policy::Stage;
use crate::storage::StorageError;

/// See the module.
#[derive(Debug, thiserror::Error)]
pub(super) enum TaskError {
    #[error(transparent)]
    Connector(#[from] ConnectorError),
    #[error("the configuration is wrong: {}", .problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Config { problems: Vec<ConfigProblem> },
    #[error("a secret is missing")]
    Secret(#[source] ProviderError),
    #[error("{} failed for {record} (errors.tolerance=all skips such records)", .stage.name())]
    Data { stage: Stage, record: String, source: DataError },
    #[error("cannot make a Kafka client")]
    Client(#[source] ConfigError),
    #[error("cannot send {record}{}", advice_for_sending(.source))]
    Send { record: String, source: SendError },
    #[error("a record was not stored{}", advice_for_storing(.0))]
    Delivery(#[source] DeliveryError),
    #[error("records and their place were not stored together")]
    Transaction(#[source] TransactionError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("cannot subscribe to the topics")]
    Subscribe(#[source] SubscribeError),
    #[error("cannot read the topics")]
    Poll(#[source] PollError),
    #[error("cannot go to the offsets that the sink keeps")]
    Seek(#[source] OffsetError),
    #[error("a fetched batch is damaged")]
    Batch(#[source] BatchError),
    #[error("cannot commit the offsets of the sink")]
    Commit(#[source] CommitError),
    #[error("the topic does not send the record of {record} once more, for the dead letter queue")]
    NotReread { record: String },
    #[error("cannot list the topics")]
    Topics(#[source] AdminError),
    #[error("cannot create topic {topic}")]
    Topic { topic: String, source: Box<AdminError> },
    #[error("the connector panicked: {message}")]
    Panicked { message: String },
    #[error("the connector did not return from {method} for {limit:?} (tidemill.task.call.timeout.ms)")]
    Stuck { method: &'static str, limit: Duration },
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
}

impl TaskError {
    /// Says whether the task may go on after a while.
    pub(super) fn is_retriable(&self) -> bool {
        let is_temporary =
            |error: &dyn Recoverable| matches!(error.recovery(), Recovery::Retry | Recovery::Refresh);
        match self {
            Self::Connector(error) => is_temporary(error),
            Self::Storage(_) | Self::Thread(_) | Self::NotReread { .. } => true,
            Self::Send { source, .. } => is_temporary(source),
            Self::Delivery(error) => is_temporary(error),
            Self::Poll(error) => is_temporary(error),
            Self::Seek(error) => is_temporary(error),
            Self::Topics(error) => is_temporary(error),
            // Others have its partitions; it begins anew where they are now.
            Self::Commit(error) => is_temporary(error) || error.recovery() == Recovery::Fenced,
            // The next transaction may succeed; whoever fenced this task is gone, or the herder ends it.
            Self::Transaction(error) => {
                is_temporary(error) || matches!(error.recovery(), Recovery::Abort | Recovery::Fenced)
            }
            Self::Topic { source, .. } => is_temporary(source.as_ref()),
            _ => false,
        }
    }

    /// Says whether a record was larger than its producer or its topic allows.
    pub(super) fn is_about_size(&self) -> bool {
        matches!(
            self,
            Self::Send { source: SendError::TooLarge { .. }, .. }
                | Self::Delivery(DeliveryError::Refused { code: ErrorCode::MessageTooLarge, .. })
        )
    }
}

fn advice_for_sending(error: &SendError) -> &'static str {
    match error {
        SendError::TooLarge { .. } => {
            ": raise producer.override.max.request.size, and max.message.bytes of the topic, or leave its largest field out"
        }
        _ => "",
    }
}

fn advice_for_storing(error: &DeliveryError) -> &'static str {
    match error {
        DeliveryError::Refused { code: ErrorCode::MessageTooLarge, .. } => {
            ": raise max.message.bytes of the topic, or leave the largest field out"
        }
        _ => "",
    }
}

/// Returns what went wrong in one line, the root cause first.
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
    use super::*;

    #[test]
    fn the_root_cause_comes_first() {
        let source = io::Error::other("permission denied");
        let error = TaskError::from(ConnectorError::failed("read a.txt", source));
        assert_eq!(explain(&error), "permission denied; therefore: cannot read a.txt");
        assert!(!error.is_retriable());
    }
}
