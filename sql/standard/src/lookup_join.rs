//! Turns the scan of one input of a join into lookups, if the other input has few rows.
//!
//! The small input runs first, and its rows replace it in the plan. Its join keys become an `IN` list on the scan of the other
//! input, which the key or an index serves. That input is then small too, so a chain of joins is read by lookups in either
//! direction.
//!
//! There are no statistics. An input is tried if all its scans are selective, and runs again with the join if it is too large.

use std::cmp::Ordering;
use std::sync::Arc;

use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::{DataType, Schema};
use datafusion::catalog::MemTable;
use datafusion::common::runtime::SpawnedTask;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{
    Column, DataFusionError, JoinType, NullEquality, Result, ScalarValue, internal_err,
};
use datafusion::datasource::empty::EmptyTable;
use datafusion::datasource::provider_as_source;
use datafusion::execution::{SendableRecordBatchStream, SessionState};
use datafusion::logical_expr::{
    EmptyRelation, Expr, Join, LogicalPlan, LogicalPlanBuilder, TableScan, UNNAMED_TABLE, lit,
};
use datafusion::physical_plan::execute_stream;
use futures_util::StreamExt;

use crate::pushdown::MAX_VALUES;
use crate::source_table::SourceTable;

/// The most memory of a small input.
const MAX_BYTES: usize = 4 << 20;
/// The most memory of its keys, which are sent to other servers as text.
const MAX_KEY_BYTES: usize = 128 << 10;

/// A join whose `inner` input could be read by the keys of its `outer` input.
struct Lookup<'a> {
    outer: &'a LogicalPlan,
    outer_key: &'a Expr,
    inner: &'a LogicalPlan,
    /// The position of the key among the columns of `inner`.
    inner_key: usize,
    /// The position of `inner` among the inputs of the join.
    inner_position: usize,
}

/// Rewrites the joins of an optimized plan. It runs their small inputs.
pub(crate) async fn with_lookups(plan: LogicalPlan, state: &SessionState) -> Result<LogicalPlan> {
    if !has_join(&plan) || matches!(plan, LogicalPlan::RecursiveQuery(_)) {
        return Ok(plan);
    }
    // An input without joins is tried first, because its keys can make the joins of the other input small. An input with
    // joins is tried once those have been rewritten.
    let first = with_lookup(plan, |outer| !has_join(outer), state).await?;
    let mut inputs = Vec::new();
    for input in first.data.inputs() {
        inputs.push(Box::pin(with_lookups(input.clone(), state)).await?);
    }
    let plan = with_inputs(first.data, inputs)?;
    if first.transformed {
        return Ok(plan);
    }
    Ok(with_lookup(plan, has_join, state).await?.data)
}

fn has_join(plan: &LogicalPlan) -> bool {
    matches!(plan, LogicalPlan::Join(_)) || plan.inputs().into_iter().any(has_join)
}

/// Replaces the inputs of a node by others with the same columns.
fn with_inputs(plan: LogicalPlan, inputs: Vec<LogicalPlan>) -> Result<LogicalPlan> {
    let mut inputs = inputs.into_iter();
    Ok(plan.map_children(|old| Ok(Transformed::yes(inputs.next().unwrap_or(old))))?.data)
}

/// Rewrites a join if one of the inputs that `is_tried` accepts is small.
async fn with_lookup(
    plan: LogicalPlan,
    is_tried: fn(&LogicalPlan) -> bool,
    state: &SessionState,
) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Join(join) = &plan else { return Ok(Transformed::no(plan)) };
    for lookup in [1, 0].into_iter().filter_map(|inner_position| Lookup::of(join, inner_position)) {
        if is_tried(lookup.outer)
            && let Some(inputs) = lookup.inputs(state).await?
        {
            return with_inputs(plan.clone(), inputs).map(Transformed::yes);
        }
    }
    Ok(Transformed::no(plan))
}

/// Returns whether a plan reads only constants and selected rows.
fn is_selective(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::TableScan(scan) => {
            *scan.table_name.table() == *UNNAMED_TABLE
                || SourceTable::of(scan).is_some_and(|table| table.is_selective(scan))
        }
        LogicalPlan::Unnest(_) | LogicalPlan::RecursiveQuery(_) => false,
        other => other.inputs().into_iter().all(is_selective),
    }
}

/// Returns the column of a join key. An integer may be widened.
fn key_column(key: &Expr, plan: &LogicalPlan) -> Option<usize> {
    let Expr::Cast(cast) = key else { return plan.schema().maybe_index_of_column(key.try_as_col()?) };
    let position = plan.schema().maybe_index_of_column(cast.expr.try_as_col()?)?;
    let is_widened = *plan.schema().field(position).data_type() == DataType::Int32
        && *cast.field.data_type() == DataType::Int64;
    is_widened.then_some(position)
}

impl<'a> Lookup<'a> {
    fn of(join: &'a Join, inner_position: usize) -> Option<Self> {
        use JoinType::{Inner, Left, LeftAnti, LeftMark, LeftSemi, Right, RightAnti, RightMark, RightSemi};
        let is_inner_right = inner_position == 1;
        // The rows of the inner input that match nothing must not affect the result.
        let drops_unmatched = match join.join_type {
            Inner | LeftSemi | RightSemi => true,
            Left | LeftAnti | LeftMark => is_inner_right,
            Right | RightAnti | RightMark => !is_inner_right,
            JoinType::Full => false,
        };
        let inputs = [&*join.left, &*join.right];
        let inner = inputs[inner_position];
        let outer = inputs[1 - inner_position];
        let ignores_nulls = join.null_equality == NullEquality::NullEqualsNothing && !join.null_aware;
        if !drops_unmatched || !ignores_nulls || !is_selective(outer) {
            return None;
        }
        join.on.iter().find_map(|(left, right)| {
            let keys = [left, right];
            let inner_key = key_column(keys[inner_position], inner)?;
            restricted(inner, inner_key, &[])?;
            // The join evaluates the key again.
            let outer_key = Some(keys[1 - inner_position]).filter(|key| !key.is_volatile())?;
            Some(Self { outer, outer_key, inner, inner_key, inner_position })
        })
    }

    /// Runs the outer input, and returns the new inputs of the join unless it is too large.
    async fn inputs(&self, state: &SessionState) -> Result<Option<Vec<LogicalPlan>>> {
        // Only the planner of the whole query can evaluate a key with a subquery.
        let Ok(key) = state.create_physical_expr(self.outer_key.clone(), self.outer.schema()) else {
            return Ok(None);
        };
        let physical = state.query_planner().create_physical_plan(self.outer, state).await?;
        let stream = execute_stream(physical, state.task_ctx())?;
        let schema = stream.schema();
        // The CPU time of this thread counts as planning.
        let read = SpawnedTask::spawn(read_if_small(stream)).join().await;
        let Some(batches) = read.map_err(|error| DataFusionError::External(error.into()))?? else {
            return Ok(None);
        };
        let mut keys = Vec::new();
        for batch in &batches {
            let values = key.evaluate(batch)?.into_array(batch.num_rows())?;
            for row in 0..batch.num_rows() {
                keys.push(ScalarValue::try_from_array(&values, row)?);
            }
        }
        keys.retain(|key| !key.is_null());
        keys.sort_by(|one, other| one.partial_cmp(other).unwrap_or(Ordering::Equal));
        keys.dedup();
        if keys.iter().map(ScalarValue::size).sum::<usize>() > MAX_KEY_BYTES {
            return Ok(None);
        }
        let Some(inner) = restricted(self.inner, self.inner_key, &keys) else { return Ok(None) };
        let mut inputs = vec![rows_of(self.outer, MemTable::try_new(schema, vec![batches])?)?];
        inputs.insert(self.inner_position, inner);
        Ok(Some(inputs))
    }
}

async fn read_if_small(mut stream: SendableRecordBatchStream) -> Result<Option<Vec<RecordBatch>>> {
    let mut batches = Vec::new();
    let mut row_count = 0;
    let mut bytes = 0;
    while let Some(batch) = stream.next().await.transpose()? {
        row_count += batch.num_rows();
        bytes += batch.get_array_memory_size();
        if row_count > MAX_VALUES || bytes > MAX_BYTES {
            return Ok(None);
        }
        batches.push(batch);
    }
    Ok(Some(batches))
}

/// Returns a scan of the result of a plan. It keeps the qualifiers of the columns, whose names may repeat.
fn rows_of(plan: &LogicalPlan, rows: MemTable) -> Result<LogicalPlan> {
    let empty = provider_as_source(Arc::new(EmptyTable::new(Arc::new(Schema::empty()))));
    let LogicalPlan::TableScan(scan) = LogicalPlanBuilder::scan(UNNAMED_TABLE, empty, None)?.build()? else {
        return internal_err!("not a scan");
    };
    let source = provider_as_source(Arc::new(rows));
    Ok(LogicalPlan::TableScan(TableScan { source, projected_schema: Arc::clone(plan.schema()), ..scan }))
}

/// Returns a plan that omits rows whose `column` is none of the `keys`, if the scan of that column can look them up.
fn restricted(plan: &LogicalPlan, column: usize, keys: &[ScalarValue]) -> Option<LogicalPlan> {
    let inputs = plan.inputs();
    let (position, column) = match plan {
        LogicalPlan::TableScan(scan) => return restricted_scan(scan, column, keys),
        LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => (0, column),
        LogicalPlan::Projection(projection) => {
            (0, key_column(&projection.expr[column].clone().unalias(), inputs[0])?)
        }
        LogicalPlan::Join(join) => {
            match (join.join_type, column.checked_sub(join.left.schema().fields().len())) {
                (JoinType::Inner | JoinType::Left, None) => (0, column),
                (JoinType::Inner | JoinType::Right, Some(column)) => (1, column),
                _ => return None,
            }
        }
        _ => return None,
    };
    let changed = restricted(inputs[position], column, keys)?;
    let mut inputs: Vec<LogicalPlan> = inputs.into_iter().cloned().collect();
    inputs[position] = changed;
    with_inputs(plan.clone(), inputs).ok()
}

fn restricted_scan(scan: &TableScan, column: usize, keys: &[ScalarValue]) -> Option<LogicalPlan> {
    let field = scan.projected_schema.field(column);
    if !SourceTable::of(scan)?.can_look_up(scan, field.name()) {
        return None;
    }
    // A widened column cannot equal a key that is out of its range.
    let list: Vec<Expr> =
        keys.iter().filter_map(|key| key.cast_to(field.data_type()).ok()).map(lit).collect();
    if list.is_empty() {
        let schema = Arc::clone(&scan.projected_schema);
        return Some(LogicalPlan::EmptyRelation(EmptyRelation { produce_one_row: false, schema }));
    }
    let mut scan = scan.clone();
    scan.filters.push(Expr::Column(Column::new_unqualified(field.name())).in_list(list, false));
    Some(LogicalPlan::TableScan(scan))
}
