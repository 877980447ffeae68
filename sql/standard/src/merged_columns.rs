//! Rejects the uses of merged columns, of `USING` and `NATURAL`, that DataFusion would take from an input without a row.
//!
//! DataFusion resolves the name of a merged column to the left input, which is wrong for a right or full join. For `*` it takes
//! the input whose name sorts first, which can be wrong for a left join too. `provenance` and `join_aliases` correct most of
//! those, so this pass runs after them. A subquery takes the name of a merged column from the enclosing query, if that has such a
//! column.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Column, JoinConstraint as PlannedConstraint, JoinType, Result, plan_err};
use datafusion::logical_expr::utils::find_out_reference_exprs;
use datafusion::logical_expr::{Expr as PlannedExpr, Join as PlannedJoin, LogicalPlan};
use datafusion::sql::sqlparser::ast::{
    Expr, GroupByExpr, Join, JoinConstraint, JoinOperator, Query, Select, SelectItem, SetExpr, Spanned as _,
    TableFactor, TableWithJoins, Value,
};
use datafusion::sql::sqlparser::tokenizer::Span;

use super::foreign_syntax::at;
use super::provenance::join_constraint;
use super::syntax_pass::{SyntaxPass, has_expression};

const ADVICE: &str = "join with ON, and select COALESCE(a.column, b.column), or use the postgres dialect";

#[derive(Default)]
pub(super) struct MergedColumns {
    /// The position of a left join whose merged columns a `*` reads.
    left_join: Option<Span>,
    /// The unqualified names in the subqueries over merging joins, with their positions.
    unqualified_names: BTreeMap<String, Span>,
    /// For each enclosing query, whether its latest `SELECT` has a merging join and can refer to an outer query.
    are_merging: Vec<bool>,
    /// The number of enclosing expressions and `LATERAL` subqueries. A query within one can refer to an outer query.
    correlation_depth: usize,
}

fn is_lateral(factor: &TableFactor) -> bool {
    matches!(factor, TableFactor::Derived { lateral: true, .. })
}

fn is_merging(constraint: &JoinConstraint) -> bool {
    matches!(constraint, JoinConstraint::Using(_) | JoinConstraint::Natural)
}

pub(super) fn is_merging_left_join(operator: &JoinOperator) -> bool {
    matches!(operator, JoinOperator::Left(constraint) | JoinOperator::LeftOuter(constraint) if is_merging(constraint))
}

/// Returns the constraint of a right or full join that has merged columns.
pub(super) fn merging_right_join(operator: &JoinOperator) -> Option<&JoinConstraint> {
    match operator {
        JoinOperator::Right(constraint)
        | JoinOperator::RightOuter(constraint)
        | JoinOperator::FullOuter(constraint) => Some(constraint).filter(|constraint| is_merging(constraint)),
        _ => None,
    }
}

/// Any column may be a merged one of a natural join.
fn may_merge(constraint: &JoinConstraint, name: &str) -> bool {
    let JoinConstraint::Using(columns) = constraint else { return true };
    columns.iter().any(|column| column.to_string().trim_matches(['"', '`']) == name)
}

pub(super) fn has_star(select: &Select) -> bool {
    select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)))
}

/// Returns the joins of an item of `FROM`, also those in parentheses.
fn joins(item: &TableWithJoins) -> Vec<&Join> {
    let mut all = Vec::from_iter(&item.joins);
    for factor in [&item.relation].into_iter().chain(item.joins.iter().map(|join| &join.relation)) {
        if let TableFactor::NestedJoin { table_with_joins, .. } = factor {
            all.extend(joins(table_with_joins));
        }
    }
    all
}

/// Replaces the select list of an `EXISTS` query if it is only merged columns, whose values `EXISTS` does not read.
fn omit_merged_columns(query: &mut Query) {
    let SetExpr::Select(select) = &mut *query.body else { return };
    let is_merged = |join: &Join| match (&select.projection[..], join_constraint(&join.join_operator)) {
        ([SelectItem::Wildcard(_)], _) => is_merging_left_join(&join.join_operator),
        ([SelectItem::UnnamedExpr(Expr::Identifier(name))], Some(constraint @ JoinConstraint::Using(_))) => {
            may_merge(constraint, &name.value)
        }
        _ => false,
    };
    let is_grouped = !matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.is_empty());
    let reads_select_list = query.order_by.is_some() || select.distinct.is_some() || is_grouped;
    if !reads_select_list && select.from.iter().flat_map(joins).any(is_merged) {
        select.projection = vec![SelectItem::UnnamedExpr(Expr::value(Value::Boolean(true)))];
    }
}

impl SyntaxPass for MergedColumns {
    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<String> {
        self.are_merging.push(false);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<String> {
        self.are_merging.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        self.correlation_depth += usize::from(is_lateral(factor));
        ControlFlow::Continue(())
    }

    fn post_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        self.correlation_depth -= usize::from(is_lateral(factor));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<String> {
        self.correlation_depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        self.correlation_depth += 1;
        match expression {
            Expr::Exists { subquery, .. } => omit_merged_columns(subquery),
            Expr::Identifier(name) if self.are_merging.last() == Some(&true) => {
                self.unqualified_names.insert(name.value.clone(), name.span);
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        let has_outer_query = self.correlation_depth > 0;
        if has_outer_query && let Some(has_merging_join) = self.are_merging.last_mut() {
            let is_merging_join = |join: &Join| join_constraint(&join.join_operator).is_some_and(is_merging);
            *has_merging_join = select.from.iter().flat_map(joins).any(is_merging_join);
        }
        for join in select.from.iter().flat_map(joins) {
            if has_star(select) && is_merging_left_join(&join.join_operator) {
                self.left_join.get_or_insert(join.relation.span());
            }
            let Some(constraint) = merging_right_join(&join.join_operator) else { continue };
            let reads_merged = |expression: &Expr| matches!(expression, Expr::Identifier(name) if may_merge(constraint, &name.value));
            if has_star(select) || has_expression(&*select, &reads_merged) {
                let construct = "the merged columns of a RIGHT or FULL JOIN with USING or NATURAL";
                return ControlFlow::Break(at(
                    join.relation.span(),
                    &format!("{construct} are not supported; {ADVICE}"),
                ));
            }
        }
        ControlFlow::Continue(())
    }
}

impl MergedColumns {
    /// Rejects the plan of the visited query if it may have taken a merged column from the wrong relation.
    pub(super) fn check_plan(&self, plan: &LogicalPlan) -> Result<()> {
        plan.apply_with_subqueries(|node| {
            if let LogicalPlan::Join(join) = node {
                self.check_star(join)?;
            }
            self.check_outer_references(node)?;
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(())
    }

    fn check_star(&self, join: &PlannedJoin) -> Result<()> {
        if let Some(span) = self.left_join
            && join.join_type == JoinType::Left
            && join.join_constraint == PlannedConstraint::Using
            && join.on.iter().any(|(left, right)| right.try_as_col() < left.try_as_col())
        {
            let construct = "* over the merged columns of this LEFT JOIN";
            return plan_err!("{}", at(span, &format!("{construct} is not supported; {ADVICE}")));
        }
        Ok(())
    }

    /// Rejects an outer reference that the text may have written without a qualifier, if the input has such columns too.
    fn check_outer_references(&self, node: &LogicalPlan) -> Result<()> {
        if self.unqualified_names.is_empty() {
            return Ok(());
        }
        let columns_named = |name: &str| -> usize {
            node.inputs().iter().map(|input| input.schema().fields_with_unqualified_name(name).len()).sum()
        };
        for reference in node.expressions().iter().flat_map(find_out_reference_exprs) {
            if let PlannedExpr::OuterReferenceColumn(_, Column { name, .. }) = &reference
                && let Some(span) = self.unqualified_names.get(name)
                && columns_named(name) > 1
            {
                let message = format!(
                    "the merged column {name} needs the name of its table in a subquery; qualify it, or use the postgres dialect"
                );
                return plan_err!("{}", at(*span, &message));
            }
        }
        Ok(())
    }
}
