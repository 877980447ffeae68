//! Maintains one aggregate call for a group under insertions and retractions.
//!
//! ```text
//! function          accumulator     stores its arguments        update
//! COUNT, SUM, AVG   count and sum   with DISTINCT               adds each value times its weight
//! MIN, MAX          the result      if there are retractions    on retraction, reads the next value
//! scalar subquery   none            always                      reads the only value
//! others            none            always                      recomputes from all arguments
//! ```
//!
//! The accumulator is a value in the entry of the group. Stored arguments are separate entries, with their
//! multiplicities. If they are stored, the accumulator receives only the changes of their distinct set: 1
//! when a multiplicity becomes positive, and -1 when it returns to zero.
//!
//! Invariant: the arguments of `MIN` are stored in ascending order and those of `MAX` in descending order, so
//! the first one is the result.

use std::cmp::Ordering;
use std::sync::Arc;

use datafusion::common::Result;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use hashbrown::HashMap;
use smallvec::SmallVec;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Rounding, Value, nulls};
use tidemill_sql_postgres::NumericSum;
use tidemill_sql_standard::values_as;

use super::changes::Change;
use super::decimal_sum::DecimalSum;
use super::evaluator::{ArrowBatcher, ExpressionCompiler};
use super::exact_sum::ExactSum;
use super::failures::{Attempt, Failure};
use super::interface::{Outcome, StepContext};
use super::state::{OperatorState, PrefixCursor, StateEntry, check_loaded, corrupt, row_in};
use crate::encoding;
use crate::plan::{AggregateCall, AggregateFunction as Function, SortKey};
use crate::scalar::Scalar;

impl AggregateCall {
    /// Returns whether the call stores the distinct arguments of each group.
    pub(crate) fn keeps_arguments(&self, is_append_only: bool) -> bool {
        match self.function {
            Function::Count | Function::Sum | Function::Avg => self.is_distinct,
            Function::Min | Function::Max => !is_append_only,
            Function::Single | Function::Other(_) => true,
        }
    }
}

/// The rows that a call applies, with their weights.
type WeightedRows<'a> = SmallVec<(&'a [Value], i64), 8>;

/// A compiled call.
#[derive(Clone)]
pub(super) struct Accumulator {
    call: AggregateCall,
    /// The columns that the arguments read.
    columns: Vec<usize>,
    /// The order of the stored arguments; `None` if none are stored.
    order: Option<Vec<SortKey>>,
    /// DataFusion's implementation, for a function that has no incremental one.
    recomputed: Option<(Arc<AggregateFunctionExpr>, ArrowBatcher)>,
    /// The number of input columns.
    width: usize,
}

impl Accumulator {
    pub(super) fn new(
        call: &AggregateCall,
        is_append_only: bool,
        compiler: &ExpressionCompiler<'_>,
    ) -> Result<Self> {
        let batcher = compiler.batcher(call.arguments.iter().flat_map(Scalar::used_columns).collect())?;
        let columns: Vec<usize> = batcher.columns.iter().map(|(column, _)| *column).collect();
        let order = match call.function {
            Function::Max => vec![SortKey { column: columns[0], is_descending: true, nulls_first: false }],
            _ => call.order.clone(),
        };
        let mut recomputed = None;
        if let Function::Other(name) = &call.function {
            let arguments = call
                .arguments
                .iter()
                .map(|argument| compiler.physical(argument, &batcher))
                .collect::<Result<_>>()?;
            let builder = AggregateExprBuilder::new(compiler.functions.aggregate(name)?, arguments);
            let built = builder.schema(Arc::clone(&batcher.schema)).alias(name).build()?;
            built.create_accumulator()?;
            recomputed = Some((Arc::new(built), batcher));
        }
        let order = call.keeps_arguments(is_append_only).then_some(order);
        let width = compiler.fields.len();
        Ok(Self { call: call.clone(), columns, order, recomputed, width })
    }

    /// Applies changes to the call's `own` state and to its arguments under `prefix`, and returns the result.
    fn update(
        &self,
        own: &mut Value,
        changes: &[&Change],
        prefix: &[u8],
        state: &mut OperatorState<'_>,
    ) -> Outcome<Result<Value, Failure>> {
        let keeps_nulls = matches!(self.call.function, Function::Single | Function::Other(_));
        let applies = |change: &&&Change| {
            self.call.filter.is_none_or(|filter| matches!(change.row[filter], Value::Boolean(true)))
                && (keeps_nulls || self.columns.iter().all(|column| !change.row[*column].is_null()))
        };
        let mut rows: WeightedRows<'_> =
            changes.iter().filter(applies).map(|change| (&*change.row, change.weight)).collect();
        if let Some(order) = &self.order {
            rows = self.store(rows, order, prefix, state)?;
        }
        let result = match self.call.function {
            Function::Sum if self.adds_numerics() => self.add_numerics(own, &rows).map_err(Failure::error),
            Function::Count | Function::Sum | Function::Avg => {
                self.add_up(own, &rows).map_err(Failure::error)
            }
            Function::Min | Function::Max => Ok(self.extreme(own, &rows, prefix, state)?),
            Function::Single => self.single(prefix, state)?.map_err(Failure::error),
            Function::Other(_) => self.recompute(prefix, state)?,
        };
        Ok(result.map_err(|failure| Failure {
            message: format!("{}: {}", self.call.result.name, failure.message),
            ..failure
        }))
    }

    /// Returns the prefix of the stored arguments of the call at `index`, in the group with this key.
    fn argument_prefix(&self, key: &[u8], index: usize) -> Vec<u8> {
        let mut prefix = Vec::new();
        if self.order.is_some() {
            key.clone_into(&mut prefix);
            encoding::write_integer(index.try_into().expect("a count fits"), &mut prefix);
        }
        prefix
    }

    /// Adds the state of another group to `own`. The call must not store its arguments.
    pub(super) fn merge(&self, own: &mut Value, other: &Value) {
        *own = match (&self.call.function, own.elements(), other.elements()) {
            _ if own.is_null() => other.clone(),
            (Function::Sum, ..) if self.adds_numerics() => {
                let mut sum = NumericSum::of(own);
                sum.merge(NumericSum::of(other));
                sum.to_state()
            }
            (Function::Min | Function::Max, ..) if !other.is_null() && self.compare(other, own).is_lt() => {
                other.clone()
            }
            (
                Function::Count | Function::Sum | Function::Avg,
                [Value::Bigint(count), sum @ ..],
                [Value::Bigint(more), added @ ..],
            ) => {
                let count = count + more;
                Value::structure(match (sum, added) {
                    ([Value::Decimal(_), ..], _) => {
                        let mut exact = DecimalSum::of(sum);
                        exact.merge(DecimalSum::of(added));
                        exact.to_state(count).into_vec()
                    }
                    ([sum], [added]) if !sum.is_null() => {
                        let mut exact = ExactSum::of(sum);
                        exact.merge(ExactSum::of(added));
                        vec![Value::Bigint(count), exact.into_value()]
                    }
                    _ => vec![Value::Bigint(count), Value::Null],
                })
            }
            _ => return,
        };
    }

    /// Orders two values that are not null, the better one for `MIN` or `MAX` first.
    fn compare(&self, one: &Value, other: &Value) -> Ordering {
        let encoded = |value: &Value| encoding::encoded(std::slice::from_ref(value));
        let order = match (one, other) {
            (Value::Bigint(one), Value::Bigint(other)) | (Value::Timestamp(one), Value::Timestamp(other)) => {
                one.cmp(other)
            }
            (Value::String(one), Value::String(other)) => one.cmp(other),
            _ => encoded(one).cmp(&encoded(other)),
        };
        if self.call.function == Function::Min { order } else { order.reverse() }
    }

    /// Stores the arguments, and returns the changes of the set of distinct ones.
    fn store<'a>(
        &self,
        rows: WeightedRows<'a>,
        order: &[SortKey],
        prefix: &[u8],
        state: &mut OperatorState<'_>,
    ) -> Outcome<WeightedRows<'a>> {
        let mut sums = HashMap::<Vec<u8>, _>::new();
        let mut key = prefix.to_vec();
        for (row, weight) in rows {
            key.truncate(prefix.len());
            encoding::write_order(row, order, &mut key);
            let start = key.len();
            encoding::write_all(self.columns.iter().map(|column| &row[*column]), &mut key);
            sums.entry_ref(&key[..]).or_insert((row, start, 0)).2 += weight;
        }
        if sums.len() > 1 {
            state.prefetch(sums.keys())?;
        }
        let mut distinct = WeightedRows::new();
        for (key, (row, start, count)) in sums.into_iter().filter(|(_, (.., count))| *count != 0) {
            let values = vec![Value::Bigint(start.try_into().expect("a length fits"))];
            let before = state.add(&key, StateEntry { count, needed_until: None, values })?;
            let weight = i64::from(before + count > 0) - i64::from(before > 0);
            if weight != 0 {
                distinct.push((row, weight));
            }
        }
        Ok(distinct)
    }

    /// Calls `visit` with the stored arguments and their count, until it returns false.
    fn visit(
        prefix: &[u8],
        state: &mut OperatorState<'_>,
        mut visit: impl FnMut(Vec<Value>, i64, usize) -> Outcome<bool>,
    ) -> Outcome {
        state.scan(PrefixCursor::new(prefix), |key, entry| {
            let start = entry
                .values
                .first()
                .and_then(Value::as_bigint)
                .and_then(|start| start.try_into().ok())
                .ok_or_else(corrupt)?;
            visit(row_in(&key, start)?, entry.count, key.len() - start)
        })
    }

    /// The state is the number of values, followed by their sum.
    fn add_up(&self, own: &mut Value, rows: &[(&[Value], i64)]) -> Result<Value, String> {
        let count = own.elements().first().and_then(Value::as_bigint).unwrap_or(0)
            + rows.iter().map(|(_, weight)| weight).sum::<i64>();
        let sum = own.elements().get(1..).unwrap_or_default();
        let values = || rows.iter().map(|(row, weight)| (&row[self.columns[0]], *weight));
        let is_average = self.call.function == Function::Avg;
        let mut state: SmallVec<Value, 3> = SmallVec::from([Value::Bigint(count), Value::Null]);
        let result = match self.call.result.kind {
            _ if self.call.function == Function::Count => Some(Value::Bigint(count)),
            SqlType::Double => {
                let mut exact = ExactSum::of(sum.first().unwrap_or(&Value::Null));
                values().for_each(|(value, weight)| exact.add(value.as_double().unwrap_or(0.0), weight));
                let total = exact.total();
                state[1] = exact.into_value();
                Some(Value::Double(if is_average { total / count as f64 } else { total }))
            }
            ref kind => {
                let mut exact = DecimalSum::of(sum);
                for (value, weight) in values() {
                    if let Some(value) = value.as_decimal() {
                        exact.add(value, weight);
                    }
                }
                state = exact.to_state(count);
                exact.total().and_then(|total| exact_result(total, if is_average { count } else { 1 }, kind))
            }
        };
        if let Value::Struct(parts) = own
            && let Some(parts) = Arc::get_mut(parts).filter(|parts| parts.len() == state.len())
        {
            parts.swap_with_slice(&mut state);
        } else {
            *own = Value::Struct(state.into_iter().collect());
        }
        if count <= 0 && self.call.function != Function::Count {
            return Ok(Value::Null);
        }
        result.ok_or_else(|| format!("the result is out of range for {}", self.call.result.kind))
    }

    /// A `numeric` is stored as text.
    fn adds_numerics(&self) -> bool {
        self.call.result.kind == SqlType::String
    }

    fn add_numerics(&self, own: &mut Value, rows: &[(&[Value], i64)]) -> Result<Value, String> {
        let mut sum = NumericSum::of(own);
        rows.iter().for_each(|(row, weight)| sum.add(&row[self.columns[0]], *weight));
        *own = sum.to_state();
        sum.result().map_err(|error| error.to_string())
    }

    /// The state is the result. The stored arguments are read only if it is retracted.
    fn extreme(
        &self,
        own: &mut Value,
        rows: &[(&[Value], i64)],
        prefix: &[u8],
        state: &mut OperatorState<'_>,
    ) -> Outcome<Value> {
        // A better value spares the search for the successor of a retracted one.
        let inserted = rows.iter().filter(|(_, weight)| *weight > 0);
        let retracted = rows.iter().filter(|(_, weight)| *weight < 0);
        for (row, weight) in inserted.chain(retracted) {
            let value = &row[self.columns[0]];
            let order = if own.is_null() { Ordering::Less } else { self.compare(value, own) };
            if *weight > 0 && order.is_lt() {
                *own = value.clone();
            } else if *weight < 0 && order.is_eq() {
                *own = Value::Null;
                Self::visit(prefix, state, |mut first, _, _| {
                    Ok(first.pop().map(|first| *own = first).is_none())
                })?;
                break;
            }
        }
        Ok(own.clone())
    }

    fn single(&self, prefix: &[u8], state: &mut OperatorState<'_>) -> Outcome<Result<Value, String>> {
        let mut value = None;
        let mut total = 0;
        Self::visit(prefix, state, |mut arguments, count, _| {
            value = arguments.pop();
            total += count;
            Ok(total <= 1)
        })?;
        Ok(if total > 1 {
            Err("a scalar subquery returned more than one row".to_owned())
        } else {
            Ok(value.unwrap_or(Value::Null))
        })
    }

    fn recompute(&self, prefix: &[u8], state: &mut OperatorState<'_>) -> Outcome<Result<Value, Failure>> {
        let (function, batcher) = self.recomputed.as_ref().expect("the function was compiled");
        let mut rows = Vec::new();
        let mut bytes = 0_usize;
        Self::visit(prefix, state, |arguments, count, size_bytes| {
            let count = if self.call.is_distinct { 1 } else { usize::try_from(count).unwrap_or(0) };
            bytes = bytes.saturating_add(count.saturating_mul(size_bytes + size_of::<Value>() * self.width));
            check_loaded(bytes, &self.call.result.name)?;
            let mut row: Vec<Value> = nulls(self.width);
            self.columns.iter().zip(arguments).for_each(|(column, value)| row[*column] = value);
            rows.push((row, count));
            Ok(true)
        })?;
        let compute = || -> Result<Value> {
            let batch = batcher.batch(
                &rows.iter().flat_map(|(row, count)| std::iter::repeat_n(&**row, *count)).collect::<Vec<_>>(),
            )?;
            let argument = |argument: &Arc<dyn datafusion::physical_expr::PhysicalExpr>| {
                argument.evaluate(&batch)?.into_array(batch.num_rows())
            };
            let mut accumulator = function.create_accumulator()?;
            if !rows.is_empty() {
                accumulator.update_batch(
                    &function.expressions().iter().map(argument).collect::<Result<Vec<_>>>()?,
                )?;
            }
            Ok(values_as(&accumulator.evaluate()?.to_array()?, &self.call.result.kind)?.remove(0))
        };
        let attempt = Attempt::of(compute);
        Ok(attempt.failure.map_or(Ok(attempt.value.unwrap_or(Value::Null)), Err))
    }
}

/// Applies changes to the `values` of a group: the result of each call, then the state of each. Arguments are stored under `key`.
pub(super) fn update_all(
    calls: &[Accumulator],
    values: &mut [Value],
    changes: &[&Change],
    key: &[u8],
    step: &mut StepContext<'_>,
) -> Outcome {
    let (results, states) = values.split_at_mut(calls.len());
    for (index, (call, (result, own))) in calls.iter().zip(results.iter_mut().zip(states)).enumerate() {
        let updated = call.update(own, changes, &call.argument_prefix(key, index), &mut step.state)?;
        *result = updated.map_err(|failure| step.failures.push(failure)).unwrap_or(Value::Null);
    }
    Ok(())
}

/// Retracts the failures of a stored group that is about to change. A failed call is NULL, and fails again if it is repeated.
pub(super) fn retract_failures(
    calls: &[Accumulator],
    values: &[Value],
    key: &[u8],
    step: &mut StepContext<'_>,
) -> Outcome {
    for (index, call) in calls.iter().enumerate().filter(|(index, _)| values[*index].is_null()) {
        let mut own = values[calls.len() + index].clone();
        if let Err(failure) =
            call.update(&mut own, &[], &call.argument_prefix(key, index), &mut step.state)?
        {
            step.failures.push(failure.with_weight(-1));
        }
    }
    Ok(())
}

/// Converts a sum, divided by `divisor`. Like a batch query, it truncates.
fn exact_result(sum: Decimal, divisor: i64, kind: &SqlType) -> Option<Value> {
    let &SqlType::Decimal { precision, scale } = kind else {
        return i64::try_from(sum.unscaled()).ok().map(Value::Bigint);
    };
    let quotient = sum.with_scale(scale, Rounding::HalfUp).ok()?.unscaled().checked_div(divisor.into())?;
    Decimal::new(quotient, scale).fit(precision, scale, Rounding::HalfUp).ok().map(Value::Decimal)
}
