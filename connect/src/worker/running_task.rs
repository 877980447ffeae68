//! A task that runs, is started again while its errors may pass, and says what it does.

use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::{Settings, Task};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::error_policy;
use super::task_error::{TaskError, explain};
use super::task_figures::TaskFigures;
use super::task_job::TaskJob;
use super::task_thread::TaskThread;
use super::{sink_task, source_task};
use crate::storage::{Restart, TaskState};

/// How long a task waits before it starts again: twice as long each time, up to the greatest.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// What makes a task another one, so that it has to start anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TaskVersion {
    pub(super) generation: i64,
    pub(super) is_paused: bool,
}

/// See the module. Dropping it gives the task up.
pub(super) struct RunningTask {
    pub(super) version: TaskVersion,
    pub(super) figures: Arc<TaskFigures>,
    /// Requests to start it anew count from this offset of the configuration topic on.
    since: i64,
    stop: watch::Sender<bool>,
    supervisor: JoinHandle<()>,
}

impl RunningTask {
    /// Starts a task; a paused one does nothing.
    pub(super) fn start(job: TaskJob, version: TaskVersion) -> Self {
        let (stop, stopped) = watch::channel(false);
        let (figures, since) = (Arc::clone(&job.figures), job.surroundings.configs.end());
        let supervisor =
            if version.is_paused { tokio::spawn(async {}) } else { tokio::spawn(supervise(job, stopped)) };
        Self { version, figures, since, stop, supervisor }
    }

    /// Says whether one of the requests concerns it that came since it was asked last.
    pub(super) fn is_to_restart(&mut self, number: usize, requests: &[Restart], state: TaskState) -> bool {
        // Users see FAILED before the supervisor has stored that status and finished.
        let has_failed = state == TaskState::Failed || self.supervisor.is_finished();
        let since = self.since;
        let new = requests.iter().filter(|request| request.offset >= since);
        let mut meant = new.clone().filter(|request| request.task.is_none_or(|task| task == number));
        let is_meant = meant.any(|request| has_failed || !request.only_failed);
        self.since = new.map(|request| request.offset + 1).max().unwrap_or(since);
        is_meant && !self.version.is_paused
    }

    /// Tells tasks to stop and waits for them; those that take longer than `timeout` are given up.
    pub(super) async fn stop(mut tasks: Vec<Self>, timeout: Duration) {
        for task in &tasks {
            task.stop.send_replace(true);
        }
        let all = async {
            for task in &mut tasks {
                // One that panicked has ended too.
                drop((&mut task.supervisor).await);
            }
        };
        if tokio::time::timeout(timeout, all).await.is_err() {
            let late = tasks.iter().filter(|task| !task.supervisor.is_finished()).count();
            tracing::warn!(late, "tasks did not stop in time (task.shutdown.graceful.timeout.ms)");
        }
    }
}

impl Drop for RunningTask {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        self.supervisor.abort();
    }
}

/// Whether and when a task is started again (`errors.retry.`).
struct Retry {
    /// For how long; nothing is for ever.
    timeout: Option<Duration>,
    max_pause: Duration,
    pause: Duration,
    /// When it began to fail.
    since: Option<Duration>,
}

impl Retry {
    fn new(job: &TaskJob) -> Self {
        // A wrong value fails the task at its start, which says so.
        let settings = Settings::read(error_policy::KEYS, &job.connector_config).ok();
        let milliseconds = |key: &str| {
            let value = settings.as_ref()?.optional_integer(key)?;
            u64::try_from(value).ok().map(Duration::from_millis)
        };
        let max_pause = milliseconds("errors.retry.delay.max.ms").unwrap_or_default();
        let pause = MIN_PAUSE.min(max_pause);
        Self { timeout: milliseconds("errors.retry.timeout"), max_pause, pause, since: None }
    }

    /// Returns how long to wait before the task starts again, which ran from `began` to `now`; nothing if it has failed for too
    /// long.
    fn next_pause(&mut self, began: Duration, now: Duration) -> Option<Duration> {
        if now.saturating_sub(began) > self.max_pause.max(MIN_PAUSE) {
            (self.pause, self.since) = (MIN_PAUSE.min(self.max_pause), None);
        }
        let since = *self.since.get_or_insert(now);
        let pause = self.pause;
        self.pause = (pause * 2).min(self.max_pause);
        self.timeout.is_none_or(|timeout| now.saturating_sub(since) < timeout).then_some(pause)
    }
}

async fn supervise(job: TaskJob, mut stop: watch::Receiver<bool>) {
    let (surroundings, id) = (job.surroundings.clone(), job.id.clone());
    let status = |state, trace| surroundings.statuses.put(&id.connector, Some(id.number), state, trace);
    let mut retry = Retry::new(&job);
    loop {
        let began = surroundings.clock.now().monotonic;
        status(TaskState::Running, None).await;
        let (outcome, masked) = match job.with_secrets() {
            Ok(job) => {
                let masked = job.masked.clone();
                (run(job, stop.clone()).await, masked)
            }
            Err(error) => (Err(error), job.masked.clone()),
        };
        let Err(error) = outcome else { return };
        let trace = masked.hide(&explain(&error));
        let pause = if error.is_retriable() {
            retry.next_pause(began, surroundings.clock.now().monotonic)
        } else {
            None
        };
        tracing::warn!(connector = id.connector, task = id.number, ?pause, "a task failed: {trace}");
        let Some(pause) = pause else { return status(TaskState::Failed, Some(trace)).await };
        job.figures.count(|counts| counts.retries += 1);
        status(TaskState::Restarting, Some(trace)).await;
        tokio::select! {
            _ = stop.wait_for(|is_stopped| *is_stopped) => return,
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// Runs a task on a thread of its own until it ends.
async fn run(job: TaskJob, stop: watch::Receiver<bool>) -> Result<(), TaskError> {
    let (surroundings, id) = (job.surroundings.clone(), &job.id);
    job.figures.count(|counts| (counts.active, counts.partitions) = (0, 0));
    let (name, clock) = (format!("connect-{}-{}", id.connector, id.number), surroundings.clock.clone());
    let mut thread = TaskThread::start(name, stop, clock, move |calls| match job.plugin.new_task() {
        Task::Source(task) => source_task::run(&job, task, calls),
        Task::Sink(task) => sink_task::run(&job, task, calls),
    })?;
    thread.join(surroundings.config.call_timeout).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_waits_twice_as_long_each_time_until_it_has_failed_for_too_long() {
        let seconds = Duration::from_secs;
        let mut retry =
            Retry { timeout: Some(seconds(100)), max_pause: seconds(4), pause: MIN_PAUSE, since: None };
        let at = |retry: &mut Retry, began, now| retry.next_pause(seconds(began), seconds(now));
        let pauses = [at(&mut retry, 0, 0), at(&mut retry, 1, 1), at(&mut retry, 3, 3), at(&mut retry, 7, 7)];
        assert_eq!(pauses, [Some(seconds(1)), Some(seconds(2)), Some(seconds(4)), Some(seconds(4))]);
        assert_eq!(at(&mut retry, 99, 100), None);
        assert_eq!(at(&mut retry, 100, 110), Some(seconds(1)));
    }
}
