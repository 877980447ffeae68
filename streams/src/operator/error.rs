//! Errors of operators and of the tasks that run them.

use std::any::Any;

use tidemill_recovery::{Recoverable, Recovery};

use crate::serde::SerdeError;
use crate::state::StateError;
use crate::task_id::TaskId;

const DESERIALIZATION_ADVICE: &str = "; check the source's serdes, or set deserialization.exception.handler to \
                                      LogAndContinueExceptionHandler to skip such records";

/// Why a node could not process its records.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// A record to be produced or stored cannot be serialized.
    #[error("cannot serialize the {part} of a record: {source}")]
    Serialize {
        /// `key` or `value`.
        part: &'static str,
        /// The serde's error.
        source: SerdeError,
    },
    /// A store failed.
    #[error(transparent)]
    State(#[from] StateError),
    /// A suppression buffer has exceeded its limit.
    #[error(
        "the suppression buffer is full ({records} records, about {bytes} bytes): raise the limits of its \
         BufferConfig or use emit_early_when_full"
    )]
    BufferFull {
        /// The number of buffered records.
        records: usize,
        /// Their estimated size.
        bytes: usize,
    },
    /// A processor forwarded to a node that is not its child.
    #[error("cannot forward to {child}: the processor has no child node with that name")]
    UnknownChild {
        /// The requested child.
        child: String,
    },
    /// A user-defined processor failed.
    #[error("{0}")]
    User(Box<dyn std::error::Error + Send + Sync>),
}

impl ProcessError {
    /// Wraps the error of a user-defined processor.
    pub fn user(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::User(error.into())
    }
}

/// The error that stopped a task. Its uncommitted work is discarded, and the task's next owner reprocesses
/// it.
#[derive(Debug, thiserror::Error)]
pub enum TaskError {
    /// A source record cannot be deserialized.
    #[error(
        "task {task}: cannot read the record at offset {offset} of {topic}-{partition}: {source}{}",
        if .source.is_unavailable() { "" } else { DESERIALIZATION_ADVICE }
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
        /// The serde's error.
        source: SerdeError,
    },
    /// A record has a negative timestamp, and its source has no timestamp extractor.
    #[error(
        "task {task}: the record at offset {offset} of {topic}-{partition} has the invalid timestamp \
         {timestamp}: give the source a timestamp extractor"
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
        /// The invalid timestamp.
        timestamp: i64,
    },
    /// A node failed.
    #[error("task {task}, node {node}: {source}")]
    Process {
        /// The task.
        task: TaskId,
        /// The name of the node.
        node: String,
        /// The cause.
        source: ProcessError,
    },
    /// User code panicked.
    #[error("task {task}, node {node}: user code panicked: {message}")]
    Panicked {
        /// The task.
        task: TaskId,
        /// The name of the node that panicked.
        node: String,
        /// The panic message.
        message: String,
    },
    /// The task's state cannot be read or written.
    #[error("task {task}: {source}")]
    State {
        /// The task.
        task: TaskId,
        /// The cause.
        source: StateError,
    },
}

impl TaskError {
    /// Returns whether the cause is [`SerdeError::unavailable`], so that the record is not at fault.
    pub(crate) fn is_outage(&self) -> bool {
        match self {
            Self::Deserialize { source, .. }
            | Self::State { source: StateError::Serde { source, .. }, .. }
            | Self::Process {
                source:
                    ProcessError::Serialize { source, .. } | ProcessError::State(StateError::Serde { source, .. }),
                ..
            } => source.is_unavailable(),
            Self::Process { source: ProcessError::User(error), .. } => {
                error.downcast_ref().is_some_and(SerdeError::is_unavailable)
            }
            _ => false,
        }
    }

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
            _ if self.is_outage() => Recovery::Retry,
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
