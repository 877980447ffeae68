//! What happens with records that cannot be processed or sent: the application's choice (KIP-210, KIP-1033).

use std::error::Error;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::{ProcessError, TaskError};
use crate::state::StateError;

/// What happens with a record that cannot be processed or sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum RecordFailureResponse {
    /// The application ends with the error (`FAIL`).
    #[default]
    Fail,
    /// The record is logged, counted as dropped and left out (`CONTINUE`).
    Continue {
        /// Where such records are written as they came (KIP-1034).
        dead_letter_topic: Option<String>,
    },
}

type Respond = dyn Fn(&(dyn Error + 'static)) -> RecordFailureResponse + Send + Sync;

/// Decides what happens with a record that cannot be processed or sent, as `ProcessingExceptionHandler` and
/// `ProductionExceptionHandler` of Kafka Streams do. The default ends the application.
///
/// It is given the error with which the application would end: a [`TaskError`], or a [`ThreadError`](crate::ThreadError) for a
/// record that cannot be sent. It may be asked more than once about the same record.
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
    /// Nothing if the application always ends.
    respond: Option<Arc<Respond>>,
    /// Whether what is sent is not kept for it until a record was refused.
    is_late: bool,
}

impl RecordFailureHandler {
    /// Makes a handler of a function.
    pub fn new(
        respond: impl Fn(&(dyn Error + 'static)) -> RecordFailureResponse + Send + Sync + 'static,
    ) -> Self {
        Self { respond: Some(Arc::new(respond)), is_late: false }
    }

    /// Has records sent as fast as without this handler until one is refused: its thread fails, and only the one that takes its place
    /// asks the handler. So it is for `production_exceptions` of applications whose
    /// [`thread_failures`](crate::StreamsConfig::thread_failures) have threads replaced. It is asked at once about what
    /// cannot be serialised.
    #[must_use]
    pub fn after_refusal(self) -> Self {
        Self { is_late: true, ..self }
    }

    /// Returns the handler of a thread that takes the place of one that failed for a refused record.
    pub(crate) fn at_once(self) -> Self {
        Self { is_late: false, ..self }
    }

    /// Says whether there is a function, be it for later.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.respond.is_some()
    }

    /// Says whether the application may go on.
    pub(crate) fn may_continue(&self) -> bool {
        self.is_set() && !self.is_late
    }

    /// Asks the handler; one that panics has said nothing.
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
    /// Of records that cannot be processed.
    pub(crate) processing: RecordFailureHandler,
    /// Of records that cannot be sent.
    pub(crate) production: RecordFailureHandler,
}

impl FailureHandlers {
    /// Asks the handler that is concerned. What is no fault of a single record ends the application in any case.
    pub(crate) fn response_to(&self, error: &TaskError) -> RecordFailureResponse {
        let handler = match error {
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

    /// Returns how many records of a task are processed one by one where nothing can be taken back that was sent: all of them,
    /// if the application may go on without one.
    pub(crate) fn one_by_one(&self) -> u64 {
        if self.processing.may_continue() { u64::MAX } else { 0 }
    }
}
