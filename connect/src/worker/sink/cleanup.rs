//! Ends the repair of a target: once the sink has read the topic again, deletes the rows that the topic does not have.
//!
//! The owner of partition 0 does that on a thread of its own, for one topic at a time. Comparisons, which delete
//! nothing, run in batches, because a new sink may have one for each of its tables.

use std::collections::HashMap;
use std::sync::Arc;
use std::thread::JoinHandle;

use tidemill_client::retention::TopicLog;

use super::checkpoint::{CleanupMode, SinkCheckpoints, TopicCheckpoint};
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;
use crate::worker::verify::{ExtraRows, find_extra_rows};

/// A recreated topic may still be filling, and its missing rows should stay in the target meanwhile. The cleanup
/// therefore waits until the topic has stopped growing, but for no longer than this.
const MAX_GROWTH_MS: i64 = 60_000;

/// The limit on the comparisons of a batch, which delays other cleanups.
const MAX_BATCH: usize = 32;
/// The pause before a failed comparison starts again.
const RETRY_PAUSE_MS: i64 = 30_000;
/// After this many failures in a row, a comparison is given up and its target stays reported.
const MAX_ATTEMPTS: u32 = 3;

/// The causes in the checkpoint of a topic that is repaired at the request of a task or of the user.
pub(super) const MISSED_CHANGES: &str = "it has missed changes";
pub(super) const REQUESTED: &str = "a repair was requested";

/// The cleanups of one task.
#[derive(Default)]
pub(super) struct Cleanups {
    /// For each waiting topic, its log at the previous check.
    waiting: HashMap<String, TopicLog>,
    /// The cleanups that the current check has found ready to start.
    ready: Vec<Cleanup>,
    running: Option<RunningCleanups>,
    /// By topic.
    finished: HashMap<String, CleanupOutcome>,
    /// The last failure, by topic.
    failures: HashMap<String, CleanupFailure>,
}

/// The cleanup of one topic's target.
struct Cleanup {
    topic: String,
    epoch: String,
    extra: ExtraRows,
}

/// The result of a finished cleanup.
pub(super) struct CleanupOutcome {
    epoch: String,
    /// Whether it has kept extra rows, or could not look for them.
    pub(super) has_extra_rows: bool,
}

struct CleanupFailure {
    message: String,
    /// When the last attempt ended, in epoch milliseconds.
    ended_ms: i64,
    attempts: u32,
}

struct RunningCleanups {
    cleanups: Vec<Cleanup>,
    /// Returns the number of extra rows for each cleanup.
    thread: JoinHandle<Result<Vec<Result<u64, TaskError>>, TaskError>>,
}

impl Cleanups {
    /// Collects the results of the cleanups that have ended.
    pub(super) fn begin_check(&mut self, now_ms: i64) {
        self.ready.clear();
        let Some(ended) = self.running.take_if(|running| running.thread.is_finished()) else { return };
        let panicked =
            |_| Err(TaskError::Panicked { message: "the cleanup of a target has panicked".to_owned() });
        let results = ended.thread.join().unwrap_or_else(panicked);
        for (index, Cleanup { topic, epoch, extra }) in ended.cleanups.into_iter().enumerate() {
            match results.as_ref().and_then(|results| results[index].as_ref()) {
                Ok(found) => {
                    self.failures.remove(&topic);
                    let has_extra_rows = extra == ExtraRows::Keep && *found > 0;
                    self.finished.insert(topic, CleanupOutcome { epoch, has_extra_rows });
                }
                Err(error) => {
                    let attempts = self.failures.get(&topic).map_or(1, |failure| failure.attempts + 1);
                    let failure = CleanupFailure { message: explain(error), ended_ms: now_ms, attempts };
                    self.failures.insert(topic.clone(), failure);
                    if extra == ExtraRows::Keep && attempts >= MAX_ATTEMPTS && !error.is_retriable() {
                        self.finished.insert(topic, CleanupOutcome { epoch, has_extra_rows: true });
                    }
                }
            }
        }
    }

    /// Returns the outcome of a topic's cleanup once it is complete. Until then, notes whether it can start.
    pub(super) fn advance(
        &mut self,
        job: &TaskJob,
        log: &TopicLog,
        checkpoint: &TopicCheckpoint,
    ) -> Option<CleanupOutcome> {
        if let Some(outcome) =
            self.finished.remove(&log.name).filter(|outcome| outcome.epoch == checkpoint.epoch)
        {
            self.waiting.remove(&log.name);
            return Some(outcome);
        }
        let is_comparison = checkpoint.cleanup == Some(CleanupMode::Compare);
        let retry_ms = self.failures.get(&log.name).map_or(0, |failure| failure.ended_ms + RETRY_PAUSE_MS);
        let is_paused = is_comparison && job.shared.clock.now().wall_ms < retry_ms;
        if self.running.is_none() && !is_paused && self.is_ready(job, log, checkpoint) {
            let extra = if is_comparison { ExtraRows::Keep } else { ExtraRows::Delete };
            self.ready.push(Cleanup { topic: log.name.clone(), epoch: checkpoint.epoch.clone(), extra });
        }
        None
    }

    /// Starts one of the ready cleanups, or a batch of comparisons. Those that have failed most recently come last.
    pub(super) fn start_next(&mut self, job: &TaskJob, calls: &Arc<ConnectorCalls>) -> Result<(), TaskError> {
        let mut cleanups = std::mem::take(&mut self.ready);
        cleanups.sort_by_key(|cleanup| self.failures.get(&cleanup.topic).map(|failure| failure.ended_ms));
        let Some(extra) = cleanups.first().map(|cleanup| cleanup.extra) else { return Ok(()) };
        cleanups.retain(|cleanup| cleanup.extra == extra);
        cleanups.truncate(if extra == ExtraRows::Keep { MAX_BATCH } else { 1 });
        let job = job.clone();
        let calls = Arc::clone(calls);
        let topics: Vec<String> = cleanups.iter().map(|cleanup| cleanup.topic.clone()).collect();
        let run = move || find_extra_rows(&job, &calls, &topics, extra);
        let thread = std::thread::Builder::new().name("connect-cleanup".to_owned()).spawn(run);
        self.running = Some(RunningCleanups { cleanups, thread: thread.map_err(TaskError::Thread)? });
        Ok(())
    }

    /// Returns why the last cleanup of a topic has failed.
    pub(super) fn error(&self, topic: &str) -> Option<&str> {
        self.failures.get(topic).map(|failure| failure.message.as_str())
    }

    fn is_ready(&mut self, job: &TaskJob, log: &TopicLog, checkpoint: &TopicCheckpoint) -> bool {
        let Some(previous) = self.waiting.insert(log.name.clone(), log.clone()) else { return false };
        let age_ms = job.shared.clock.now().wall_ms - checkpoint.epoch_start_ms();
        let is_filled = matches!(checkpoint.stale_rows.as_deref(), Some(MISSED_CHANGES | REQUESTED))
            || previous.offsets == log.offsets
            || age_ms > MAX_GROWTH_MS;
        is_filled && SinkCheckpoints::new(job).unwritten(&previous) == 0
    }
}
