//! Binds a query: `WITH`, set operations, `VALUES`, `ORDER BY` and `LIMIT`.

use std::sync::Arc;

use datafusion::functions_aggregate::expr_fn::sum;
use datafusion::functions_window::rank::rank_udwf;
use datafusion::logical_expr::{
    Expr, LogicalPlan, LogicalPlanBuilder, SortExpr, Union, WindowFunctionDefinition, WindowUDF, lit,
};
use datafusion::sql::sqlparser::ast::{
    self, LimitClause, OrderByKind, OrderBySort, SetExpr, SetOperator, SetQuantifier,
};
use tidemill_sql_core::exact::TimeZone;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::aggregates::Clauses;
use super::binder::{
    Binder, Bound, PlanColumn, Positioned, error, extend, filter, one_row, project, unsupported,
};
use super::calls::CallResult;
use super::row_order::{OrderUse, RowOrder};
use super::scope::{Deferred, NamedColumn, Scope};
use super::table_functions::unnested;
use super::typed::Typed;
use super::windows::{Window, with_windows};

/// The result of a query.
pub(super) struct Rows {
    /// It has the `columns`, and those that `order` reads.
    pub(super) plan: LogicalPlan,
    pub(super) columns: Vec<NamedColumn>,
    /// The plan is not sorted.
    pub(super) order: RowOrder,
}

impl Rows {
    pub(super) fn values(&self) -> Vec<Typed> {
        self.columns.iter().map(|named| named.column.typed()).collect()
    }
}

#[derive(Debug, Clone)]
pub(super) struct SortKey {
    pub(super) value: Typed,
    pub(super) is_descending: bool,
    pub(super) nulls_first: bool,
}

impl SortKey {
    /// NULL is greater than any value.
    pub(super) fn new(value: Typed, written: &ast::OrderByExpr) -> Bound<Self> {
        let is_descending = match &written.options.sort {
            None | Some(OrderBySort::Asc) => false,
            Some(OrderBySort::Desc) => true,
            Some(OrderBySort::Using(operator)) if ["<", ">"].contains(&&*operator.to_string()) => {
                operator.to_string() == ">"
            }
            Some(OrderBySort::Using(operator)) => return unsupported(format_args!("USING {operator}")),
        };
        Ok(Self { value, is_descending, nulls_first: written.options.nulls_first.unwrap_or(is_descending) })
    }
}

/// A query of `WITH`. It is bound again for each reference.
#[derive(Clone, Copy)]
pub(super) struct CommonTable<'a> {
    pub(super) definition: &'a ast::Cte,
    /// The number of levels that enclose it.
    depth: usize,
    is_recursive: bool,
}

pub(super) fn union(inputs: Vec<LogicalPlan>) -> Bound<LogicalPlan> {
    match <[LogicalPlan; 1]>::try_from(inputs) {
        Ok([only]) => Ok(only),
        Err(inputs) => Ok(LogicalPlan::Union(Union::try_new(inputs.into_iter().map(Arc::new).collect())?)),
    }
}

impl<'a> Binder<'a> {
    pub(super) fn sort_keys(&mut self, written: &'a [ast::OrderByExpr]) -> Bound<Vec<SortKey>> {
        written.iter().map(|key| SortKey::new(self.expression(&key.expr)?, key)).collect()
    }

    pub(super) fn sort_exprs(&self, keys: &[SortKey]) -> Bound<Vec<SortExpr>> {
        keys.iter()
            .map(|key| Ok(self.order_key(key.value.clone())?.sort(!key.is_descending, key.nulls_first)))
            .collect()
    }

    pub(super) fn query(&mut self, query: &'a ast::Query) -> Bound<Rows> {
        if !query.locks.is_empty() || query.for_clause.is_some() {
            return unsupported("FOR UPDATE or another locking clause");
        }
        let outer_count = self.common_tables.len();
        if let Some(with) = &query.with {
            let table = |definition| CommonTable {
                definition,
                depth: self.levels.len(),
                is_recursive: with.recursive,
            };
            self.common_tables.extend(with.cte_tables.iter().map(table));
        }
        let order = match query.order_by.as_ref().map(|order| &order.kind) {
            None => &[][..],
            Some(OrderByKind::Expressions(keys)) => keys,
            Some(OrderByKind::All(_)) => return unsupported("ORDER BY ALL"),
        };
        let rows = match &*query.body {
            SetExpr::Select(select) => self.select(select, order).at(&**select)?,
            body @ SetExpr::SetOperation { .. } if order.is_empty() => {
                let rows = self.body(body)?;
                self.with_copied_keys(rows)?
            }
            body => {
                let rows = self.body(body)?;
                self.sorted(rows, order)?
            }
        };
        let rows = self.limited(rows, query);
        self.common_tables.truncate(outer_count);
        rows
    }

    /// Binds a reference to a query of `WITH`, in the scope of its definition. The plain views are the first such queries,
    /// and the only ones that a name with a schema can mean.
    pub(super) fn common_table(
        &mut self,
        name: &str,
        has_schema: bool,
    ) -> Option<Bound<(Rows, &'a ast::TableAlias)>> {
        let views = &self.environment.query.plain_views;
        let visible_count = if has_schema { views.len() } else { usize::MAX };
        let mut visible = self.common_tables.iter().take(visible_count);
        let position = visible.rposition(|table| table.definition.alias.name.value == name)?;
        let CommonTable { definition, depth, is_recursive } = self.common_tables[position];
        let reads_itself = is_recursive
            && crate::syntax_pass::table_names(&mut definition.query.clone())
                .iter()
                .any(|table| table == name);
        let table = self.common_tables[position];
        let later_tables = self.common_tables.split_off(position);
        let inner_levels = self.levels.split_off(depth);
        let outer_zone = self.literal_zone.clone();
        if let Some(view) = views.get(position) {
            self.literal_zone =
                view.time_zone.as_deref().and_then(TimeZone::of_setting).unwrap_or(TimeZone::UTC);
        }
        let rows = if reads_itself {
            self.recursive_table(table).at(definition)
        } else {
            self.query(&definition.query)
        };
        self.literal_zone = outer_zone;
        self.levels.extend(inner_levels);
        self.common_tables.extend(later_tables);
        Some(rows.map(|rows| (rows, &definition.alias)))
    }

    pub(super) fn body(&mut self, body: &'a SetExpr) -> Bound<Rows> {
        match body {
            SetExpr::Select(select) => self.select(select, &[]),
            SetExpr::Query(query) => self.query(query),
            SetExpr::Values(values) => self.values(values),
            SetExpr::SetOperation {
                left,
                op,
                set_quantifier:
                    quantifier @ (SetQuantifier::All | SetQuantifier::Distinct | SetQuantifier::None),
                right,
            } => {
                let inputs = [self.body(left)?, self.body(right)?];
                self.set_operation(inputs, *op, *quantifier == SetQuantifier::All)
            }
            other => unsupported(
                other.to_string().split(' ').next().unwrap_or_default().to_owned() + " in this form",
            ),
        }
        .at(body)
    }

    /// Applies an `ORDER BY` that sees only the result columns.
    fn sorted(&mut self, rows: Rows, order: &'a [ast::OrderByExpr]) -> Bound<Rows> {
        if order.is_empty() {
            return Ok(rows);
        }
        let outputs: Vec<_> =
            rows.columns.iter().map(|named| (named.name.clone(), named.column.typed())).collect();
        let keys = self.in_scope(Scope { ranges: Vec::new(), columns: rows.columns.clone() }, |binder| {
            binder.output_keys(order, &outputs)
        })?;
        Ok(Rows { order: RowOrder::written(self.sort_exprs(&keys)?), ..rows })
    }

    /// Returns the count of `LIMIT` or `OFFSET`; `None` if it is NULL.
    fn row_count(&mut self, count: Option<&'a ast::Expr>, clause: &str) -> Bound<Option<usize>> {
        let Some(written) = count else { return Ok(None) };
        let count = self.in_scope(Scope::default(), |binder| binder.expression(written))?;
        match self.assigned_integer(count, &SqlType::Bigint, clause)?.constant() {
            Some(Value::Null) => Ok(None),
            Some(Value::Bigint(count @ 0..)) => Ok(count.try_into().ok()),
            _ => error(format!("{clause} must be a constant that is not negative")).at(written),
        }
    }

    fn limited(&mut self, rows: Rows, query: &'a ast::Query) -> Bound<Rows> {
        let (limit, offset) = match &query.limit_clause {
            None => (None, None),
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) if limit_by.is_empty() => {
                (limit.as_ref(), offset.as_ref())
            }
            Some(other) => return unsupported(other.to_string().trim()),
        };
        let offset = self.row_count(offset.map(|offset| &offset.value), "OFFSET")?.unwrap_or(0);
        let limit = match &query.fetch {
            None => self.row_count(limit, "LIMIT")?,
            Some(fetch) if fetch.percent || (fetch.with_ties && (offset > 0 || rows.order.written == 0)) => {
                return unsupported(fetch);
            }
            Some(ast::Fetch { quantity: None, .. }) => Some(1),
            Some(fetch) => self.row_count(fetch.quantity.as_ref(), "FETCH")?,
        };
        let keys = rows.order.keys_for(OrderUse::Limit);
        let plan = match limit {
            None if offset == 0 => rows.plan,
            Some(limit) if query.fetch.as_ref().is_some_and(|fetch| fetch.with_ties) => {
                let window = Window::new(Vec::new(), keys[..rows.order.written].to_vec());
                self.first_rows(rows.plan, rank_udwf(), &window, limit)?
            }
            _ if keys.is_empty() => LogicalPlanBuilder::from(rows.plan).limit(offset, limit)?.build()?,
            _ => LogicalPlanBuilder::from(rows.plan).sort(keys)?.limit(offset, limit)?.build()?,
        };
        Ok(Rows { plan, ..rows })
    }

    /// Keeps the rows of each partition up to a rank.
    pub(super) fn first_rows(
        &mut self,
        plan: LogicalPlan,
        ranking: Arc<WindowUDF>,
        window: &Window,
        limit: usize,
    ) -> Bound<LogicalPlan> {
        let call = window.call(WindowFunctionDefinition::WindowUDF(ranking), Vec::new(), &Clauses::default());
        let column = self.new_column("RANK", SqlType::Bigint);
        let is_kept = column.expr().lt_eq(lit(limit as u64));
        filter(with_windows(plan, vec![Deferred { call, column }])?, is_kept)
    }

    fn values(&mut self, values: &'a ast::Values) -> Bound<Rows> {
        let rows = self.in_scope(Scope::default(), |binder| {
            values.rows.iter().map(|row| binder.expressions(&row.content)).collect::<Bound<Vec<_>>>()
        })?;
        let width = rows.first().map_or(0, Vec::len);
        if width == 0 || rows.iter().any(|row| row.len() != width) {
            return error("VALUES lists must all be the same length");
        }
        // Each value of `INSERT .. VALUES` is converted for its column, whatever the other rows have.
        let is_inserted = self.environment.query.is_values(values);
        let assigned = if is_inserted { &self.environment.query.bindings.assigned[..] } else { &[] };
        let mut columns = Vec::new();
        let mut cells: Vec<Vec<Expr>> = vec![Vec::new(); rows.len()];
        for position in 0..width {
            let mut values: Vec<Typed> = rows.iter().map(|row| row[position].clone()).collect();
            if let Some(column) = assigned.get(position) {
                values = values
                    .into_iter()
                    .map(|value| self.assigned_value(value, column))
                    .collect::<Bound<_>>()?;
            }
            let (values, kind) = self.unify(values, "VALUES")?;
            let name = format!("COLUMN{}", position + 1);
            columns.push(NamedColumn::new(&name, self.new_column(&name, kind)));
            cells.iter_mut().zip(values).for_each(|(row, value)| row.push(value.expr));
        }
        let number = self.new_column("ROW", SqlType::Bigint);
        cells.iter_mut().zip(1_i64..).for_each(|(row, number)| row.push(lit(number)));
        let ids = || columns.iter().map(|named| &named.column.id).chain([&number.id]);
        let named = |row: Vec<Expr>| row.into_iter().zip(ids()).map(|(value, id)| value.alias(id)).collect();
        let plan = if cells.iter().flatten().all(|cell| matches!(cell, Expr::Literal(..))) {
            let constants = LogicalPlanBuilder::values(cells)?.build()?;
            let row = constants.schema().columns().into_iter().map(Expr::Column).collect();
            project(constants, named(row))?
        } else {
            union(cells.into_iter().map(|row| project(one_row()?, named(row))).collect::<Bound<_>>()?)?
        };
        Ok(Rows { plan, columns, order: RowOrder::by_number(&number, OrderUse::Result) })
    }

    pub(super) fn set_operation(
        &mut self,
        inputs: [Rows; 2],
        operator: SetOperator,
        is_all: bool,
    ) -> Bound<Rows> {
        let [left, right] = inputs;
        if left.columns.len() != right.columns.len() {
            return error(format!("each {operator} query must have the same number of columns"));
        }
        let mut columns = Vec::new();
        let mut sides = [Vec::new(), Vec::new()];
        for (one, other) in left.columns.iter().zip(&right.columns) {
            let values =
                [one, other].map(|named| named.literal.clone().unwrap_or_else(|| named.column.typed()));
            let (values, kind) = self.unify(values.into(), &operator.to_string())?;
            let column = self.new_column(&one.name, kind);
            sides.iter_mut().zip(values).for_each(|(side, value)| side.push(value.expr.alias(&column.id)));
            columns.push(NamedColumn::new(&one.name, column));
        }
        let marks = ["LEFT", "RIGHT"].map(|name| self.new_column(name, SqlType::Bigint));
        if operator != SetOperator::Union {
            for (side, own) in sides.iter_mut().zip(&marks) {
                side.extend(marks.iter().map(|mark| lit(i64::from(mark == own)).alias(&mark.id)));
            }
        }
        let order = match operator {
            SetOperator::Union if is_all => self.concatenated_order([&left, &right], &mut sides)?,
            _ => RowOrder::default(),
        };
        let [of_left, of_right] = sides;
        let all = union(vec![project(left.plan, of_left)?, project(right.plan, of_right)?])?;
        let keys: Vec<PlanColumn> = columns.iter().map(|named| named.column.clone()).collect();
        let plan = match operator {
            SetOperator::Union if is_all => all,
            SetOperator::Union => self.grouped(all, &keys, &[])?,
            _ => {
                let counts = marks.map(|mark| Deferred {
                    call: sum(mark.expr()),
                    column: self.new_column("COUNT", SqlType::Bigint),
                });
                let counted = self.grouped(all, &keys, &counts)?;
                self.kept_copies(
                    counted,
                    counts.map(|count| count.column.expr()),
                    operator == SetOperator::Intersect,
                    is_all,
                )?
            }
        };
        Ok(Rows { plan, columns, order })
    }

    /// Takes the number of copies of each row in both inputs. `INTERSECT` keeps the smaller, and `EXCEPT` the difference.
    fn kept_copies(
        &mut self,
        plan: LogicalPlan,
        counts: [Expr; 2],
        intersects: bool,
        is_all: bool,
    ) -> Bound<LogicalPlan> {
        let [left, right] = counts;
        if !is_all {
            return filter(
                plan,
                left.gt(lit(0_i64)).and(if intersects { right.gt(lit(0_i64)) } else { right.eq(lit(0_i64)) }),
            );
        }
        let copies = if intersects {
            datafusion::logical_expr::when(left.clone().lt(right.clone()), left).otherwise(right)?
        } else {
            left - right
        };
        let (CallResult::Set(numbers) | CallResult::Value(numbers)) =
            self.any_call("generate_series", vec![Typed::integer(1), Typed::new(copies, SqlType::Bigint)])?;
        let column = self.new_column("COPY", SqlType::Bigint);
        unnested(extend(plan, vec![numbers.expr.alias(&column.id)])?, &[&column], false)
    }
}
