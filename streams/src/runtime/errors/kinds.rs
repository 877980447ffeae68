//! The errors of application startup ([`StartError`]) and of stream threads ([`ThreadError`]).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{
    AdminError, BatchError, CommitError, ConfigError, DeliveryError, OffsetError, PollError, SendError,
    TopicPartition, TransactionError,
};
use tidemill_recovery::{Recoverable, Recovery};

use crate::operator::TaskError;
use crate::runtime::topics::internal::ADDITIONAL_RETENTION_MS;
use crate::state::StateError;
use crate::task_id::TaskId;
use crate::topology::TopologyError;

/// Why an application could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(ConfigError),
    /// The state directory cannot be used.
    #[error(transparent)]
    State(StateError),
    /// Topics that the topology reads do not exist.
    #[error("source topics do not exist: {}; create them first", topics.join(", "))]
    MissingTopics {
        /// Their names.
        topics: Vec<String>,
    },
    /// A source pattern matches a topic that another source reads.
    #[error(transparent)]
    Topology(TopologyError),
    /// Joined topics are not co-partitioned: their partition counts differ.
    #[error(
        "topics that are joined must have the same number of partitions: {}; repartition one of them",
        topics.iter().map(|(topic, partitions)| format!("{topic} has {partitions}")).collect::<Vec<_>>().join(", ")
    )]
    NotCopartitioned {
        /// Each topic and its partition count.
        topics: Vec<(String, i32)>,
    },
    /// Internal topics and stores have generated names, which `ensure.explicit.internal.resource.naming` forbids.
    #[error(
        "stores and repartition topics have generated names, which change with the topology: {}; name them with `named`, or set ensure.explicit.internal.resource.naming to false",
        names.join(", ")
    )]
    GeneratedNames {
        /// The names.
        names: Vec<String>,
    },
    /// An existing internal topic has the wrong partition count or cleanup policy, or its data would be misread.
    #[error("internal topic {topic} does not match this topology: {mismatch}{}", advice_for(mismatch))]
    InternalTopic {
        /// The topic.
        topic: String,
        /// A description of the mismatch.
        mismatch: String,
    },
    /// A changelog has a shorter retention than its store, so a restore would lose windows.
    #[error(
        "changelog {topic} retains records for {found_ms} ms, but its store needs {needed_ms} ms: raise the \
         topic's retention.ms with `tidemill topic alter {topic} --config retention.ms={}`",
        needed_ms.saturating_add(ADDITIONAL_RETENTION_MS)
    )]
    ShortRetention {
        /// The changelog.
        topic: String,
        /// Its `retention.ms`.
        found_ms: i64,
        /// The store's retention, in milliseconds.
        needed_ms: i64,
    },
    /// An admin request failed.
    #[error("cannot {action}: {source}")]
    Admin {
        /// The attempted operation.
        action: &'static str,
        /// The cause.
        source: Box<AdminError>,
    },
    /// A global table cannot be read.
    #[error("cannot read the global tables: {0}")]
    Global(Arc<ThreadError>),
    /// The application has stopped.
    #[error("the application has stopped and cannot be restarted; start a new one")]
    Stopped,
    /// The operating system could not spawn a thread.
    #[error("cannot start a stream thread: {source}")]
    Thread {
        /// The cause.
        source: io::Error,
    },
}

/// Only a wrong partition count needs a reset. The description of another mismatch has its own advice.
fn advice_for(mismatch: &str) -> &'static str {
    if mismatch.contains(" partitions, expected ") {
        "; reset the application or change its application.id"
    } else {
        ""
    }
}

impl StartError {
    /// Returns a function that wraps the error of an admin request.
    pub(crate) fn admin(action: &'static str) -> impl Fn(AdminError) -> Self {
        move |source| Self::Admin { action, source: Box::new(source) }
    }
}

impl Recoverable for StartError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Admin { source, .. } => source.recovery(),
            Self::State(source) => source.recovery(),
            Self::Thread { .. } => Recovery::Retry,
            Self::Config(_)
            | Self::Topology(_)
            | Self::MissingTopics { .. }
            | Self::GeneratedNames { .. }
            | Self::InternalTopic { .. }
            | Self::ShortRetention { .. }
            | Self::NotCopartitioned { .. }
            | Self::Stopped
            | Self::Global(_) => Recovery::Fatal,
        }
    }
}

/// Why [`Application::run`](crate::Application::run) did not end with a clean close.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// A thread failed, and with it the application.
    #[error(transparent)]
    Failed(Arc<ThreadError>),
    /// The threads were still closing after this time.
    #[error("the application did not close within {0:?}; its next start repeats the uncommitted work")]
    CloseTimeout(Duration),
}

/// The error that stopped a stream thread.
#[derive(Debug, thiserror::Error)]
pub enum ThreadError {
    /// A task failed.
    #[error(transparent)]
    Task(TaskError),
    /// A task's state cannot be opened.
    #[error("task {task}: {source}")]
    Open {
        /// The task.
        task: TaskId,
        /// The cause.
        source: StateError,
    },
    /// Records cannot be fetched.
    #[error("cannot fetch records: {0}")]
    Poll(PollError),
    /// A fetched batch is corrupt.
    #[error("cannot read a batch of {partition}: {source}")]
    Batch {
        /// The partition of the batch.
        partition: TopicPartition,
        /// The cause.
        source: BatchError,
    },
    /// A consumer operation failed.
    #[error("cannot {action}: {reason}")]
    Consumer {
        /// The attempted operation.
        action: &'static str,
        /// The consumer's error message.
        reason: String,
    },
    /// The producer rejected a record.
    #[error("cannot send a record: {0}")]
    Send(SendError),
    /// A record was not acknowledged.
    #[error("a record was not acknowledged: {0}")]
    Delivery(DeliveryError),
    /// A transaction failed and is not retried further.
    #[error("cannot write a transaction: {0}")]
    Transaction(TransactionError),
    /// A replacement client could not be created because its configuration is invalid.
    #[error("cannot create a replacement producer: {0}")]
    Producer(ConfigError),
    /// Offsets were not committed.
    #[error("cannot commit offsets: {0}")]
    Commit(CommitError),
    /// The end offsets of changelogs could not be listed.
    #[error("cannot list changelog end offsets: {0}")]
    Changelog(AdminError),
    /// A source topic has gained partitions, but internal topics depend on the partition count at startup.
    #[error(
        "partition {0} was added after startup: restart the application to check its internal topics \
         against the new partition count"
    )]
    NewPartition(TopicPartition),
    /// New topics match a source pattern but are incompatible with the topology, or an internal topic was deleted.
    #[error("{0}")]
    Sources(Box<StartError>),
    /// Another instance requested the shutdown of the whole application.
    #[error("another instance failed and requested the shutdown of the whole application")]
    StoppedByGroup,
    /// The thread panicked outside user code, which is a bug in this library.
    #[error("the stream thread panicked")]
    Panicked,
}

/// The action of a [`ThreadError::Consumer`] that is a timeout.
const OFFSETS_IN_TIME: &str = "find committed offsets in time";

impl ThreadError {
    /// Wraps a failed lookup of committed offsets or positions.
    pub(crate) fn of_offsets(error: OffsetError) -> Self {
        let is_timeout = error.recovery() == Recovery::Retry;
        let action = if is_timeout { OFFSETS_IN_TIME } else { "find committed offsets" };
        Self::Consumer { action, reason: error.to_string() }
    }

    /// Returns whether a request to the cluster timed out or a serde's service is down, so that the same work may
    /// succeed later.
    pub(crate) fn is_outage(&self) -> bool {
        match self {
            Self::Task(error) => error.is_outage(),
            Self::Open { .. } => false,
            _ => self.recovery() == Recovery::Retry,
        }
    }
}

impl Recoverable for ThreadError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Task(source) => source.recovery(),
            Self::Open { source, .. } => source.recovery(),
            Self::Poll(source) => source.recovery(),
            Self::Batch { .. } => Recovery::Corrupt,
            Self::Send(source) => source.recovery(),
            Self::Delivery(source) => source.recovery(),
            Self::Transaction(source) => source.recovery(),
            Self::Commit(source) => source.recovery(),
            Self::Changelog(source) => source.recovery(),
            Self::Consumer { action: OFFSETS_IN_TIME, .. } => Recovery::Retry,
            Self::Consumer { .. }
            | Self::Producer(_)
            | Self::NewPartition(_)
            | Self::Sources(_)
            | Self::StoppedByGroup
            | Self::Panicked => Recovery::Fatal,
        }
    }
}
