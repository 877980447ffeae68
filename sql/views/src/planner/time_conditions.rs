//! Plans the conditions on the current time.
//!
//! Such a condition compares a value of the row with a *bound*, which depends only on the time. It may be joined by `OR` with
//! conditions without the time, which *exempt* a row from the comparison.

use datafusion::arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::common::{Column, Result};
use datafusion::logical_expr::utils::{disjunction, split_binary};
use datafusion::logical_expr::{BinaryExpr, Expr, LogicalPlan, Operator as Symbol, cast};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::{arrow_type, clock_function, view_clock};

use super::graph::Graph;
use super::hidden_subquery::has_subquery;
use super::relation::Relation;
use super::scalars::ColumnScope;
use super::unsupported;
use crate::functions::schema;
use crate::plan::{Operator, TimeFilter};
use crate::scalar::Scalar;

/// A comparison of `value` with `bound`, in this order.
pub(super) struct TimeCondition<'a> {
    value: &'a Expr,
    comparison: Symbol,
    bound: &'a Expr,
    exemption: Option<Expr>,
}

/// Returns the first function for the current time that an expression calls.
pub(super) fn called_clock(expression: &Expr) -> Option<&str> {
    let mut found = None;
    let visited = expression.apply(|part| {
        found = found.or(clock_function(part));
        Ok(TreeNodeRecursion::Continue)
    });
    visited.ok().and(found)
}

pub(super) fn misplaced_clock<T>(function: &str) -> Result<T> {
    let name = function.to_uppercase();
    let advice = "compare it with a value of the row in WHERE or HAVING, as in `created > now() - interval '1 day'`, or call \
         it when reading the view";
    unsupported(format!("{name} in this position; {advice}"), &name)
}

/// Replaces DataFusion's functions for the current time in a condition of the `ksqldb` dialect.
pub(super) fn with_view_clock(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !matches!(node, LogicalPlan::Filter(_) | LogicalPlan::Join(_)) {
        return Ok(Transformed::no(node));
    }
    let replace = |part: Expr| {
        let Expr::ScalarFunction(call) = &part else { return Ok(Transformed::no(part)) };
        // DataFusion's own type has nanoseconds, and cannot hold the years after 2262.
        let kind = match call.name() {
            "now" => SqlType::Timestamp,
            "current_date" => SqlType::Date,
            _ => return Ok(Transformed::no(part)),
        };
        let time = cast(view_clock(call.name()), DataType::Timestamp(TimeUnit::Microsecond, None));
        Ok(Transformed::yes(cast(time, arrow_type(&kind))))
    };
    node.map_expressions(|expression| expression.transform_up(replace))
}

fn is_bound(side: &Expr) -> bool {
    !side.any_column_refs() && !side.contains_outer() && !has_subquery(side)
}

impl<'a> TimeCondition<'a> {
    /// Returns `None` for a condition without the current time.
    pub(super) fn of(condition: &'a Expr) -> Result<Option<Self>> {
        let Some(function) = called_clock(condition) else { return Ok(None) };
        let mut others = split_binary(condition, Symbol::Or);
        let timed: Vec<&Expr> = others.extract_if(.., |part| called_clock(part).is_some()).collect();
        let [Expr::BinaryExpr(BinaryExpr { left, op, right })] = timed[..] else {
            return misplaced_clock(function);
        };
        let exemption = disjunction(others.into_iter().cloned());
        let found = match op.swap() {
            _ if !matches!(op, Symbol::Eq | Symbol::Lt | Symbol::LtEq | Symbol::Gt | Symbol::GtEq) => None,
            Some(swapped) if called_clock(left).is_some() => {
                Some(Self { value: right, comparison: swapped, bound: left, exemption })
            }
            _ => Some(Self { value: left, comparison: *op, bound: right, exemption }),
        };
        match found {
            Some(found) if called_clock(found.value).is_none() && is_bound(found.bound) => Ok(Some(found)),
            _ => misplaced_clock(function),
        }
    }

    /// Returns the value, followed by any exemption.
    pub(super) fn operands(&self) -> Vec<Expr> {
        std::iter::once(self.value).chain(&self.exemption).cloned().collect()
    }

    /// Filters a relation that has the [operands](Self::operands) at `columns`.
    pub(super) fn apply(
        &self,
        graph: &mut Graph<'_>,
        mut relation: Relation,
        columns: &[usize],
    ) -> Result<Relation> {
        let fields = TimeFilter::clock_fields();
        let as_column = |part: Expr| match clock_function(&part) {
            Some(_) => Ok(Transformed::yes(Expr::Column(Column::new_unqualified("0")))),
            None => Ok(Transformed::no(part)),
        };
        let scope =
            ColumnScope { schema: &schema(&fields, [0])?, fields: &fields, outer: &[], subqueries: &[] };
        let bound = scope.scalar(&self.bound.clone().transform_up(as_column)?.data)?;
        let value_type = graph.functions.type_of(&Scalar::Column(columns[0]), graph.fields(relation.node))?;
        let bound_type = arrow_type(&graph.field(&bound, &fields)?.kind);
        let function = called_clock(self.bound).unwrap_or_default();
        if graph.properties(relation.node).has_read_progress {
            return unsupported(
                "a condition on the current time for the table of a temporal join; apply it in a view over the join",
                function,
            );
        }
        // The `ksqldb` dialect stores them as text.
        if matches!(graph.functions.type_of(&bound, &fields)?, DataType::Duration(_) | DataType::Interval(_))
        {
            return unsupported(
                "a comparison of intervals with the current time; compare timestamps instead",
                function,
            );
        }
        if value_type != bound_type {
            return unsupported(
                "a comparison of the current time with another type; cast one side to the type of the other",
                function,
            );
        }
        let comparisons = if self.comparison == Symbol::Eq {
            vec![Symbol::GtEq, Symbol::LtEq]
        } else {
            vec![self.comparison]
        };
        for comparison in comparisons {
            let filter = TimeFilter {
                value: columns[0],
                keeps_greater: matches!(comparison, Symbol::Gt | Symbol::GtEq),
                keeps_equal: matches!(comparison, Symbol::GtEq | Symbol::LtEq),
                bound: bound.clone(),
                exemption: columns.get(1).copied(),
            };
            relation.node = graph.add_after(relation.node, Operator::TimeFilter(filter), |properties| {
                properties.is_append_only = false;
                properties.times.clear();
            });
        }
        Ok(relation)
    }
}
