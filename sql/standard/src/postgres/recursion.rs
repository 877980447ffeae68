//! Binds the queries of `WITH RECURSIVE`, for batch queries.
//!
//! Such a query is a first term, `UNION` or `UNION ALL`, and a term that reads the rows of the previous step. The steps are
//! computed while the query is bound, and their rows become constants. The steps of a query that reads an enclosing one cannot
//! be computed alone, so a fixed number of them is planned, and the query fails if there are more.

use datafusion::logical_expr::{Expr, LogicalPlanBuilder, lit};
use datafusion::sql::sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, nulls};
use tidemill_sql_postgres::widened;

use super::binder::{Binder, Bound, error, filter, project, unsupported};
use super::query::{CommonTable, Rows};
use super::row_order::{OrderUse, RowOrder};
use super::scope::NamedColumn;
use super::subqueries::outer_columns;
use super::typed::Typed;

const MAX_ROWS: usize = 100_000;
const MAX_CORRELATED_STEPS: usize = 2;

/// Rows that the binder has computed.
#[derive(Clone)]
pub(super) struct KnownRows {
    names: Vec<String>,
    kinds: Vec<SqlType>,
    rows: Vec<Row>,
}

/// The meaning of a recursive query's name.
#[derive(Clone)]
pub(super) enum RecursiveRows {
    /// The previous step, or in the end the whole result.
    Known(KnownRows),
    /// The step with this number, which is bound again. The first term is step 0.
    Step(usize),
}

struct Terms<'a> {
    table: CommonTable<'a>,
    first: &'a SetExpr,
    recursive: &'a SetExpr,
    keeps_duplicates: bool,
}

impl<'a> Binder<'a> {
    /// Binds a reference to a query that reads itself.
    pub(super) fn recursive_table(&mut self, table: CommonTable<'a>) -> Bound<Rows> {
        let query = &table.definition.query;
        let is_plain = query.with.is_none() && query.order_by.is_none() && query.limit_clause.is_none();
        let terms = match &*query.body {
            _ if self.environment.now.is_none() => {
                return unsupported("WITH RECURSIVE in a materialized view");
            }
            SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right } if is_plain => {
                Terms {
                    table,
                    first: left,
                    recursive: right,
                    keeps_duplicates: *set_quantifier == SetQuantifier::All,
                }
            }
            _ => return error("a recursive query must be a UNION without WITH, ORDER BY or LIMIT"),
        };
        let is_own = |definition: &ast::Cte| std::ptr::eq(definition, table.definition);
        match self.recursions.iter().rfind(|(definition, _)| is_own(definition)).cloned() {
            Some((_, RecursiveRows::Known(known))) => return self.constant_rows(&known),
            Some((_, RecursiveRows::Step(number))) => return self.step(&terms, number),
            None => {}
        }
        let outer_needs_operators = std::mem::take(&mut self.needs_operators);
        let first = self.body(terms.first)?;
        let is_correlated = !outer_columns(&first.plan)?.is_empty()
            || !outer_columns(&self.step(&terms, 1)?.plan)?.is_empty();
        if is_correlated {
            return self.planned_steps(&terms, first);
        }
        let all = self.computed_steps(&terms, first)?;
        self.needs_operators = outer_needs_operators;
        self.recursions.push((table.definition, RecursiveRows::Known(all.clone())));
        self.constant_rows(&all)
    }

    fn step(&mut self, terms: &Terms<'a>, number: usize) -> Bound<Rows> {
        match number.checked_sub(1) {
            Some(previous) => self.recursive_term(terms, RecursiveRows::Step(previous)),
            None => self.body(terms.first),
        }
    }

    fn recursive_term(&mut self, terms: &Terms<'a>, previous: RecursiveRows) -> Bound<Rows> {
        self.common_tables.push(terms.table);
        self.recursions.push((terms.table.definition, previous));
        let rows = self.body(terms.recursive);
        self.recursions.retain(|(definition, _)| !std::ptr::eq(*definition, terms.table.definition));
        self.common_tables.pop();
        rows
    }

    fn planned_steps(&mut self, terms: &Terms<'a>, mut all: Rows) -> Bound<Rows> {
        for number in 1..=MAX_CORRELATED_STEPS + 1 {
            let mut step = self.step(terms, number)?;
            if number > MAX_CORRELATED_STEPS {
                // The limit keeps the condition from being evaluated below the joins of the step.
                let first_row = LogicalPlanBuilder::from(step.plan.clone()).limit(0, Some(1))?.build()?;
                step.plan = filter(first_row, self.too_many_steps(&step)?)?;
            }
            all = self.set_operation([all, step], SetOperator::Union, terms.keeps_duplicates)?;
        }
        self.needs_operators = true;
        Ok(Rows { order: RowOrder::default(), ..all })
    }

    /// Returns a condition that fails for any row. It reads a column, so that it is not computed in advance.
    fn too_many_steps(&self, step: &Rows) -> Bound<Expr> {
        let message = format!(
            "more than {MAX_CORRELATED_STEPS} steps of a recursive query that reads an enclosing query is not supported"
        );
        let column = step.values().swap_remove(0);
        let arguments = vec![Typed::text(&message), column];
        Ok(self.call(tidemill_sql_postgres::internal::FAIL, arguments, SqlType::Boolean)?.expr)
    }

    fn computed_steps(&mut self, terms: &Terms<'a>, first: Rows) -> Bound<KnownRows> {
        let mut all = KnownRows {
            names: first.columns.iter().map(|named| named.name.clone()).collect(),
            kinds: first.columns.iter().map(|named| widened(&named.column.kind)).collect(),
            rows: Vec::new(),
        };
        let copied_terms = self.copied_terms;
        let mut step = first;
        loop {
            if step.columns.len() != all.kinds.len() {
                return error("each UNION query must have the same number of columns");
            }
            if !terms.keeps_duplicates {
                let earlier = self.constant_rows(&all)?;
                step = self.set_operation([step, earlier], SetOperator::Except, false)?;
            }
            let rows = self.computed(step, &all.kinds)?;
            if rows.is_empty() {
                return Ok(all);
            }
            all.rows.extend_from_slice(&rows);
            if all.rows.len() > MAX_ROWS {
                return error(format!("a recursive query can have at most {MAX_ROWS} rows"));
            }
            self.copied_terms = copied_terms;
            let previous = KnownRows { names: all.names.clone(), kinds: all.kinds.clone(), rows };
            step = self.recursive_term(terms, RecursiveRows::Known(previous))?;
        }
    }

    /// Runs a step. A description has no rows.
    fn computed(&mut self, step: Rows, kinds: &[SqlType]) -> Bound<Vec<Row>> {
        let mut values = Vec::new();
        for (named, kind) in step.columns.iter().zip(kinds) {
            let value = named.literal.clone().unwrap_or_else(|| named.column.typed());
            let value = self.coerce(value, kind, "a recursive term")?;
            values.push(value.expr.alias(self.new_column(&named.name, kind.clone()).id));
        }
        let Some(evaluate) = self.environment.evaluate else { return Ok(Vec::new()) };
        Ok(evaluate(project(step.plan, values)?, kinds, self.needs_operators)?)
    }

    fn constant_rows(&mut self, known: &KnownRows) -> Bound<Rows> {
        let named =
            |(name, kind): (&String, &SqlType)| NamedColumn::new(name, self.new_column(name, kind.clone()));
        let columns: Vec<NamedColumn> = known.names.iter().zip(&known.kinds).map(named).collect();
        let number = self.new_column("ROW", SqlType::Bigint);
        // A list of values cannot be empty, so it ends with a row that is removed.
        let last: Row = nulls(columns.len());
        let mut cells = Vec::new();
        for (row, position) in known.rows.iter().chain([&last]).zip(0_i64..) {
            let values = row
                .iter()
                .zip(&known.kinds)
                .map(|(value, kind)| Ok(Typed::literal(value, kind.clone())?.expr));
            cells.push(values.chain([Ok(lit(position))]).collect::<Bound<_>>()?);
        }
        let constants = LogicalPlanBuilder::values(cells)?.build()?;
        let ids = columns.iter().map(|named| &named.column.id).chain([&number.id]);
        let values = constants
            .schema()
            .columns()
            .into_iter()
            .zip(ids)
            .map(|(column, id)| Expr::Column(column).alias(id));
        let values = values.collect();
        let plan = filter(project(constants, values)?, number.expr().lt(lit(known.rows.len() as i64)))?;
        Ok(Rows { plan, columns, order: RowOrder::by_number(&number, OrderUse::Result) })
    }
}
