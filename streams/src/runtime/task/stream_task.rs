//! A task: one sub-topology at one partition, driven by its single owner.
//!
//! Records enter by [`Task::push`], are processed run by run by [`Task::process`] and leave through
//! [`Task::take_output`]. A commit is in two halves, between which the owner has everything acknowledged:
//! [`Task::prepare_commit`] and [`Task::finish_commit`]. After an error a task is only good for being dropped.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::RunRecord;

use super::nodes::Nodes;
use super::state::TaskState;
use crate::drop_reason::DropReason;
use crate::operator::TaskError;
use crate::operator::failed_records::{FailedRecords, RECORDS_AFTER_FAILURE};
use crate::operator::failure_handlers::FailureHandlers;
use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::{PartitionQueue, QueueError, RunLimit, SourceRecord};
use crate::operator::punctuation::PunctuationType;
use crate::operator::task_metrics::TaskMetrics;
use crate::runtime::errors::undecodable::Undecodable;
use crate::runtime::metrics::node_counts::NodeCounts;
use crate::state::{Changes, Emission, PublishedState, StateBackend, StoreTimes, logged_change};
use crate::task_id::TaskId;
use crate::topology::{NodeRole, NodeSetup, Topology};

/// See the module.
pub(crate) struct Task {
    id: TaskId,
    topology: Topology,
    queues: Vec<SourceQueue>,
    nodes: Nodes,
    state: TaskState,
    undecodable: Undecodable,
    needs_commit: bool,
    /// How many records were processed before the last commit.
    committed_records: u64,
    /// Since when a queue is empty of which nothing is left to fetch.
    idle_since: Option<Duration>,
}

struct SourceQueue {
    topic: Arc<str>,
    node: usize,
    queue: Box<dyn PartitionQueue>,
    /// What goes to the topic of dead letters once the offset of the record that could not be read is passed.
    dead_letters: VecDeque<(i64, OutgoingRecord)>,
}

/// The first half of a commit.
pub(crate) struct PreparedCommit {
    changes: Changes,
    times: Vec<(usize, StoreTimes)>,
    /// Where tables stand that are restored from their source topics: the store and the offset.
    source_offsets: Vec<(usize, i64)>,
    topology: Topology,
}

impl PreparedCommit {
    /// Returns the bytes of the changed keys and values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.changes.size_bytes()
    }

    /// Returns what the changelogs must have acknowledged before the second half: the position of the store and the record,
    /// one store after the other.
    pub(crate) fn changelog(&self) -> impl Iterator<Item = (usize, RunRecord<'_>)> {
        self.changes.iter().filter_map(|change| {
            let spec = &self.topology.stores()[change.store];
            let record = if spec.logged { logged_change(spec.kind, change) } else { None };
            Some((change.store, record?))
        })
    }
}

/// Who a task is and how it emits.
pub(crate) struct TaskOptions<'a> {
    /// The `application.id`.
    pub(crate) application_id: &'a str,
    /// The application's emission.
    pub(crate) emission: Emission,
    /// What the machine's clock shows, milliseconds since the Unix epoch.
    pub(crate) wall_ms: i64,
    /// Where the tables are that all tasks read.
    pub(crate) globals: &'a Arc<dyn StateBackend>,
    /// What becomes of records that cannot be read.
    pub(crate) undecodable: &'a Undecodable,
    /// What becomes of records that cannot be processed or sent.
    pub(crate) failure_handlers: &'a FailureHandlers,
    /// How many records are processed one by one, so that it is known which one fails.
    pub(crate) one_by_one: u64,
}

impl Task {
    /// Makes a task on restored state.
    ///
    /// # Errors
    /// [`TaskError`] if a node cannot begin.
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
            idle_since: None,
            topology: topology.clone(),
        };
        for source in &topology.sub_topologies()[id.sub_topology].sources {
            for topic in topology.nodes()[*source].role.topics() {
                task.add_topic(*source, &topic.resolve(options.application_id));
            }
        }
        Ok(task)
    }

    /// Has one of the task's sources read a topic, unless it does.
    pub(crate) fn add_topic(&mut self, source: usize, topic: &str) {
        let is_read = self.queues.iter().any(|queue| *queue.topic == *topic);
        if let NodeRole::Source { queue, .. } = &self.topology.nodes()[source].role
            && !is_read
        {
            let added = SourceQueue {
                topic: topic.into(),
                node: source,
                queue: queue(),
                dead_letters: VecDeque::new(),
            };
            // Equal timestamps go in the order of the sources.
            let place = self.queues.partition_point(|queue| queue.node <= source);
            self.queues.insert(place, added);
        }
    }

    /// Has the task read no topics but these, before it begins: it waits for what it reads.
    pub(crate) fn retain_topics(&mut self, is_read: impl Fn(&str) -> bool) {
        self.queues.retain(|queue| is_read(&queue.topic));
    }

    /// Forgets a topic, and what waits of it.
    pub(crate) fn remove_topic(&mut self, topic: &str) {
        self.queues.retain(|queue| *queue.topic != *topic);
        self.nodes.failed_records.forget(topic, i64::MAX);
    }

    /// Decodes and queues fetched records of one of the task's topics; `end_offset` is the offset after the last.
    ///
    /// # Errors
    /// [`TaskError`] if a record cannot be read.
    pub(crate) fn push(
        &mut self,
        topic: &str,
        records: &[SourceRecord<'_>],
        end_offset: i64,
    ) -> Result<(), TaskError> {
        let (task, partition) = (self.id, self.id.partition);
        let source = self.queues.iter_mut().find(|source| *source.topic == *topic);
        let source = source.expect("only the task's own topics are fetched for it");
        self.needs_commit = true;
        self.nodes.failed_records.keep(&source.topic, records);
        let (queue, mut rest) = (&mut source.queue, records);
        loop {
            let Nodes { metrics, drops, .. } = &mut self.nodes;
            let mut dropped = |reason, offset| {
                drops.topic = Some(Arc::clone(&source.topic));
                drops.add(metrics, reason, offset);
                drops.topic = None;
            };
            let pushed = catch_unwind(AssertUnwindSafe(|| queue.push(rest, end_offset, &mut dropped)));
            let topic = || topic.to_owned();
            return match pushed {
                Ok(Ok(())) => Ok(()),
                Ok(Err(QueueError::Deserialize { offset, source: error })) => {
                    let failed = rest.iter().position(|record| record.offset == offset);
                    if let Some(failed) = failed.filter(|_| self.undecodable.is_left_out) {
                        dropped(DropReason::Undecodable(error.to_string()), offset);
                        let letter =
                            self.undecodable.dead_letter(&source.topic, partition, &rest[failed], &error);
                        source.dead_letters.extend(letter.map(|letter| (offset, letter)));
                        rest = &rest[failed + 1..];
                        continue;
                    }
                    Err(TaskError::Deserialize { task, topic: topic(), partition, offset, source: error })
                }
                Ok(Err(QueueError::InvalidTimestamp { offset, timestamp })) => {
                    Err(TaskError::InvalidTimestamp { task, topic: topic(), partition, offset, timestamp })
                }
                Err(panic) => Err(self.nodes.panicked(source.node, panic.as_ref())),
            };
        }
    }

    /// Says whether it is known which record is next. While one queue is empty and another is not, that is so once nothing of
    /// the empty one is left to fetch, and it has been so for `max_idle` (KIP-695).
    pub(crate) fn knows_next(
        &mut self,
        now: Duration,
        max_idle: Duration,
        lag: impl Fn(&str) -> Option<i64>,
    ) -> bool {
        let is_empty = |source: &&SourceQueue| source.queue.len() == 0;
        let empty = || self.queues.iter().filter(is_empty);
        let count = empty().count();
        if count == 0 || count == self.queues.len() {
            self.idle_since = None;
            return true;
        }
        if empty().any(|source| lag(&source.topic) != Some(0)) {
            self.idle_since = None;
            return false;
        }
        let since = *self.idle_since.get_or_insert(now);
        now.saturating_sub(since) >= max_idle
    }

    /// Says whether nothing waits in one of the queues.
    pub(crate) fn has_empty_queue(&self) -> bool {
        self.queues.iter().any(|source| source.queue.len() == 0)
    }

    /// Returns the queue of each topic.
    pub(crate) fn queues(&self) -> impl Iterator<Item = (&Arc<str>, &dyn PartitionQueue)> {
        self.queues.iter().map(|source| (&source.topic, &*source.queue))
    }

    /// Returns how many records of each topic wait.
    pub(crate) fn queued(&self) -> impl Iterator<Item = (&Arc<str>, usize)> {
        self.queues().map(|(topic, queue)| (topic, queue.len()))
    }

    /// Processes one run of at most `max_records` from the queue whose head has the smallest timestamp, and returns its
    /// length; zero when nothing waits.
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
        let taken = source.queue.take_run(RunLimit { max_records, last_timestamp, until_ms, stream_time_ms });
        let length = taken.run.len();
        self.nodes.metrics.processed_records += length as u64;
        self.needs_commit = true;
        self.nodes.process(source.node, &source.topic, taken)?;
        self.nodes.end_run(length);
        self.nodes.punctuate(PunctuationType::StreamTime)?;
        self.nodes.report_failed_records();
        self.release_dead_letters();
        Ok(length)
    }

    /// Sends the dead letters of the records that the next commit covers; others are read again after a crash.
    fn release_dead_letters(&mut self) {
        for SourceQueue { topic, queue, dead_letters, .. } in &mut self.queues {
            let next_offset = queue.next_offset().unwrap_or_default();
            self.nodes.failed_records.forget(topic, next_offset);
            while let Some((_, letter)) = dead_letters.pop_front_if(|(offset, _)| *offset < next_offset) {
                self.nodes.output.push(letter);
            }
        }
    }

    /// Tells the task what the machine's clock shows, and does what is due by then.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn advance_wall_clock(&mut self, wall_ms: i64) -> Result<(), TaskError> {
        self.nodes.set_wall_clock(wall_ms);
        self.needs_commit |= self.nodes.punctuate(PunctuationType::WallClockTime)?;
        self.nodes.report_failed_records();
        Ok(())
    }

    /// Returns what the machine's clock will show when [`advance_wall_clock`](Self::advance_wall_clock) has something to do.
    pub(crate) fn next_wall_clock_ms(&self) -> Option<i64> {
        self.nodes.next_wall_clock_ms()
    }

    /// Forwards what was held back and collects every change of state since the last commit.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics, or a value cannot be serialised.
    pub(crate) fn prepare_commit(&mut self) -> Result<PreparedCommit, TaskError> {
        let _span = self.span();
        self.release_dead_letters();
        self.nodes.flush()?;
        self.nodes.report_failed_records();
        let mut changes = Changes::default();
        let (mut times, mut source_offsets) = (Vec::new(), Vec::new());
        for (index, store) in self.nodes.stores.iter_mut() {
            store.stage(&mut changes).map_err(|source| TaskError::State { task: self.id, source })?;
            let mut reached = store.times();
            let changelog = self.topology.stores()[index].source.as_ref();
            let is_changelog = |source: &&SourceQueue| changelog.is_some_and(|log| log.topic == source.topic);
            if let Some(source) = self.queues.iter().find(is_changelog) {
                reached.stream_time_ms = reached.stream_time_ms.max(source.queue.taken_time_ms());
                source_offsets.extend(source.queue.next_offset().map(|offset| (index, offset)));
            }
            times.push((index, reached));
        }
        Ok(PreparedCommit { changes, times, source_offsets, topology: self.topology.clone() })
    }

    /// Applies a prepared commit; `end_offsets` are the offsets after the acknowledged changelog records, by store.
    /// Lets go of what the stores hold in memory beyond `overlay_limit_bytes`.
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
        self.shed(overlay_limit_bytes);
        self.needs_commit = false;
        self.committed_records = self.nodes.metrics.processed_records;
        self.nodes.commit_requested = false;
        self.nodes.failed_records.note_commit();
        self.nodes.metrics.commits += 1;
        Ok(())
    }

    /// Lets go of committed values that the stores hold in memory beyond `overlay_limit_bytes`.
    pub(crate) fn shed(&mut self, overlay_limit_bytes: usize) {
        let stores = &mut self.nodes.stores;
        let size_bytes = stores.size_bytes();
        if size_bytes > overlay_limit_bytes {
            let kept = overlay_limit_bytes as f64 / size_bytes as f64;
            stores.iter_mut().for_each(|(_, store)| store.shed((store.size_bytes() as f64 * kept) as usize));
        }
    }

    /// Returns the records for topics that were collected since the last call.
    pub(crate) fn take_output(&mut self) -> Vec<OutgoingRecord> {
        std::mem::take(&mut self.nodes.output)
    }

    /// Returns topic, offset to commit and how far time has come before it, for each source; the partition is the task's.
    pub(crate) fn offsets(&self) -> impl Iterator<Item = (&str, i64, i64)> {
        let offset = |source: &SourceQueue| source.queue.next_offset();
        self.queues
            .iter()
            .filter_map(move |source| Some((&*source.topic, offset(source)?, source.queue.taken_time_ms())))
    }

    /// Says how far time had come in one of the topics, milliseconds, when the task ran before.
    pub(crate) fn resume(&mut self, topic: &str, time_ms: i64) {
        let sources = self.queues.iter_mut().filter(|source| *source.topic == *topic);
        sources.for_each(|source| source.queue.resume(time_ms));
        self.nodes.resume(time_ms);
    }

    /// Has the next commit include this task even if nothing happens before.
    pub(crate) fn require_commit(&mut self) {
        self.needs_commit = true;
    }

    /// Says whether anything happened since the last commit.
    pub(crate) fn needs_commit(&self) -> bool {
        self.needs_commit
    }

    /// Says whether user code asked for a commit.
    pub(crate) fn wants_commit(&self) -> bool {
        self.nodes.commit_requested
    }

    /// Returns the estimated bytes of state that are held above the backends.
    pub(crate) fn overlay_bytes(&self) -> usize {
        self.nodes.stores.size_bytes()
    }

    /// Has the task process its records one by one when it begins again after a failure.
    pub(crate) fn note_failure(&mut self) {
        self.nodes.failed_records.extend(RECORDS_AFTER_FAILURE);
    }

    /// Returns how many records the task still has to process one by one, those included that are not committed.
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

    /// Returns how many records each node was given, as it goes on.
    pub(crate) fn node_counts(&self) -> &Arc<NodeCounts> {
        &self.nodes.counts
    }

    /// Lets other threads read the task's committed state.
    pub(crate) fn publish(&self, published: &PublishedState) {
        self.state.publish(published);
    }

    /// Takes the task's state out of sight of other threads.
    pub(crate) fn withdraw(&self, published: &PublishedState) {
        self.state.withdraw(published);
    }

    /// See [`TaskState::note_current`].
    pub(crate) fn note_current(&self) {
        self.state.note_current();
    }

    /// Makes what is committed durable and writes down how far it has come.
    ///
    /// # Errors
    /// [`TaskError::State`].
    pub(crate) fn save(&self) -> Result<(), TaskError> {
        self.state.save_position().map_err(|source| TaskError::State { task: self.id, source })
    }

    /// Takes the task's state out of sight and makes what is committed durable.
    ///
    /// # Errors
    /// [`TaskError::State`] if the state cannot be written.
    pub(crate) fn close(mut self, published: &PublishedState) -> Result<(), TaskError> {
        self.nodes.close();
        self.state.withdraw(published);
        self.save()
    }

    /// Drops what is not committed and returns the state, out of sight.
    pub(crate) fn into_committed(self, published: &PublishedState) -> TaskState {
        self.state.withdraw(published);
        self.state
    }

    /// Takes the task's state out of sight and drops what is not committed.
    pub(crate) fn discard(self, published: &PublishedState) {
        self.state.withdraw(published);
    }

    /// Begins what the events of operators belong to, those of user code included.
    fn span(&self) -> tracing::span::EnteredSpan {
        tracing::info_span!("task", id = %self.id).entered()
    }

    /// Returns the queue to serve and the last timestamp up to which no other queue would be served first. Equal
    /// timestamps go in the order of the queues.
    fn choose_queue(&self, horizon: i64) -> Option<(usize, i64)> {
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
