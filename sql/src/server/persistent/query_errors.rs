//! Why a query failed of late: `EXPLAIN` says it, and the processing log.
//!
//! A row that its topic refuses for what it is, for example for its size, is refused again however often it is sent. Its query fails
//! there and tries again until that is mended, or leaves the row out: `ksql.fail.on.production.error` says which.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use tidemill_environment::{Clock, SystemClock};
use tidemill_recovery::{Recoverable, Recovery};
use tidemill_streams::{
    ProcessError, RecordFailureHandler, RecordFailureResponse, StreamsConfig, TaskError, ThreadError,
    ThreadFailureHandler, ThreadFailureResponse,
};

use crate::engine::{ProblemKind, Problems};

/// How many errors of a query are kept; as many as ksqlDB keeps.
const MAX_ERRORS: usize = 10;

/// The last errors of a query, the oldest first, in the form of ksqlDB.
#[derive(Clone, Default)]
pub(crate) struct QueryErrors {
    last: Arc<Mutex<VecDeque<Json>>>,
}

impl QueryErrors {
    /// Returns them.
    pub(crate) fn list(&self) -> Vec<Json> {
        self.last.lock().iter().cloned().collect()
    }

    /// Notes an error of one of ksqlDB's types.
    pub(crate) fn add(&self, message: &str, kind: &str) {
        let timestamp = SystemClock::new().now().wall_ms;
        let mut last = self.last.lock();
        if last.len() == MAX_ERRORS {
            last.pop_front();
        }
        last.push_back(json!({ "timestamp": timestamp, "errorMessage": message, "type": kind }));
    }

    /// Notes why a thread of a query failed that writes to `topic`, also in the processing log.
    fn note(
        &self,
        error: &ThreadError,
        (topic, thread): (&str, &str),
        log: &Problems,
        fails_at_refusals: bool,
    ) {
        let message = describe(error, topic);
        self.add(&message, type_of(error));
        let is_of_row = fails_at_refusals && error.is_refused_record();
        let kind = if is_of_row { ProblemKind::Refused } else { ProblemKind::Thread(thread.to_owned()) };
        log.add_of_query(kind, message);
    }

    /// Has a query that writes to `topic` try again after each failure, and notes why it failed. Rows that are refused are left out unless
    /// it `fails_at_refusals`.
    pub(crate) fn watch(
        &self,
        streams: &mut StreamsConfig,
        problems: &Problems,
        topic: &Arc<str>,
        fails_at_refusals: bool,
    ) {
        let (errors, log, sink) = (self.clone(), problems.clone(), Arc::clone(topic));
        let thread = streams.application_id.clone();
        streams.thread_failures = ThreadFailureHandler::new(move |error| {
            errors.note(error, (&sink, &thread), &log, fails_at_refusals);
            ThreadFailureResponse::ReplaceThread
        });
        if fails_at_refusals {
            return;
        }
        let (log, sink) = (problems.clone(), Arc::clone(topic));
        let leave_out = RecordFailureHandler::new(move |error| {
            // A row that has no form in its format is not refused by the topic.
            let Some(error) = error.downcast_ref::<ThreadError>() else { return RecordFailureResponse::Fail };
            log.add_of_query(ProblemKind::Refused, describe(error, &sink));
            RecordFailureResponse::Continue { dead_letter_topic: None }
        });
        streams.production_exceptions = leave_out.after_refusal();
    }
}

/// Says what went wrong. What is refused before it is sent does not say where it was to go.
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

/// Says whether restarting the query would meet the same error.
pub(crate) fn is_lasting(error: &ThreadError) -> bool {
    type_of(error) == "USER"
}

/// Returns `USER` for what does not pass by itself, `SYSTEM` for what may, and `UNKNOWN`.
fn type_of(error: &ThreadError) -> &'static str {
    match error {
        _ if error.is_refused_record() => "USER",
        ThreadError::Task(TaskError::Process {
            source: ProcessError::User(_) | ProcessError::Serialize { .. },
            ..
        }) => "USER",
        _ => match error.recovery() {
            Recovery::Retry | Recovery::Refresh => "SYSTEM",
            _ => "UNKNOWN",
        },
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use tidemill_client::CommitError;

    use super::*;
    use crate::engine::QueryLog;

    #[test]
    fn a_thread_that_fails_is_in_the_processing_log_and_its_error_says_whether_it_may_pass() {
        let (queue, logged) = sync_channel(1);
        let log = Problems::logged("Q", QueryLog::new(queue, Arc::new(SystemClock::new())));
        let errors = QueryErrors::default();
        let passing = CommitError::Rebalancing { group_id: "copies".to_owned() };
        for (error, expected) in
            [(ThreadError::Commit(passing), "SYSTEM"), (ThreadError::Panicked, "UNKNOWN")]
        {
            errors.note(&error, ("o", "copies"), &log, true);
            let noted = errors.list().pop().unwrap();
            assert_eq!(noted["type"], expected);
            assert_eq!(noted["errorMessage"], error.to_string());
            assert_eq!(logged.try_recv().unwrap().kind, ProblemKind::Thread("copies".to_owned()));
        }
    }
}
