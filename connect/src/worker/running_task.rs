//! Supervises one task: runs it, restarts it after retriable errors, and publishes its status.
//!
//! ```text
//! RUNNING      retriable error within errors.retry.timeout   -> RESTARTING
//! RUNNING      any other error                               -> FAILED, until the task is replaced
//! RESTARTING   the backoff has elapsed                       -> RUNNING, as a new instance on a new thread
//! ```
//!
//! A running task also has the status FAILED while its health reports a failure, such as that of one topic.
//!
//! A thread cannot be killed, so one that is stuck or does not stop in time is abandoned. It can overlap with its
//! successor, and therefore starts no further offset commit (`ConnectorCalls::is_abandoned`).

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::{Settings, Task};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::error_policy;
use super::task_error::{TaskError, explain};
use super::task_health::TaskProblems;
use super::task_job::TaskJob;
use super::task_metrics::TaskMetrics;
use super::task_thread::TaskThread;
use super::{sink, source};
use crate::storage::{RestartRequest, TaskState};

/// The initial restart backoff, which doubles up to `errors.retry.delay.max.ms`.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// How long the status of a restarted task keeps the failure, so that a task that keeps failing always shows its cause.
const TRACE_RETENTION: Duration = Duration::from_secs(60);

/// The properties whose change requires restarting a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TaskVersion {
    pub(super) generation: i64,
    pub(super) is_paused: bool,
}

/// A supervised task. Dropping it abandons the task.
pub(super) struct RunningTask {
    pub(super) version: TaskVersion,
    pub(super) metrics: Arc<TaskMetrics>,
    /// The config topic offset from which restart requests apply to this task.
    since: i64,
    stop: watch::Sender<bool>,
    supervisor: JoinHandle<()>,
}

impl RunningTask {
    /// Starts a task. A paused task does not run.
    pub(super) fn start(job: TaskJob, version: TaskVersion) -> Self {
        let (stop, stopped) = watch::channel(false);
        let metrics = Arc::clone(&job.metrics);
        let since = job.shared.configs.end();
        let supervisor =
            if version.is_paused { tokio::spawn(async {}) } else { tokio::spawn(supervise(job, stopped)) };
        Self { version, metrics, since, stop, supervisor }
    }

    /// Returns whether a restart request that arrived since the last call applies to this task.
    pub(super) fn is_to_restart(
        &mut self,
        number: usize,
        requests: &[RestartRequest],
        state: TaskState,
    ) -> bool {
        // Users see FAILED before the supervisor has stored that status and finished.
        let has_failed = state == TaskState::Failed || self.supervisor.is_finished();
        let since = self.since;
        let new = requests.iter().filter(|request| request.offset >= since);
        let mut meant = new.clone().filter(|request| request.task.is_none_or(|task| task == number));
        let is_meant = meant.any(|request| has_failed || !request.only_failed);
        self.since = new.map(|request| request.offset + 1).max().unwrap_or(since);
        is_meant && !self.version.is_paused
    }

    /// Signals tasks to stop and waits for them. Tasks that exceed `timeout` are abandoned.
    pub(super) async fn stop(mut tasks: Vec<Self>, timeout: Duration) {
        for task in &tasks {
            task.stop.send_replace(true);
        }
        let all = async {
            for task in &mut tasks {
                // A supervisor that panicked has also ended.
                drop((&mut task.supervisor).await);
            }
        };
        if tokio::time::timeout(timeout, all).await.is_err() {
            let late = tasks.iter().filter(|task| !task.supervisor.is_finished()).count();
            tracing::warn!(late, "tasks did not stop within task.shutdown.graceful.timeout.ms");
        }
    }
}

impl Drop for RunningTask {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        self.supervisor.abort();
    }
}

/// The restart backoff of a task (`errors.retry.*`).
struct RestartBackoff {
    /// How long to keep retrying; `None` retries forever.
    timeout: Option<Duration>,
    max_pause: Duration,
    pause: Duration,
    /// The time of the first failure in the current series.
    since: Option<Duration>,
}

impl RestartBackoff {
    fn new(job: &TaskJob) -> Self {
        // An invalid value is reported when the task starts, and fails it.
        let settings = Settings::read(error_policy::KEYS, &job.connector_config).ok();
        let milliseconds = |key: &str| {
            let value = settings.as_ref()?.optional_integer(key)?;
            u64::try_from(value).ok().map(Duration::from_millis)
        };
        let max_pause = milliseconds("errors.retry.delay.max.ms").unwrap_or_default();
        let pause = MIN_PAUSE.min(max_pause);
        Self { timeout: milliseconds("errors.retry.timeout"), max_pause, pause, since: None }
    }

    /// Returns the backoff before restarting a task that ran from `began` to `now`, or `None` if the retry
    /// timeout has expired.
    fn next_pause(&mut self, began: Duration, now: Duration) -> Option<Duration> {
        if now.saturating_sub(began) > self.max_pause.max(MIN_PAUSE) {
            self.pause = MIN_PAUSE.min(self.max_pause);
            self.since = None;
        }
        let since = *self.since.get_or_insert(now);
        let pause = self.pause;
        self.pause = (pause * 2).min(self.max_pause);
        self.timeout.is_none_or(|timeout| now.saturating_sub(since) < timeout).then_some(pause)
    }
}

async fn supervise(job: TaskJob, mut stop: watch::Receiver<bool>) {
    let shared = job.shared.clone();
    let id = job.id.clone();
    let health = job.health.subscribe();
    let status = |state, trace| shared.statuses.put_task(&id, state, trace, health.borrow().warnings.clone());
    let mut retry = RestartBackoff::new(&job);
    let mut last_failure = None;
    loop {
        let began = shared.clock.now().monotonic;
        publish_running(&job, &mut job.health.subscribe(), last_failure.as_deref()).await;
        let (outcome, masked) = match job.with_secrets() {
            Ok(job) => {
                let masked = job.masked.clone();
                let outcome = tokio::select! {
                    outcome = run(job.clone(), stop.clone()) => outcome,
                    never = follow_health(&job, last_failure.as_deref()) => match never {},
                };
                (outcome, masked)
            }
            Err(error) => (Err(error), job.masked.clone()),
        };
        let error = match outcome {
            Ok(()) | Err(TaskError::Stopped) => return,
            Err(error) => error,
        };
        let trace = masked.hide(&explain(&error));
        let pause =
            if error.is_retriable() { retry.next_pause(began, shared.clock.now().monotonic) } else { None };
        tracing::warn!(connector = id.connector, task = id.number, ?pause, "a task failed: {trace}");
        let Some(pause) = pause else { return status(TaskState::Failed, Some(trace)).await };
        job.metrics.count(|counts| counts.retries += 1);
        last_failure = Some(format!("restarted after: {trace}"));
        status(TaskState::Restarting, Some(trace)).await;
        tokio::select! {
            _ = stop.wait_for(|is_stopped| *is_stopped) => return,
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// Publishes the status of a task whose thread runs. `last_failure` is the cause of a recent restart.
async fn publish_running(
    job: &TaskJob,
    health: &mut watch::Receiver<TaskProblems>,
    last_failure: Option<&str>,
) {
    let TaskProblems { warnings, failures } = health.borrow_and_update().clone();
    let state = if failures.is_empty() { TaskState::Running } else { TaskState::Failed };
    let trace = if failures.is_empty() { last_failure.map(str::to_owned) } else { Some(failures.join("\n")) };
    job.shared.statuses.put_task(&job.id, state, trace, warnings).await;
}

/// Publishes each change of a running task's problems, and drops `last_failure` after [`TRACE_RETENTION`].
async fn follow_health(job: &TaskJob, mut last_failure: Option<&str>) -> Infallible {
    let mut health = job.health.subscribe();
    let mut retention = pin!(tokio::time::sleep(TRACE_RETENTION));
    loop {
        publish_running(job, &mut health, last_failure).await;
        tokio::select! {
            // The job holds the sender.
            _ = health.changed() => {}
            () = &mut retention, if last_failure.is_some() => last_failure = None,
        }
    }
}

/// Runs a task on a thread of its own until it ends.
async fn run(job: TaskJob, stop: watch::Receiver<bool>) -> Result<(), TaskError> {
    let shared = job.shared.clone();
    let id = &job.id;
    job.metrics.count(|counts| {
        counts.active = 0;
        counts.partitions = 0;
    });
    let name = format!("connect-{}-{}", id.connector, id.number);
    let clock = shared.clock.clone();
    let span = tracing::info_span!("connector_task", connector = ?id.connector, task = id.number);
    let mut thread = TaskThread::start(name, stop, clock, move |calls| {
        span.in_scope(|| match job.plugin.new_task() {
            Task::Source(task) => source::run(&job, task, calls),
            Task::Sink(task) => sink::run(&job, task, calls),
        })
    })?;
    thread.join(shared.config.call_timeout).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_until_the_retry_timeout_expires() {
        let seconds = Duration::from_secs;
        let mut retry = RestartBackoff {
            timeout: Some(seconds(100)),
            max_pause: seconds(4),
            pause: MIN_PAUSE,
            since: None,
        };
        let at = |retry: &mut RestartBackoff, began, now| retry.next_pause(seconds(began), seconds(now));
        let pauses = [at(&mut retry, 0, 0), at(&mut retry, 1, 1), at(&mut retry, 3, 3), at(&mut retry, 7, 7)];
        assert_eq!(pauses, [Some(seconds(1)), Some(seconds(2)), Some(seconds(4)), Some(seconds(4))]);
        assert_eq!(at(&mut retry, 99, 100), None);
        assert_eq!(at(&mut retry, 100, 110), Some(seconds(1)));
    }
}
