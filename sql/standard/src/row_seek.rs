//! Describes which rows of a materialized view a scan needs, so that the view can seek to them in its key or an index.
//!
//! It is advice: the view may return other rows too, and DataFusion filters and sorts them again.

use std::cmp::Ordering;
use std::ops::Bound;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{Column as NamedColumn, Result, ScalarValue};
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, LogicalPlan, Operator, TableScan};
use serde::{Deserialize, Serialize};
use tidemill_sql_core::schema::{Column, ExactType, SqlType};
use tidemill_sql_core::value::Value;

use crate::columns::{arrow_type, values_as};
use crate::source_table::SourceTable;

/// The conditions that all needed rows meet.
#[derive(Debug, Clone, Default)]
pub struct RowSeek {
    pub conditions: Vec<ColumnCondition>,
    /// Present only if the query has no other conditions.
    pub first: Option<FirstRows>,
    /// If present, the view also returns the rows that it has read in vain, and may stop after this many in all. The reader can
    /// then limit the work.
    pub max_examined_rows: Option<usize>,
    /// Whether the view fails a read that turns out to be slow.
    pub must_not_wait: bool,
}

/// A column is in one of some ranges, and so is not NULL.
#[derive(Debug, Clone)]
pub struct ColumnCondition {
    pub column: Arc<str>,
    pub ranges: Vec<ValueRange>,
}

#[derive(Debug, Clone)]
pub struct ValueRange {
    pub min: Bound<Value>,
    pub max: Bound<Value>,
}

/// Only the first rows in the order of a column are needed, and those that tie with them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstRows {
    pub column: Arc<str>,
    pub is_descending: bool,
    pub nulls_first: bool,
    pub count: usize,
}

/// Returns whether the stored values of a type are equal and ordered as in SQL.
pub fn is_seekable(kind: &SqlType) -> bool {
    use ExactType::{Smallint, Time, Timestamp, Timestamptz, Uuid, Varchar};
    match kind {
        SqlType::Exact(exact) => {
            matches!(exact, Smallint | Time | Timestamp | Timestamptz | Uuid | Varchar(_))
        }
        SqlType::Double | SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => false,
        _ => true,
    }
}

fn stored_value(constant: &Expr, column: &Column) -> Option<Value> {
    let Expr::Literal(literal, _) = constant else { return None };
    let literal: &ScalarValue =
        Some(literal).filter(|literal| literal.data_type() == arrow_type(&column.kind))?;
    values_as(&literal.to_array().ok()?, &column.kind).ok()?.pop().filter(|value| !value.is_null())
}

impl ValueRange {
    pub(crate) fn contains(&self, value: &Value) -> bool {
        let is_within = |bound: &Bound<Value>, side: Ordering| match bound {
            Bound::Included(limit) => {
                value.compare(limit).is_some_and(|order| order.is_eq() || order == side)
            }
            Bound::Excluded(limit) => value.compare(limit) == Some(side),
            Bound::Unbounded => !value.is_null(),
        };
        is_within(&self.min, Ordering::Greater) && is_within(&self.max, Ordering::Less)
    }

    pub(crate) fn of(comparison: Operator, value: Value) -> Option<Self> {
        Some(match comparison {
            Operator::Eq => Self { min: Bound::Included(value.clone()), max: Bound::Included(value) },
            Operator::Gt => Self { min: Bound::Excluded(value), max: Bound::Unbounded },
            Operator::GtEq => Self { min: Bound::Included(value), max: Bound::Unbounded },
            Operator::Lt => Self { min: Bound::Unbounded, max: Bound::Excluded(value) },
            Operator::LtEq => Self { min: Bound::Unbounded, max: Bound::Included(value) },
            _ => return None,
        })
    }
}

impl ColumnCondition {
    /// Converts a filter that compares one of `columns` with constants. The result is true for exactly the same rows.
    pub(crate) fn of(filter: &Expr, columns: &[Column]) -> Option<Self> {
        let find = |operand: &Expr| {
            columns.iter().find(|column| operand.try_as_col().is_some_and(|read| *read.name == *column.name))
        };
        let compared = |column: &Column, comparison: Operator, constants: &[Expr]| {
            let range = |constant: &Expr| ValueRange::of(comparison, stored_value(constant, column)?);
            Some(Self {
                column: Arc::clone(&column.name),
                ranges: constants.iter().map(range).collect::<Option<_>>()?,
            })
        };
        match filter {
            Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
                let mut either = Self::of(left, columns)?;
                either
                    .ranges
                    .extend(Self::of(right, columns).filter(|other| other.column == either.column)?.ranges);
                Some(either)
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => match find(left) {
                Some(column) => compared(column, *op, std::slice::from_ref(right)),
                None => compared(find(right)?, op.swap()?, std::slice::from_ref(left)),
            },
            Expr::InList(InList { expr, list, negated: false }) => compared(find(expr)?, Operator::Eq, list),
            _ => None,
        }
    }
}

/// Tells the scans below `ORDER BY .. LIMIT` in an optimized plan which rows come first.
pub(crate) fn with_first_rows(plan: LogicalPlan) -> Result<LogicalPlan> {
    let rewrite = |node: LogicalPlan| {
        let LogicalPlan::Sort(sort) = &node else { return Ok(Transformed::no(node)) };
        let limited = sort.expr.first().zip(sort.fetch).and_then(|(key, count)| {
            let mut filters = Vec::new();
            let (scan, column) = scanned_column(&sort.input, key.expr.try_as_col()?, &mut filters)?;
            let first = FirstRows { column, is_descending: !key.asc, nulls_first: key.nulls_first, count };
            SourceTable::limited_scan(scan, &filters, first)
        });
        let Some(limited) = limited else { return Ok(Transformed::no(node)) };
        node.transform_up(|below| match below {
            LogicalPlan::TableScan(_) => Ok(Transformed::yes(LogicalPlan::TableScan(limited.clone()))),
            other => Ok(Transformed::no(other)),
        })
    };
    Ok(plan.transform_down(rewrite)?.data)
}

/// Follows a column to its scan, through nodes that keep its values. Adds the conditions on the way to `filters`.
fn scanned_column<'a>(
    plan: &'a LogicalPlan,
    column: &NamedColumn,
    filters: &mut Vec<&'a Expr>,
) -> Option<(&'a TableScan, Arc<str>)> {
    let position = plan.schema().maybe_index_of_column(column)?;
    match plan {
        LogicalPlan::TableScan(scan) => Some((scan, column.name.as_str().into())),
        LogicalPlan::Filter(filter) => {
            filters.extend(split_conjunction(&filter.predicate));
            scanned_column(&filter.input, column, filters)
        }
        LogicalPlan::SubqueryAlias(alias) => {
            scanned_column(&alias.input, &alias.input.schema().qualified_field(position).into(), filters)
        }
        LogicalPlan::Projection(projection) => scanned_column(
            &projection.input,
            projection.expr[position].clone().unalias().try_as_col()?,
            filters,
        ),
        _ => None,
    }
}
