//! Joins each row of a stream once, with the rows that a table has at that time. A later change of the table emits nothing.
//!
//! The inputs are read independently, so the table can lag behind, most of all when the view is new. Rule: a stream row is
//! joined only when the table has been read up to the wall-clock time at which the row arrived. It then sees every change
//! that was committed before it was written. The table's scan reports that time as its watermark, through [`ReadProgress`].
//!
//! The stream rows wait in a queue. Each keeps the watermark that the stream had before it, so the watermark of the output
//! is that of the first waiting row, and never overtakes one.
//!
//! ```text
//! entry         key                    count          values
//! table row     1 | join key | row     multiplicity   none
//! waiting row   2 | sequence number    weight         arrival time, watermark of the stream, row
//! ```

use std::ops::Range;
use std::time::Duration;

use datafusion::common::Result;
use tidemill_sql_core::value::{Row, Value, memory_bytes};

use super::changes::Change;
use super::evaluator::{Evaluator, ExpressionCompiler};
use super::interface::{Operator, Outcome, StepContext};
use super::state::{PrefixCursor, StateEntry, check_loaded, corrupt, row_in};
use super::time::CHECK_INTERVAL;
use crate::encoding::{self, Reader};
use crate::plan::{self, JoinKind, Side};

const TABLE_ROWS: u8 = 1;
const WAITING_ROWS: &[u8] = &[2];
/// The size of the rows that one call may join. The last row may exceed it.
const BUDGET_BYTES: usize = 8 << 20;

/// Passes on the upserts of a table, and makes its watermark a time up to which the task has read them.
#[derive(Clone, Default)]
pub(super) struct ReadProgress {
    previous_check_ms: Option<i64>,
}

impl Operator for ReadProgress {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        step.output.extend_from_slice(changes);
        Ok(())
    }

    /// The consumer learns of a record with some delay, so a check vouches only for the time of the previous one.
    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        step.wake_after = Some(CHECK_INTERVAL);
        if let Some(previous_ms) = self.previous_check_ms.replace(step.now_ms).filter(|_| step.is_caught_up) {
            step.watermark = previous_ms;
        }
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }

    fn needs_wake_up(&self) -> bool {
        true
    }
}

#[derive(Clone)]
pub(super) struct TemporalJoin {
    plan: plan::Join,
    /// The non-equi condition, over the stream's columns followed by the table's.
    condition: Option<Evaluator>,
    table_width: usize,
    /// The sequence numbers of the waiting rows.
    waiting: Range<i64>,
}

struct WaitingRow {
    change: Change,
    arrival_ms: i64,
    stream_watermark: i64,
}

impl WaitingRow {
    fn key(sequence_number: i64) -> Vec<u8> {
        let mut key = WAITING_ROWS.to_vec();
        encoding::write_integer(sequence_number.into(), &mut key);
        key
    }

    fn into_entry(self) -> StateEntry {
        let values = vec![
            Value::Bigint(self.arrival_ms),
            Value::Bigint(self.stream_watermark),
            Value::Struct(self.change.row),
        ];
        StateEntry { count: self.change.weight, needed_until: None, values }
    }

    /// Returns `None` if the entry is corrupt.
    fn from_entry(entry: &StateEntry) -> Option<Self> {
        let [Value::Bigint(arrival_ms), Value::Bigint(watermark), Value::Struct(row)] = &entry.values[..]
        else {
            return None;
        };
        let change = Change { row: row.clone(), weight: entry.count };
        Some(Self { change, arrival_ms: *arrival_ms, stream_watermark: *watermark })
    }
}

impl TemporalJoin {
    pub(super) fn new(
        plan: &plan::Join,
        table_width: usize,
        compiler: &ExpressionCompiler<'_>,
    ) -> Result<Self> {
        let condition =
            plan.condition.as_ref().map(|condition| compiler.evaluator(std::slice::from_ref(condition)));
        Ok(Self { plan: plan.clone(), condition: condition.transpose()?, table_width, waiting: 0..0 })
    }

    /// Returns the key prefix of the table rows with the join key of a row; `None` if a NULL in it matches nothing.
    fn key_prefix(&self, side: Side, row: &[Value]) -> Option<Vec<u8>> {
        let mut prefix = vec![TABLE_ROWS];
        for key in &self.plan.keys {
            let value = &row[key.columns[side.index()]];
            if value.is_null() && !key.matches_null {
                return None;
            }
            encoding::write(value, &mut prefix);
        }
        Some(prefix)
    }

    /// Emits the result of one stream row, and returns the size of the rows that it has built.
    fn join(&self, change: &Change, step: &mut StepContext<'_>) -> Outcome<usize> {
        let mut pairs = Vec::new();
        let mut bytes = memory_bytes(&change.row);
        if let Some(prefix) = self.key_prefix(Side::Left, &change.row) {
            step.state.scan(PrefixCursor::new(&prefix), |key, entry| {
                let row: Row = change.row.iter().cloned().chain(row_in(&key, prefix.len())?).collect();
                bytes += memory_bytes(&row);
                pairs.push(Change { row, weight: change.weight.saturating_mul(entry.count) });
                check_loaded(bytes, "a temporal join").map(|()| true)
            })?;
        }
        if let Some(condition) = self.condition.as_ref().filter(|_| !pairs.is_empty()) {
            let rows: Vec<&[Value]> = pairs.iter().map(|pair| &*pair.row).collect();
            let mut are_matches =
                condition.holds(&rows, &mut |_, failure| step.failures.push(failure)).into_iter();
            pairs.retain(|_| are_matches.next() == Some(true));
        }
        if pairs.is_empty() && self.plan.kind == JoinKind::Left {
            let padding = std::iter::repeat_n(Value::Null, self.table_width);
            step.emit(change.row.iter().cloned().chain(padding).collect(), change.weight);
        }
        step.output.append(&mut pairs);
        Ok(bytes)
    }

    /// Joins the waiting rows that the table has caught up with, and sets the watermark of the output. Every call ends here.
    fn join_waiting(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let read_until_ms = step.input_watermarks[Side::Right.index()];
        let mut bytes = 0;
        while !self.waiting.is_empty() {
            let key = WaitingRow::key(self.waiting.start);
            let first =
                step.state.get(&key)?.as_ref().and_then(WaitingRow::from_entry).ok_or_else(corrupt)?;
            let is_due = first.arrival_ms < read_until_ms;
            if !is_due || bytes >= BUDGET_BYTES {
                step.watermark = first.stream_watermark;
                step.wake_after = is_due.then_some(Duration::ZERO);
                return Ok(());
            }
            bytes += self.join(&first.change, step)?;
            step.state.delete(&key)?;
            self.waiting.start += 1;
        }
        step.watermark = step.input_watermarks[Side::Left.index()];
        Ok(())
    }
}

impl Operator for TemporalJoin {
    /// Recovers the bounds of the queue from the state.
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        step.state.scan(PrefixCursor::new(WAITING_ROWS), |key, _| {
            let sequence_number: i64 = Reader(&key[WAITING_ROWS.len()..]).integer().ok_or_else(corrupt)?;
            if self.waiting.is_empty() {
                self.waiting.start = sequence_number;
            }
            self.waiting.end = sequence_number + 1;
            Ok(true)
        })
    }

    fn process(&mut self, port: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for change in changes {
            if port == Side::Left.index() {
                let stream_watermark = step.input_watermarks[port];
                let waiting =
                    WaitingRow { change: change.clone(), arrival_ms: step.now_ms, stream_watermark };
                step.state.put(&WaitingRow::key(self.waiting.end), waiting.into_entry())?;
                self.waiting.end += 1;
            } else if let Some(mut key) = self.key_prefix(Side::Right, &change.row) {
                encoding::write_all(change.row.iter(), &mut key);
                step.state.add(&key, StateEntry { count: change.weight, ..StateEntry::default() })?;
            }
        }
        self.join_waiting(step)
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.join_waiting(step)
    }

    fn advance(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.join_waiting(step)
    }
}
