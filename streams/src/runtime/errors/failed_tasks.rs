//! Tracks tasks that restart after a processing failure and process records one by one to isolate the failing
//! record.

use std::collections::BTreeMap;

use super::kinds::ThreadError;
use crate::operator::failure_handlers::{FailureHandlers, RecordFailureResponse};
use crate::runtime::task::stream_task::Task;
use crate::task_id::TaskId;

/// The per-thread part of processing exception handling; `operator::failed_records` is the per-task part.
pub(crate) struct FailedTasks {
    handlers: FailureHandlers,
    /// The number of records that a task without a failure processes one by one.
    usual: u64,
    /// The same number for each restarted task.
    one_by_one: BTreeMap<TaskId, u64>,
}

impl FailedTasks {
    /// Creates an empty tracker. Without transactions, sent output cannot be aborted, so a handler that may
    /// continue needs every record processed individually.
    pub(crate) fn new(handlers: FailureHandlers, is_transactional: bool) -> Self {
        let usual = if is_transactional { 0 } else { handlers.one_by_one() };
        Self { handlers, usual, one_by_one: BTreeMap::new() }
    }

    /// Returns whether restarting the task that failed with `error` lets it continue. It does not if the task
    /// was already processing records one by one.
    pub(crate) fn note_failure(&self, running: &mut BTreeMap<TaskId, Task>, error: &ThreadError) -> bool {
        let ThreadError::Task(error) = error else {
            return false;
        };
        let Some(task) = running.get_mut(&error.task()).filter(|task| task.one_by_one() == 0) else {
            return false;
        };
        if self.handlers.response_to(error) == RecordFailureResponse::Fail {
            return false;
        }
        task.note_failure();
        true
    }

    /// Carries over the count of a task that is about to restart, possibly because another task failed.
    pub(crate) fn note_restart(&mut self, id: TaskId, task: &Task) {
        if task.one_by_one() > 0 {
            self.one_by_one.insert(id, task.one_by_one());
        }
    }

    /// Returns how many records a starting task must process one by one.
    pub(crate) fn take(&mut self, task: TaskId) -> u64 {
        self.one_by_one.remove(&task).unwrap_or(self.usual)
    }
}
