//! The trait of operators, and the environment of their calls.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::TopicPartition;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::ProcessError;

use super::changes::Change;
use super::failures::Failure;
use super::state::OperatorState;
use crate::plan::Deadline;

pub(super) type Outcome<T = ()> = Result<T, ProcessError>;

/// The output of an operator.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    Changes(Arc<Vec<Change>>),
    /// No later change comes from a source row with an earlier event time.
    Watermark(i64),
}

/// A reason why a row is missing from a view, has a null, or is delayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReportKind {
    /// An expression failed, and was set to null.
    Failed,
    /// The event time was before the watermark.
    Late,
    /// The event time is older than the TTL.
    Expired,
    /// The event time is from the future. The message is the same for all such rows.
    Future,
}

/// Counts and logs a report with its message.
pub(crate) type Reporter = Arc<dyn Fn(ReportKind, String) + Send + Sync>;

/// The environment of one call of an operator.
pub(crate) struct StepContext<'a> {
    pub(super) state: OperatorState<'a>,
    /// The changes that this call emits, in order.
    pub(super) output: Vec<Change>,
    /// The expressions that have failed in this call.
    pub(super) failures: Vec<Failure>,
    pub(super) partition: i32,
    /// The source partition of the changes that come directly from a scan.
    pub(super) input_partition: i32,
    pub(super) now_ms: i64,
    /// Whether the task has processed all records of its topics. Known only in [`Operator::wake`].
    pub(super) is_caught_up: bool,
    /// The partitions because of which it has not.
    pub(super) lagging_partitions: &'a [TopicPartition],
    /// The watermark of each input.
    pub(super) input_watermarks: &'a [i64],
    /// The lowest watermark of the inputs. An operator may change it.
    pub(super) watermark: i64,
    /// Set to have [`Operator::wake`] called once, after this time.
    pub(super) wake_after: Option<Duration>,
}

impl StepContext<'_> {
    pub(super) fn emit(&mut self, row: Row, weight: i64) {
        self.output.push(Change { row, weight });
    }
}

/// An operator in one task. Anything that it needs after a restart must be in its state.
pub(crate) trait Operator: Send {
    /// Called before anything else, whenever the task starts.
    fn start(&mut self, _step: &mut StepContext<'_>) -> Outcome {
        Ok(())
    }

    /// Processes changes of input number `port`.
    fn process(&mut self, port: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome;

    /// Called when a requested time has passed.
    fn wake(&mut self, _step: &mut StepContext<'_>) -> Outcome {
        Ok(())
    }

    /// Called when the watermark of the inputs has advanced.
    fn advance(&mut self, _step: &mut StepContext<'_>) -> Outcome {
        Ok(())
    }

    /// Emits the output that was held back.
    fn release(&mut self, _step: &mut StepContext<'_>) {}

    /// Returns whether [`Self::prepare_commit`] must be called.
    fn prepares_commits(&self) -> bool {
        self.has_backlog()
    }

    /// Called before each commit.
    fn prepare_commit(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.release(step);
        Ok(())
    }

    /// Returns whether output is outstanding, which the watermark must not overtake.
    fn has_backlog(&self) -> bool {
        false
    }

    /// Returns whether some of that output is emitted only by later calls of [`Self::wake`].
    fn has_unfinished_work(&self) -> bool {
        false
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// Returns whether [`Self::wake`] is called when the task starts.
    fn needs_wake_up(&self) -> bool {
        self.is_stateful()
    }

    /// Returns whether entries of the state have deadlines.
    fn has_deadlines(&self) -> bool {
        false
    }
}

/// Returns a `TIMESTAMP` or `BIGINT` as milliseconds.
pub(super) fn time_ms(value: &Value) -> Option<i64> {
    if let Value::Timestamp(time) | Value::Bigint(time) = value { Some(*time) } else { None }
}

/// Returns the last watermark at which a row is still needed.
pub(super) fn needed_until(deadline: Option<Deadline>, row: &[Value]) -> Option<i64> {
    deadline.and_then(|deadline| Some(time_ms(&row[deadline.column])?.saturating_sub(deadline.offset_ms)))
}
