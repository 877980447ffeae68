//! Binds one `SELECT`.
//!
//! ```text
//! FROM -> WHERE -> GROUP BY -> HAVING -> window functions -> QUALIFY -> set-returning functions -> list -> DISTINCT
//! ```
//!
//! All expressions are bound against the columns of `FROM` first. Their aggregate, window and set-returning calls are
//! replaced by columns, which the steps above then compute.

use datafusion::functions_window::row_number::row_number_udwf;
use datafusion::logical_expr::Expr;
use datafusion::sql::sqlparser::ast::{
    self, Distinct, ExcludeSelectItem, SelectItem, SelectItemQualifiedWildcardKind, WildcardAdditionalOptions,
};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::binder::{Binder, Bound, PlanColumn, Positioned, error, filter, project, unsupported};
use super::column_names::column_name;
use super::expressions::unnested;
use super::from::{Relation, expanded, last_name};
use super::query::{Rows, SortKey};
use super::scope::{Clause, Level, NamedColumn};
use super::typed::Typed;
use super::windows::{Window, with_windows};

/// The most columns of a result, as in Postgres.
const MAX_COLUMNS: usize = 1_664;

/// An item of the select list, with its name.
pub(super) type Output = (String, Typed);

/// The expressions that are computed after grouping.
struct Projection {
    outputs: Vec<Output>,
    order: Vec<SortKey>,
    distinct_on: Vec<Typed>,
    having: Option<Expr>,
    qualify: Option<Expr>,
}

/// Finds the item that a number or a bare name in `ORDER BY` or `GROUP BY` refers to.
pub(super) fn referenced_output(expression: &ast::Expr, outputs: &[Output]) -> Bound<Option<Typed>> {
    match unnested(expression) {
        ast::Expr::Value(value) => match super::expressions::literal(&value.value)?.constant() {
            Some(Value::Integer(position)) => match usize::try_from(position)
                .ok()
                .and_then(|position| outputs.get(position.checked_sub(1)?))
            {
                Some((_, output)) => Ok(Some(output.clone())),
                None => error(format!("position {position} is not in select list")),
            },
            Some(Value::Boolean(_)) => Ok(None),
            _ => error("non-integer constant in ORDER BY or GROUP BY"),
        },
        ast::Expr::Identifier(name) => {
            let mut found =
                outputs.iter().filter(|(known, _)| *known == name.value).map(|(_, output)| output);
            match found.next() {
                Some(first) if found.any(|other| other != first) => {
                    error(format!("\"{}\" is ambiguous", field_name(&name.value)))
                }
                first => Ok(first.cloned()),
            }
        }
        _ => Ok(None),
    }
    .at(expression)
}

/// Removes the columns that `* EXCEPT (..)` or `* EXCLUDE (..)` names.
fn without_excluded(mut columns: Vec<Output>, options: &WildcardAdditionalOptions) -> Bound<Vec<Output>> {
    let excepted = options
        .opt_except
        .iter()
        .flat_map(|list| [&list.first_element].into_iter().chain(&list.additional_elements));
    let excluded = options.opt_exclude.iter().flat_map(|list| match list {
        ExcludeSelectItem::Single(name) => std::slice::from_ref(name),
        ExcludeSelectItem::Multiple(names) => names,
    });
    for name in excepted.map(|name| name.value.clone()).chain(excluded.map(last_name)) {
        if columns.extract_if(.., |(known, _)| *known == name).count() == 0 {
            return error(format!("column \"{}\" does not exist", field_name(&name)));
        }
    }
    Ok(columns)
}

impl<'a> Binder<'a> {
    pub(super) fn select(&mut self, select: &'a ast::Select, order: &'a [ast::OrderByExpr]) -> Bound<Rows> {
        let has_lists = [
            select.lateral_views.len(),
            select.connect_by.len(),
            select.cluster_by.len(),
            select.distribute_by.len(),
            select.sort_by.len(),
        ];
        if has_lists != [0; 5]
            || select.top.is_some()
            || select.into.is_some()
            || select.prewhere.is_some()
            || select.exclude.is_some()
        {
            return unsupported("a clause of this SELECT, such as INTO or TOP,");
        }
        let Relation { plan, scope, order: input_order } = self.from(&select.from)?;
        self.levels.push(Level {
            scope,
            input_order,
            named_windows: &select.named_window,
            ..Level::default()
        });
        let rows = self.select_from(plan, select, order);
        self.levels.pop();
        rows
    }

    fn select_from(
        &mut self,
        mut plan: datafusion::logical_expr::LogicalPlan,
        select: &'a ast::Select,
        order: &'a [ast::OrderByExpr],
    ) -> Bound<Rows> {
        if let Some(condition) = &select.selection {
            plan = filter(plan, self.condition(condition, "WHERE")?)?;
        }
        let mut projection = self.projection(select, order)?;
        let sets = self.grouping_sets(&select.group_by, &projection.outputs)?;
        let mut windows = std::mem::take(&mut self.level().windows);
        let mut arrays = std::mem::take(&mut self.level().sets);
        let is_grouped = sets.is_some()
            || projection.having.is_some()
            || !self.level().aggregates.is_empty()
            || !self.level().groupings.is_empty();
        let mut inherited_order = std::mem::take(&mut self.level().input_order);
        if is_grouped {
            let Projection { outputs, order, distinct_on, having, qualify } = &mut projection;
            let values = outputs
                .iter_mut()
                .map(|(_, value)| value)
                .chain(order.iter_mut().map(|key| &mut key.value))
                .chain(distinct_on);
            let calls = windows.iter_mut().chain(&mut arrays).map(|deferred| &mut deferred.call);
            let later =
                values.map(|value| &mut value.expr).chain(having).chain(qualify).chain(calls).collect();
            plan = self.group(plan, sets.unwrap_or_else(|| vec![Vec::new()]), later)?;
        }
        if is_grouped || select.distinct.is_some() || !projection.order.is_empty() || !arrays.is_empty() {
            inherited_order.clear();
        }
        plan = projection.having.take().into_iter().try_fold(plan, filter)?;
        plan = projection.qualify.take().into_iter().try_fold(with_windows(plan, windows)?, filter)?;
        plan = expanded(plan, &arrays, false)?;

        let mut values = Vec::new();
        let mut columns = Vec::new();
        for (name, value) in &projection.outputs {
            let column = self.new_column(name, value.settled_kind());
            values.push((value.clone(), column.clone()));
            columns.push(NamedColumn {
                literal: Some(value.clone()).filter(|value| value.kind.is_none()),
                ..NamedColumn::new(name, column)
            });
        }
        let keys = projection.order.iter_mut().map(|key| &mut key.value).chain(&mut projection.distinct_on);
        for key in keys {
            let known = values.iter().find(|(value, _)| value == key).map(|(_, column)| column.clone());
            let column = known.unwrap_or_else(|| {
                values.push((key.clone(), self.new_column("KEY", key.settled_kind())));
                values[values.len() - 1].1.clone()
            });
            *key = column.typed();
        }
        let is_distinct = select.distinct == Some(Distinct::Distinct);
        if is_distinct && values.len() > columns.len() {
            return error("for SELECT DISTINCT, ORDER BY expressions must appear in select list");
        }
        let carried: std::collections::BTreeSet<_> =
            inherited_order.iter().flat_map(|key| key.expr.column_refs()).collect();
        let named = values.iter().map(|(value, column)| value.expr.clone().alias(&column.id));
        plan = project(plan, named.chain(carried.into_iter().cloned().map(Expr::Column)).collect())?;
        let order = [self.sort_exprs(&projection.order)?, inherited_order].concat();
        if is_distinct {
            plan = self.grouped(
                plan,
                &values.into_iter().map(|(_, column)| column).collect::<Vec<PlanColumn>>(),
                &[],
            )?;
        } else if !projection.distinct_on.is_empty() {
            let partition =
                projection.distinct_on.into_iter().map(|key| self.equality_key(key)).collect::<Bound<_>>()?;
            plan = self.first_rows(plan, row_number_udwf(), &Window::new(partition, order.clone()), 1)?;
        }
        Ok(Rows { plan, columns, order })
    }

    fn projection(&mut self, select: &'a ast::Select, order: &'a [ast::OrderByExpr]) -> Bound<Projection> {
        self.level().clause = Clause::Output;
        let mut outputs = Vec::new();
        for item in &select.projection {
            outputs.extend(self.item(item).at(item)?);
            if outputs.len() > MAX_COLUMNS {
                return error(format!("a select list can have at most {MAX_COLUMNS} entries"));
            }
        }
        let order = self.output_keys(order, &outputs)?;
        let distinct_on = match &select.distinct {
            Some(Distinct::On(keys)) => {
                keys.iter().map(|key| self.output_or_expression(key, &outputs)).collect::<Bound<_>>()?
            }
            _ => Vec::new(),
        };
        if order
            .iter()
            .skip_while(|key| distinct_on.contains(&key.value))
            .any(|key| distinct_on.contains(&key.value))
        {
            return error("SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
        }
        self.level().aliases.clone_from(&outputs);
        let mut condition = |condition: &'a Option<ast::Expr>, clause, name| {
            condition
                .as_ref()
                .map(|condition| self.limited_to(clause, |binder| binder.condition(condition, name)))
                .transpose()
        };
        let having = condition(&select.having, Clause::Group, "HAVING")?;
        let qualify = condition(&select.qualify, Clause::Window, "QUALIFY")?;
        self.level().clause = Clause::Row;
        Ok(Projection { outputs, order, distinct_on, having, qualify })
    }

    fn item(&mut self, item: &'a SelectItem) -> Bound<Vec<Output>> {
        match item {
            SelectItem::UnnamedExpr(value) => Ok(vec![(column_name(value), self.expression(value)?)]),
            SelectItem::ExprWithAlias { expr, alias } => {
                Ok(vec![(alias.value.clone(), self.expression(expr)?)])
            }
            SelectItem::Wildcard(_) if self.level().scope.ranges.is_empty() => {
                error("SELECT * with no tables specified is not valid")
            }
            SelectItem::Wildcard(options) => {
                let visible = self.level().scope.columns.iter().filter(|named| !named.is_hidden);
                without_excluded(
                    visible.map(|named| (named.name.clone(), named.column.typed())).collect(),
                    options,
                )
            }
            SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(range), options) => {
                without_excluded(self.columns_of(&last_name(range))?, options)
            }
            SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::Expr(row), _) => {
                let row = self.expression(row)?;
                let Some(SqlType::Struct(fields)) = row.kind.clone() else {
                    return error(format!("type {} is not composite", row.type_name()));
                };
                let field = |position: usize| {
                    Ok((
                        fields[position].name.to_string(),
                        self.copy(&row).and_then(|row| self.field_at(row, position))?,
                    ))
                };
                (0..fields.len()).map(field).collect()
            }
            other => unsupported(other),
        }
    }

    fn output_or_expression(&mut self, expression: &'a ast::Expr, outputs: &[Output]) -> Bound<Typed> {
        referenced_output(expression, outputs)?.map_or_else(|| self.expression(expression), Ok)
    }

    pub(super) fn output_keys(
        &mut self,
        order: &'a [ast::OrderByExpr],
        outputs: &[Output],
    ) -> Bound<Vec<SortKey>> {
        let key = |key: &'a ast::OrderByExpr| {
            let value = self.output_or_expression(&key.expr, outputs)?;
            self.order_key(value.clone()).and_then(|_| SortKey::new(value, key)).at(&key.expr)
        };
        order.iter().map(key).collect()
    }
}
