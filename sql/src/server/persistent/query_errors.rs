//! The recent errors of a persistent query, for `EXPLAIN` and the processing log.
//!
//! A row that its topic rejects, for example because of its size, is rejected again on every retry. Depending
//! on `ksql.fail.on.production.error`, the query either fails and retries until the cause is fixed, or skips
//! the row.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tidemill_environment::{Clock, SystemClock};
use tidemill_recovery::{Recoverable, Recovery};
use tidemill_sql_ksql::engine::{ProblemKind, Problems};
use tidemill_streams::{
    ProcessError, RecordFailureHandler, RecordFailureResponse, StreamsConfig, TaskError, ThreadError,
    ThreadFailureHandler, ThreadFailureResponse,
};

use crate::responses::{QueryErrorInfo, QueryErrorKind};

/// The number of errors kept per query, as in ksqlDB.
const MAX_ERRORS: usize = 10;

/// The latest errors of a query, oldest first.
#[derive(Clone, Default)]
pub(crate) struct QueryErrors {
    last: Arc<Mutex<VecDeque<QueryErrorInfo>>>,
    /// Whether the latest thread failure was at a record that cannot be decoded.
    is_at_record: Arc<AtomicBool>,
}

impl QueryErrors {
    pub(crate) fn list(&self) -> Vec<QueryErrorInfo> {
        self.last.lock().iter().cloned().collect()
    }

    /// Returns whether the query's latest failure was at a record that it cannot decode.
    pub(super) fn is_at_record(&self) -> bool {
        self.is_at_record.load(Ordering::Relaxed)
    }

    /// Records an error that occurs now.
    pub(crate) fn add(&self, message: &str, kind: QueryErrorKind) {
        let mut last = self.last.lock();
        if last.len() == MAX_ERRORS {
            last.pop_front();
        }
        last.push_back(entry(message, kind));
    }

    /// Records the thread failure of a query that writes to `topic`, here and in the processing log.
    fn note(&self, error: &ThreadError, topic: &str, kind: ProblemKind, log: &Problems) {
        let message = describe(error, topic);
        self.add(&message, kind_of(error));
        self.is_at_record
            .store(matches!(error, ThreadError::Task(TaskError::Deserialize { .. })), Ordering::Relaxed);
        log.add_of_query(kind, message);
    }

    /// Installs handlers that record each failure of a query that writes to `topic` and restart its thread.
    /// Unless `fails_on_production_error` is set, rejected rows are logged and skipped.
    pub(crate) fn watch(
        &self,
        streams: &mut StreamsConfig,
        problems: &Problems,
        topic: &Arc<str>,
        fails_on_production_error: bool,
    ) {
        let errors = self.clone();
        let log = problems.clone();
        let sink = Arc::clone(topic);
        let thread = streams.application_id.clone();
        streams.thread_failures = ThreadFailureHandler::new(move |error| {
            errors.note(error, &sink, problem_kind(error, &thread, fails_on_production_error), &log);
            ThreadFailureResponse::ReplaceThread
        });
        if fails_on_production_error {
            return;
        }
        let log = problems.clone();
        let sink = Arc::clone(topic);
        let leave_out = RecordFailureHandler::new(move |error| {
            // A serialization failure is not a rejection by the topic.
            let Some(error) = error.downcast_ref::<ThreadError>() else { return RecordFailureResponse::Fail };
            log.add_of_query(ProblemKind::Refused, describe(error, &sink));
            RecordFailureResponse::Continue { dead_letter_topic: None }
        });
        streams.production_exceptions = leave_out.after_refusal();
    }
}

/// Classifies a failure of `thread` for the processing log.
fn problem_kind(error: &ThreadError, thread: &str, fails_on_production_error: bool) -> ProblemKind {
    let is_of_row = fails_on_production_error && error.is_refused_record();
    if is_of_row { ProblemKind::Refused } else { ProblemKind::Thread(thread.to_owned()) }
}

/// Returns an error that occurs now.
pub(super) fn entry(message: &str, kind: QueryErrorKind) -> QueryErrorInfo {
    QueryErrorInfo { timestamp_ms: SystemClock::new().now().wall_ms, error_message: message.to_owned(), kind }
}

/// Formats an error. It adds the topic to errors that the producer raises before sending, which do not name
/// it.
fn describe(error: &ThreadError, topic: &str) -> String {
    match error {
        ThreadError::Send(_) => format!("{error}; the query writes to topic {topic}"),
        _ if error.to_string().contains("INVALID_TIMESTAMP") => format!(
            "{error}. A row's event time is too far from the broker's clock for the topic: raise its message.timestamp.after.max.ms or \
             message.timestamp.before.max.ms"
        ),
        _ => error.to_string(),
    }
}

/// Returns whether a restarted query would hit the same error.
pub(crate) fn is_permanent(error: &ThreadError) -> bool {
    kind_of(error) == QueryErrorKind::User
}

fn kind_of(error: &ThreadError) -> QueryErrorKind {
    match error {
        _ if error.is_refused_record() => QueryErrorKind::User,
        ThreadError::Task(TaskError::Process {
            source: ProcessError::User(_) | ProcessError::Serialize { .. },
            ..
        }) => QueryErrorKind::User,
        _ => match error.recovery() {
            Recovery::Retry | Recovery::Refresh => QueryErrorKind::System,
            _ => QueryErrorKind::Unknown,
        },
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use tidemill_client::CommitError;
    use tidemill_sql_ksql::engine::QueryLog;

    use super::*;

    #[test]
    fn a_thread_failure_is_classified_and_written_to_the_processing_log() {
        let (queue, logged) = sync_channel(1);
        let log = Problems::logged("Q", QueryLog::new(queue, Arc::new(SystemClock::new())));
        let errors = QueryErrors::default();
        let passing = CommitError::Rebalancing { group_id: "copies".to_owned() };
        for (error, expected) in [
            (ThreadError::Commit(passing), QueryErrorKind::System),
            (ThreadError::Panicked, QueryErrorKind::Unknown),
        ] {
            errors.note(&error, "o", problem_kind(&error, "copies", true), &log);
            let noted = errors.list().pop().unwrap();
            assert_eq!(noted.kind, expected);
            assert_eq!(noted.error_message, error.to_string());
            assert_eq!(logged.try_recv().unwrap().kind, ProblemKind::Thread("copies".to_owned()));
        }
    }
}
