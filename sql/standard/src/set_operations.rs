//! Makes `INTERSECT ALL` and `EXCEPT ALL` count duplicates. DataFusion plans them as a plain semi or anti join.

use std::sync::Arc;

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, JoinType, NullEquality, Result};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{Expr, ExprFunctionExt as _, Join, LogicalPlan, LogicalPlanBuilder};

/// Numbers the copies of each row on both sides, and joins on that number too.
pub(super) fn count_duplicates(plan: LogicalPlan) -> Result<LogicalPlan> {
    let corrected = plan.transform_up_with_subqueries(|node| match node {
        LogicalPlan::Join(join) if is_all(&join) => numbered_join(join).map(Transformed::yes),
        other => Ok(Transformed::no(other)),
    });
    Ok(corrected?.data)
}

fn is_all(join: &Join) -> bool {
    matches!(join.join_type, JoinType::LeftSemi | JoinType::LeftAnti)
        && join.null_equality == NullEquality::NullEqualsNull
        && !matches!(*join.left, LogicalPlan::Distinct(_))
}

fn columns(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}

fn numbered(plan: &Arc<LogicalPlan>, name: &str) -> Result<Arc<LogicalPlan>> {
    let number = row_number().partition_by(columns(plan)).build()?.alias(name);
    LogicalPlanBuilder::from(Arc::clone(plan)).window([number])?.build().map(Arc::new)
}

fn numbered_join(mut join: Join) -> Result<LogicalPlan> {
    let [left, right] = ["left copy", "right copy"];
    join.on.push((Column::new_unqualified(left).into(), Column::new_unqualified(right).into()));
    let Join { on, filter, join_type, join_constraint, null_equality, .. } = join;
    let counted = Join::try_new(
        numbered(&join.left, left)?,
        numbered(&join.right, right)?,
        on,
        filter,
        join_type,
        join_constraint,
        null_equality,
        false,
    )?;
    LogicalPlanBuilder::from(LogicalPlan::Join(counted)).project(columns(&join.left))?.build()
}
