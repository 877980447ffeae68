//! The lifecycle state shared by an application and its threads: threads report progress and receive stop and
//! pause requests.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tidemill_client::Consumer;
use tokio::sync::Notify;

use super::errors::kinds::ThreadError;
use super::restore::progress::{RestoreProgress, RestoringStore};
use crate::operator::task_metrics::TaskMetrics;

/// How long the cluster may be unreachable before an application no longer counts as running.
const MIN_OUTAGE: Duration = Duration::from_secs(10);

/// The lifecycle state of an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplicationState {
    /// Tasks are being assigned or restored, or the cluster has been unreachable for ten seconds.
    Starting,
    /// Every thread runs all of its tasks.
    Running,
    /// Threads are committing and closing.
    Stopping,
    /// Everything is closed.
    Stopped,
    /// A thread failed, and with it the application; see [`Application::failure`](crate::Application::failure).
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ThreadPhase {
    Starting,
    Running,
    /// Running, with nothing to process or to commit.
    Idle,
    Stopped,
}

/// Shared by an application and its threads.
pub(crate) struct Status {
    stopping: AtomicBool,
    leaves_group: AtomicBool,
    paused: AtomicBool,
    threads: Mutex<ThreadStatuses>,
    changed: Condvar,
    /// Wakes threads that are waiting in a poll.
    wake_up: Notify,
    /// The counterpart of `changed` for async waiters.
    changed_async: Notify,
}

#[derive(Default)]
struct ThreadStatuses {
    all: Vec<ThreadStatus>,
    /// Counts of threads that were replaced.
    replaced: TaskMetrics,
    /// The number of failures of stream threads, whether or not they were replaced.
    failed: u64,
    failure: Option<Arc<ThreadError>>,
}

/// The last reported status of a thread.
struct ThreadStatus {
    phase: ThreadPhase,
    /// Whether this thread is being removed while the others continue.
    is_leaving: bool,
    /// Whether it replaces a failed thread and has not committed yet.
    is_recovering: bool,
    metrics: TaskMetrics,
    restoring: RestoreProgress,
    restoring_stores: Vec<RestoringStore>,
    /// Queried directly, because a thread that is blocked by an outage reports nothing.
    consumer: Option<Consumer>,
}

impl ThreadStatus {
    fn is_disconnected(&self) -> bool {
        self.consumer.as_ref().is_some_and(|consumer| consumer.cluster_unreachable_for() > MIN_OUTAGE)
    }
}

impl Status {
    /// Creates the status of an application without threads.
    pub(super) fn new() -> Self {
        Self {
            stopping: AtomicBool::new(false),
            leaves_group: AtomicBool::new(false),
            paused: AtomicBool::new(false),
            threads: Mutex::new(ThreadStatuses::default()),
            changed: Condvar::new(),
            wake_up: Notify::new(),
            changed_async: Notify::new(),
        }
    }

    /// Registers a thread that is about to start, and returns the lowest free thread number.
    pub(super) fn add_thread(&self) -> usize {
        let thread = ThreadStatus {
            phase: ThreadPhase::Starting,
            is_leaving: false,
            is_recovering: false,
            metrics: TaskMetrics::default(),
            restoring: RestoreProgress::default(),
            restoring_stores: Vec::new(),
            consumer: None,
        };
        let mut threads = self.threads.lock();
        let free = threads.all.iter().position(|thread| thread.phase == ThreadPhase::Stopped);
        if let Some(number) = free {
            let stopped = std::mem::replace(&mut threads.all[number], thread);
            threads.replaced.add(&stopped.metrics);
            return number;
        }
        threads.all.push(thread);
        threads.all.len() - 1
    }

    /// Requests the last thread to stop and returns its number; `None` if it is the only thread.
    pub(super) fn remove_thread(&self) -> Option<usize> {
        let mut threads = self.threads.lock();
        let stays = |thread: &ThreadStatus| thread.phase != ThreadPhase::Stopped && !thread.is_leaving;
        if threads.all.iter().filter(|thread| stays(thread)).count() < 2 {
            return None;
        }
        let last = threads.all.iter().rposition(stays)?;
        threads.all[last].is_leaving = true;
        drop(threads);
        self.wake_threads();
        Some(last)
    }

    /// Asks every thread to stop.
    pub(super) fn stop(&self) {
        // Under the lock, so that no waiter reads the flag before and sleeps after.
        let threads = self.threads.lock();
        self.stopping.store(true, Ordering::Release);
        drop(threads);
        self.notify_changed();
        self.wake_threads();
    }

    fn notify_changed(&self) {
        self.changed.notify_all();
        self.changed_async.notify_waiters();
    }

    /// Completes once `is_reached` holds, which is checked after each change of state.
    pub(super) async fn until(&self, is_reached: impl Fn() -> bool) {
        loop {
            let changed = self.changed_async.notified();
            if is_reached() {
                return;
            }
            changed.await;
        }
    }

    /// Registers the consumer of a thread, which shows whether the cluster is reachable.
    pub(super) fn watch(&self, thread: usize, consumer: Consumer) {
        self.threads.lock().all[thread].consumer = Some(consumer);
    }

    /// Interrupts the polls of all threads, so that they check for other work.
    pub(crate) fn wake_threads(&self) {
        self.wake_up.notify_waiters();
    }

    /// Returns a future that completes at the next `wake_threads`.
    pub(super) fn woken(&self) -> impl Future<Output = ()> {
        self.wake_up.notified()
    }

    /// Sleeps for `timeout`, or until `thread` must stop. Other wake-ups do not shorten the backoff.
    pub(super) async fn back_off(&self, thread: usize, timeout: Duration) {
        let stops = async {
            loop {
                let woken = self.woken();
                if self.is_stopping(thread) {
                    return;
                }
                woken.await;
            }
        };
        tokio::select! {
            biased;
            () = stops => {}
            () = tidemill_client::sleep(timeout) => {}
        }
    }

    /// Returns whether all threads must stop.
    pub(super) fn are_all_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Returns whether a thread must stop.
    pub(super) fn is_stopping(&self, thread: usize) -> bool {
        self.are_all_stopping() || self.is_leaving(thread)
    }

    /// Makes every thread leave its group when it stops.
    pub(super) fn leave_group(&self) {
        self.leaves_group.store(true, Ordering::Release);
    }

    /// Returns whether a thread that stops gives up its static membership.
    pub(super) fn leaves_group(&self, thread: usize) -> bool {
        self.leaves_group.load(Ordering::Acquire) || self.is_leaving(thread)
    }

    /// Returns whether a thread is being removed while the others continue.
    pub(super) fn is_leaving(&self, thread: usize) -> bool {
        self.threads.lock().all[thread].is_leaving
    }

    /// Pauses or resumes processing.
    pub(super) fn pause(&self, paused: bool) {
        self.paused.store(paused, Ordering::Release);
        self.wake_threads();
    }

    pub(super) fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Acquire)
    }

    /// Records the phase and counters of a thread.
    pub(super) fn report(
        &self,
        thread: usize,
        phase: ThreadPhase,
        metrics: TaskMetrics,
        restoring: RestoreProgress,
    ) {
        let mut threads = self.threads.lock();
        let thread = &mut threads.all[thread];
        thread.metrics = metrics;
        thread.restoring = restoring;
        thread.is_recovering &= metrics.commits == 0;
        if thread.phase != phase {
            thread.phase = phase;
            drop(threads);
            self.notify_changed();
        }
    }

    pub(super) fn report_restoring_stores(&self, thread: usize, stores: Vec<RestoringStore>) {
        self.threads.lock().all[thread].restoring_stores = stores;
    }

    pub(super) fn restoring_stores(&self) -> Vec<RestoringStore> {
        let threads = self.threads.lock();
        let restoring = threads.all.iter().filter(|thread| thread.restoring.tasks > 0);
        restoring.flat_map(|thread| thread.restoring_stores.clone()).collect()
    }

    /// Records that a thread has stopped.
    pub(super) fn note_stopped(&self, thread: usize, metrics: TaskMetrics) {
        self.threads.lock().all[thread].consumer = None;
        self.report(thread, ThreadPhase::Stopped, metrics, RestoreProgress::default());
    }

    pub(super) fn count_failed_thread(&self) {
        self.threads.lock().failed += 1;
    }

    pub(super) fn failed_threads(&self) -> u64 {
        self.threads.lock().failed
    }

    pub(super) fn alive_threads(&self) -> usize {
        self.threads.lock().all.iter().filter(|thread| thread.phase != ThreadPhase::Stopped).count()
    }

    /// Records that a failed thread is being replaced.
    pub(super) fn note_replaced(&self, thread: usize, metrics: TaskMetrics) {
        let mut threads = self.threads.lock();
        threads.replaced.add(&metrics);
        threads.all[thread].is_recovering = true;
        drop(threads);
        self.report(thread, ThreadPhase::Starting, TaskMetrics::default(), RestoreProgress::default());
    }

    /// Returns whether a replacement thread has work but has not committed yet, or the cluster is
    /// unreachable.
    pub(super) fn is_failing(&self) -> bool {
        let is_stuck = |phase| matches!(phase, ThreadPhase::Starting | ThreadPhase::Running);
        self.threads
            .lock()
            .all
            .iter()
            .any(|thread| (thread.is_recovering && is_stuck(thread.phase)) || thread.is_disconnected())
    }

    /// Records the error of a failed thread and requests all threads to stop.
    pub(super) fn fail(&self, failure: ThreadError) {
        self.threads.lock().failure.get_or_insert_with(|| Arc::new(failure));
        self.stop();
    }

    /// Returns the first failure.
    pub(super) fn failure(&self) -> Option<Arc<ThreadError>> {
        self.threads.lock().failure.clone()
    }

    /// Returns the counters of all threads together.
    pub(super) fn metrics(&self) -> TaskMetrics {
        let threads = self.threads.lock();
        let mut metrics = threads.replaced;
        threads.all.iter().for_each(|thread| metrics.add(&thread.metrics));
        metrics
    }

    /// Returns the counters and restore progress of each thread.
    pub(super) fn thread_metrics(&self) -> Vec<(TaskMetrics, RestoreProgress)> {
        self.threads.lock().all.iter().map(|thread| (thread.metrics, thread.restoring)).collect()
    }

    /// Returns the restore progress of all threads together.
    pub(super) fn restore_progress(&self) -> RestoreProgress {
        let mut progress = RestoreProgress::default();
        self.threads.lock().all.iter().for_each(|thread| progress.add(&thread.restoring));
        progress
    }

    pub(super) fn state(&self) -> ApplicationState {
        self.state_of(&self.threads.lock())
    }

    /// Waits until `reached` holds of the state, at most for `timeout`; returns the last state.
    pub(super) fn wait_for(
        &self,
        timeout: Duration,
        reached: impl Fn(ApplicationState) -> bool,
    ) -> ApplicationState {
        let mut threads = self.threads.lock();
        // A wait that times out leaves the condition to be read once more below.
        self.changed.wait_while_for(&mut threads, |threads| !reached(self.state_of(threads)), timeout);
        self.state_of(&threads)
    }

    /// Waits at most `timeout` for all threads to stop, and returns whether they have.
    pub(super) fn wait_for_threads(&self, timeout: Duration) -> bool {
        let running = |threads: &mut ThreadStatuses| {
            threads.all.iter().any(|thread| thread.phase != ThreadPhase::Stopped)
        };
        let mut threads = self.threads.lock();
        self.changed.wait_while_for(&mut threads, running, timeout);
        !running(&mut threads)
    }

    fn state_of(&self, threads: &ThreadStatuses) -> ApplicationState {
        let stopped = threads.all.iter().all(|thread| thread.phase == ThreadPhase::Stopped);
        // Removed threads do not affect the state.
        let run = threads
            .all
            .iter()
            .all(|thread| thread.phase != ThreadPhase::Starting && !thread.is_disconnected());
        match &threads.failure {
            Some(_) => ApplicationState::Failed,
            None if stopped => ApplicationState::Stopped,
            None if self.are_all_stopping() => ApplicationState::Stopping,
            None if run => ApplicationState::Running,
            None => ApplicationState::Starting,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use tidemill_client::park_until;

    use super::*;
    use crate::task_id::TaskId;

    #[test]
    fn an_application_runs_when_all_its_threads_do_and_fails_when_one_does() {
        let status = Status::new();
        assert_eq!([status.add_thread(), status.add_thread()], [0, 1]);
        let metrics = TaskMetrics { processed_records: 3, ..TaskMetrics::default() };
        let run = |thread| status.report(thread, ThreadPhase::Running, metrics, RestoreProgress::default());
        run(0);
        assert_eq!(status.state(), ApplicationState::Starting);
        run(1);
        assert_eq!(status.state(), ApplicationState::Running);
        assert_eq!(status.metrics().processed_records, 6);
        let task = TaskId { sub_topology: 0, partition: 0 };
        let source = crate::StateError::NotOpen { store: "counts".to_owned() };
        status.fail(ThreadError::Open { task, source });
        assert_eq!(status.state(), ApplicationState::Failed);
        assert!(status.is_stopping(0));
    }

    #[test]
    fn application_is_failing_until_replacement_thread_commits() {
        let status = Status::new();
        status.add_thread();
        assert!(!status.is_failing());
        status.note_replaced(0, TaskMetrics { processed_records: 3, commits: 1, ..TaskMetrics::default() });
        assert!(status.is_failing());
        // Its tasks may move to another thread, leaving it nothing to commit.
        for (phase, commits, is_failing) in [
            (ThreadPhase::Running, 0, true),
            (ThreadPhase::Idle, 0, false),
            (ThreadPhase::Running, 0, true),
            (ThreadPhase::Running, 1, false),
        ] {
            let metrics = TaskMetrics { processed_records: 3, commits, ..TaskMetrics::default() };
            status.report(0, phase, metrics, RestoreProgress::default());
            assert_eq!(status.is_failing(), is_failing, "{phase:?}, {commits} commits");
        }
    }

    #[test]
    fn removed_thread_frees_its_number_and_keeps_its_metrics() {
        let status = Status::new();
        assert_eq!([status.add_thread(), status.add_thread()], [0, 1]);
        assert_eq!(status.remove_thread(), Some(1));
        assert_eq!((status.is_stopping(0), status.is_stopping(1)), (false, true));
        assert_eq!(status.remove_thread(), None, "the last one stays");
        status.note_stopped(1, TaskMetrics { processed_records: 3, ..TaskMetrics::default() });
        assert_eq!(status.add_thread(), 1);
        assert_eq!((status.is_stopping(1), status.metrics().processed_records), (false, 3));
    }

    #[test]
    fn stop_interrupts_backoff() {
        let status = Status::new();
        let thread = status.add_thread();
        std::thread::scope(|scope| {
            scope.spawn(|| park_until(status.back_off(thread, Duration::from_secs(3_600))));
            status.stop();
        });
    }

    #[test]
    fn removal_of_a_thread_interrupts_its_backoff() {
        let status = Status::new();
        status.add_thread();
        let thread = status.add_thread();
        let mut backoff = pin!(status.back_off(thread, Duration::from_secs(3_600)));
        let mut context = Context::from_waker(Waker::noop());
        assert!(backoff.as_mut().poll(&mut context).is_pending());
        assert_eq!(status.remove_thread(), Some(thread));
        assert!(backoff.as_mut().poll(&mut context).is_ready());
    }

    #[test]
    fn other_wake_ups_do_not_interrupt_backoff() {
        let status = Status::new();
        let mut backoff = pin!(status.back_off(status.add_thread(), Duration::from_secs(3_600)));
        let mut context = Context::from_waker(Waker::noop());
        assert!(backoff.as_mut().poll(&mut context).is_pending());
        status.wake_threads();
        assert!(backoff.as_mut().poll(&mut context).is_pending());
        status.stop();
        assert!(backoff.as_mut().poll(&mut context).is_ready());
    }

    #[test]
    fn wait_for_times_out() {
        let status = Status::new();
        status.add_thread();
        let state = status.wait_for(Duration::from_millis(1), |state| state == ApplicationState::Running);
        assert_eq!(state, ApplicationState::Starting);
    }
}
