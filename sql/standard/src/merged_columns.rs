//! Corrects or rejects the uses of merged columns, of `USING` and `NATURAL`, that DataFusion would take from an input without
//! a row.
//!
//! DataFusion resolves the name of a merged column to the left input, which is wrong for a right or full join. For `*` it takes
//! the input whose name sorts first, which can be wrong for a left join too. `provenance` expands `*` where it can, so this
//! pass runs after it.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::common::{
    Column, ExprSchema as _, JoinConstraint as PlannedConstraint, JoinType, Result, plan_err,
};
use datafusion::logical_expr::{Join as PlannedJoin, LogicalPlan, Projection, col};
use datafusion::sql::sqlparser::ast::{
    Expr, Join, JoinConstraint, JoinOperator, Select, SelectItem, SelectItemQualifiedWildcardKind, SetExpr,
    Spanned as _, TableFactor, TableWithJoins, Value,
};
use datafusion::sql::sqlparser::tokenizer::Span;

use super::foreign_syntax::at;
use super::provenance::last;
use super::syntax_pass::{SyntaxPass, has_expression};

const ADVICE: &str = "join with ON, and select COALESCE(a.column, b.column), or use the postgres dialect";

#[derive(Default)]
pub(super) struct MergedColumns {
    /// The position of a left join whose merged columns a `*` reads.
    left_join: Option<Span>,
    /// The qualified columns and wildcards, as `relation.column` and `relation.*`.
    qualified: BTreeSet<String>,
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

impl SyntaxPass for MergedColumns {
    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        if let Expr::CompoundIdentifier(parts) = expression {
            self.qualified
                .extend(parts.windows(2).map(|pair| format!("{}.{}", pair[0].value, pair[1].value)));
        }
        // `EXISTS` does not read the columns of its `*`.
        if let Expr::Exists { subquery, .. } = expression
            && subquery.order_by.is_none()
            && let SetExpr::Select(select) = &mut *subquery.body
            && let [SelectItem::Wildcard(_)] = select.projection[..]
            && select.distinct.is_none()
            && select.from.iter().flat_map(joins).any(|join| is_merging_left_join(&join.join_operator))
        {
            select.projection = vec![SelectItem::UnnamedExpr(Expr::value(Value::Boolean(true)))];
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        for item in &select.projection {
            if let SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), _) = item
                && let Some(relation) = last(name)
            {
                self.qualified.insert(format!("{}.*", relation.value));
            }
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

/// A merged column of a left join that `*` takes from the right input.
struct MisreadColumn<'a> {
    left: &'a Column,
    right: &'a Column,
}

fn as_merging_join(node: &LogicalPlan) -> Option<&PlannedJoin> {
    match node {
        LogicalPlan::Join(join) if join.join_constraint == PlannedConstraint::Using => Some(join),
        _ => None,
    }
}

fn misread_columns(join: &PlannedJoin) -> Vec<MisreadColumn<'_>> {
    if join.join_type != JoinType::Left {
        return Vec::new();
    }
    let columns = join.on.iter().filter_map(|(left, right)| {
        Some(MisreadColumn { left: left.try_as_col()?, right: right.try_as_col()? })
    });
    columns.filter(|column| column.right < column.left).collect()
}

/// Returns the merging joins in the `FROM` clause of a projection's input.
fn merging_joins(input: &LogicalPlan) -> Result<Vec<&PlannedJoin>> {
    let mut found = Vec::new();
    input.apply(|node| {
        if let Some(join) = as_merging_join(node) {
            found.push(join);
        }
        Ok(match node {
            LogicalPlan::Projection(_) | LogicalPlan::Distinct(_) => TreeNodeRecursion::Jump,
            _ => TreeNodeRecursion::Continue,
        })
    })?;
    Ok(found)
}

impl MergedColumns {
    /// Makes each `*` of the visited query take the merged columns of a left join from its left input.
    ///
    /// # Errors
    /// If a misread column remains, because [`Self::correct_projection`] has not replaced it.
    pub(super) fn correct_plan(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        let Some(span) = self.left_join else { return Ok(plan) };
        let mut misread_count = 0;
        let mut corrected_count = 0;
        let corrected = plan.transform_up_with_subqueries(|node| {
            misread_count += as_merging_join(&node).map_or(0, |join| misread_columns(join).len());
            let LogicalPlan::Projection(mut projection) = node else { return Ok(Transformed::no(node)) };
            corrected_count += self.correct_projection(&mut projection)?;
            Ok(Transformed::yes(LogicalPlan::Projection(projection)))
        })?;
        if corrected_count != misread_count {
            let construct = "* over the merged columns of this LEFT JOIN";
            return plan_err!("{}", at(span, &format!("{construct} is not supported; {ADVICE}")));
        }
        Ok(corrected.data)
    }

    /// Replaces the misread columns of a projection over one merging join, and returns their number.
    ///
    /// A plan does not show whether a column comes from `*`, so one that the query names stays. So does one whose
    /// replacement has another type.
    fn correct_projection(&self, projection: &mut Projection) -> Result<usize> {
        let [join] = merging_joins(&projection.input)?[..] else { return Ok(0) };
        let schema = projection.input.schema();
        let type_of = |column: &Column| schema.data_type(column).ok();
        let mut count = 0;
        for MisreadColumn { left, right } in misread_columns(join) {
            let is_replaceable = !self.is_named(right) && type_of(left) == type_of(right);
            let selected = projection.expr.iter_mut().find(|value| value.try_as_col() == Some(right));
            if is_replaceable && let Some(selected) = selected {
                *selected = col(left.clone()).alias_qualified(right.relation.clone(), &right.name);
                count += 1;
            }
        }
        Ok(count)
    }

    fn is_named(&self, column: &Column) -> bool {
        let Some(relation) = &column.relation else { return false };
        [&column.name, "*"]
            .iter()
            .any(|name| self.qualified.contains(&format!("{}.{name}", relation.table())))
    }
}
