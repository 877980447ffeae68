//! Binds joins, with the merged columns of `USING` and `NATURAL`.

use datafusion::common::JoinType;
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Operator, lit};
use datafusion::sql::sqlparser::ast::{self, JoinConstraint, JoinOperator, TableFactor};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::SqlType;

use super::binder::{Binder, Bound, error, extend, filter, rewritten, unsupported};
use super::from::Relation;
use super::row_order::{OrderUse, RowOrder};
use super::scope::{NamedColumn, PRESENCE, Scope, find};
use super::spelling::{means, spelled};
use super::subqueries::{has_subquery, outer_columns, read_columns};
use super::table_functions::TableFunction;

fn join_parts(operator: &JoinOperator) -> Bound<(JoinType, &JoinConstraint)> {
    Ok(match operator {
        JoinOperator::Join(on) | JoinOperator::Inner(on) | JoinOperator::CrossJoin(on) => {
            (JoinType::Inner, on)
        }
        JoinOperator::Left(on) | JoinOperator::LeftOuter(on) => (JoinType::Left, on),
        JoinOperator::Right(on) | JoinOperator::RightOuter(on) => (JoinType::Right, on),
        JoinOperator::FullOuter(on) => (JoinType::Full, on),
        JoinOperator::LeftSemi(on) => (JoinType::LeftSemi, on),
        JoinOperator::LeftAnti(on) => (JoinType::LeftAnti, on),
        _ => return unsupported("this kind of join"),
    })
}

fn is_lateral(left: &LogicalPlan, right: &LogicalPlan) -> Bound<bool> {
    Ok(outer_columns(right)?.iter().any(|column| left.schema().has_column(column)))
}

impl Relation {
    /// Returns the order of a join with `right`. A `LATERAL` input is a loop within each left row.
    pub(super) fn joined_order(&self, right: &Self) -> Bound<RowOrder> {
        let own = RowOrder { usage: OrderUse::Groups, ..self.order.clone() };
        let is_nested = !right.order.keys.is_empty() && is_lateral(&self.plan, &right.plan)?;
        Ok(if is_nested { own.nested(&self.scope, right.order.clone()) } else { own })
    }
}

impl<'a> Binder<'a> {
    pub(super) fn join(
        &mut self,
        mut left: Relation,
        factor: &'a TableFactor,
        operator: &'a JoinOperator,
        preceding: &Scope,
    ) -> Bound<Relation> {
        let (kind, constraint) = join_parts(operator)?;
        let visible = preceding.joined(&left.scope).unwrap_or_else(|_| left.scope.clone());
        let is_true = |on: &ast::Expr| matches!(super::expressions::unnested(on), ast::Expr::Value(value) if value.value == ast::Value::Boolean(true));
        let is_unconditional = matches!(constraint, JoinConstraint::None)
            || matches!(constraint, JoinConstraint::On(on) if is_true(on));
        if let Some(function) = TableFunction::of(factor)?
            .filter(|_| is_unconditional && matches!(kind, JoinType::Inner | JoinType::Left))
        {
            return self.table_function(left, &function, &visible, kind == JoinType::Left);
        }
        let mut right = self.factor(factor, &visible)?;
        if matches!(kind, JoinType::Right | JoinType::Full) {
            left = self.with_presence(left)?;
        }
        if matches!(kind, JoinType::Left | JoinType::Full) {
            right = self.with_presence(right)?;
        }
        let mut scope = left.scope.joined(&right.scope)?;
        let names: Vec<String> = match constraint {
            JoinConstraint::Using(names) => {
                names.iter().filter_map(|name| name.0.last()?.as_ident()).map(spelled).collect()
            }
            JoinConstraint::Natural => {
                let is_shared = |own: &&NamedColumn| {
                    !own.is_hidden
                        && right
                            .scope
                            .columns
                            .iter()
                            .any(|other| means(&own.name, &other.name) && means(&other.name, &own.name))
                };
                left.scope.columns.iter().filter(is_shared).map(|own| own.name.clone()).collect()
            }
            JoinConstraint::On(_) | JoinConstraint::None => Vec::new(),
        };
        let mut conditions = Vec::new();
        if let JoinConstraint::On(on) = constraint {
            conditions.push(self.in_scope(scope.clone(), |binder| binder.condition(on, "JOIN/ON"))?);
        }
        let mut merged = Vec::new();
        let mut computed = Vec::new();
        for name in &names {
            let (Some(own), Some(other)) =
                (find(&left.scope.columns, name)?, find(&right.scope.columns, name)?)
            else {
                return error(format!(
                    "column \"{}\" specified in USING clause does not exist in both tables",
                    field_name(name)
                ));
            };
            conditions.push(self.compare(own.column.typed(), Operator::Eq, other.column.typed())?);
            let (values, common) =
                self.unify(vec![own.column.typed(), other.column.typed()], "JOIN/USING")?;
            let mut values: Vec<Expr> = values.into_iter().map(|value| value.expr).collect();
            let value = if kind == JoinType::Full {
                coalesce(values)
            } else {
                values.swap_remove(usize::from(kind == JoinType::Right))
            };
            let unchanged = [own, other]
                .into_iter()
                .find(|side| side.column.expr() == value && side.column.kind == common);
            merged.push(NamedColumn::new(
                name,
                unchanged.map_or_else(|| self.new_column(name, common), |side| side.column.clone()),
            ));
            if unchanged.is_none() {
                computed.push(value.alias(&merged[merged.len() - 1].column.id));
            }
        }
        scope.columns.retain(|column| !names.iter().any(|name| means(name, &column.name)));
        scope.columns.splice(..0, merged);
        let order = left.joined_order(&right)?;
        let plan = self.joined(left.plan, right.plan, kind, conditions.into_iter().reduce(Expr::and))?;
        Ok(match kind {
            JoinType::LeftSemi | JoinType::LeftAnti => Relation { plan, ..left },
            _ => Relation { plan: extend(plan, computed)?, scope, order },
        })
    }

    /// Marks the rows of each range that a join may pad. The mark is pruned unless the query reads a whole row.
    fn with_presence(&mut self, mut relation: Relation) -> Bound<Relation> {
        let mut marks = Vec::new();
        for range in relation
            .scope
            .ranges
            .iter_mut()
            .filter(|range| range.columns.iter().all(|column| column.name != PRESENCE))
        {
            let column = self.new_column(PRESENCE, SqlType::Boolean);
            marks.push(lit(true).alias(&column.id));
            range.columns.push(NamedColumn { is_hidden: true, ..NamedColumn::new(PRESENCE, column) });
        }
        Ok(Relation { plan: extend(relation.plan, marks)?, ..relation })
    }

    /// Makes each part of an outer join's condition that has a subquery and reads only one input a column of that input.
    fn with_subquery_columns(&mut self, inputs: [&mut LogicalPlan; 2], condition: Expr) -> Bound<Expr> {
        let mut values = [Vec::new(), Vec::new()];
        let condition = rewritten(condition, &mut |part| {
            let read = read_columns(part).ok().filter(|_| has_subquery(part))?;
            let reads = |input: usize| {
                read.iter().any(|id| inputs[input].schema().has_column_with_unqualified_name(id))
            };
            let side = [0, 1].into_iter().find(|side| !reads(1 - side))?;
            let column = self.column_for("SUBQUERY", part, inputs[side]).ok()?;
            values[side].push(part.clone().alias(&column.id));
            Some(column.expr())
        })?;
        for (input, values) in inputs.into_iter().zip(values) {
            *input = extend(std::mem::take(input), values)?;
        }
        Ok(condition)
    }

    /// If the right input reads the left one, it becomes a subquery that has the condition. So it does if the condition of
    /// a left join has a subquery that reads both inputs.
    pub(super) fn joined(
        &mut self,
        mut left: LogicalPlan,
        mut right: LogicalPlan,
        kind: JoinType,
        mut condition: Option<Expr>,
    ) -> Bound<LogicalPlan> {
        let mut is_dependent = is_lateral(&left, &right)?;
        if let Some(written) =
            condition.take_if(|condition| kind != JoinType::Inner && has_subquery(condition))
        {
            let rest = self.with_subquery_columns([&mut left, &mut right], written)?;
            if has_subquery(&rest) && kind != JoinType::Left {
                return unsupported("a subquery that reads both inputs of a RIGHT or FULL JOIN");
            }
            is_dependent |= has_subquery(&rest);
            condition = Some(rest);
        }
        if is_dependent {
            if !matches!(kind, JoinType::Inner | JoinType::Left) {
                return error("the join type must be INNER or LEFT for a LATERAL reference");
            }
            if let Some(condition) =
                condition.take_if(|condition| kind == JoinType::Left && *condition != lit(true))
            {
                right =
                    filter(right, self.moved_inward(condition, &|column| left.schema().has_column(column))?)?;
            }
            right = LogicalPlan::Subquery(self.subquery(right));
        }
        let builder = LogicalPlanBuilder::from(left);
        Ok(match condition {
            None if kind == JoinType::Inner => builder.cross_join(right)?,
            condition => builder.join_on(right, kind, [condition.unwrap_or(lit(true))])?,
        }
        .build()?)
    }
}
