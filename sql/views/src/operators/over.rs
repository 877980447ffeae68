//! Window functions (`OVER`). The output is each input row, followed by the results of the calls.
//!
//! A change affects only the results of rows within the [`Reach`] of the calls. The operator loads a slice of
//! the partition around the change, evaluates it before and after the change, and emits the difference.
//!
//! ```text
//! reach       slice
//! n rows      2n distinct rows on each side: n whose results may change, and the n that those depend on
//! session     the rows on each side, up to the first gap
//! partition   all rows
//! ```
//!
//! The outer n rows are evaluated without all their neighbours. Their results may be wrong, but are the same
//! both times, and cancel out.
//!
//! Invariant: every input row is stored until it is retracted or expires. Results are never stored. Scans
//! only run forwards, so unless the reach is the partition, a second copy in reverse order provides preceding
//! rows. `sorted` defines the position.
//!
//! ```text
//! entry          key                                     count          values
//! row            1 | partition key | position            multiplicity   length of the sort keys in bytes
//! reversed row   2 | partition key | inverted position   multiplicity   length of the sort keys in bytes
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::Result;
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction, WindowFunctionParams};
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{
    Expr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowFunctionDefinition,
};
use datafusion::physical_plan::WindowExpr;
use datafusion::physical_planner::create_window_expr;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Value, nulls};
use tidemill_sql_standard::values_as;

use super::changes::{Change, consolidate, grouped};
use super::evaluator::{ArrowBatcher, ExpressionCompiler};
use super::failures::Attempt;
use super::interface::{Operator, Outcome, StepContext, time_ms};
use super::sorted::{ROWS, SortedRow};
use super::state::{OperatorState, PrefixCursor, check_loaded};
use crate::encoding::invert;
use crate::plan::{FrameBound, FrameUnits, Ordering, Reach, WindowCall};
use crate::scalar::Scalar;

const REVERSED: u8 = 2;

/// Consecutive rows of a partition, by position.
type PartitionSlice = BTreeMap<Vec<u8>, SortedRow>;

#[derive(Clone)]
pub(super) struct Over {
    ordering: Ordering,
    reach: Reach,
    calls: Vec<(Arc<dyn WindowExpr>, SqlType)>,
    batcher: ArrowBatcher,
}

fn logical(call: &WindowCall, ordering: &Ordering, compiler: &ExpressionCompiler<'_>) -> Result<Expr> {
    let functions = compiler.functions;
    let fun = match call.is_aggregate {
        true => WindowFunctionDefinition::AggregateUDF(functions.aggregate(&call.function)?),
        false => WindowFunctionDefinition::WindowUDF(functions.window(&call.function)?),
    };
    let units = match call.units {
        FrameUnits::Rows => WindowFrameUnits::Rows,
        FrameUnits::Range => WindowFrameUnits::Range,
        FrameUnits::Groups => WindowFrameUnits::Groups,
    };
    let bound = |bound: &FrameBound| match bound {
        FrameBound::Preceding(distance) => distance.value().map(WindowFrameBound::Preceding),
        FrameBound::CurrentRow => Ok(WindowFrameBound::CurrentRow),
        FrameBound::Following(distance) => distance.value().map(WindowFrameBound::Following),
    };
    let order = call.order.iter().zip(&ordering.order);
    let params = WindowFunctionParams {
        args: call.arguments.iter().map(|argument| compiler.expression(argument)).collect::<Result<_>>()?,
        partition_by: Vec::new(),
        order_by: order
            .map(|(value, key)| Ok(compiler.expression(value)?.sort(!key.is_descending, key.nulls_first)))
            .collect::<Result<_>>()?,
        window_frame: WindowFrame::new_bounds(units, bound(&call.bounds[0])?, bound(&call.bounds[1])?),
        filter: call
            .filter
            .map(|filter| compiler.expression(&Scalar::Column(filter)).map(Box::new))
            .transpose()?,
        null_treatment: call.ignores_nulls.then_some(NullTreatment::IgnoreNulls),
        distinct: call.is_distinct,
    };
    Ok(Expr::WindowFunction(Box::new(WindowFunction { fun, params })))
}

fn reversed_key(prefix: &[u8], position: &[u8]) -> Vec<u8> {
    let mut key = [&[REVERSED], &prefix[ROWS.len()..], position].concat();
    invert(&mut key[prefix.len()..]);
    key
}

impl Over {
    pub(super) fn new(
        ordering: &Ordering,
        calls: &[WindowCall],
        reach: Reach,
        compiler: &ExpressionCompiler<'_>,
    ) -> Result<Self> {
        let used = calls
            .iter()
            .flat_map(|call| call.arguments.iter().chain(&call.order))
            .flat_map(Scalar::used_columns);
        let batcher = compiler.batcher(used.chain(calls.iter().filter_map(|call| call.filter)).collect())?;
        let compile = |call: &WindowCall| {
            let properties = compiler.functions.state.execution_props();
            let context = PhysicalPlanningContext::default();
            Ok((
                create_window_expr(
                    &logical(call, ordering, compiler)?,
                    &batcher.logical,
                    properties,
                    &context,
                )?,
                call.result.kind.clone(),
            ))
        };
        let calls = calls.iter().map(compile).collect::<Result<_>>()?;
        Ok(Self { ordering: ordering.clone(), reach, calls, batcher })
    }

    /// Returns a test of whether the next row away from `edge` is needed.
    fn within_reach(&self, edge: &SortedRow) -> impl FnMut(&SortedRow) -> bool {
        let time = |sorted: &SortedRow| time_ms(&sorted.row[self.ordering.order.first()?.column]);
        let mut taken = 0;
        let mut last_time = time(edge);
        move |next| {
            taken += 1;
            match self.reach {
                Reach::Partition => true,
                Reach::Rows(rows) => taken <= 2 * rows,
                Reach::Session { gap_ms } => {
                    let times = std::mem::replace(&mut last_time, time(next)).zip(last_time);
                    times.is_some_and(|(one, other)| one.abs_diff(other) <= gap_ms.unsigned_abs())
                }
            }
        }
    }

    /// Loads the rows from `first` to `last`, and their neighbours.
    fn load(
        &self,
        prefix: &[u8],
        first: &SortedRow,
        last: &SortedRow,
        state: &mut OperatorState<'_>,
    ) -> Outcome<PartitionSlice> {
        let mut slice = PartitionSlice::new();
        let mut bytes = 0_usize;
        let mut keep = |found: SortedRow| {
            bytes = bytes
                .saturating_add(found.size_bytes().saturating_mul(usize::try_from(found.count).unwrap_or(0)));
            slice.insert(found.position.clone(), found);
            check_loaded(bytes, "a window function").map(|()| true)
        };
        let mut cursor = PrefixCursor::new(prefix);
        if self.reach != Reach::Partition {
            let start = reversed_key(prefix, &first.position);
            let mut is_needed = self.within_reach(first);
            state.scan(
                PrefixCursor::starting_at(&start[..prefix.len()], [&*start, &[0]].concat().into()),
                |key, entry| {
                    let mut position = key[prefix.len()..].to_vec();
                    invert(&mut position);
                    let found = SortedRow::read(position, &entry)?;
                    Ok(is_needed(&found) && keep(found)?)
                },
            )?;
            cursor = PrefixCursor::starting_at(prefix, [prefix, &first.position].concat().into());
        }
        let mut is_needed = self.within_reach(last);
        state.scan(cursor, |key, entry| {
            let found = SortedRow::read(key[prefix.len()..].to_vec(), &entry)?;
            Ok((found.position <= last.position || is_needed(&found)) && keep(found)?)
        })?;
        Ok(slice)
    }

    /// Appends the rows of a slice with their results.
    fn evaluate(
        &self,
        slice: &PartitionSlice,
        weight: i64,
        output: &mut Vec<Change>,
        step: &mut StepContext<'_>,
    ) {
        let copies = slice.values().flat_map(|sorted| (0..sorted.count).map(|_| &*sorted.row));
        let rows: Vec<&[Value]> = copies.collect();
        if rows.is_empty() {
            return;
        }
        let results = |(call, kind): &(Arc<dyn WindowExpr>, SqlType)| {
            let attempt = Attempt::of(|| Ok(values_as(&call.evaluate(&self.batcher.batch(&rows)?)?, kind)?));
            step.failures.extend(attempt.failure.map(|failure| failure.with_weight(weight)));
            attempt.value.unwrap_or_else(|| nulls(rows.len()))
        };
        let results: Vec<Vec<Value>> = self.calls.iter().map(results).collect();
        for (index, row) in rows.iter().enumerate() {
            output.push(Change {
                row: row.iter().chain(results.iter().map(|values| &values[index])).cloned().collect(),
                weight,
            });
        }
    }

    /// Applies changes that are sorted by position.
    fn apply(&self, prefix: &[u8], changes: &[SortedRow], step: &mut StepContext<'_>) -> Outcome {
        let (Some(first), Some(last)) = (changes.first(), changes.last()) else { return Ok(()) };
        let mut slice = self.load(prefix, first, last, &mut step.state)?;
        let mut difference = Vec::new();
        self.evaluate(&slice, -1, &mut difference, step);
        for change in changes {
            let before =
                step.state.add(&[prefix, &change.position].concat(), change.to_entry(&self.ordering))?;
            if self.reach != Reach::Partition {
                step.state.add(&reversed_key(prefix, &change.position), change.to_entry(&self.ordering))?;
            }
            slice.insert(
                change.position.clone(),
                SortedRow::new(&self.ordering, &change.row, before + change.count),
            );
        }
        self.evaluate(&slice, 1, &mut difference, step);
        step.output.extend(consolidate(&difference));
        Ok(())
    }

    /// Returns whether few stored rows lie among the changes, so that one slice is cheaper than one for each change.
    fn are_close(
        &self,
        prefix: &[u8],
        changes: &[SortedRow],
        state: &mut OperatorState<'_>,
    ) -> Outcome<bool> {
        let ([first, .., last], Reach::Rows(_)) = (changes, self.reach) else { return Ok(true) };
        let mut allowed = 16 * changes.len();
        state.scan(
            PrefixCursor::starting_at(prefix, [prefix, &first.position].concat().into()),
            |key, _| {
                allowed -= 1;
                Ok(allowed > 0 && key[prefix.len()..] < last.position[..])
            },
        )?;
        Ok(allowed > 0)
    }
}

impl Operator for Over {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for (prefix, changes) in grouped(&consolidate(changes), ROWS, &self.ordering.partition) {
            let mut changes: Vec<_> = changes
                .iter()
                .map(|change| SortedRow::new(&self.ordering, &change.row, change.weight))
                .collect();
            changes.sort_by(|one, other| one.position.cmp(&other.position));
            let together =
                if self.are_close(&prefix, &changes, &mut step.state)? { changes.len() } else { 1 };
            changes.chunks(together).try_for_each(|changes| self.apply(&prefix, changes, step))?;
        }
        Ok(())
    }

    fn has_deadlines(&self) -> bool {
        self.ordering.deadline.is_some()
    }
}
