//! The trait of processor nodes, which receive and forward runs (batches of consecutive records), and their
//! context.
//!
//! Operators implement the typed [`Operator`]; [`erased`] puts it behind the untyped [`RunProcessor`] that tasks drive.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::TopicPartition;

use super::TaskStores;
use super::drop_log::DropLog;
use super::error::message_of;
use super::failed_records::FailedRecords;
use super::output::OutgoingRecord;
use super::punctuation::{PunctuationId, PunctuationType, Punctuations};
use super::run::ErasedRun;
use super::stream_time::StreamTimeAdvances;
use super::task_metrics::TaskMetrics;
use super::{ProcessError, TaskError};
use crate::drop_reason::DropReason;
use crate::record::{Data, Record};
use crate::task_id::TaskId;

/// The stream time and wall-clock time of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TaskTime {
    /// The greatest timestamp of the records processed so far, milliseconds; -1 before the first.
    pub(crate) stream_ms: i64,
    /// The number of the current run, or of the next one between two runs.
    pub(crate) run: u64,
    /// The wall-clock time, in milliseconds since the Unix epoch.
    pub(crate) wall_ms: i64,
    /// Whether the task had no unprocessed input when the wall-clock punctuations last fired.
    pub(crate) is_caught_up: bool,
}

/// The names and edges of the nodes around an operator. Nodes are identified by their index in the topology.
pub(crate) trait NodeGraph {
    fn node_name(&self, node: usize) -> &str;
    /// Returns the position of the child called `name` among the children of `node`.
    fn child_position(&self, node: usize, name: &str) -> Option<usize>;
}

/// The parts of a task that an operator can access while it processes a run.
pub(crate) struct OperatorContext<'a> {
    /// The task's stores.
    pub(crate) stores: &'a mut TaskStores,
    /// The records to produce.
    pub(crate) output: &'a mut Vec<OutgoingRecord>,
    /// The task's counts.
    pub(crate) metrics: &'a mut TaskMetrics,
    /// Counts and logs dropped records.
    pub(crate) drops: &'a mut DropLog,
    /// The task.
    pub(crate) task: TaskId,
    /// The current times.
    pub(crate) time: TaskTime,
    /// The source topic of the run; `None` during a flush or punctuation.
    pub(crate) topic: Option<&'a Arc<str>>,
    /// The source partition of the run. It is that of the task, unless the task runs in epochs.
    pub(crate) partition: i32,
    /// The partitions that had unprocessed input when the wall-clock punctuations last fired.
    pub(crate) lagging: &'a Arc<[TopicPartition]>,
    /// Whether user code requested a commit.
    pub(crate) commit_requested: &'a mut bool,
    pub(crate) progress: &'a StreamTimeAdvances,
    pub(crate) punctuations: &'a mut Punctuations,
    pub(crate) graph: &'a dyn NodeGraph,
    pub(crate) node: usize,
    pub(crate) failed_records: &'a mut FailedRecords,
    /// Runs for the node's children, in order.
    pub(crate) forwarded: Vec<Forwarded>,
}

/// A run on its way to all children of a node, or to one by its position among them.
pub(crate) struct Forwarded {
    pub(crate) run: ErasedRun,
    pub(crate) child: Option<usize>,
    /// For a delayed record, the position at which it arrived.
    pub(crate) position: Option<InputPosition>,
}

/// The progress of a task as one record sees it.
pub(crate) struct InputPosition {
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) stream_ms: i64,
    pub(crate) run: u64,
}

impl OperatorContext<'_> {
    /// Returns the stream time as of the source record with this offset, or the current one for -1.
    pub(crate) fn stream_time_at(&self, offset: i64) -> i64 {
        if offset < 0 { self.time.stream_ms } else { self.progress.at(offset) }
    }

    /// Drops the records of `run` that `is_dropped` selects.
    pub(crate) fn drop_records<K, V>(
        &mut self,
        run: &mut Vec<Record<K, V>>,
        reason: &DropReason,
        is_dropped: impl Fn(&Record<K, V>) -> bool,
    ) {
        for record in run.extract_if(.., |record| is_dropped(record)) {
            self.drops.add(self.metrics, reason.clone(), record.offset());
        }
    }

    /// Counts and logs the records that a store rejected, given by offset.
    pub(crate) fn report_drops(&mut self, dropped: Vec<(i64, DropReason)>) {
        dropped.into_iter().for_each(|(offset, reason)| self.drops.add(self.metrics, reason, offset));
    }

    /// Forwards a run to every child.
    pub(crate) fn forward<K: Data, V: Data>(&mut self, run: Vec<Record<K, V>>) {
        if !run.is_empty() {
            self.forwarded.push(Forwarded { run: ErasedRun::new(run), child: None, position: None });
        }
    }

    /// Forwards a run to one child, by its position in the order in which the children were added.
    pub(crate) fn forward_to<K: Data, V: Data>(&mut self, child: usize, run: Vec<Record<K, V>>) {
        if !run.is_empty() {
            self.forwarded.push(Forwarded { run: ErasedRun::new(run), child: Some(child), position: None });
        }
    }

    /// Returns the position of the record with this offset, for [`forward_delayed`](Self::forward_delayed).
    pub(crate) fn position_of(&self, offset: i64) -> InputPosition {
        InputPosition {
            topic: self.topic.cloned(),
            stream_ms: self.stream_time_at(offset),
            run: self.time.run,
        }
    }

    /// Forwards a record to every child, as if the task were still at `position`.
    pub(crate) fn forward_delayed<K: Data, V: Data>(
        &mut self,
        record: Record<K, V>,
        position: InputPosition,
    ) {
        self.forwarded.push(Forwarded {
            run: ErasedRun::new(vec![record]),
            child: None,
            position: Some(position),
        });
    }

    /// Returns the position of the child with this name.
    pub(crate) fn child(&self, name: &str) -> Option<usize> {
        self.graph.child_position(self.node, name)
    }

    /// Skips a source record that the operator cannot process.
    ///
    /// # Errors
    /// Returns `error` if the handler chooses to fail, or if the task must first restart in one-by-one mode.
    pub(crate) fn skip(&mut self, offset: i64, error: ProcessError) -> Result<(), ProcessError> {
        self.skip_in(self.topic, offset, error)
    }

    /// As [`skip`](Self::skip), for a record of another topic than that of the current run.
    pub(crate) fn skip_in(
        &mut self,
        topic: Option<&Arc<str>>,
        offset: i64,
        error: ProcessError,
    ) -> Result<(), ProcessError> {
        let node = self.graph.node_name(self.node).to_owned();
        let error = TaskError::Process { task: self.task, node, source: error };
        self.failed_records.skip(topic, offset, error).map_err(|error| match error {
            TaskError::Process { source, .. } => source,
            other => ProcessError::user(other),
        })
    }

    /// Calls `process` for one of several records that the operator holds. Returns `None` if it fails and is
    /// skipped, so that the other records are not lost.
    ///
    /// # Errors
    /// As [`skip`](Self::skip).
    pub(crate) fn attempt<T>(
        &mut self,
        offset: i64,
        process: impl FnOnce(&mut Self) -> Result<Option<T>, ProcessError>,
    ) -> Result<Option<T>, ProcessError> {
        if !self.failed_records.is_one_by_one() {
            return process(self);
        }
        let error = match catch_unwind(AssertUnwindSafe(|| process(self))) {
            Ok(Ok(result)) => return Ok(result),
            Ok(Err(error)) => error,
            Err(panic) => ProcessError::user(format!("user code panicked: {}", message_of(panic.as_ref()))),
        };
        self.skip(offset, error).map(|()| None)
    }

    /// Schedules a punctuation for this node.
    pub(crate) fn schedule(&mut self, interval: Duration, kind: PunctuationType) -> PunctuationId {
        self.punctuations.schedule(self.node, interval, kind, self.time)
    }

    /// Cancels a punctuation.
    pub(crate) fn cancel(&mut self, punctuation: PunctuationId) {
        self.punctuations.cancel(punctuation);
    }
}

/// A typed processor. Processing a run must have the same effects as processing its records one by one.
pub(crate) trait Operator: Send + 'static {
    /// The input key type.
    type InKey: Data;
    /// The input value type.
    type InValue: Data;

    /// Whether it forwards records later than it receives them, with [`OperatorContext::forward_delayed`]. The task then
    /// calls [`flush`](Self::flush) whenever the delay could change a result.
    const DELAYS_RECORDS: bool = false;

    /// Called once before all other methods, after the task's state is restored.
    fn init(&mut self, _context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Processes a run that is not empty.
    fn process(
        &mut self,
        run: Vec<Record<Self::InKey, Self::InValue>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError>;

    /// Forwards buffered records. Called before every commit, parents first.
    fn flush(&mut self, _context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Handles a punctuation. `timestamp` is the current stream or wall-clock time, in milliseconds.
    fn punctuate(
        &mut self,
        _punctuation: PunctuationId,
        _timestamp: i64,
        _context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Returns whether it has effects of its input left that only a punctuation emits. An epoch does not end before.
    fn has_unfinished_work(&self) -> bool {
        false
    }

    /// Called once, after everything else, unless the task failed.
    fn close(&mut self) {}
}

/// The type-erased form of an [`Operator`].
pub(crate) trait RunProcessor: Send {
    /// See [`Operator::DELAYS_RECORDS`].
    fn delays_records(&self) -> bool;
    /// See [`Operator::init`].
    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError>;
    /// See [`Operator::process`].
    fn process(&mut self, run: ErasedRun, context: &mut OperatorContext<'_>) -> Result<(), ProcessError>;
    /// See [`Operator::flush`].
    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError>;
    /// See [`Operator::punctuate`].
    fn punctuate(
        &mut self,
        punctuation: PunctuationId,
        timestamp: i64,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError>;
    /// See [`Operator::has_unfinished_work`].
    fn has_unfinished_work(&self) -> bool;
    /// See [`Operator::close`].
    fn close(&mut self);
}

struct ErasedOperator<O> {
    operator: O,
}

impl<O: Operator> RunProcessor for ErasedOperator<O> {
    fn delays_records(&self) -> bool {
        O::DELAYS_RECORDS
    }

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.operator.init(context)
    }

    fn process(&mut self, run: ErasedRun, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.operator.process(run.downcast(), context)
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.operator.flush(context)
    }

    fn punctuate(
        &mut self,
        punctuation: PunctuationId,
        timestamp: i64,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        self.operator.punctuate(punctuation, timestamp, context)
    }

    fn has_unfinished_work(&self) -> bool {
        self.operator.has_unfinished_work()
    }

    fn close(&mut self) {
        self.operator.close();
    }
}

/// Erases the types of an operator.
pub(crate) fn erased<O: Operator>(operator: O) -> Box<dyn RunProcessor> {
    Box::new(ErasedOperator { operator })
}
