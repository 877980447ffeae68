//! The processing and production exception handlers, for records that cannot be processed or produced
//! (KIP-210, KIP-1033).

use std::error::Error;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::{ProcessError, TaskError};
use crate::state::StateError;

/// The response to a record that cannot be processed or produced.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum RecordFailureResponse {
    /// The application fails with the error (`FAIL`).
    #[default]
    Fail,
    /// The record is logged, counted as dropped and skipped (`CONTINUE`).
    Continue {
        /// The topic that receives skipped records unchanged (KIP-1034).
        dead_letter_topic: Option<String>,
    },
}

type Respond = dyn Fn(&(dyn Error + 'static)) -> RecordFailureResponse + Send + Sync;

/// Chooses the response to a record that cannot be processed or produced, like Kafka Streams'
/// `ProcessingExceptionHandler` and `ProductionExceptionHandler`. The default fails the application.
///
/// The handler receives a [`TaskError`], or a [`ThreadError`](crate::ThreadError) for a record that cannot be
/// produced. It may be called more than once for the same record.
///
/// ```
/// use tidemill_streams::{RecordFailureHandler, RecordFailureResponse, StreamsConfig, TaskError};
///
/// let mut config = StreamsConfig::new("flights", "localhost:9092");
/// config.production_exceptions = RecordFailureResponse::Continue { dead_letter_topic: None }.into();
/// config.processing_exceptions = RecordFailureHandler::new(|error| match error.downcast_ref() {
///     Some(TaskError::Panicked { node, .. }) if node == "parse" => {
///         RecordFailureResponse::Continue { dead_letter_topic: Some("not-parsed".to_owned()) }
///     }
///     _ => RecordFailureResponse::Fail,
/// });
/// ```
#[derive(Clone, Default)]
pub struct RecordFailureHandler {
    /// `None` if the response is always to fail.
    respond: Option<Arc<Respond>>,
    /// Whether sent records are only tracked after a first rejection.
    is_deferred: bool,
}

impl RecordFailureHandler {
    /// Creates a handler from a function.
    pub fn new(
        respond: impl Fn(&(dyn Error + 'static)) -> RecordFailureResponse + Send + Sync + 'static,
    ) -> Self {
        Self { respond: Some(Arc::new(respond)), is_deferred: false }
    }

    /// Defers this handler until a record has been rejected, which avoids the cost of tracking every sent
    /// record.
    ///
    /// The first rejection fails the thread, and only its replacement calls the handler. Use it for
    /// `production_exceptions` when [`thread_failures`](crate::StreamsConfig::thread_failures) replaces
    /// threads. Serialization errors always reach the handler immediately.
    #[must_use]
    pub fn after_refusal(self) -> Self {
        Self { is_deferred: true, ..self }
    }

    /// Cancels the deferral, for the replacement of a thread that failed on a rejected record.
    pub(crate) fn without_deferral(self) -> Self {
        Self { is_deferred: false, ..self }
    }

    /// Returns whether a handler function is set, even a deferred one.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.respond.is_some()
    }

    /// Returns whether the handler is active and may skip records.
    pub(crate) fn may_continue(&self) -> bool {
        self.is_set() && !self.is_deferred
    }

    /// Calls the handler. If it panics, the response is to fail.
    pub(crate) fn response_to(&self, error: &(dyn Error + 'static)) -> RecordFailureResponse {
        let respond = self.respond.as_ref();
        let response = respond.and_then(|respond| catch_unwind(AssertUnwindSafe(|| respond(error))).ok());
        response.unwrap_or_default()
    }
}

impl From<RecordFailureResponse> for RecordFailureHandler {
    fn from(response: RecordFailureResponse) -> Self {
        match response {
            RecordFailureResponse::Fail => Self::default(),
            always => Self::new(move |_| always.clone()),
        }
    }
}

impl fmt::Debug for RecordFailureHandler {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("RecordFailureHandler")
    }
}

/// Both handlers of an application.
#[derive(Debug, Clone, Default)]
pub(crate) struct FailureHandlers {
    /// For records that cannot be processed.
    pub(crate) processing: RecordFailureHandler,
    /// For records that cannot be produced.
    pub(crate) production: RecordFailureHandler,
}

impl FailureHandlers {
    /// Calls the responsible handler. Errors that are not caused by a single record always fail.
    pub(crate) fn response_to(&self, error: &TaskError) -> RecordFailureResponse {
        let handler = match error {
            _ if error.is_outage() => return RecordFailureResponse::Fail,
            TaskError::Panicked { .. } => &self.processing,
            TaskError::Process { source, .. } => match source {
                ProcessError::Serialize { .. } => &self.production,
                ProcessError::User(_)
                | ProcessError::State(StateError::NullKey { .. } | StateError::Serde { .. }) => {
                    &self.processing
                }
                ProcessError::State(_)
                | ProcessError::BufferFull { .. }
                | ProcessError::UnknownChild { .. } => {
                    return RecordFailureResponse::Fail;
                }
            },
            TaskError::Deserialize { .. } | TaskError::InvalidTimestamp { .. } | TaskError::State { .. } => {
                return RecordFailureResponse::Fail;
            }
        };
        handler.response_to(error)
    }

    /// Returns how many records a task without transactions processes one by one: all of them if the handler
    /// may skip one.
    pub(crate) fn one_by_one(&self) -> u64 {
        if self.processing.may_continue() { u64::MAX } else { 0 }
    }
}
