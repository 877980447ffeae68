//! What ends a task, a thread, or an application before it starts.

use std::io;
use std::sync::Arc;

use tidemill_client::{
    AdminError, BatchError, CommitError, ConfigError, DeliveryError, OffsetError, PollError, SendError,
    TopicPartition, TransactionError,
};
use tidemill_recovery::{Recoverable, Recovery};

use crate::operator::TaskError;
use crate::state::StateError;
use crate::task_id::TaskId;
use crate::topology::TopologyError;

/// Why an application could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A client's configuration is wrong.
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
    /// Patterns match topics that another source reads.
    #[error(transparent)]
    Topology(TopologyError),
    /// Topics whose records are joined have different numbers of partitions.
    #[error(
        "topics that are joined must have the same number of partitions: {}; repartition one of them",
        topics.iter().map(|(topic, partitions)| format!("{topic} has {partitions}")).collect::<Vec<_>>().join(", ")
    )]
    NotCopartitioned {
        /// Each topic and its partitions.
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
    /// A topic with the name of an internal one is not what the topology needs.
    #[error(
        "internal topic {topic} does not fit this topology: {mismatch}; reset the application or rename it"
    )]
    InternalTopic {
        /// The topic.
        topic: String,
        /// What is different.
        mismatch: String,
    },
    /// A changelog forgets what its store still has: a restore would lose windows.
    #[error(
        "changelog {topic} keeps records for {found_ms} ms, its store keeps them for {needed_ms} ms: raise the topic's \
         retention.ms"
    )]
    ShortRetention {
        /// The changelog.
        topic: String,
        /// Its `retention.ms`.
        found_ms: i64,
        /// What the store keeps, milliseconds.
        needed_ms: i64,
    },
    /// The cluster refused an administrative call.
    #[error("cannot {action}: {source}")]
    Admin {
        /// What was attempted.
        action: &'static str,
        /// Why it failed.
        source: Box<AdminError>,
    },
    /// A global table cannot be read.
    #[error("cannot read the global tables: {0}")]
    Global(Arc<ThreadError>),
    /// The application has stopped.
    #[error("the application has stopped: start another one")]
    Stopped,
    /// The operating system refused a thread.
    #[error("cannot start a stream thread: {source}")]
    Thread {
        /// Why.
        source: io::Error,
    },
}

impl StartError {
    /// Makes errors of an administrative call.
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

/// What ended a stream thread, and with it the application.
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
        /// Why.
        source: StateError,
    },
    /// Records cannot be fetched.
    #[error("cannot fetch records: {0}")]
    Poll(PollError),
    /// A fetched batch is damaged.
    #[error("cannot read a batch of {partition}: {source}")]
    Batch {
        /// Where it came from.
        partition: TopicPartition,
        /// What is wrong with it.
        source: BatchError,
    },
    /// A consumer refused.
    #[error("cannot {action}: {reason}")]
    Consumer {
        /// What was attempted.
        action: &'static str,
        /// What it said.
        reason: String,
    },
    /// A record was not accepted.
    #[error("cannot send a record: {0}")]
    Send(SendError),
    /// A record was not acknowledged.
    #[error("a record was not acknowledged: {0}")]
    Delivery(DeliveryError),
    /// A transaction failed, and so often that it was not tried again.
    #[error("cannot write a transaction: {0}")]
    Transaction(TransactionError),
    /// Another producer is needed and its configuration is wrong.
    #[error("cannot connect another producer: {0}")]
    Producer(ConfigError),
    /// Offsets were not committed.
    #[error("cannot commit offsets: {0}")]
    Commit(CommitError),
    /// The ends of changelogs are unknown.
    #[error("cannot find the ends of changelogs: {0}")]
    Changelog(AdminError),
    /// There are more source partitions than when the application started, and something depends on their number.
    #[error(
        "{0} is new: restart the application, which then checks what else depends on the number of partitions"
    )]
    NewPartition(TopicPartition),
    /// Topics that match a pattern came, and do not fit the topology.
    #[error("{0}")]
    Sources(Box<StartError>),
    /// Another member of the group had all of them stopped.
    #[error("an application of the same group had every one of them stopped")]
    StoppedByGroup,
    /// The thread itself panicked: a mistake of this library.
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

    /// Says whether the cluster did not answer in time, so that the same work may succeed later.
    pub(crate) fn is_cluster_timeout(&self) -> bool {
        !matches!(self, Self::Task(_) | Self::Open { .. }) && self.recovery() == Recovery::Retry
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
