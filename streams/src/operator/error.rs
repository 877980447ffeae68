//! Errors of operators and of the tasks that run them.

use std::any::Any;

use tidemill_recovery::{Recoverable, Recovery};

use crate::serde::SerdeError;
use crate::state::StateError;
use crate::task_id::TaskId;

/// Why a node could not process its records.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// A record to be sent or stored does not fit its serde.
    #[error("cannot serialise the {part} of a record: {source}")]
    Serialize {
        /// `key` or `value`.
        part: &'static str,
        /// What the serde said.
        source: SerdeError,
    },
    /// A store failed.
    #[error(transparent)]
    State(#[from] StateError),
    /// More is held back than allowed.
    #[error(
        "{records} updates of about {bytes} bytes are held back, more than allowed: raise the limits of the buffer or let \
         it emit early"
    )]
    BufferFull {
        /// How many.
        records: usize,
        /// Their size.
        bytes: usize,
    },
    /// A processor forwards to a node that does not follow it.
    #[error("no node named {child} follows")]
    UnknownChild {
        /// The name that was asked for.
        child: String,
    },
    /// A processor of the user's own failed.
    #[error("{0}")]
    User(Box<dyn std::error::Error + Send + Sync>),
}

impl ProcessError {
    /// Makes the error of a processor of the user's own.
    pub fn user(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::User(error.into())
    }
}

/// Why a task stopped. Its uncommitted work is dropped; it is done again by whoever runs the task next.
#[derive(Debug, thiserror::Error)]
pub enum TaskError {
    /// A record cannot be read.
    #[error(
        "task {task}: cannot read the record at offset {offset} of {topic}-{partition}: {source}; give the source the serdes \
         of its topic, or have deserialization.exception.handler leave such records out"
    )]
    Deserialize {
        /// The task.
        task: TaskId,
        /// The source topic.
        topic: String,
        /// Its partition.
        partition: i32,
        /// The offset of the record.
        offset: i64,
        /// What the serde said.
        source: SerdeError,
    },
    /// A record has no event time.
    #[error(
        "task {task}: the record at offset {offset} of {topic}-{partition} has the timestamp {timestamp}: \
         give the source a timestamp extractor"
    )]
    InvalidTimestamp {
        /// The task.
        task: TaskId,
        /// The source topic.
        topic: String,
        /// Its partition.
        partition: i32,
        /// The offset of the record.
        offset: i64,
        /// What it has instead.
        timestamp: i64,
    },
    /// A node failed.
    #[error("task {task}, node {node}: {source}")]
    Process {
        /// The task.
        task: TaskId,
        /// The name of the node.
        node: String,
        /// Why.
        source: ProcessError,
    },
    /// User code panicked.
    #[error("task {task}, node {node}: user code panicked: {message}")]
    Panicked {
        /// The task.
        task: TaskId,
        /// The name of the node whose code it was.
        node: String,
        /// What the panic said.
        message: String,
    },
    /// The task's state failed.
    #[error("task {task}: {source}")]
    State {
        /// The task.
        task: TaskId,
        /// Why.
        source: StateError,
    },
}

impl TaskError {
    /// Returns the task.
    pub(crate) fn task(&self) -> TaskId {
        match self {
            Self::Deserialize { task, .. }
            | Self::InvalidTimestamp { task, .. }
            | Self::Process { task, .. }
            | Self::Panicked { task, .. }
            | Self::State { task, .. } => *task,
        }
    }
}

impl Recoverable for TaskError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Deserialize { .. } => Recovery::Corrupt,
            Self::Process { source: ProcessError::State(source), .. } | Self::State { source, .. } => {
                source.recovery()
            }
            Self::InvalidTimestamp { .. } | Self::Process { .. } | Self::Panicked { .. } => Recovery::Fatal,
        }
    }
}

/// Returns the message of a panic payload.
pub(crate) fn message_of(panic: &(dyn Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|message| (*message).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "the panic payload is not a string".to_owned())
}
