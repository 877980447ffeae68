//! Tasks that begin again after user code failed, and process their records one by one until the record is found.

use std::collections::BTreeMap;

use super::kinds::ThreadError;
use crate::operator::failure_handlers::{FailureHandlers, RecordFailureResponse};
use crate::runtime::task::stream_task::Task;
use crate::task_id::TaskId;

/// See the module; `failed_records` is what happens in the task.
pub(crate) struct FailedTasks {
    handlers: FailureHandlers,
    /// What a task begins with that has not failed.
    usual: u64,
    /// How many records each of the others has to process one by one.
    one_by_one: BTreeMap<TaskId, u64>,
}

impl FailedTasks {
    /// Makes an empty list. Without transactions nothing that was sent can be taken back: then no task may fail in the middle of a
    /// run if the application is to go on.
    pub(crate) fn new(handlers: FailureHandlers, is_transactional: bool) -> Self {
        let usual = if is_transactional { 0 } else { handlers.one_by_one() };
        Self { handlers, usual, one_by_one: BTreeMap::new() }
    }

    /// Says whether the task that ended with `error` can go on if it begins again. Not so if its records were alone already.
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

    /// Takes note of a task that is about to begin again, be it on account of another.
    pub(crate) fn note_restart(&mut self, id: TaskId, task: &Task) {
        if task.one_by_one() > 0 {
            self.one_by_one.insert(id, task.one_by_one());
        }
    }

    /// Returns how many records a task that begins has to process one by one.
    pub(crate) fn take(&mut self, task: TaskId) -> u64 {
        self.one_by_one.remove(&task).unwrap_or(self.usual)
    }
}
