//! Rewrites the expressions of a plan without changing the names of its columns.

use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, Result};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, LogicalPlan};

/// The plan node of an expression.
pub(super) struct ExpressionPlace {
    /// The columns of the node's inputs.
    pub(super) schema: DFSchema,
    pub(super) is_sort_key: bool,
}

/// Applies `rewrite` to each whole expression of a plan and of its subqueries, inputs first.
pub(super) fn rewrite_expressions(
    plan: LogicalPlan,
    rewrite: &dyn Fn(Expr, &ExpressionPlace) -> Result<Transformed<Expr>>,
) -> Result<LogicalPlan> {
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let place = ExpressionPlace {
            schema: merge_schema(&node.inputs()),
            is_sort_key: matches!(node, LogicalPlan::Sort(_)),
        };
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            Ok(rewrite(expression, &place)?.update_data(|expression| name.restore(expression)))
        })
    });
    Ok(rewritten?.data)
}
