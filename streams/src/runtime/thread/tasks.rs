//! The tasks of one stream thread: opened, restored, fed, committed and closed by it alone.
//!
//! The commit has the order of the design: everything sent is acknowledged, changelogs included; then input offsets are
//! committed; then each task's state, with its changelog offsets, is written in one batch and so becomes visible. With
//! transactions the first two are one, and a transaction that fails is undone: state is still what it was at the last commit,
//! so that the tasks begin again there.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{
    BlockingAdmin, BlockingConsumer, ConsumedBatch, Delivery, OffsetAndMetadata, TopicPartition,
    TransactionError,
};
use tidemill_recovery::{Recoverable, Recovery};

use super::assigned_partitions::{AssignedPartitions, note_positions};
use super::backpressure::FetchFlow;
use super::fetched::records_of;
use super::overlay_memory::OverlayPart;
use super::record_sender::RecordSender;
use super::scheduler::Scheduler;
use super::shared_context::TaskSurroundings;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::alignment::Alignment;
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::failed_tasks::FailedTasks;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::pending_tasks::PendingTasks;
use crate::runtime::restore::progress::RestoreProgress;
use crate::runtime::restore::restorer::{Purpose, Restorer, consumer_refused};
use crate::runtime::task::partition_time;
use crate::runtime::task::stream_task::{PreparedCommit, Task};
use crate::runtime::topics::purge::Purge;
use crate::task_id::TaskId;

/// What a changed byte takes of an overlay: deserialised, as a change, as an update that follows from it.
const OVERLAY_BYTES_PER_CHANGED: usize = 6;
/// Transactions that are undone one after the other before the thread gives up.
const MAX_UNDONE: u32 = 10;
/// How often it is written down how far state has come.
const TIME_BETWEEN_POSITIONS: Duration = Duration::from_secs(600);

/// See the module.
pub(super) struct ThreadTasks {
    surroundings: Arc<TaskSurroundings>,
    sender: RecordSender,
    assigned: AssignedPartitions,
    pending: PendingTasks,
    running: BTreeMap<TaskId, Task>,
    failed_tasks: FailedTasks,
    changelog_topics: Vec<Arc<str>>,
    purge: Purge,
    flow: FetchFlow,
    /// Where the source partitions were at the last commit.
    committed: HashMap<TopicPartition, i64>,
    /// Transactions that were undone since the last commit.
    undone: u32,
    /// What may be held above the databases.
    overlay: OverlayPart,
    scheduler: Scheduler,
    /// When it is next written down how far state has come.
    positions_due: Duration,
    /// Counts of the tasks that were closed.
    closed_metrics: TaskMetrics,
}

impl ThreadTasks {
    /// Makes a thread without tasks.
    pub(crate) fn new(
        surroundings: Arc<TaskSurroundings>,
        sender: RecordSender,
        restorer: Restorer,
        admin: BlockingAdmin,
        config: &StreamsConfig,
    ) -> Self {
        let (purged, now) = (surroundings.repartition_topics.clone(), surroundings.clock.now().monotonic);
        let alignment = Alignment::new(surroundings.alignment.clone(), admin.clone());
        let topic =
            |store: &crate::topology::StoreSpec| store.changelog_topic(&surroundings.application_id).into();
        let changelog_topics = surroundings.topology.stores().iter().map(topic).collect();
        let handlers = surroundings.failure_handlers.clone();
        Self {
            failed_tasks: FailedTasks::new(handlers, sender.is_transactional()),
            assigned: AssignedPartitions::new(Arc::clone(&surroundings.sources)),
            pending: PendingTasks::new(Arc::clone(&surroundings), restorer),
            overlay: OverlayPart::of(&surroundings.overlays),
            scheduler: Scheduler::new(Arc::clone(&surroundings), alignment),
            surroundings,
            sender,
            running: BTreeMap::new(),
            changelog_topics,
            purge: Purge::new(admin, purged, config.purge_interval, now),
            flow: FetchFlow::new(config.buffered_records),
            committed: HashMap::new(),
            undone: 0,
            positions_due: Duration::ZERO,
            closed_metrics: TaskMetrics::default(),
        }
    }

    /// Ends what this thread of the process left open when it crashed.
    ///
    /// # Errors
    /// [`ThreadError::Transaction`].
    pub(crate) fn register(&mut self) -> Result<(), ThreadError> {
        self.sender.register()
    }

    /// Takes over these source partitions, and the tasks that are here with them.
    ///
    /// # Errors
    /// [`ThreadError::Sources`] if two sources read the same.
    pub(crate) fn assign(&mut self, partitions: &[TopicPartition]) -> Result<(), ThreadError> {
        self.scheduler.alignment.forget_published();
        let tasks = self.assigned.add(partitions)?;
        self.pending.extend(tasks);
        Ok(())
    }

    /// See [`PendingTasks::follow`].
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn follow(
        &mut self,
        standbys: BTreeSet<TaskId>,
        warm_ups: BTreeSet<TaskId>,
    ) -> Result<(), ThreadError> {
        self.pending.follow(standbys, warm_ups)
    }

    /// See [`PendingTasks::has_news`].
    pub(crate) fn has_news(&mut self) -> bool {
        self.pending.has_news()
    }

    /// See [`Restorer::progress`].
    pub(crate) fn restore_progress(&self) -> RestoreProgress {
        self.pending.progress()
    }

    /// Commits, then gives up these source partitions, and the tasks that have no others.
    ///
    /// # Errors
    /// [`ThreadError`] if the commit fails; the tasks are gone all the same.
    pub(super) fn revoke(
        &mut self,
        partitions: &[TopicPartition],
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        let committed = self.commit(consumer).or_else(|error| self.undo(error, consumer));
        let tasks = self.give_up(partitions)?;
        self.end(tasks, committed)
    }

    /// Closes tasks whose last commit had this outcome, each of them whatever becomes of the others.
    fn end(
        &self,
        tasks: impl IntoIterator<Item = Task>,
        committed: Result<(), ThreadError>,
    ) -> Result<(), ThreadError> {
        let mut outcome = committed;
        let is_committed = outcome.is_ok();
        for task in tasks {
            if is_committed {
                let closed = task.close(&self.surroundings.published).map_err(ThreadError::Task);
                outcome = outcome.and(closed);
            } else {
                task.discard(&self.surroundings.published);
            }
        }
        outcome
    }

    /// Forgets these source partitions and the tasks that have no others, and returns those that run.
    fn give_up(&mut self, partitions: &[TopicPartition]) -> Result<Vec<Task>, ThreadError> {
        for partition in partitions {
            self.committed.remove(partition);
            let reader = self.assigned.task_of(partition).and_then(|task| self.running.get_mut(&task));
            if let Some(task) = reader {
                task.remove_topic(&partition.topic);
            }
        }
        let tasks = self.assigned.remove(partitions);
        for task in &tasks {
            self.pending.remove(*task)?;
        }
        let running: Vec<Task> = tasks.iter().filter_map(|task| self.running.remove(task)).collect();
        running.iter().for_each(|task| self.closed_metrics.add(task.metrics()));
        Ok(running)
    }

    /// Drops these source partitions, and the tasks that have no others, without a commit: they belong to others already.
    ///
    /// # Errors
    /// [`ThreadError`] if a consumer refuses or the transaction cannot be aborted.
    pub(crate) fn lose(
        &mut self,
        partitions: &[TopicPartition],
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        for task in self.give_up(partitions)? {
            task.discard(&self.surroundings.published);
        }
        // What they sent is in the same transaction as what the others sent.
        if self.sender.is_transactional() { self.begin_again(consumer) } else { Ok(()) }
    }

    /// Opens what can be opened, restores for at most `timeout`, and returns the source partitions that are to be read from now
    /// on.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be opened or restored.
    pub(crate) fn open_and_restore(
        &mut self,
        timeout: Duration,
        consumer: &BlockingConsumer,
    ) -> Result<Vec<TopicPartition>, ThreadError> {
        let is_transactional = self.sender.is_transactional();
        let restored = {
            let (assigned, committed) = (&self.assigned, &mut self.committed);
            self.pending.open_and_restore(timeout, |task| {
                // Known once no transaction with offsets of this task is open: what it wrote is in the changelogs then.
                if is_transactional {
                    note_positions(committed, consumer, &assigned.of(task))
                } else {
                    Ok(())
                }
            })?
        };
        for (id, state) in restored {
            let options = self.surroundings.task_options(self.failed_tasks.take(id));
            let mut task =
                Task::new(&self.surroundings.topology, id, &options, state).map_err(ThreadError::Task)?;
            // Topics that are merged may have different numbers of partitions.
            task.retain_topics(|topic| self.assigned.contains(&TopicPartition::new(topic, id.partition)));
            task.publish(&self.surroundings.published);
            task.note_current();
            task.save().map_err(ThreadError::Task)?;
            self.surroundings.node_counts.add_task(id, task.node_counts());
            self.running.insert(id, task);
        }
        let partitions =
            self.assigned.begin(&mut self.running, consumer, &self.surroundings.repartition_topics)?;
        if is_transactional {
            note_positions(&mut self.committed, consumer, &partitions)?;
        }
        Ok(partitions)
    }

    /// Says whether every assigned task runs.
    pub(super) fn all_run(&self) -> bool {
        self.pending.is_empty()
    }

    /// Says whether the state of tasks is followed that others run.
    pub(super) fn follow_others(&self) -> bool {
        self.pending.follow_any()
    }

    /// Says whether state is being restored.
    pub(crate) fn is_restoring(&self) -> bool {
        self.pending.is_restoring()
    }

    /// Queues the records of a fetched batch; those of a task that does not run are not this thread's any more.
    ///
    /// # Errors
    /// [`ThreadError`] if the batch or one of its records cannot be read.
    pub(crate) fn push(&mut self, batch: &ConsumedBatch) -> Result<(), ThreadError> {
        let reader = self.assigned.task_of(batch.topic_partition());
        let Some((id, task)) = reader.and_then(|id| Some((id, self.running.get_mut(&id)?))) else {
            return Ok(());
        };
        self.scheduler.alignment.note_arrival(
            id,
            batch.topic_partition(),
            self.surroundings.clock.now().monotonic,
        );
        let records = records_of(batch)?;
        task.push(batch.topic(), &records, batch.next_offset()).map_err(ThreadError::Task)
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
        let now = self.surroundings.clock.now();
        if self.scheduler.alignment.prepare_checkpoint(&mut self.running, consumer, now)? {
            self.commit(consumer)?;
            self.scheduler.alignment.checkpoint(&self.running, consumer, self.surroundings.clock.now())?;
        }
        self.scheduler.process(&mut self.running, &mut self.sender, consumer, time_left)
    }

    /// Says whether queued records wait for the tasks that they are aligned with.
    pub(super) fn await_alignment(&self) -> bool {
        self.scheduler.alignment.is_waiting()
    }

    /// Has partitions fetched or not, by how many of their records wait.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(super) fn regulate(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let queued = self.running.iter().flat_map(|(id, task)| {
            let partition =
                |topic: &Arc<str>| TopicPartition { topic: Arc::clone(topic), partition: id.partition };
            task.queued().map(move |(topic, count)| (partition(topic), count))
        });
        self.flow.regulate(consumer, queued)
    }

    /// Does what tasks asked for at this time of the clock.
    ///
    /// # Errors
    /// [`ThreadError`] if a task fails or a record cannot be sent.
    pub(crate) fn advance_wall_clock(&mut self) -> Result<(), ThreadError> {
        let wall_ms = self.surroundings.clock.now().wall_ms;
        for task in self.running.values_mut() {
            task.advance_wall_clock(wall_ms).map_err(ThreadError::Task)?;
            self.sender.send_all(task.take_output())?;
        }
        Ok(())
    }

    /// Returns how long no task waits for the clock.
    pub(super) fn time_until_wall_clock(&self) -> Duration {
        let due = self.running.values().filter_map(Task::next_wall_clock_ms).min();
        let wait_ms = due.map_or(i64::MAX, |due| due.saturating_sub(self.surroundings.clock.now().wall_ms));
        Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0))
    }

    /// Says whether there is something to commit, or to process once it is known what comes first.
    pub(super) fn are_busy(&self) -> bool {
        self.running.values().any(|task| task.needs_commit() || task.queued().any(|(_, count)| count > 0))
    }

    /// Says whether more records are known to be there than were processed.
    pub(super) fn are_behind(&self, consumer: &BlockingConsumer) -> bool {
        let waits = |task: &Task| task.queued().any(|(_, count)| count > 0);
        self.running.values().any(waits) || self.assigned.have_more(consumer)
    }

    /// Says whether a commit is due whatever the time: memory above the databases, or unconfirmed records, are at their
    /// limit, or a processor asked for it.
    pub(super) fn must_commit(&self) -> bool {
        let overlays: usize = self.running.values().map(Task::overlay_bytes).sum();
        self.sender.is_full()
            || self.overlay.is_exceeded_by(overlays)
            || self.running.values().any(Task::wants_commit)
    }

    /// Recovers from `error` if that takes no more than to abort a transaction; the tasks begin again at the last commit, and
    /// one that user code failed, and that is to go on, looks for the record then.
    ///
    /// # Errors
    /// The same error if it takes more, or was recovered from too often.
    pub(super) fn undo(
        &mut self,
        error: ThreadError,
        consumer: &BlockingConsumer,
    ) -> Result<(), ThreadError> {
        let may_go_on = self.failed_tasks.note_failure(&mut self.running, &error);
        let is_undone_by_abort = may_go_on
            || matches!(error.recovery(), Recovery::Abort | Recovery::Fenced)
            || matches!(error, ThreadError::Transaction(TransactionError::Fatal { .. }));
        if !self.sender.is_transactional() || !is_undone_by_abort || self.undone == MAX_UNDONE {
            return Err(error);
        }
        self.undone += u32::from(!may_go_on);
        tracing::warn!(%error, "transaction undone; its input is processed again");
        self.begin_again(consumer)
    }

    fn begin_again(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        if self.sender.abort()? {
            self.undone = 0;
        }
        self.scheduler.alignment.forget_published();
        let running = std::mem::take(&mut self.running);
        // Before anything can fail: a database that readers hold cannot be opened again.
        running.values().for_each(|task| task.withdraw(&self.surroundings.published));
        for (id, task) in running {
            self.closed_metrics.add(task.metrics());
            self.failed_tasks.note_restart(id, &task);
            let partitions = self.assigned.hold(id);
            consumer.pause(&partitions).map_err(consumer_refused("pause source topics"))?;
            // Whoever asked for the commit may not have heard that it took place.
            let committed = consumer.committed(&partitions).map_err(ThreadError::of_offsets)?;
            self.committed.extend(committed.into_iter().map(|(partition, next)| (partition, next.offset)));
            for partition in &partitions {
                if let Some(offset) = self.committed.get(partition) {
                    consumer.seek(partition, *offset).map_err(consumer_refused("seek in source topics"))?;
                }
            }
            self.pending.restore(id, task.into_committed(&self.surroundings.published), Purpose::Run)?;
        }
        Ok(())
    }

    /// Returns what the overlay of each task may keep after a commit: there must be room for as many changes until the next.
    fn overlay_limit_bytes<'a>(&self, commits: impl Iterator<Item = &'a PreparedCommit>) -> usize {
        let thread_bytes = self.overlay.size_bytes();
        let changes_bytes: usize = commits.map(PreparedCommit::size_bytes).sum();
        let room_bytes =
            (OVERLAY_BYTES_PER_CHANGED * changes_bytes).clamp(thread_bytes / 8, thread_bytes / 2);
        (thread_bytes - room_bytes) / self.running.len().max(1)
    }

    /// Commits every task that did anything.
    ///
    /// # Errors
    /// [`ThreadError`]: the tasks are of no further use then.
    pub(crate) fn commit(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let mut prepared: Vec<(TaskId, PreparedCommit, HashMap<usize, Delivery>)> = Vec::new();
        let mut offsets = BTreeMap::new();
        for (id, task) in self.running.iter_mut().filter(|(_, task)| task.needs_commit()) {
            let commit = task.prepare_commit().map_err(ThreadError::Task)?;
            self.sender.send_all(task.take_output())?;
            let last_changes =
                self.sender.send_changes(&self.changelog_topics, id.partition, commit.changelog())?;
            let frontiers =
                self.scheduler.alignment.publish(*id, task, consumer, self.surroundings.clock.now());
            for (topic, offset, time_ms) in task.offsets() {
                let partition = TopicPartition::new(topic, id.partition);
                let metadata = partition_time::encode(time_ms, frontiers.get(&partition).copied());
                offsets.insert(partition, OffsetAndMetadata { metadata, ..OffsetAndMetadata::new(offset) });
            }
            prepared.push((*id, commit, last_changes));
        }
        if prepared.is_empty() {
            // Others may need the memory by now.
            let overlay_limit_bytes = self.overlay_limit_bytes(std::iter::empty());
            self.running.values_mut().for_each(|task| task.shed(overlay_limit_bytes));
            return Ok(());
        }
        self.assigned.leave_out_gone(&mut offsets, &self.committed, consumer);
        let next: Vec<_> = offsets.iter().map(|(partition, next)| (partition.clone(), next.offset)).collect();
        let offsets_are_committed = self.sender.commit(consumer, offsets)?;
        if offsets_are_committed {
            self.committed.extend(next);
            self.purge.run(self.surroundings.clock.now().monotonic, &self.committed);
        }
        self.undone = 0;
        let overlay_limit_bytes = self.overlay_limit_bytes(prepared.iter().map(|(_, commit, _)| commit));
        for (id, commit, last_changes) in prepared {
            let mut end_offsets = Vec::with_capacity(last_changes.len());
            for (store, delivery) in last_changes {
                let metadata = delivery.wait().map_err(ThreadError::Delivery)?;
                end_offsets.push((store, metadata.offset + 1));
            }
            if let Some(task) = self.running.get_mut(&id) {
                task.finish_commit(&commit, &end_offsets, overlay_limit_bytes).map_err(ThreadError::Task)?;
                if !offsets_are_committed {
                    task.require_commit();
                }
            }
        }
        Ok(())
    }

    /// Commits and closes everything.
    ///
    /// # Errors
    /// [`ThreadError`] if the commit fails; the tasks are closed all the same.
    pub(crate) fn close(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        // What is undone now is done again by whoever has the tasks next.
        let committed = self.commit(consumer).or_else(|error| self.undo(error, consumer));
        let tasks = std::mem::take(&mut self.running);
        tasks.values().for_each(|task| self.closed_metrics.add(task.metrics()));
        let closed = self.end(tasks.into_values(), committed);
        closed.and(self.pending.close())
    }

    /// Makes the state that is in use durable and writes down how far it has come, from time to time: what is replayed after a
    /// crash must not be so old that the changelog has forgotten deletions.
    ///
    /// # Errors
    /// [`ThreadError`] if that cannot be written.
    pub(crate) fn save_positions(&mut self) -> Result<(), ThreadError> {
        let now = self.surroundings.clock.now().monotonic;
        if now < self.positions_due {
            return Ok(());
        }
        self.positions_due = now + TIME_BETWEEN_POSITIONS;
        self.running.values().try_for_each(Task::save).map_err(ThreadError::Task)?;
        self.pending.save_positions()
    }

    /// Drops everything without a commit, after an error.
    pub(crate) fn discard(&mut self) {
        self.sender.abandon();
        for (_, task) in std::mem::take(&mut self.running) {
            self.closed_metrics.add(task.metrics());
            task.discard(&self.surroundings.published);
        }
    }

    /// Returns the counts of all tasks this thread has had.
    pub(crate) fn metrics(&self) -> TaskMetrics {
        let mut metrics = self.closed_metrics;
        metrics.dropped_records += self.sender.dropped_records();
        self.running.values().for_each(|task| metrics.add(task.metrics()));
        metrics
    }
}
