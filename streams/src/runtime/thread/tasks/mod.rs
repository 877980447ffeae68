//! Opens, restores, feeds, commits and closes the tasks of one stream thread.

mod commit;
mod epochs;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{
    BlockingAdmin, BlockingConsumer, ConfigError, ConsumedBatch, TopicPartition, TransactionError,
};
use tidemill_recovery::{Recoverable, Recovery};

pub(super) use self::commit::warn_of_abandoned_commit;
use super::assigned_partitions::{AssignedPartitions, note_positions};
use super::backpressure::FetchFlow;
use super::fetched::records_of;
use super::overlay_memory::OverlayPart;
use super::record_sender::RecordSender;
use super::scheduler::Scheduler;
use super::shared_context::SharedTaskContext;
use crate::operator::run::ErasedRun;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::alignment::Alignment;
use crate::runtime::config::StreamsConfig;
use crate::runtime::epochs::EpochProgress;
use crate::runtime::errors::failed_tasks::FailedTasks;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::pending_tasks::PendingTasks;
use crate::runtime::restore::progress::{RestoreProgress, RestoringStore};
use crate::runtime::restore::restorer::{RestorePurpose, Restorer, consumer_error};
use crate::runtime::task::stream_task::Task;
use crate::runtime::topics::offset_backup::OffsetBackup;
use crate::runtime::topics::purge::Purge;
use crate::task_id::TaskId;

/// The number of consecutive aborted transactions after which the thread fails.
const MAX_ABORTS: u32 = 10;
/// How often state is flushed and its changelog position saved.
const TIME_BETWEEN_POSITIONS: Duration = Duration::from_secs(600);

/// The tasks of one thread, with its producer and restorer.
pub(super) struct ThreadTasks {
    context: Arc<SharedTaskContext>,
    sender: RecordSender,
    assigned: AssignedPartitions,
    pending: PendingTasks,
    running: BTreeMap<TaskId, Task>,
    /// Present while the task of a topology that runs in epochs has its partitions.
    epochs: Option<EpochProgress>,
    admin: BlockingAdmin,
    failed_tasks: FailedTasks,
    changelog_topics: Vec<Arc<str>>,
    pub(super) backup: Option<OffsetBackup>,
    purge: Purge,
    flow: FetchFlow,
    /// The offsets of the source partitions at the last commit.
    committed: HashMap<TopicPartition, i64>,
    /// The number of transactions aborted since the last commit.
    undone: u32,
    /// This thread's share of the cache memory.
    overlay: OverlayPart,
    scheduler: Scheduler,
    /// When the changelog positions are next saved.
    positions_due: Duration,
    /// Counts of the tasks that were closed.
    closed_metrics: TaskMetrics,
}

impl ThreadTasks {
    /// Creates a thread without tasks.
    ///
    /// # Errors
    /// [`ConfigError`] if the admin client's properties are invalid.
    pub(crate) fn new(
        context: Arc<SharedTaskContext>,
        sender: RecordSender,
        restorer: Restorer,
        admin: BlockingAdmin,
        config: &StreamsConfig,
    ) -> Result<Self, ConfigError> {
        let alignment = Alignment::new(context.alignment.clone(), admin.clone());
        let topic =
            |store: &crate::topology::StoreSpec| store.changelog_topic(&context.application_id).into();
        let changelog_topics = context.topology.stores().iter().map(topic).collect();
        let handlers = context.failure_handlers.clone();
        Ok(Self {
            failed_tasks: FailedTasks::new(handlers, sender.is_transactional()),
            assigned: AssignedPartitions::new(Arc::clone(&context.sources)),
            pending: PendingTasks::new(Arc::clone(&context), restorer),
            overlay: OverlayPart::of(&context.overlays),
            scheduler: Scheduler::new(Arc::clone(&context), alignment),
            purge: Purge::new(Arc::clone(&context), config.admin()?, config.purge_interval),
            // Saving also deletes old state, which the other threads need time to claim.
            positions_due: context.clock.now().monotonic + TIME_BETWEEN_POSITIONS,
            context,
            sender,
            running: BTreeMap::new(),
            epochs: None,
            admin,
            changelog_topics,
            backup: None,
            flow: FetchFlow::new(config.buffered_records),
            committed: HashMap::new(),
            undone: 0,
            closed_metrics: TaskMetrics::default(),
        })
    }

    /// Ends any transaction that the previous incarnation of this thread left open.
    ///
    /// # Errors
    /// [`ThreadError::Transaction`].
    pub(crate) fn register(&mut self) -> Result<(), ThreadError> {
        self.sender.register()
    }

    /// Adds newly assigned source partitions and their tasks.
    ///
    /// # Errors
    /// [`ThreadError::Sources`] if two sources match the same topic.
    pub(crate) fn assign(&mut self, partitions: &[TopicPartition]) -> Result<(), ThreadError> {
        self.scheduler.alignment.forget_published();
        let tasks = self.assigned.add(partitions)?;
        self.pending.extend(tasks);
        self.backup.iter_mut().for_each(|backup| backup.assign(partitions));
        Ok(())
    }

    /// See [`PendingTasks::set_standbys`].
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn set_standbys(
        &mut self,
        standbys: BTreeSet<TaskId>,
        warm_ups: BTreeSet<TaskId>,
    ) -> Result<(), ThreadError> {
        self.pending.set_standbys(standbys, warm_ups)
    }

    /// See [`PendingTasks::has_warm_up_caught_up`].
    pub(crate) fn has_warm_up_caught_up(&mut self) -> bool {
        self.pending.has_warm_up_caught_up()
    }

    /// See [`Restorer::progress`].
    pub(crate) fn restore_progress(&self) -> RestoreProgress {
        self.pending.progress()
    }

    /// See [`Restorer::restoring_stores`].
    pub(crate) fn restoring_stores(&self) -> Vec<RestoringStore> {
        self.pending.restoring_stores()
    }

    /// Commits, then removes these source partitions and closes the tasks that have no others.
    ///
    /// # Errors
    /// [`ThreadError`] if the commit fails; the tasks are removed regardless.
    pub(super) fn revoke(
        &mut self,
        partitions: &[TopicPartition],
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        let is_deferred = self.commit_is_deferred(consumer);
        let tasks = self.give_up(partitions)?;
        if matches!(is_deferred, Ok(true)) && tasks.iter().any(Task::needs_commit) {
            warn_of_abandoned_commit();
        }
        self.end(tasks, is_deferred.map(drop))
    }

    /// Closes the tasks, or discards them if their last commit failed. A failure to close one does not skip
    /// the others.
    fn end(
        &self,
        tasks: impl IntoIterator<Item = Task>,
        committed: Result<(), ThreadError>,
    ) -> Result<(), ThreadError> {
        let mut outcome = committed;
        let is_committed = outcome.is_ok();
        for task in tasks {
            if is_committed {
                let closed = task.close(&self.context.published).map_err(ThreadError::Task);
                outcome = outcome.and(closed);
            } else {
                task.discard(&self.context.published);
            }
        }
        outcome
    }

    /// Removes these source partitions and the tasks that have no others; returns those tasks that were
    /// running.
    fn give_up(&mut self, partitions: &[TopicPartition]) -> Result<Vec<Task>, ThreadError> {
        for partition in partitions {
            self.committed.remove(partition);
            self.backup.iter_mut().for_each(|backup| backup.revoke(partition));
            let reader = self.assigned.task_of(partition).and_then(|task| self.running.get_mut(&task));
            if let Some(task) = reader {
                task.remove_partition(partition);
            }
        }
        if !partitions.is_empty() {
            self.end_epochs();
        }
        let tasks = self.assigned.remove(partitions);
        for task in &tasks {
            self.pending.remove(*task)?;
        }
        let running: Vec<Task> = tasks.iter().filter_map(|task| self.running.remove(task)).collect();
        running.iter().for_each(|task| self.closed_metrics.add(task.metrics()));
        Ok(running)
    }

    /// Drops lost source partitions, and the tasks that have no others, without a commit: they already have
    /// new owners.
    ///
    /// # Errors
    /// [`ThreadError`] if a consumer operation fails or the transaction cannot be aborted.
    pub(crate) fn lose(
        &mut self,
        partitions: &[TopicPartition],
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        let tasks = self.give_up(partitions)?;
        if !self.sender.is_transactional() && tasks.iter().any(Task::needs_commit) {
            warn_of_abandoned_commit();
        }
        for task in tasks {
            task.discard(&self.context.published);
        }
        // The lost tasks share a transaction with the remaining ones, which must therefore restart too.
        if self.sender.is_transactional() { self.restart_from_last_commit(consumer) } else { Ok(()) }
    }

    /// Opens pending tasks, restores for at most `timeout`, and returns the source partitions that are ready
    /// to be fetched.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be opened or restored.
    pub(crate) fn open_and_restore(
        &mut self,
        timeout: Duration,
        consumer: &BlockingConsumer,
    ) -> Result<Vec<TopicPartition>, ThreadError> {
        if !self.commit_start_offsets(consumer)? {
            return Ok(Vec::new());
        }
        let is_transactional = self.sender.is_transactional();
        let restored = {
            let assigned = &self.assigned;
            let committed = &mut self.committed;
            self.pending.open_and_restore(timeout, |task| {
                // The lookup blocks until no open transaction holds offsets of this task, so its changelogs
                // are complete afterwards.
                if is_transactional {
                    note_positions(committed, consumer, &assigned.of(task))
                } else {
                    Ok(())
                }
            })?
        };
        for (id, state) in restored {
            let options = self.context.task_options(self.failed_tasks.take(id));
            let mut task =
                Task::new(&self.context.topology, id, &options, state).map_err(ThreadError::Task)?;
            // Topics that are merged may have different numbers of partitions.
            task.retain_partitions(|partition| self.assigned.contains(partition));
            task.publish(&self.context.published);
            task.note_current();
            task.save().map_err(ThreadError::Task)?;
            self.context.node_counts.add_task(id, task.node_counts());
            self.running.insert(id, task);
        }
        let partitions = self.assigned.begin(&mut self.running, consumer, &self.context)?;
        if is_transactional {
            note_positions(&mut self.committed, consumer, &partitions)?;
        }
        if self.epochs.is_none() {
            self.begin_epochs(consumer)?;
        }
        Ok(partitions)
    }

    /// Returns whether every assigned task runs.
    pub(super) fn all_run(&self) -> bool {
        self.pending.is_empty() && self.assigned.first_missing_input().is_none()
    }

    pub(super) fn warn_of_missing_inputs(&self) {
        if let Some(partition) = self.assigned.first_missing_input() {
            tidemill_config::warn(&format_args!(
                "a task waits for its input {partition}, which is not assigned; check that the topic exists and that all \
                 instances run the same topology"
            ));
        }
    }

    /// Returns whether the thread has standby tasks.
    pub(super) fn has_standbys(&self) -> bool {
        self.pending.has_standbys()
    }

    /// Returns whether state is being restored.
    pub(crate) fn is_restoring(&self) -> bool {
        self.pending.is_restoring()
    }

    /// Queues the records of a fetched batch, whose first ones may be `decoded` already. Batches of tasks that are not running
    /// here are ignored.
    ///
    /// # Errors
    /// [`ThreadError`] if the batch or one of its records cannot be read.
    pub(crate) fn push(
        &mut self,
        batch: &ConsumedBatch,
        decoded: Option<ErasedRun>,
    ) -> Result<(), ThreadError> {
        let reader = self.assigned.task_of(batch.topic_partition());
        let Some((id, task)) = reader.and_then(|id| Some((id, self.running.get_mut(&id)?))) else {
            return Ok(());
        };
        self.scheduler.alignment.note_arrival(
            id,
            batch.topic_partition(),
            self.context.clock.now().monotonic,
        );
        let records = records_of(batch)?;
        task.push_partition(batch.topic_partition(), &records, decoded, batch.next_offset())
            .map_err(ThreadError::Task)
    }

    /// See [`Scheduler::process`]. Commits early if aligned tasks wait for it.
    ///
    /// # Errors
    /// [`ThreadError`] if a task fails or a record cannot be sent.
    pub(crate) fn process(
        &mut self,
        consumer: &BlockingConsumer,
        time_left: Duration,
    ) -> Result<bool, ThreadError> {
        let now = self.context.clock.now();
        if self.scheduler.alignment.prepare_checkpoint(&mut self.running, consumer, now)? {
            self.commit(consumer)?;
            self.scheduler.alignment.checkpoint(&self.running, consumer, self.context.clock.now())?;
        }
        self.set_epoch_limits(consumer)?;
        self.scheduler.process(&mut self.running, &mut self.sender, consumer, time_left)
    }

    /// Returns whether queued records wait for the tasks that they are aligned with.
    pub(super) fn await_alignment(&self) -> bool {
        self.scheduler.alignment.is_waiting()
    }

    /// Pauses and resumes partitions by queue length.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
    pub(super) fn regulate(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let queued =
            self.running.values().flat_map(Task::queued).map(|(partition, count)| (partition.clone(), count));
        self.flow.regulate(consumer, queued)
    }

    /// Fires the wall-clock punctuations that are due and sends their output.
    ///
    /// # Errors
    /// [`ThreadError`] if a task fails or a record cannot be sent.
    pub(crate) fn advance_wall_clock(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let wall_ms = self.context.clock.now().wall_ms;
        for task in self.running.values_mut() {
            task.note_lag(wall_ms, |partition| consumer.lag(partition));
            task.advance_wall_clock(wall_ms).map_err(ThreadError::Task)?;
            self.sender.send_all(task.take_output())?;
        }
        Ok(())
    }

    /// Returns the time until the next wall-clock punctuation.
    pub(super) fn time_until_wall_clock(&self) -> Duration {
        let due = self.running.values().filter_map(Task::next_wall_clock_ms).min();
        let wait_ms = due.map_or(i64::MAX, |due| due.saturating_sub(self.context.clock.now().wall_ms));
        Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0))
    }

    /// Returns whether any task has uncommitted work or queued records.
    pub(super) fn are_busy(&self) -> bool {
        self.running.values().any(|task| task.needs_commit() || task.queued().any(|(_, count)| count > 0))
    }

    /// Returns whether any task has queued records or consumer lag.
    pub(super) fn are_behind(&self, consumer: &BlockingConsumer) -> bool {
        let waits = |task: &Task| task.queued().any(|(_, count)| count > 0);
        self.running.values().any(waits) || self.assigned.have_more(consumer)
    }

    /// Sends the output at once if the input is drained.
    pub(super) fn end_linger(&mut self, consumer: &BlockingConsumer) {
        self.sender.end_linger(|| !self.assigned.have_more(consumer));
    }

    /// Returns whether to commit early: the caches or the unconfirmed records are at their limit, or a
    /// processor requested it.
    pub(super) fn must_commit(&self) -> bool {
        let overlays: usize = self.running.values().map(Task::overlay_bytes).sum();
        self.sender.is_full()
            || self.overlay.is_exceeded_by(overlays)
            || self.running.values().any(Task::wants_commit)
    }

    /// Recovers from `error` by aborting the transaction and restarting the tasks at the last commit. If user
    /// code failed and the exception handler allows skipping, that task then processes records one by one.
    ///
    /// # Errors
    /// Returns `error` if an abort cannot recover from it, or after too many consecutive aborts.
    pub(super) fn undo(
        &mut self,
        error: ThreadError,
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        let may_go_on = self.failed_tasks.note_failure(&mut self.running, &error);
        let is_undone_by_abort = may_go_on
            || matches!(error.recovery(), Recovery::Abort | Recovery::Fenced)
            || matches!(error, ThreadError::Transaction(TransactionError::Fatal { .. }));
        if !self.sender.is_transactional() || !is_undone_by_abort || self.undone == MAX_ABORTS {
            return Err(error);
        }
        self.undone += u32::from(!may_go_on);
        tracing::warn!(%error, "aborting the transaction and reprocessing its input");
        self.restart_from_last_commit(consumer)
    }

    fn restart_from_last_commit(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        if self.sender.abort()? {
            self.undone = 0;
        }
        self.scheduler.alignment.forget_published();
        self.end_epochs();
        let running = std::mem::take(&mut self.running);
        // Withdraw before anything can fail: a database that queries still hold cannot be reopened.
        running.values().for_each(|task| task.withdraw(&self.context.published));
        for (id, task) in running {
            self.closed_metrics.add(task.metrics());
            self.failed_tasks.note_restart(id, &task);
            let partitions = self.assigned.hold(id);
            consumer.pause(&partitions).map_err(consumer_error("pause source topics"))?;
            // The last commit may have succeeded even though its response was lost.
            let committed = consumer.committed(&partitions).map_err(ThreadError::of_offsets)?;
            self.committed.extend(committed.into_iter().map(|(partition, next)| (partition, next.offset)));
            for partition in &partitions {
                if let Some(offset) = self.committed.get(partition) {
                    consumer.seek(partition, *offset).map_err(consumer_error("seek in source topics"))?;
                }
            }
            self.pending.restore(id, task.into_committed(&self.context.published), RestorePurpose::Active)?;
        }
        Ok(())
    }

    /// Closes everything, or discards the running tasks if their last commit failed.
    ///
    /// # Errors
    /// [`ThreadError`] if the commit fails; the tasks are closed regardless.
    pub(crate) fn close(&mut self, committed: Result<(), ThreadError>) -> Result<(), ThreadError> {
        self.end_epochs();
        let tasks = std::mem::take(&mut self.running);
        tasks.values().for_each(|task| self.closed_metrics.add(task.metrics()));
        let closed = self.end(tasks.into_values(), committed);
        closed.and(self.pending.close())
    }

    /// Periodically flushes the state and saves its changelog position. Restoring after a crash must not
    /// start so far back that compaction has already removed tombstones. `is_assigned` says whether the
    /// thread has received an assignment.
    ///
    /// # Errors
    /// [`ThreadError`] if the write fails.
    pub(crate) fn save_positions(&mut self, is_assigned: bool) -> Result<(), ThreadError> {
        let now = self.context.clock.now().monotonic;
        if now < self.positions_due {
            return Ok(());
        }
        self.positions_due = now + TIME_BETWEEN_POSITIONS;
        self.running.values().try_for_each(Task::save).map_err(ThreadError::Task)?;
        self.pending.save_positions(is_assigned)
    }

    /// Drops everything without a commit, after an error.
    pub(crate) fn discard(&mut self) {
        self.sender.abandon();
        self.end_epochs();
        for (_, task) in std::mem::take(&mut self.running) {
            self.closed_metrics.add(task.metrics());
            task.discard(&self.context.published);
        }
    }

    /// Returns the counters of all tasks this thread has had.
    pub(crate) fn metrics(&self) -> TaskMetrics {
        let mut metrics = self.closed_metrics;
        metrics.dropped_records += self.sender.dropped_records();
        self.running.values().for_each(|task| metrics.add(task.metrics()));
        metrics
    }
}
