//! The loop of one stream thread: poll, restore, process, commit.
//!
//! Rebalances happen inside poll, on the same thread, where the listener adds and revokes tasks. The listener
//! stores its errors and the loop returns them, which ends the thread. The loop is a future that suspends
//! only while polling; see `waiting`.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::PollError;
use tidemill_client::{
    BlockingConsumer, ConsumedBatch, Consumer, ConsumerGroupMetadata, Polled, RebalanceListener,
};
use tidemill_environment::Clock;
use tidemill_recovery::{Recoverable, Recovery};

use super::awaited_tasks::AwaitedTasks;
use super::commit_interval::CommitPace;
use super::decoding::{Decoding, is_worth_a_thread};
use super::owned_tasks::OwnedTasks;
use super::run_size::MAX_PROCESSING;
use super::tasks::{ThreadTasks, warn_of_abandoned_commit};
use super::waiting::yield_now;
use crate::operator::run::ErasedRun;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::alignment::PEER_WAIT;
use crate::runtime::assignor::{AssignmentInbox, AssignmentInstructions};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::progress::RestoreWatch;
use crate::runtime::restore::restorer::consumer_error;
use crate::runtime::status::{Status, ThreadPhase};
use crate::runtime::topics::guard::TopicGuard;
use crate::runtime::topics::sources::SourceTopics;

/// How long a restoring thread waits for changelog records before it serves its other tasks.
const RESTORE_POLL: Duration = Duration::from_millis(20);
/// The poll timeout while another thread still holds the directory of an assigned task.
const UNCLAIMED_POLL: Duration = Duration::from_millis(10);
/// The maximum poll timeout of a thread with standby tasks.
const STANDBY_POLL: Duration = Duration::from_millis(100);
/// How long an ending thread waits for a rebalance that defers its last commit.
const LAST_COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The poll timeout between the attempts of that commit.
const LAST_COMMIT_POLL: Duration = Duration::from_millis(50);
/// How long leaving the group may take.
pub(super) const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);
/// A shutdown request takes two or three rebalances. Each waits for a busy member, and for the session timeout of a dead
/// one, which is 45 s by default.
const SHUTDOWN_REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The settings and shared handles of a thread.
pub(super) struct ThreadOptions {
    pub(crate) number: usize,
    pub(crate) config: StreamsConfig,
    pub(crate) sources: Arc<SourceTopics>,
    pub(crate) guard: Option<TopicGuard>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) status: Arc<Status>,
    /// Receives the assignment data from the group leader.
    pub(crate) inbox: Arc<AssignmentInbox>,
}

/// One member of the application's consumer group, with its tasks.
pub(super) struct StreamThread {
    options: ThreadOptions,
    consumer: BlockingConsumer,
    owned: Arc<OwnedTasks>,
    commits: CommitPace,
    /// Whether there is more to process than there was time for.
    has_more: bool,
    sends_when_drained: bool,
    /// Whether the assigned partitions are those of the previous topology, so that no task may start.
    has_old_layout: bool,
    awaited: AwaitedTasks,
    restore_watch: RestoreWatch,
    /// Whether a task had committed when the thread failed. A later commit does not mean that an outage has ended.
    had_committed: Option<bool>,
}

impl StreamThread {
    /// Creates a thread that has no tasks yet.
    pub(crate) fn new(options: ThreadOptions, consumer: BlockingConsumer, tasks: ThreadTasks) -> Self {
        let config = &options.config;
        let now = options.clock.now().monotonic;
        let commits = CommitPace::new(config.commit_interval, config.behind_commit_interval, now);
        let owned = OwnedTasks::new(Arc::clone(&options.status), tasks);
        Self {
            sends_when_drained: config.sends_when_drained(),
            options,
            consumer,
            owned: Arc::new(owned),
            commits,
            has_more: false,
            has_old_layout: false,
            awaited: AwaitedTasks::default(),
            restore_watch: RestoreWatch::default(),
            had_committed: None,
        }
    }

    /// Runs until the application stops, then commits and closes. Returns the static member that remains in the group.
    ///
    /// # Errors
    /// [`ThreadError`] on any failure; uncommitted work is then discarded.
    pub(crate) async fn run(&mut self) -> Result<Option<ConsumerGroupMetadata>, ThreadError> {
        self.options.status.watch(self.options.number, Consumer::clone(&self.consumer));
        self.owned.with_tasks(ThreadTasks::register)?;
        let listener: Arc<dyn RebalanceListener> = Arc::clone(&self.owned) as _;
        let subscribed = self.options.sources.subscribe(&self.consumer, listener);
        subscribed.map_err(consumer_error("subscribe to the source topics"))?;
        let status = Arc::clone(&self.options.status);
        let number = self.options.number;
        loop {
            // Created before the status check, so that no later wake-up is missed.
            let woken = status.woken();
            if status.is_stopping(number) {
                break;
            }
            self.turn(woken).await?;
            if self.options.config.runtime.is_some() {
                yield_now().await;
            }
        }
        let committed = self.commit_last().await;
        self.owned.with_tasks(|tasks| tasks.close(committed))?;
        let leaves_group = status.leaves_group(number);
        let remaining = self.static_member().filter(|_| !leaves_group);
        self.leave(leaves_group);
        Ok(remaining)
    }

    /// Commits before the thread ends. If a rebalance defers the offsets, the thread completes it and tries again, because
    /// the next owner would repeat the uncommitted records.
    async fn commit_last(&self) -> Result<(), ThreadError> {
        let mut first_deferral = None;
        while self.owned.with_tasks(|tasks| tasks.commit_is_deferred(&self.consumer))? {
            let now = self.options.clock.now().monotonic;
            let waited = now.saturating_sub(*first_deferral.get_or_insert(now));
            if waited >= LAST_COMMIT_TIMEOUT || !self.advance_rebalance().await? {
                warn_of_abandoned_commit();
                break;
            }
        }
        Ok(())
    }

    /// Polls once without fetching, so that no task appears caught up with records that it lacks. Returns false if the member
    /// is fenced.
    async fn advance_rebalance(&self) -> Result<bool, ThreadError> {
        let assigned = self.consumer.assignment();
        self.consumer.pause(&assigned).map_err(consumer_error("pause source topics"))?;
        let polled = Consumer::poll(&self.consumer, LAST_COMMIT_POLL).await;
        if let Some(failure) = self.owned.assignment.lock().failure.take() {
            return Err(failure);
        }
        match polled {
            Ok(_) => Ok(true),
            Err(error) if error.recovery() == Recovery::Fenced => Ok(false),
            Err(error) => {
                tracing::debug!(%error, "cannot poll before the last commit; retrying");
                tidemill_client::sleep(LAST_COMMIT_POLL).await;
                Ok(true)
            }
        }
    }

    /// Returns the identity with which the thread has last joined its group, if it is a static member.
    pub(super) fn static_member(&self) -> Option<ConsumerGroupMetadata> {
        let member = self.consumer.group_metadata()?;
        (member.group_instance_id.is_some() && !member.member_id.is_empty()).then_some(member)
    }

    /// Discards all tasks without a commit and closes the consumer. A static member leaves the group only if
    /// `permanently` is set.
    pub(super) fn abandon(&mut self, permanently: bool) {
        if let Some(tasks) = self.owned.tasks.lock().as_mut() {
            tasks.discard();
        }
        self.leave(permanently);
    }

    fn leave(&self, permanently: bool) {
        if permanently {
            self.consumer.close_and_leave(LEAVE_TIMEOUT);
        } else {
            self.consumer.close(LEAVE_TIMEOUT);
        }
    }

    /// Forces a rebalance to broadcast the shutdown request, and waits until the other instances have left.
    /// Leaving earlier starts a rebalance, in which a member can miss the assignment with the request.
    pub(super) fn broadcast_shutdown(&self) {
        // Discard first, so that a revocation does not commit the failed work.
        if let Some(tasks) = self.owned.tasks.lock().as_mut() {
            tasks.discard();
        }
        let clock = &self.options.clock;
        let deadline = clock.now().monotonic + SHUTDOWN_REQUEST_TIMEOUT;
        self.consumer.enforce_rebalance();
        while clock.now().monotonic < deadline {
            // An error of a partition does not keep the member from rebalancing.
            if let Err(error) = self.consumer.poll(self.options.config.poll) {
                tracing::debug!(%error, "cannot poll during a shutdown request");
                std::thread::sleep(self.options.config.poll);
            }
            match self.options.inbox.take() {
                Some(last) if !last.stops => self.consumer.enforce_rebalance(),
                Some(last) if !last.awaits_members => return,
                _ => {}
            }
        }
        tracing::warn!("timed out waiting for the other instances to follow the shutdown request");
    }

    /// Returns whether any of its tasks has committed.
    pub(super) fn has_committed(&self) -> bool {
        self.had_committed.unwrap_or_else(|| {
            self.owned.tasks.lock().as_ref().is_some_and(|tasks| tasks.metrics().commits > 0)
        })
    }

    /// Drops the tasks and returns their counters. The thread is unusable afterwards.
    pub(super) fn take_metrics(&self) -> TaskMetrics {
        let tasks = self.owned.tasks.lock().take();
        tasks.map_or_else(TaskMetrics::default, |tasks| tasks.metrics())
    }

    /// Runs one iteration: restores, polls, processes and commits if due. The poll ends early when `woken`
    /// completes.
    async fn turn(&mut self, woken: impl Future<Output = ()>) -> Result<(), ThreadError> {
        let timeout = self.restore()?;
        let polled = self.poll(timeout, woken).await?;
        let received = {
            let mut assignment = self.owned.assignment.lock();
            if let Some(failure) = assignment.failure.take() {
                return Err(failure);
            }
            assignment.received
        };
        if let Some(instructions) = self.options.inbox.take() {
            self.follow(instructions)?;
        }
        let received = received && !self.has_old_layout;
        if self.awaited.take_timeout(self.options.clock.now().monotonic) {
            tracing::info!("tasks moving here were not revoked by their owner in time; forcing a rebalance");
            self.consumer.enforce_rebalance();
        }
        if let Some(decoding) = self.start_decoding(&polled)? {
            // The queues hold the records of the previous poll.
            self.process()?;
            self.push(&polled, decoding.finish()).await?;
            self.has_more = true;
        } else {
            self.push(&polled, Vec::new()).await?;
            self.process()?;
        }
        self.owned.with_tasks(|tasks| {
            if tasks.has_warm_up_caught_up() {
                tracing::info!("warm-up tasks have caught up; forcing a rebalance");
                self.consumer.enforce_rebalance();
            }
            let phase = match (received && tasks.all_run(), tasks.are_busy()) {
                (false, _) => ThreadPhase::Starting,
                (true, true) => ThreadPhase::Running,
                (true, false) => ThreadPhase::Idle,
            };
            tasks.report_epochs();
            let metrics = tasks.metrics();
            let mut restoring = tasks.restore_progress();
            tasks.save_positions(received)?;
            self.restore_watch.note(self.options.clock.now().monotonic, &mut restoring);
            if restoring.tasks > 0 {
                self.options.status.report_restoring_stores(self.options.number, tasks.restoring_stores());
            }
            self.options.status.report(self.options.number, phase, metrics, restoring);
            Ok(())
        })
    }

    /// Starts to decode the records of a large poll on another thread, if the task runs in epochs.
    fn start_decoding(&self, polled: &Polled) -> Result<Option<Arc<Decoding>>, ThreadError> {
        let Some(runtime) = self.options.config.runtime.as_ref().filter(|_| is_worth_a_thread(polled)) else {
            return Ok(None);
        };
        let decoding = self.owned.with_tasks(|tasks| Ok(tasks.announce(polled)))?;
        Ok(decoding.map(|decoding| decoding.start(runtime)))
    }

    /// Queues polled records. `decoded` is empty, or has an element for each batch.
    async fn push(&mut self, polled: &Polled, decoded: Vec<Option<ErasedRun>>) -> Result<(), ThreadError> {
        let mut decoded = decoded.into_iter();
        for (index, batch) in polled.batches().enumerate() {
            if let Err(failure) = self.owned.with_tasks(|tasks| tasks.push(batch, decoded.next().flatten())) {
                if failure.is_outage() && !self.options.config.is_exactly_once() {
                    self.commit_before_retry(&polled.batches().as_slice()[index..]).await;
                }
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Commits the processed records if the next one cannot be decoded for now. The tasks are consistent at this point, and
    /// without transactions each retry would repeat their output.
    async fn commit_before_retry(&mut self, unqueued: &[ConsumedBatch]) {
        self.had_committed = Some(self.has_committed());
        // A commit tells other tasks whether a partition is read to its end, so the consumer must not be past these records.
        let rewound = unqueued.iter().rev().try_for_each(|batch| {
            let Some(Ok(first)) = batch.records().next() else { return Ok(()) };
            self.consumer
                .seek(batch.topic_partition(), first.offset)
                .map_err(consumer_error("seek in source topics"))
        });
        let committed = match rewound {
            Ok(()) => self.commit_last().await,
            failed => failed,
        };
        if let Err(error) = committed {
            tracing::warn!(%error, "cannot commit before a retry; some output may be repeated");
        }
    }

    fn follow(&mut self, instructions: AssignmentInstructions) -> Result<(), ThreadError> {
        if instructions.stops {
            return Err(ThreadError::StoppedByGroup);
        }
        self.has_old_layout = instructions.is_outdated && instructions.has_other_layout;
        if instructions.is_outdated {
            tracing::info!("the assignment was computed for an earlier deployment; forcing a rebalance");
        }
        let now = self.options.clock.now().monotonic;
        if self.awaited.note(instructions.awaits_tasks, &instructions.standbys, now)
            || instructions.is_outdated
        {
            self.consumer.enforce_rebalance();
        }
        self.owned.with_tasks(|tasks| {
            if !instructions.is_outdated {
                tasks.warn_of_missing_inputs();
            }
            tasks.set_standbys(instructions.standbys, instructions.warm_ups)
        })
    }

    /// Polls the consumer. After a retriable error it logs, backs off and returns no records.
    async fn poll(&self, timeout: Duration, woken: impl Future<Output = ()>) -> Result<Polled, ThreadError> {
        let polled = tokio::select! {
            biased;
            polled = Consumer::poll(&self.consumer, timeout) => polled,
            () = woken => Ok(Polled::default()),
        };
        if let Some(failure) = self.options.inbox.take_failure() {
            return Err(failure);
        }
        if let (Err(PollError::OffsetOutOfRange { partition, offset }), Some(guard)) =
            (&polled, &self.options.guard)
        {
            return guard.resume(&self.consumer, partition, *offset).map(|()| Polled::default());
        }
        match polled {
            Ok(polled) => Ok(polled),
            Err(error) if matches!(error.recovery(), Recovery::Retry | Recovery::Refresh) => {
                tracing::warn!(%error, "cannot fetch records; retrying");
                self.options.status.back_off(self.options.number, self.options.config.poll).await;
                Ok(Polled::default())
            }
            Err(error) => Err(ThreadError::Poll(error)),
        }
    }

    /// Restores briefly, resumes the partitions of restored tasks, and returns the timeout of the next poll.
    fn restore(&mut self) -> Result<Duration, ThreadError> {
        if self.has_old_layout {
            return Ok(self.options.config.poll);
        }
        self.owned.with_tasks(|tasks| {
            let restored = tasks.open_and_restore(RESTORE_POLL, &self.consumer)?;
            if !restored.is_empty() {
                self.consumer.resume(&restored).map_err(consumer_error("resume source topics"))?;
                // Do not block, so that the new status is reported immediately.
                return Ok(Duration::ZERO);
            }
            Ok(if self.has_more || tasks.is_restoring() {
                Duration::ZERO
            } else if tasks.all_run() {
                let is_paused = self.options.status.is_paused();
                let punctuation = if is_paused { Duration::MAX } else { tasks.time_until_wall_clock() };
                let commit = tasks.time_until_step(&self.consumer, self.time_until_commit(tasks), is_paused);
                let following = if tasks.has_standbys() { STANDBY_POLL } else { Duration::MAX };
                let aligning = if tasks.await_alignment() && !is_paused { PEER_WAIT } else { Duration::MAX };
                self.options.config.poll.min(commit).min(punctuation).min(following).min(aligning)
            } else {
                UNCLAIMED_POLL
            })
        })
    }

    /// Processes queued records for at most [`MAX_PROCESSING`], committing when due.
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
                return self.owned.with_tasks(|tasks| {
                    if !any && self.sends_when_drained {
                        tasks.end_linger(&self.consumer);
                    }
                    tasks.regulate(&self.consumer)
                });
            }
        }
    }

    /// Processes a run of each task, unless the application is paused. Returns whether any record was
    /// processed, and the duration of the commit if one was due.
    fn step(&self, tasks: &mut ThreadTasks) -> Result<(bool, Option<Duration>), ThreadError> {
        let any = if self.options.status.is_paused() {
            false
        } else {
            tasks.advance_wall_clock(&self.consumer)?;
            let time_left = self.time_until_commit(tasks).min(MAX_PROCESSING);
            tasks.process(&self.consumer, time_left)?
        };
        let mut is_due = self.time_until_commit(tasks).is_zero();
        if tasks.runs_in_epochs() {
            is_due = tasks.wants_epoch_commit(&self.consumer, is_due)?;
        }
        if !tasks.must_commit() && !is_due {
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
