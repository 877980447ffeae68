//! A stream task: runs one sub-topology for one partition number, driven by a stream thread or the test
//! driver.
//!
//! Records enter through [`Task::push`], are processed in runs (batches of consecutive records) by
//! [`Task::process`] and leave through [`Task::take_output`]. A commit has two phases,
//! [`Task::prepare_commit`] and [`Task::finish_commit`]; between them the owner waits for all output to be
//! acknowledged. After an error the task must be dropped.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{RunRecord, TopicPartition};

use super::nodes::Nodes;
use super::source_queue::SourceQueue;
use super::state::TaskState;
use crate::operator::TaskError;
use crate::operator::failed_records::{FailedRecords, RECORDS_AFTER_FAILURE};
use crate::operator::failure_handlers::FailureHandlers;
use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::RunLimit;
use crate::operator::punctuation::PunctuationType;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::errors::undecodable::Undecodable;
use crate::runtime::metrics::node_counts::NodeCounts;
use crate::state::{Changes, Emission, PublishedState, StateBackend, StoreTimes, logged_change};
use crate::task_id::TaskId;
use crate::topology::{NodeSetup, Topology};

/// A delayed record can still fail, so the input is kept for dead letters until the next release. This many records force one.
const MAX_UNRELEASED_RECORDS: usize = 10_000;

/// The input queues, processors and state of one task.
pub(crate) struct Task {
    pub(super) id: TaskId,
    pub(super) topology: Topology,
    pub(super) queues: Vec<SourceQueue>,
    pub(super) nodes: Nodes,
    state: TaskState,
    pub(super) undecodable: Undecodable,
    pub(super) needs_commit: bool,
    /// How many records were processed before the last commit.
    committed_records: u64,
    /// The records processed since the delayed ones were last released.
    unreleased_records: usize,
    /// Since when a queue has been empty with no consumer lag.
    pub(super) idle_since: Option<Duration>,
}

/// The result of the first commit phase.
pub(crate) struct PreparedCommit {
    changes: Changes,
    times: Vec<(usize, StoreTimes)>,
    /// The store and next offset of each table that uses its source topic as changelog.
    source_offsets: Vec<(usize, i64)>,
    topology: Topology,
}

impl PreparedCommit {
    /// Returns the bytes of the changed keys and values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.changes.size_bytes()
    }

    /// Returns the changelog records that must be acknowledged before the second phase, with their store
    /// index, grouped by store.
    pub(crate) fn changelog(&self) -> impl Iterator<Item = (usize, RunRecord<'_>)> {
        self.changes.iter().filter_map(|change| {
            let spec = &self.topology.stores()[change.store];
            let record = if spec.logged { logged_change(spec.kind, change) } else { None };
            Some((change.store, record?))
        })
    }
}

/// The settings of a new task.
pub(crate) struct TaskOptions<'a> {
    /// The `application.id`.
    pub(crate) application_id: &'a str,
    /// The application's emission.
    pub(crate) emission: Emission,
    /// The wall-clock time, in milliseconds since the Unix epoch.
    pub(crate) wall_ms: i64,
    /// The backend of the global tables.
    pub(crate) globals: &'a Arc<dyn StateBackend>,
    /// The deserialization exception handler.
    pub(crate) undecodable: &'a Undecodable,
    /// The processing and production exception handlers.
    pub(crate) failure_handlers: &'a FailureHandlers,
    /// How many records to process one by one, in order to isolate a failing record.
    pub(crate) one_by_one: u64,
}

impl Task {
    /// Creates a task on restored state.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails to initialize.
    pub(crate) fn new(
        topology: &Topology,
        id: TaskId,
        options: &TaskOptions<'_>,
        state: TaskState,
    ) -> Result<Self, TaskError> {
        let setup = NodeSetup { application_id: options.application_id };
        let is_guarded = options.one_by_one > 0;
        let stores = state.make_stores(topology, options.emission, options.globals, is_guarded);
        let mut nodes = Nodes::new(topology, id, &setup, stores);
        nodes.set_wall_clock(options.wall_ms);
        nodes.init()?;
        nodes.failed_records = FailedRecords::new(options.failure_handlers.clone(), options.one_by_one);
        let mut task = Self {
            id,
            queues: Vec::new(),
            nodes,
            state,
            undecodable: options.undecodable.clone(),
            needs_commit: false,
            committed_records: 0,
            unreleased_records: 0,
            idle_since: None,
            topology: topology.clone(),
        };
        for source in &topology.sub_topologies()[id.sub_topology].sources {
            for topic in topology.nodes()[*source].role.topics() {
                task.add_partition(
                    *source,
                    &TopicPartition::new(topic.resolve(options.application_id), id.partition),
                );
            }
        }
        Ok(task)
    }

    /// Processes one run of at most `max_records` from the queue whose head has the smallest timestamp.
    /// Returns its length, or zero if all queues are empty.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn process(&mut self, max_records: usize) -> Result<usize, TaskError> {
        self.process_until(max_records, i64::MAX)
    }

    /// As [`process`](Self::process), but leaves records after the event time `horizon` queued.
    pub(crate) fn process_until(&mut self, max_records: usize, horizon: i64) -> Result<usize, TaskError> {
        let Some((chosen, last_timestamp)) = self.choose_queue(horizon) else {
            return Ok(0);
        };
        let _span = self.span();
        let source = &mut self.queues[chosen];
        let until_ms = self.nodes.next_punctuation_ms();
        let stream_time_ms = self.nodes.stream_time_ms();
        let end_offset = source.limit;
        let taken = source.queue.take_run(RunLimit {
            max_records,
            end_offset,
            last_timestamp,
            until_ms,
            stream_time_ms,
        });
        source.consumed = taken.end_offset;
        let length = taken.run.len();
        self.nodes.metrics.processed_records += length as u64;
        self.needs_commit = true;
        self.nodes.process(source.node, &source.partition, taken)?;
        self.nodes.end_run(length)?;
        self.nodes.report_failed_records();
        if self.has_delays() {
            self.unreleased_records += length;
        }
        if self.unreleased_records >= MAX_UNRELEASED_RECORDS && self.nodes.failed_records.are_wanted() {
            self.release_delayed()?;
        }
        self.release_dead_letters();
        Ok(length)
    }

    /// Returns whether an operator delays records, so that the time of a run says little about the cost of its records.
    pub(crate) fn has_delays(&self) -> bool {
        self.nodes.has_delays()
    }

    /// Waits for the records that operators delay, and processes them.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn release_delayed(&mut self) -> Result<(), TaskError> {
        self.nodes.release_all()?;
        self.nodes.report_failed_records();
        self.unreleased_records = 0;
        Ok(())
    }

    /// Outputs the dead-letter records that the next commit covers. Later input is read again after a crash.
    fn release_dead_letters(&mut self) {
        for SourceQueue { partition, queue, dead_letters, .. } in &mut self.queues {
            let next_offset = queue.next_offset().unwrap_or_default();
            if self.unreleased_records == 0 && partition.partition == self.id.partition {
                self.nodes.failed_records.forget(&partition.topic, next_offset);
            }
            while let Some((_, letter)) = dead_letters.pop_front_if(|(offset, _)| *offset < next_offset) {
                self.nodes.output.push(letter);
            }
        }
    }

    /// Sets the wall-clock time and fires the punctuations that are due.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn advance_wall_clock(&mut self, wall_ms: i64) -> Result<(), TaskError> {
        self.nodes.set_wall_clock(wall_ms);
        self.needs_commit |= self.nodes.punctuate(PunctuationType::WallClockTime)?;
        self.nodes.report_failed_records();
        Ok(())
    }

    /// Records whether the task has processed its topics to their ends, for the punctuations that are due at `wall_ms`.
    pub(crate) fn note_lag(&mut self, wall_ms: i64, lag: impl Fn(&TopicPartition) -> Option<i64>) {
        if self.next_wall_clock_ms().is_some_and(|due_ms| due_ms <= wall_ms) {
            let is_behind = |source: &&SourceQueue| !source.is_drained() || lag(&source.partition) != Some(0);
            self.nodes.set_lagging(
                self.queues.iter().filter(is_behind).map(|source| source.partition.clone()).collect(),
            );
        }
    }

    /// Returns the time of the next wall-clock punctuation; see
    /// [`advance_wall_clock`](Self::advance_wall_clock).
    pub(crate) fn next_wall_clock_ms(&self) -> Option<i64> {
        self.nodes.next_wall_clock_ms()
    }

    /// Forwards buffered updates and collects the state changes since the last commit.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics, or a value cannot be serialized.
    pub(crate) fn prepare_commit(&mut self) -> Result<PreparedCommit, TaskError> {
        let _span = self.span();
        self.release_delayed()?;
        self.release_dead_letters();
        self.nodes.flush()?;
        self.nodes.report_failed_records();
        let mut changes = Changes::default();
        let mut times = Vec::new();
        let mut source_offsets = Vec::new();
        for (index, store) in self.nodes.stores.iter_mut() {
            store.stage(&mut changes).map_err(|source| TaskError::State { task: self.id, source })?;
            let mut reached = store.times();
            let changelog = self.topology.stores()[index].source.as_ref();
            let is_changelog =
                |source: &&SourceQueue| changelog.is_some_and(|log| log.topic == source.partition.topic);
            if let Some(source) = self.queues.iter().find(is_changelog) {
                reached.stream_time_ms = reached.stream_time_ms.max(source.queue.taken_time_ms());
                source_offsets.extend(source.queue.next_offset().map(|offset| (index, offset)));
            }
            times.push((index, reached));
        }
        Ok(PreparedCommit { changes, times, source_offsets, topology: self.topology.clone() })
    }

    /// Applies a prepared commit and evicts cached values beyond `overlay_limit_bytes`. `end_offsets` are the
    /// offsets after the acknowledged changelog records, by store.
    ///
    /// # Errors
    /// [`TaskError::State`] if the state cannot be written.
    pub(crate) fn finish_commit(
        &mut self,
        prepared: &PreparedCommit,
        end_offsets: &[(usize, i64)],
        overlay_limit_bytes: usize,
    ) -> Result<(), TaskError> {
        let end_offsets = [end_offsets, &prepared.source_offsets].concat();
        self.state
            .commit(&prepared.changes, &prepared.times, &end_offsets)
            .map_err(|source| TaskError::State { task: self.id, source })?;
        self.evict(overlay_limit_bytes);
        self.needs_commit = false;
        self.committed_records = self.nodes.metrics.processed_records;
        self.nodes.commit_requested = false;
        self.nodes.failed_records.note_commit();
        self.nodes.metrics.commits += 1;
        Ok(())
    }

    /// Evicts committed values from the store caches down to `overlay_limit_bytes`.
    pub(crate) fn evict(&mut self, overlay_limit_bytes: usize) {
        let stores = &mut self.nodes.stores;
        let size_bytes = stores.size_bytes();
        if size_bytes > overlay_limit_bytes {
            let kept = overlay_limit_bytes as f64 / size_bytes as f64;
            stores.iter_mut().for_each(|(_, store)| store.evict((store.size_bytes() as f64 * kept) as usize));
        }
    }

    /// Takes the output records collected since the last call.
    pub(crate) fn take_output(&mut self) -> Vec<OutgoingRecord> {
        std::mem::take(&mut self.nodes.output)
    }

    /// Returns the partition, offset to commit and partition time of each input.
    pub(crate) fn offsets(&self) -> impl Iterator<Item = (&TopicPartition, i64, i64)> {
        let offset = |source: &SourceQueue| source.queue.next_offset();
        self.queues.iter().filter_map(move |source| {
            Some((&source.partition, offset(source)?, source.queue.taken_time_ms()))
        })
    }

    /// Restores the committed partition time of an input, in milliseconds. `offset` is where it continues.
    pub(crate) fn resume(&mut self, partition: &TopicPartition, offset: i64, time_ms: i64) {
        for source in self.queues.iter_mut().filter(|source| source.partition == *partition) {
            // Each commit in epochs has the offsets of all inputs, because their metadata tells whether it is at a cut.
            source.queue.resume(time_ms, self.topology.epochs().map(|_| offset));
            source.consumed = offset;
        }
        self.nodes.resume(time_ms);
    }

    /// Includes this task in the next commit even if it is idle.
    pub(crate) fn require_commit(&mut self) {
        self.needs_commit = true;
    }

    /// Returns whether anything happened since the last commit.
    pub(crate) fn needs_commit(&self) -> bool {
        self.needs_commit
    }

    /// Returns whether a processor requested a commit.
    pub(crate) fn wants_commit(&self) -> bool {
        self.nodes.commit_requested
    }

    /// Returns the estimated size of the store caches, in bytes.
    pub(crate) fn overlay_bytes(&self) -> usize {
        self.nodes.stores.size_bytes()
    }

    /// Makes the task process records one by one after it restarts.
    pub(crate) fn note_failure(&mut self) {
        self.nodes.failed_records.extend(RECORDS_AFTER_FAILURE);
    }

    /// Returns how many records the task must still process one by one, including uncommitted ones.
    pub(crate) fn one_by_one(&self) -> u64 {
        let uncommitted = self.nodes.metrics.processed_records - self.committed_records;
        match self.nodes.failed_records.one_by_one() {
            0 => 0,
            left => left.saturating_add(uncommitted),
        }
    }

    /// Returns the task's counts.
    pub(crate) fn metrics(&self) -> &TaskMetrics {
        &self.nodes.metrics
    }

    /// Returns the live input counters of the nodes.
    pub(crate) fn node_counts(&self) -> &Arc<NodeCounts> {
        &self.nodes.counts
    }

    /// Returns the committed state.
    pub(crate) fn state(&self) -> &TaskState {
        &self.state
    }

    /// Makes the committed state available to queries.
    pub(crate) fn publish(&self, published: &PublishedState) {
        self.state.publish(published);
    }

    /// Makes the state unavailable to queries.
    pub(crate) fn withdraw(&self, published: &PublishedState) {
        self.state.withdraw(published);
    }

    /// See [`TaskState::note_current`].
    pub(crate) fn note_current(&self) {
        self.state.note_current();
    }

    /// Flushes the committed state to disk and saves its changelog position.
    ///
    /// # Errors
    /// [`TaskError::State`].
    pub(crate) fn save(&self) -> Result<(), TaskError> {
        self.state.save_position().map_err(|source| TaskError::State { task: self.id, source })
    }

    /// Closes the processors, withdraws the state from queries and flushes the committed state.
    ///
    /// # Errors
    /// [`TaskError::State`] if the state cannot be written.
    pub(crate) fn close(mut self, published: &PublishedState) -> Result<(), TaskError> {
        self.nodes.close();
        self.state.withdraw(published);
        self.save()
    }

    /// Discards uncommitted changes and returns the state, withdrawn from queries.
    pub(crate) fn into_committed(self, published: &PublishedState) -> TaskState {
        self.state.withdraw(published);
        self.state
    }

    /// Withdraws the state from queries and discards uncommitted changes.
    pub(crate) fn discard(self, published: &PublishedState) {
        self.state.withdraw(published);
    }

    /// Enters the tracing span for the log events of operators and user code.
    fn span(&self) -> tracing::span::EnteredSpan {
        tracing::info_span!("task", id = %self.id).entered()
    }

    /// Returns the queue to serve and the last timestamp up to which no other queue would be served first. Equal
    /// timestamps go in the order of the queues.
    fn choose_queue(&self, horizon: i64) -> Option<(usize, i64)> {
        if self.topology.epochs().is_some() {
            return Some((self.choose_epoch_queue()?, horizon));
        }
        let heads = || self.queues.iter().map(|source| source.queue.head_timestamp()).enumerate();
        let waiting = || heads().filter_map(|(queue, head)| Some((queue, head?)));
        let (chosen, _) =
            waiting().filter(|(_, head)| *head <= horizon).min_by_key(|(queue, head)| (*head, *queue))?;
        let last_timestamp = waiting()
            .filter(|(queue, _)| *queue != chosen)
            .map(|(queue, head)| if chosen < queue { head } else { head - 1 })
            .min();
        Some((chosen, last_timestamp.unwrap_or(i64::MAX).min(horizon)))
    }
}
