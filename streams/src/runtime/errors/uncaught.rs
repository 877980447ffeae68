//! What happens when a stream thread fails (KIP-671).

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::kinds::ThreadError;

/// What happens after a thread failed; its uncommitted work is done again by whoever gets its tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ThreadFailureResponse {
    /// Another thread takes its place, after a pause that grows with each failure in a row (`REPLACE_THREAD`).
    ReplaceThread,
    /// This application stops; others of its group take its tasks over (`SHUTDOWN_CLIENT`).
    #[default]
    ShutDownClient,
    /// Every application of the group stops (`SHUTDOWN_APPLICATION`).
    ShutDownApplication,
}

/// Decides what happens when a thread fails, the `StreamsUncaughtExceptionHandler` of Kafka Streams. The default stops the
/// application.
///
/// ```
/// use tidemill_streams::{StreamsConfig, ThreadFailureHandler, ThreadFailureResponse};
///
/// let mut config = StreamsConfig::new("flights", "localhost:9092");
/// config.thread_failures = ThreadFailureHandler::new(|error| {
///     eprintln!("{error}");
///     ThreadFailureResponse::ReplaceThread
/// });
/// ```
#[derive(Clone)]
pub struct ThreadFailureHandler {
    respond: Arc<dyn Fn(&ThreadError) -> ThreadFailureResponse + Send + Sync>,
}

impl ThreadFailureHandler {
    /// Makes a handler of a function, which is called on the failed thread.
    pub fn new(respond: impl Fn(&ThreadError) -> ThreadFailureResponse + Send + Sync + 'static) -> Self {
        Self { respond: Arc::new(respond) }
    }

    /// Asks the handler; one that panics has said nothing.
    pub(crate) fn response_to(&self, failure: &ThreadError) -> ThreadFailureResponse {
        catch_unwind(AssertUnwindSafe(|| (self.respond)(failure))).unwrap_or_default()
    }
}

impl Default for ThreadFailureHandler {
    fn default() -> Self {
        Self::new(|_| ThreadFailureResponse::default())
    }
}

impl fmt::Debug for ThreadFailureHandler {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ThreadFailureHandler")
    }
}
