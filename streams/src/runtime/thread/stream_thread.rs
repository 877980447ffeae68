//! The loop of one stream thread: poll, restore, process, commit. Everything in it belongs to the thread.
//!
//! Rebalances happen inside poll, on the same thread: the listener takes tasks over and gives them up there. What fails in
//! it is reported by the loop, which ends the thread. The loop is a future that waits in poll only: see `waiting`.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{BlockingConsumer, Consumer, Polled, RebalanceListener, TopicPartition};
use tidemill_environment::Clock;
use tidemill_recovery::{Recoverable, Recovery};

use super::commit_interval::CommitPace;
use super::run_size::MAX_PROCESSING;
use super::tasks::ThreadTasks;
use super::waiting::step_aside;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::alignment::PEER_WAIT;
use crate::runtime::assignor::Inbox;
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::progress::RestoreWatch;
use crate::runtime::restore::restorer::consumer_refused;
use crate::runtime::status::{Status, ThreadPhase};
use crate::runtime::topics::sources::SourceTopics;

/// How long a thread that restores waits for changelog records before it looks at its other tasks.
const RESTORE_POLL: Duration = Duration::from_millis(20);
/// How long a thread that waits for another one to leave a task waits for records meanwhile.
const UNCLAIMED_POLL: Duration = Duration::from_millis(10);
/// How long a thread that follows the state of other tasks waits for records of its own.
const FOLLOWING_POLL: Duration = Duration::from_millis(100);
/// How long tasks may be to come before this thread asks for them: whoever had to give them up may have failed, and one that
/// comes back as the same static member makes no rebalance.
const AWAIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long leaving the group may take.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// What a thread is given.
pub(super) struct ThreadOptions {
    pub(crate) number: usize,
    pub(crate) config: StreamsConfig,
    pub(crate) sources: Arc<SourceTopics>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) status: Arc<Status>,
    /// What the group's leader says.
    pub(crate) inbox: Arc<Inbox>,
}

/// See the module.
pub(super) struct StreamThread {
    options: ThreadOptions,
    consumer: BlockingConsumer,
    owned: Arc<OwnedTasks>,
    commits: CommitPace,
    /// Whether there is more to process than there was time for.
    has_more: bool,
    /// When the group is asked for the tasks that are to come.
    ask_for_tasks_at: Option<Duration>,
    restore_watch: RestoreWatch,
}

/// The tasks as loop and listener share them; both run on the thread, so the lock is never waited for. The consumer
/// outlives the thread for a moment and the listener with it: by then the tasks are gone.
struct OwnedTasks {
    status: Arc<Status>,
    tasks: Mutex<Option<ThreadTasks>>,
    assignment: Mutex<Assignment>,
}

#[derive(Default)]
struct Assignment {
    /// Whether the group has assigned anything, be it nothing.
    received: bool,
    failure: Option<ThreadError>,
}

impl OwnedTasks {
    /// Does something with the tasks, unless the thread has ended.
    fn with_tasks<T: Default>(
        &self,
        act: impl FnOnce(&mut ThreadTasks) -> Result<T, ThreadError>,
    ) -> Result<T, ThreadError> {
        self.tasks.lock().as_mut().map_or_else(|| Ok(T::default()), act)
    }

    fn note(&self, outcome: Result<(), ThreadError>) {
        let mut assignment = self.assignment.lock();
        assignment.received = true;
        if let Err(failure) = outcome {
            assignment.failure.get_or_insert(failure);
        }
        // There is more to do than to wait for records.
        self.status.tell();
    }
}

impl RebalanceListener for OwnedTasks {
    fn on_assigned(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::info!(partitions = partitions.len(), "partitions assigned");
        self.note(self.with_tasks(|tasks| {
            tasks.assign(partitions)?;
            // Nothing is fetched before the state of its task is restored.
            consumer.pause(partitions).map_err(consumer_refused("pause source topics"))
        }));
    }

    fn on_revoked(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::info!(partitions = partitions.len(), "partitions revoked");
        self.note(self.with_tasks(|tasks| tasks.revoke(partitions, consumer)));
    }

    fn on_lost(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::warn!(partitions = partitions.len(), "partitions lost");
        self.note(self.with_tasks(|tasks| tasks.lose(partitions, consumer)));
    }
}

impl StreamThread {
    /// Makes a thread that has no tasks yet.
    pub(crate) fn new(options: ThreadOptions, consumer: BlockingConsumer, tasks: ThreadTasks) -> Self {
        let (config, now) = (&options.config, options.clock.now().monotonic);
        let commits = CommitPace::new(config.commit_interval, config.behind_commit_interval, now);
        let (status, tasks) = (Arc::clone(&options.status), Mutex::new(Some(tasks)));
        let owned = OwnedTasks { status, tasks, assignment: Mutex::default() };
        Self {
            options,
            consumer,
            owned: Arc::new(owned),
            commits,
            has_more: false,
            ask_for_tasks_at: None,
            restore_watch: RestoreWatch::default(),
        }
    }

    /// Runs until the application stops, then commits, closes and leaves the group.
    ///
    /// # Errors
    /// [`ThreadError`] if anything fails; what is not committed is dropped then.
    pub(crate) async fn run(&mut self) -> Result<(), ThreadError> {
        self.options.status.watch(self.options.number, Consumer::clone(&self.consumer));
        self.owned.with_tasks(ThreadTasks::register)?;
        let listener: Arc<dyn RebalanceListener> = Arc::clone(&self.owned) as _;
        let subscribed = self.options.sources.subscribe(&self.consumer, listener);
        subscribed.map_err(consumer_refused("subscribe to the source topics"))?;
        let (status, number) = (Arc::clone(&self.options.status), self.options.number);
        loop {
            // Whatever is told after the look at the status ends the turn.
            let told = status.told();
            if status.is_stopping(number) {
                break;
            }
            self.turn(told).await?;
            if self.options.config.runtime.is_some() {
                step_aside().await;
            }
        }
        self.owned.with_tasks(|tasks| tasks.close(&self.consumer))?;
        self.leave(status.is_leaving(number));
        Ok(())
    }

    /// Drops all tasks without a commit and leaves the group, as a static member only if it is `for_good`.
    pub(super) fn abandon(&mut self, for_good: bool) {
        if let Some(tasks) = self.owned.tasks.lock().as_mut() {
            tasks.discard();
        }
        self.leave(for_good);
    }

    fn leave(&self, for_good: bool) {
        if for_good {
            self.consumer.close_and_leave(LEAVE_TIMEOUT);
        } else {
            self.consumer.close(LEAVE_TIMEOUT);
        }
    }

    /// Has the group rebalance, so that every member hears what this one has to say; waits until it has heard itself.
    pub(super) fn tell_group(&self) {
        // What failed is not to be committed when partitions are revoked meanwhile.
        if let Some(tasks) = self.owned.tasks.lock().as_mut() {
            tasks.discard();
        }
        let clock = &self.options.clock;
        let deadline = clock.now().monotonic + LEAVE_TIMEOUT;
        self.consumer.enforce_rebalance();
        while clock.now().monotonic < deadline {
            let polled = self.consumer.poll(self.options.config.poll);
            if polled.is_err() || self.options.inbox.take().is_some_and(|instructions| instructions.stops) {
                return;
            }
        }
        tracing::warn!("the other members were not told to stop");
    }

    /// Says whether any of its tasks has committed.
    pub(super) fn has_committed(&self) -> bool {
        self.owned.tasks.lock().as_ref().is_some_and(|tasks| tasks.metrics().commits > 0)
    }

    /// Lets go of the tasks and returns what they counted; the thread is of no more use.
    pub(super) fn take_metrics(&self) -> TaskMetrics {
        let tasks = self.owned.tasks.lock().take();
        tasks.map_or_else(TaskMetrics::default, |tasks| tasks.metrics())
    }

    /// One turn: what can run is resumed, what was fetched is processed, what is due is committed. It waits for records until the thread
    /// is `told` something.
    async fn turn(&mut self, told: impl Future<Output = ()>) -> Result<(), ThreadError> {
        let timeout = self.restore()?;
        let polled = self.poll(timeout, told).await?;
        let received = {
            let mut assignment = self.owned.assignment.lock();
            if let Some(failure) = assignment.failure.take() {
                return Err(failure);
            }
            assignment.received
        };
        if let Some(instructions) = self.options.inbox.take() {
            if instructions.stops {
                return Err(ThreadError::StoppedByGroup);
            }
            let now = self.options.clock.now().monotonic;
            self.ask_for_tasks_at = instructions.awaits_tasks.then_some(now + AWAIT_TIMEOUT);
            self.owned.with_tasks(|tasks| tasks.follow(instructions.standbys, instructions.warm_ups))?;
        }
        if self.ask_for_tasks_at.is_some_and(|due| self.options.clock.now().monotonic >= due) {
            tracing::info!("tasks that are to move here were not given up in time: asking the group again");
            self.ask_for_tasks_at = None;
            self.consumer.enforce_rebalance();
        }
        for batch in polled.batches() {
            self.owned.with_tasks(|tasks| tasks.push(batch))?;
        }
        self.process()?;
        self.owned.with_tasks(|tasks| {
            if tasks.has_news() {
                tracing::info!("the state of tasks that are to move here is restored");
                self.consumer.enforce_rebalance();
            }
            let phase = match (received && tasks.all_run(), tasks.are_busy()) {
                (false, _) => ThreadPhase::Starting,
                (true, true) => ThreadPhase::Running,
                (true, false) => ThreadPhase::Idle,
            };
            let (metrics, mut restoring) = (tasks.metrics(), tasks.restore_progress());
            tasks.save_positions()?;
            self.restore_watch.note(self.options.clock.now().monotonic, &mut restoring);
            self.options.status.report(self.options.number, phase, metrics, restoring);
            Ok(())
        })
    }

    /// Polls; what may be different the next time is logged and waited for.
    async fn poll(&self, timeout: Duration, told: impl Future<Output = ()>) -> Result<Polled, ThreadError> {
        let polled = tokio::select! {
            biased;
            polled = Consumer::poll(&self.consumer, timeout) => polled,
            () = told => Ok(Polled::default()),
        };
        if let Some(refusal) = self.options.inbox.take_refusal() {
            return Err(refusal);
        }
        match polled {
            Ok(polled) => Ok(polled),
            Err(error) if matches!(error.recovery(), Recovery::Retry | Recovery::Refresh) => {
                tracing::warn!(%error, "cannot fetch records for the moment");
                self.options.status.rest(self.options.config.poll).await;
                Ok(Polled::default())
            }
            Err(error) => Err(ThreadError::Poll(error)),
        }
    }

    /// Restores for a while, resumes what is restored, and returns how long the next poll may wait.
    fn restore(&mut self) -> Result<Duration, ThreadError> {
        self.owned.with_tasks(|tasks| {
            let restored = tasks.open_and_restore(RESTORE_POLL, &self.consumer)?;
            if !restored.is_empty() {
                self.consumer.resume(&restored).map_err(consumer_refused("resume source topics"))?;
                // That they run is told before anything is waited for.
                return Ok(Duration::ZERO);
            }
            Ok(if self.has_more || tasks.is_restoring() {
                Duration::ZERO
            } else if tasks.all_run() {
                let is_paused = self.options.status.is_paused();
                let punctuation = if is_paused { Duration::MAX } else { tasks.time_until_wall_clock() };
                let commit = if tasks.are_busy() { self.time_until_commit(tasks) } else { Duration::MAX };
                let following = if tasks.follow_others() { FOLLOWING_POLL } else { Duration::MAX };
                let aligning = if tasks.await_alignment() && !is_paused { PEER_WAIT } else { Duration::MAX };
                self.options.config.poll.min(commit).min(punctuation).min(following).min(aligning)
            } else {
                UNCLAIMED_POLL
            })
        })
    }

    /// Processes what is queued, for [`MAX_PROCESSING`], and commits when it is time.
    fn process(&mut self) -> Result<(), ThreadError> {
        let end = self.options.clock.now().monotonic + MAX_PROCESSING;
        loop {
            let (any, committed) = self.owned.with_tasks(|tasks| {
                let undone = (false, Some(Duration::ZERO));
                self.step(tasks).or_else(|error| tasks.undo(error, &self.consumer).map(|()| undone))
            })?;
            if let Some(took) = committed {
                self.commits.note(self.options.clock.now().monotonic, took);
            }
            self.has_more = any;
            if !any || self.options.clock.now().monotonic >= end {
                return self.owned.with_tasks(|tasks| tasks.regulate(&self.consumer));
            }
        }
    }

    /// Processes a run of each task, unless the application is paused; returns whether there was any, and how long it took to commit if
    /// that was due.
    fn step(&self, tasks: &mut ThreadTasks) -> Result<(bool, Option<Duration>), ThreadError> {
        let any = if self.options.status.is_paused() {
            false
        } else {
            tasks.advance_wall_clock()?;
            let time_left = self.time_until_commit(tasks).min(MAX_PROCESSING);
            tasks.process(&self.consumer, time_left)?
        };
        if !tasks.must_commit() && !self.time_until_commit(tasks).is_zero() {
            return Ok((any, None));
        }
        let began = self.options.clock.now().monotonic;
        tasks.commit(&self.consumer)?;
        Ok((any, Some(self.options.clock.now().monotonic.saturating_sub(began))))
    }

    fn time_until_commit(&self, tasks: &ThreadTasks) -> Duration {
        self.commits.time_left(self.options.clock.now().monotonic, || tasks.are_behind(&self.consumer))
    }
}
