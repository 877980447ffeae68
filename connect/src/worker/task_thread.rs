//! Runs each task on its own thread, so that a connector that blocks or panics does not affect other tasks.

use std::future::Future;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_environment::Clock;
use tokio::runtime::Runtime;
use tokio::sync::{oneshot, watch};

use super::task_error::TaskError;

/// State shared between a task thread and its supervisor.
#[derive(Default)]
struct ThreadActivity {
    /// The connector method in progress, and its start time.
    call: Mutex<Option<(&'static str, Duration)>>,
    /// Set when the supervisor abandons the thread; another thread may then run the same task.
    is_abandoned: AtomicBool,
}

/// Calls the methods of a connector, one at a time.
pub(super) struct ConnectorCalls {
    runtime: Runtime,
    stop: watch::Receiver<bool>,
    clock: Arc<dyn Clock>,
    activity: Arc<ThreadActivity>,
}

impl ConnectorCalls {
    /// Returns whether the task should stop.
    pub(super) fn is_stopped(&self) -> bool {
        *self.stop.borrow() || self.is_abandoned()
    }

    /// Returns whether the thread was abandoned, after which it must not commit offsets.
    pub(super) fn is_abandoned(&self) -> bool {
        self.activity.is_abandoned.load(Ordering::Relaxed)
    }

    /// Blocks on a future that is not a connector call, so the call timeout does not apply.
    pub(super) fn wait<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Runs a future in the background until the task ends.
    pub(super) fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        drop(self.runtime.spawn(future));
    }

    /// Blocks on requests to the Kafka cluster. The time is limited, so that an outage does not keep the task from
    /// stopping.
    pub(super) fn ask_cluster<T>(
        &self,
        requests: impl Future<Output = Result<T, TaskError>>,
    ) -> Result<T, TaskError> {
        const LIMIT: Duration = Duration::from_secs(30);
        let limited = self.until_stopped(async { tokio::time::timeout(LIMIT, requests).await })?;
        limited.unwrap_or(Err(TaskError::ClusterTimeout { limit: LIMIT }))
    }

    /// Blocks on a future that is not a connector call, or returns [`TaskError::Stopped`].
    pub(super) fn until_stopped<T>(&self, future: impl Future<Output = T>) -> Result<T, TaskError> {
        self.wait(self.unless_stopped(future)).ok_or(TaskError::Stopped)
    }

    async fn unless_stopped<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        let mut stop = self.stop.clone();
        tokio::select! {
            biased;
            _ = stop.wait_for(|is_stopped| *is_stopped) => None,
            outcome = future => Some(outcome),
        }
    }

    /// Blocks on a connector call, subject to the call timeout.
    pub(super) fn call<T>(&self, method: &'static str, call: impl Future<Output = T>) -> T {
        *self.activity.call.lock() = Some((method, self.clock.now().monotonic));
        let outcome = self.runtime.block_on(call);
        *self.activity.call.lock() = None;
        outcome
    }

    /// Blocks on a connector call; returns `None` if the task is stopped first.
    pub(super) fn call_until_stopped<T>(
        &self,
        method: &'static str,
        call: impl Future<Output = T>,
    ) -> Option<T> {
        self.call(method, self.unless_stopped(call))
    }
}

/// A thread that runs a task. Dropping it abandons the thread.
pub(super) struct TaskThread {
    ended: oneshot::Receiver<Result<(), TaskError>>,
    clock: Arc<dyn Clock>,
    activity: Arc<ThreadActivity>,
}

impl TaskThread {
    /// Starts a thread.
    pub(super) fn start(
        name: String,
        stop: watch::Receiver<bool>,
        clock: Arc<dyn Clock>,
        run: impl FnOnce(&Arc<ConnectorCalls>) -> Result<(), TaskError> + Send + 'static,
    ) -> Result<Self, TaskError> {
        let (end, ended) = oneshot::channel();
        let activity = Arc::<ThreadActivity>::default();
        // A worker thread keeps the futures that a connector spawns running between calls.
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(TaskError::Thread)?;
        let calls =
            ConnectorCalls { runtime, stop, clock: Arc::clone(&clock), activity: Arc::clone(&activity) };
        let calls = Arc::new(calls);
        let body = move || {
            let outcome = panic::catch_unwind(AssertUnwindSafe(|| run(&calls)));
            let panicked = |cause: Box<dyn std::any::Any + Send>| {
                let text = cause.downcast_ref::<String>().map(String::as_str);
                let text = text.or_else(|| cause.downcast_ref::<&str>().copied());
                Err(TaskError::Panicked { message: text.unwrap_or("no panic message").to_owned() })
            };
            // An abandoned thread has no receiver.
            drop(end.send(outcome.unwrap_or_else(panicked)));
        };
        std::thread::Builder::new().name(name).spawn(body).map_err(TaskError::Thread)?;
        Ok(Self { ended, clock, activity })
    }

    /// Waits for the task to end. Fails if one connector call exceeds `limit`, in which case the thread is
    /// left running.
    pub(super) async fn join(&mut self, limit: Duration) -> Result<(), TaskError> {
        const CHECK_INTERVAL: Duration = Duration::from_secs(1);
        loop {
            tokio::select! {
                ended = &mut self.ended => {
                    return ended.unwrap_or_else(|_| Err(TaskError::Panicked { message: "the task thread exited without a result".to_owned() }));
                }
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
            }
            let call = *self.activity.call.lock();
            if let Some((method, since)) = call
                && self.clock.now().monotonic.saturating_sub(since) > limit
            {
                return Err(TaskError::Stuck { method, limit });
            }
        }
    }
}

impl Drop for TaskThread {
    fn drop(&mut self) {
        self.activity.is_abandoned.store(true, Ordering::Relaxed);
    }
}
