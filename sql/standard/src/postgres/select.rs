//! Binds one `SELECT`.
//!
//! ```text
//! FROM -> WHERE -> GROUP BY -> HAVING -> window functions -> QUALIFY -> set-returning functions -> list -> DISTINCT
//! ```
//!
//! All expressions are bound against the columns of `FROM` first. Their aggregate, window and set-returning calls are
//! replaced by columns, which the steps above then compute.

use datafusion::functions_window::row_number::row_number_udwf;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::sql::sqlparser::ast::{
    self, AccessExpr, Distinct, ExcludeSelectItem, SelectItem, SelectItemQualifiedWildcardKind,
    WildcardAdditionalOptions,
};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::binder::{Binder, Bound, PlanColumn, Positioned, error, filter, project, unsupported};
use super::column_names::column_name;
use super::expressions::unnested;
use super::from::{Relation, last_name};
use super::query::{Rows, SortKey};
use super::row_order::{OrderUse, RowOrder, order_windows};
use super::scope::{Clause, Deferred, Level, NamedColumn, Scope};
use super::spelling::{catalog_name, means, spelled};
use super::table_functions::Elements;
use super::tokens::ALL_FIELDS;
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

impl Projection {
    /// Postgres expands the set-returning functions after `DISTINCT ON` if the query is sorted, and by none of them.
    fn check_expanded_before_distinct(&self, arrays: &[Deferred]) -> Bound<()> {
        let keys = self.order.iter().map(|key| &key.value).chain(&self.distinct_on);
        let mut columns = keys.flat_map(|key| key.expr.column_refs());
        let has_set_key = columns.any(|column| arrays.iter().any(|array| array.column.id == column.name));
        if self.distinct_on.is_empty() || self.order.is_empty() || has_set_key {
            return Ok(());
        }
        error("a set-returning function with DISTINCT ON is not supported; call it in an enclosing query")
    }

    fn expressions(&mut self) -> impl Iterator<Item = &mut Expr> {
        let outputs = self.outputs.iter_mut().map(|(_, value)| value);
        let keys = self.order.iter_mut().map(|key| &mut key.value).chain(&mut self.distinct_on);
        outputs.chain(keys).map(|value| &mut value.expr).chain(&mut self.having).chain(&mut self.qualify)
    }
}

/// Finds the item that a number or a bare name in `ORDER BY` or `GROUP BY` refers to.
pub(super) fn referenced_output(expression: &ast::Expr, outputs: &[Output]) -> Bound<Option<Typed>> {
    match unnested(expression) {
        ast::Expr::Value(value) if matches!(value.value, ast::Value::Placeholder(_)) => Ok(None),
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
            let written = spelled(name);
            let has_same = outputs.iter().any(|(known, _)| *known == written);
            let is_meant = |known: &str| if has_same { known == written } else { means(&written, known) };
            let mut found = outputs.iter().filter(|(known, _)| is_meant(known)).map(|(_, output)| output);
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
        if columns.extract_if(.., |(known, _)| means(&name, catalog_name(known))).count() == 0 {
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
        self.levels.push(Level { scope, named_windows: &select.named_window, ..Level::default() });
        let rows = self.select_from(Rows { plan, columns: Vec::new(), order: input_order }, select, order);
        self.levels.pop();
        rows
    }

    /// Plans the steps up to the select list.
    fn select_from(
        &mut self,
        input: Rows,
        select: &'a ast::Select,
        order: &'a [ast::OrderByExpr],
    ) -> Bound<Rows> {
        let Rows { mut plan, order: mut input_order, .. } = input;
        if let Some(condition) = &select.selection {
            plan = filter(plan, self.condition(condition, "WHERE")?)?;
        }
        let mut projection = self.projection(select, order)?;
        let sets = self.grouping_sets(&select.group_by, &projection.outputs)?;
        let mut windows = std::mem::take(&mut self.level().windows);
        let mut arrays = std::mem::take(&mut self.level().sets);
        let mut input_scope = self.level().scope.clone();
        let is_grouped = sets.is_some()
            || projection.having.is_some()
            || !self.level().aggregates.is_empty()
            || !self.level().groupings.is_empty();
        if is_grouped {
            let sets = sets.unwrap_or_else(|| vec![Vec::new()]);
            // A set-returning function in a key is expanded before the grouping.
            let is_in_key = |array: &mut Deferred| {
                let mut columns = sets.iter().flatten().flat_map(|key| key.expr.column_refs());
                columns.any(|column| column.name == array.column.id)
            };
            let of_keys: Vec<Deferred> = arrays.extract_if(.., is_in_key).collect();
            if !of_keys.is_empty() {
                plan = self.expanded(plan, &of_keys, false)?.plan;
            }
            self.order_lists(&std::mem::take(&mut input_order))?;
            input_scope.ranges.iter_mut().for_each(|range| range.key.clear());
            let calls = windows.iter_mut().chain(&mut arrays).map(|deferred| &mut deferred.call);
            plan = self.group(plan, sets, projection.expressions().chain(calls).collect())?;
        }
        order_windows(&mut windows, &input_order);
        plan = projection.having.take().into_iter().try_fold(plan, filter)?;
        plan = projection.qualify.take().into_iter().try_fold(with_windows(plan, windows)?, filter)?;
        if !arrays.is_empty() {
            projection.check_expanded_before_distinct(&arrays)?;
            let has_one_row = plan.max_rows() == Some(1);
            let Elements { plan: elements, ordinal } = self.expanded(plan, &arrays, false)?;
            let outer = if has_one_row { Scope::default() } else { input_scope };
            input_order = input_order.nested(&outer, RowOrder::by_number(&ordinal, OrderUse::Result));
            plan = elements;
        }
        if input_order.keys.is_empty() && projection.order.is_empty() && !is_grouped {
            input_order = RowOrder::of_tables(&self.level().scope);
        }
        self.select_list(plan, projection, input_order, select.distinct == Some(Distinct::Distinct))
    }

    /// Plans the select list and `DISTINCT`. Rows that tie in the `ORDER BY` stay in the order of the input.
    fn select_list(
        &mut self,
        plan: LogicalPlan,
        mut projection: Projection,
        input_order: RowOrder,
        is_distinct: bool,
    ) -> Bound<Rows> {
        let mut values = Vec::new();
        let mut columns = Vec::new();
        for (name, value) in &projection.outputs {
            let column = self.new_column(name, value.settled_kind());
            // A placeholder has no type for the plan, but an enclosing query may still give it one.
            let planned = if value.kind.is_none() {
                Typed::untyped(value.untyped_text().map(str::to_owned))
            } else {
                value.clone()
            };
            values.push((planned, column.clone()));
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
        if is_distinct && values.len() > columns.len() {
            return error("for SELECT DISTINCT, ORDER BY expressions must appear in select list");
        }
        let input_order = if is_distinct { RowOrder::default() } else { input_order };
        let named = values.iter().map(|(value, column)| value.expr.clone().alias(&column.id));
        let mut plan =
            project(plan, named.chain(input_order.columns().into_iter().map(Expr::Column)).collect())?;
        let order = RowOrder::written(self.sort_exprs(&projection.order)?).then(input_order);
        if is_distinct {
            let keys: Vec<PlanColumn> = values.into_iter().map(|(_, column)| column).collect();
            plan = self.grouped(plan, &keys, &[])?;
        } else if !projection.distinct_on.is_empty() {
            let partition =
                projection.distinct_on.into_iter().map(|key| self.equality_key(key)).collect::<Bound<_>>()?;
            plan =
                self.first_rows(plan, row_number_udwf(), &Window::new(partition, order.keys.clone()), 1)?;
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
        let leading: Vec<&Typed> =
            order.iter().map(|key| &key.value).take_while(|key| distinct_on.contains(key)).collect();
        if leading.len() < order.len() && distinct_on.iter().any(|key| !leading.contains(&key)) {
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
        Ok(Projection { outputs, order, distinct_on, having, qualify })
    }

    fn item(&mut self, item: &'a SelectItem) -> Bound<Vec<Output>> {
        match item {
            SelectItem::UnnamedExpr(ast::Expr::CompoundFieldAccess { root, access_chain })
                if let [path @ .., AccessExpr::Dot(ast::Expr::Identifier(last))] = &access_chain[..]
                    && last.value == ALL_FIELDS =>
            {
                let row = self.access(root, path)?;
                self.fields(&row)
            }
            SelectItem::UnnamedExpr(ast::Expr::CompoundIdentifier(names))
                if let [path @ .., last] = &names[..]
                    && last.value == ALL_FIELDS =>
            {
                let row = self.named(path)?;
                self.fields(&row)
            }
            SelectItem::UnnamedExpr(written) => {
                let value = self.expression(written)?;
                Ok(vec![(column_name(written, &self.json_arrows), value)])
            }
            SelectItem::ExprWithAlias { expr, alias } => Ok(vec![(spelled(alias), self.expression(expr)?)]),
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
            other => unsupported(other),
        }
    }

    fn fields(&mut self, row: &Typed) -> Bound<Vec<Output>> {
        let Some(SqlType::Struct(fields)) = &row.kind else {
            return error(format!("type {} is not composite", row.type_name()));
        };
        let field = |position: usize| {
            let copy = self.copy(row)?;
            Ok((fields[position].name.to_string(), self.field_at(copy, position)?))
        };
        (0..fields.len()).map(field).collect()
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
