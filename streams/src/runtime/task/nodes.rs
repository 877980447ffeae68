//! Passes runs (batches of consecutive records) through the processor nodes of a task, depth first.
//!
//! A node normally processes a whole run in one call. If a record can reach the same store or topic by two
//! paths below the node, the run is split into single records, so that the result equals record-at-a-time
//! processing. `failed_records` can force single records at every node, and `delayed` releases delayed records.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

mod delayed;

use delayed::RunEnds;
use tidemill_client::TopicPartition;

use super::delays::Delay;
use crate::operator::TaskStores;
use crate::operator::drop_log::DropLog;
use crate::operator::error::message_of;
use crate::operator::failed_records::FailedRecords;
use crate::operator::interface::{Forwarded, OperatorContext, RunProcessor, TaskTime};
use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::TakenRun;
use crate::operator::punctuation::{PunctuationType, Punctuations, Schedule};
use crate::operator::run::ErasedRun;
use crate::operator::stream_time::StreamTimeAdvances;
use crate::operator::task_metrics::TaskMetrics;
use crate::operator::{ProcessError, TaskError};
use crate::runtime::metrics::node_counts::NodeCounts;
use crate::task_id::TaskId;
use crate::topology::{NodeRole, NodeSetup, SubTopology, Topology};

/// The processor instances of one task, with their stores, output and punctuations.
pub(super) struct Nodes {
    id: TaskId,
    topology: Topology,
    /// Indexed like the topology's nodes; `None` for sources and for other sub-topologies.
    processors: Vec<Option<Box<dyn RunProcessor>>>,
    pub(crate) stores: TaskStores,
    pub(crate) output: Vec<OutgoingRecord>,
    pub(crate) metrics: TaskMetrics,
    pub(crate) drops: DropLog,
    pub(crate) counts: Arc<NodeCounts>,
    pub(crate) failed_records: FailedRecords,
    punctuations: Punctuations,
    pub(crate) commit_requested: bool,
    time: TaskTime,
    /// How the current run moved the stream time.
    progress: StreamTimeAdvances,
    /// The node whose code runs, for errors.
    current_node: usize,
    /// The topic that the current run comes from.
    topic: Option<Arc<str>>,
    /// The partition that the current or the last run comes from.
    partition: i32,
    /// The partitions that had unprocessed input when the wall-clock punctuations last fired.
    lagging: Arc<[TopicPartition]>,
    delays: Vec<Delay>,
    /// See [`Delay::precedes`].
    releasing: Option<usize>,
    run_ends: RunEnds,
}

impl Nodes {
    /// Creates the processors of a task.
    pub(crate) fn new(topology: &Topology, id: TaskId, setup: &NodeSetup<'_>, stores: TaskStores) -> Self {
        let mut processors: Vec<Option<Box<dyn RunProcessor>>> =
            topology.nodes().iter().map(|_| None).collect();
        let part = &topology.sub_topologies()[id.sub_topology];
        for position in &part.nodes {
            processors[*position] = match &topology.nodes()[*position].role {
                NodeRole::Source { .. } => None,
                NodeRole::Processor { processor, .. } | NodeRole::Sink { processor, .. } => {
                    Some(processor(setup))
                }
            };
        }
        let mut delaying = part.nodes.clone();
        delaying
            .retain(|node| processors[*node].as_ref().is_some_and(|processor| processor.delays_records()));
        Self {
            id,
            delays: Delay::plan(topology, part, &delaying),
            releasing: None,
            run_ends: RunEnds::default(),
            processors,
            stores,
            output: Vec::new(),
            metrics: TaskMetrics::default(),
            drops: DropLog::new(id.partition, topology.drop_listener().cloned()),
            counts: Arc::new(NodeCounts::new(topology.nodes().len())),
            failed_records: FailedRecords::default(),
            punctuations: Punctuations::default(),
            commit_requested: false,
            time: TaskTime { stream_ms: -1, run: 0, wall_ms: 0, is_caught_up: true },
            progress: StreamTimeAdvances::since(-1),
            current_node: 0,
            topic: None,
            partition: id.partition,
            lagging: Arc::default(),
            topology: topology.clone(),
        }
    }

    pub(crate) fn set_lagging(&mut self, partitions: Arc<[TopicPartition]>) {
        self.time.is_caught_up = partitions.is_empty();
        self.lagging = partitions;
    }

    /// See [`Operator::has_unfinished_work`](crate::operator::interface::Operator::has_unfinished_work).
    pub(super) fn has_unfinished_work(&self) -> bool {
        self.processors.iter().flatten().any(|processor| processor.has_unfinished_work())
    }

    /// Sets the wall-clock time.
    pub(super) fn set_wall_clock(&mut self, wall_ms: i64) {
        self.time.wall_ms = wall_ms;
        self.drops.wall_ms = wall_ms;
    }

    /// Restores the stream time that the task had reached before.
    pub(crate) fn resume(&mut self, stream_time_ms: i64) {
        self.time.stream_ms = self.time.stream_ms.max(stream_time_ms);
    }

    /// Returns the greatest timestamp that was processed.
    pub(crate) fn stream_time_ms(&self) -> i64 {
        self.time.stream_ms
    }

    /// Returns the stream time at which a run must end, because a punctuation is due.
    pub(super) fn next_punctuation_ms(&self) -> Option<i64> {
        self.punctuations.next_due_ms(PunctuationType::StreamTime)
    }

    /// Returns the wall-clock time of the next punctuation, in milliseconds.
    pub(crate) fn next_wall_clock_ms(&self) -> Option<i64> {
        self.punctuations.next_due_ms(PunctuationType::WallClockTime)
    }

    /// Calls [`Operator::init`](crate::operator::interface::Operator::init) of every node.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn init(&mut self) -> Result<(), TaskError> {
        self.guarded(|nodes| nodes.each(|processor, context| processor.init(context)))
    }

    /// Processes a run that `source` read from `partition`.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn process(
        &mut self,
        source: usize,
        partition: &TopicPartition,
        taken: TakenRun,
    ) -> Result<(), TaskError> {
        self.time.stream_ms = taken.progress.last_ms();
        self.progress = taken.progress;
        self.topic = Some(Arc::clone(&partition.topic));
        self.partition = partition.partition;
        self.drops.partition = Some(partition.partition);
        self.drops.topic.clone_from(&self.topic);
        self.counts.add(source, taken.run.len());
        self.guarded(|nodes| nodes.forward(source, taken.run))?;
        self.topic = None;
        self.drops.topic = None;
        Ok(())
    }

    /// Makes every node forward its buffered records.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn flush(&mut self) -> Result<(), TaskError> {
        self.guarded(|nodes| nodes.each(|processor, context| processor.flush(context)))
    }

    /// Fires the due punctuations of `kind`, and returns whether there were any.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(crate) fn punctuate(&mut self, kind: PunctuationType) -> Result<bool, TaskError> {
        let now_ms = match kind {
            // Before the first record there is no stream time.
            PunctuationType::StreamTime if self.time.stream_ms < 0 => return Ok(false),
            PunctuationType::StreamTime => self.time.stream_ms,
            PunctuationType::WallClockTime => self.time.wall_ms,
        };
        let mut any = false;
        while let Some(due) = self.punctuations.most_overdue(kind, now_ms) {
            any = true;
            self.guarded(|nodes| {
                nodes.release_before_punctuation(due.node)?;
                // A released record may have cancelled it, or scheduled one that comes first.
                if nodes.punctuations.most_overdue(kind, now_ms) == Some(due) {
                    nodes.fire(due, now_ms)?;
                }
                Ok(())
            })?;
        }
        if any && self.has_missed_punctuations() {
            self.release_all()?;
        }
        Ok(any)
    }

    fn fire(&mut self, due: Schedule, now_ms: i64) -> Result<(), TaskError> {
        self.punctuations.advance(due, now_ms);
        self.metrics.punctuations += 1;
        let is_isolated = self.failed_records.is_one_by_one();
        self.call(due.node, is_isolated, |processor, context| processor.punctuate(due.id, now_ms, context))
    }

    /// Calls [`Operator::close`](crate::operator::interface::Operator::close) of every node, logging any
    /// panic.
    pub(crate) fn close(&mut self) {
        for processor in self.processors.iter_mut().flatten() {
            if catch_unwind(AssertUnwindSafe(|| processor.close())).is_err() {
                tracing::error!(task = %self.id, "a processor panicked while closing");
            }
        }
    }

    fn sub_topology(&self) -> &SubTopology {
        &self.topology.sub_topologies()[self.id.sub_topology]
    }

    fn each<C>(&mut self, call: C) -> Result<(), TaskError>
    where
        C: Fn(&mut dyn RunProcessor, &mut OperatorContext<'_>) -> Result<(), ProcessError>,
    {
        let topology = self.topology.clone();
        let nodes = &topology.sub_topologies()[self.id.sub_topology].nodes;
        nodes.iter().try_for_each(|node| {
            // This node's output is unrelated to the source record that the previous node flushed.
            self.failed_records.forget_source();
            self.release_before(*node)?;
            self.call(*node, false, &call)
        })
    }

    fn drive(&mut self, node: usize, run: ErasedRun) -> Result<(), TaskError> {
        let is_isolated = self.failed_records.is_one_by_one();
        if run.len() > 1 && (is_isolated || self.sub_topology().one_by_one.contains(&node)) {
            return run.split().into_iter().try_for_each(|record| self.drive(node, record));
        }
        self.release_before(node)?;
        if is_isolated {
            self.failed_records.note_source(run.offset());
        }
        self.counts.add(node, run.len());
        self.call(node, is_isolated, |processor, context| processor.process(run, context))
    }

    /// Calls a node's processor and passes its output downstream. With `is_isolated` the input is a single
    /// record, which the exception handler may skip on failure.
    fn call<C>(&mut self, node: usize, is_isolated: bool, call: C) -> Result<(), TaskError>
    where
        C: FnOnce(&mut dyn RunProcessor, &mut OperatorContext<'_>) -> Result<(), ProcessError>,
    {
        let Some(processor) = self.processors[node].as_deref_mut() else {
            return Ok(());
        };
        self.current_node = node;
        let mut context = OperatorContext {
            stores: &mut self.stores,
            output: &mut self.output,
            metrics: &mut self.metrics,
            drops: &mut self.drops,
            task: self.id,
            time: self.time,
            topic: self.topic.as_ref(),
            partition: self.partition,
            lagging: &self.lagging,
            commit_requested: &mut self.commit_requested,
            progress: &self.progress,
            punctuations: &mut self.punctuations,
            graph: &self.topology,
            node,
            failed_records: &mut self.failed_records,
            forwarded: Vec::new(),
        };
        let called = if is_isolated {
            catch_unwind(AssertUnwindSafe(|| call(processor, &mut context)))
        } else {
            Ok(call(processor, &mut context))
        };
        if let Err(error) = outcome_of(called, self.id, &self.topology.nodes()[node].name) {
            let topic = self.topic.as_ref();
            return if is_isolated { self.failed_records.skip_current(topic, error) } else { Err(error) };
        }
        for Forwarded { run, child, position } in context.forwarded {
            match (position, child) {
                (Some(position), _) => self.forward_delayed(node, run, position)?,
                (None, None) => self.forward(node, run)?,
                (None, Some(child)) => {
                    let child = self.topology.nodes()[node].children[child];
                    self.drive(child, run)?;
                }
            }
        }
        Ok(())
    }

    fn forward(&mut self, node: usize, run: ErasedRun) -> Result<(), TaskError> {
        if run.len() > 1 && self.sub_topology().one_by_one.contains(&node) {
            return run.split().into_iter().try_for_each(|record| self.forward(node, record));
        }
        let topology = self.topology.clone();
        let Some((last, others)) = topology.nodes()[node].children.split_last() else {
            return Ok(());
        };
        for child in others {
            self.drive(*child, run.copy())?;
        }
        self.drive(*last, run)
    }

    fn guarded<F>(&mut self, call: F) -> Result<(), TaskError>
    where
        F: FnOnce(&mut Self) -> Result<(), TaskError>,
    {
        self.failed_records.forget_source();
        // After a panic only the task id and node name are used.
        match catch_unwind(AssertUnwindSafe(|| call(self))) {
            Ok(outcome) => outcome,
            Err(panic) => Err(self.panicked(self.current_node, panic.as_ref())),
        }
    }

    /// Creates the error of user code that panicked in `node`.
    pub(crate) fn panicked(&self, node: usize, panic: &(dyn Any + Send)) -> TaskError {
        let node = self.topology.nodes()[node].name.clone();
        TaskError::Panicked { task: self.id, node, message: message_of(panic) }
    }

    /// Ends a run of `length` records, and fires the stream-time punctuations that are due.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(super) fn end_run(&mut self, length: usize) -> Result<(), TaskError> {
        if self.failed_records.is_one_by_one() {
            self.commit_requested |= self.failed_records.note_processed(length);
        }
        self.punctuate(PunctuationType::StreamTime)?;
        if self.has_delays() { self.note_run_end() } else { Ok(()) }
    }

    /// See [`FailedRecords::report`].
    pub(super) fn report_failed_records(&mut self) {
        self.failed_records.report(self.id, &mut self.drops, &mut self.metrics, &mut self.output);
    }
}

/// Converts an error or panic of a node into a [`TaskError`].
fn outcome_of(
    called: thread::Result<Result<(), ProcessError>>,
    task: TaskId,
    node: &str,
) -> Result<(), TaskError> {
    match called {
        Ok(Ok(())) => Ok(()),
        Ok(Err(source)) => Err(TaskError::Process { task, node: node.to_owned(), source }),
        Err(panic) => {
            Err(TaskError::Panicked { task, node: node.to_owned(), message: message_of(panic.as_ref()) })
        }
    }
}
