//! Ends the repair of a target: once the sink has read the topic again, deletes the rows that the topic does not have.
//!
//! The owner of partition 0 does that on a thread of its own, for one topic at a time.

use std::collections::HashMap;
use std::sync::Arc;
use std::thread::JoinHandle;

use tidemill_client::retention::TopicLog;

use super::checkpoint::{CleanupMode, SinkCheckpoints, TopicCheckpoint};
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::Calls;
use crate::worker::verify::{ExtraRows, find_extra_rows};

/// A recreated topic may still be filling, and its missing rows should stay in the target meanwhile. The cleanup
/// therefore waits until the topic has stopped growing, but for no longer than this.
const MAX_GROWTH_MS: i64 = 60_000;

/// The cause in the checkpoint of a topic that is repaired on request.
pub(super) const REQUESTED: &str = "it has missed changes";

/// The cleanups of one task.
#[derive(Default)]
pub(super) struct Cleanups {
    /// For each waiting topic, its log at the previous check.
    waiting: HashMap<String, TopicLog>,
    running: Option<RunningCleanup>,
    /// By topic.
    finished: HashMap<String, Outcome>,
    /// The last error, by topic.
    pub(super) errors: HashMap<String, String>,
}

/// The result of a finished cleanup.
pub(super) struct Outcome {
    epoch: String,
    /// Whether it has found extra rows and kept them.
    pub(super) has_extra_rows: bool,
}

struct RunningCleanup {
    topic: String,
    thread: JoinHandle<Result<Outcome, TaskError>>,
}

impl Cleanups {
    /// Advances the cleanup of a topic. Returns its outcome once it is complete.
    pub(super) fn advance(
        &mut self,
        job: &TaskJob,
        calls: &Arc<Calls>,
        log: &TopicLog,
        checkpoint: &TopicCheckpoint,
    ) -> Result<Option<Outcome>, TaskError> {
        if let Some(ended) = self.running.take_if(|running| running.thread.is_finished()) {
            let panicked =
                |_| Err(TaskError::Panicked { message: "the cleanup of a target has panicked".to_owned() });
            match ended.thread.join().unwrap_or_else(panicked) {
                Ok(outcome) => {
                    self.errors.remove(&ended.topic);
                    self.finished.insert(ended.topic, outcome);
                }
                Err(error) => drop(self.errors.insert(ended.topic, explain(&error))),
            }
        }
        if let Some(outcome) =
            self.finished.remove(&log.name).filter(|outcome| outcome.epoch == checkpoint.epoch)
        {
            self.waiting.remove(&log.name);
            return Ok(Some(outcome));
        }
        if self.running.is_none() && self.is_ready(job, log, checkpoint) {
            let job = job.clone();
            let calls = Arc::clone(calls);
            let topic = log.name.clone();
            let epoch = checkpoint.epoch.clone();
            let extra = if checkpoint.cleanup == Some(CleanupMode::Compare) {
                ExtraRows::Keep
            } else {
                ExtraRows::Delete
            };
            let cleanup = move || {
                let found = find_extra_rows(&job, &calls, &topic, extra)?;
                Ok(Outcome { epoch, has_extra_rows: extra == ExtraRows::Keep && found > 0 })
            };
            let thread = std::thread::Builder::new().name("connect-cleanup".to_owned()).spawn(cleanup);
            let thread = thread.map_err(TaskError::Thread)?;
            self.running = Some(RunningCleanup { topic: log.name.clone(), thread });
        }
        Ok(None)
    }

    fn is_ready(&mut self, job: &TaskJob, log: &TopicLog, checkpoint: &TopicCheckpoint) -> bool {
        let Some(previous) = self.waiting.insert(log.name.clone(), log.clone()) else { return false };
        let age_ms = job.shared.clock.now().wall_ms - checkpoint.epoch_start_ms();
        let is_filled = checkpoint.stale_rows.as_deref() == Some(REQUESTED)
            || previous.offsets == log.offsets
            || age_ms > MAX_GROWTH_MS;
        is_filled && SinkCheckpoints::new(job).unwritten(&previous) == 0
    }
}
