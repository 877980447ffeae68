//! Binds subqueries in expressions.

use std::sync::Arc;

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue, Spans};
use datafusion::logical_expr::expr::{Exists, SetComparison, SetQuantifier};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, Subquery, lit, when};
use datafusion::sql::sqlparser::ast;
use tidemill_sql_core::value::Value;

use super::aggregates::Clauses;
use super::binder::{Binder, Bound, error, filter, project};
use super::expressions::one_dimensional;
use super::query::Rows;
use super::scope::Scope;
use super::typed::Typed;

pub(super) fn subquery_of(expr: &Expr) -> Option<&Subquery> {
    match expr {
        Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. }) => Some(subquery),
        _ => None,
    }
}

pub(super) fn has_subquery(expr: &Expr) -> bool {
    expr.exists(|part| Ok(subquery_of(part).is_some())).unwrap_or(true)
}

/// Returns the columns that a plan or its subqueries read from enclosing queries.
pub(super) fn outer_columns(plan: &LogicalPlan) -> Bound<Vec<Column>> {
    let mut found = Vec::new();
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                if let Expr::OuterReferenceColumn(_, column) = part {
                    found.push(column.clone());
                }
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(found)
}

/// Returns the columns that an expression reads, also in its subqueries.
pub(super) fn read_columns(expr: &Expr) -> Bound<Vec<String>> {
    let mut plans = Vec::new();
    expr.apply(|part| {
        plans.extend(subquery_of(part).map(|subquery| Arc::clone(&subquery.subquery)));
        Ok(TreeNodeRecursion::Continue)
    })?;
    let mut columns: Vec<String> = expr.column_refs().into_iter().map(|column| column.name.clone()).collect();
    for plan in plans {
        columns.extend(outer_columns(&plan)?.into_iter().map(|column| column.name));
    }
    columns.sort();
    Ok(columns)
}

impl<'a> Binder<'a> {
    pub(super) fn subquery(&mut self, plan: LogicalPlan) -> Subquery {
        self.needs_operators = true;
        Subquery {
            outer_ref_columns: plan.all_out_ref_exprs(),
            subquery: Arc::new(plan),
            spans: Spans::new(),
        }
    }

    /// Returns a subquery whose only column is `value`.
    fn selecting(&mut self, plan: LogicalPlan, value: Expr) -> Bound<Subquery> {
        let name = self.new_column("VALUE", tidemill_sql_core::schema::SqlType::Boolean).id;
        Ok(self.subquery(project(plan, vec![value.alias(name)])?))
    }

    fn single_column(&mut self, query: &'a ast::Query) -> Bound<(Rows, Typed)> {
        let rows = self.query(query)?;
        match &rows.values()[..] {
            [only] => Ok((rows, only.clone())),
            _ => error("subquery must return only one column"),
        }
    }

    fn has_rows(&mut self, plan: LogicalPlan) -> Bound<Expr> {
        Ok(Expr::Exists(Exists::new(self.selecting(plan, lit(true))?, false)))
    }

    pub(super) fn exists(&mut self, query: &'a ast::Query) -> Bound<Expr> {
        let rows = self.query(query)?;
        self.has_rows(rows.plan)
    }

    pub(super) fn scalar_subquery(&mut self, query: &'a ast::Query) -> Bound<Typed> {
        let (rows, value) = self.single_column(query)?;
        Ok(Typed { expr: Expr::ScalarSubquery(self.selecting(rows.plan, value.expr)?), kind: value.kind })
    }

    /// Returns each column of a subquery that has at most one row.
    pub(super) fn row_subquery(&mut self, query: &'a ast::Query) -> Bound<Vec<Typed>> {
        let rows = self.query(query)?;
        let row = self.anonymous_row(rows.values())?;
        let row = Typed { expr: Expr::ScalarSubquery(self.selecting(rows.plan, row.expr)?), kind: row.kind };
        (0..rows.columns.len())
            .map(|position| self.copy(&row).and_then(|row| self.field_at(row, position)))
            .collect()
    }

    /// Binds `ARRAY(SELECT ..)`, which keeps the order of the query, and is empty without rows.
    pub(super) fn array_subquery(&mut self, query: &'a ast::Query) -> Bound<Typed> {
        let (rows, value) = self.single_column(query)?;
        let kind = one_dimensional(value.settled_kind())?;
        let (array, aggregates) = self.in_scope(Scope::default(), |binder| {
            let array = binder.listed(value, &Clauses::default())?;
            binder.order_lists(&rows.order)?;
            Ok((array, std::mem::take(&mut binder.level().aggregates)))
        })?;
        let plan = self.grouped(rows.plan, &[], &aggregates)?;
        let empty = Typed::literal(&Value::array(Vec::new()), kind.clone())?;
        let array = when(array.expr.clone().is_null(), empty.expr).otherwise(array.expr)?;
        Ok(Typed::new(Expr::ScalarSubquery(self.selecting(plan, array)?), kind))
    }

    /// Returns the condition that compares a row of the enclosing query with the rows of a subquery.
    fn row_test(&mut self, row: Vec<Typed>, comparison: Operator, rows: &Rows) -> Bound<Expr> {
        let inward =
            |item: Typed| Ok(Typed { expr: self.moved_inward(item.expr, &|_| true)?, kind: item.kind });
        let row = row.into_iter().map(inward).collect::<Bound<_>>()?;
        self.compare_rows(row, comparison, rows.values())
    }

    /// Binds `row IN (SELECT ..)` where NULL is as good as false.
    pub(super) fn has_matching_row(&mut self, row: &'a ast::Expr, query: &'a ast::Query) -> Bound<Expr> {
        let row = self.operands(row)?;
        let rows = self.query(query)?;
        let test = self.row_test(row, Operator::Eq, &rows)?;
        self.has_rows(filter(rows.plan, test)?)
    }

    /// Binds `value comparison ANY (SELECT ..)`. Without a match, it is NULL if any comparison is.
    pub(super) fn any_row(
        &mut self,
        value: &'a ast::Expr,
        comparison: Operator,
        query: &'a ast::Query,
    ) -> Bound<Expr> {
        let mut row = self.operands(value)?;
        let rows = self.query(query)?;
        if let ([_], [column]) = (&row[..], &rows.values()[..]) {
            let [value, column] = self.keys(row.remove(0), comparison, column.clone())?;
            let subquery = self.selecting(rows.plan, column)?;
            return Ok(Expr::SetComparison(SetComparison::new(
                Box::new(value),
                subquery,
                comparison,
                SetQuantifier::Any,
            )));
        }
        let test = self.row_test(row, comparison, &rows)?;
        let has_match = self.has_rows(filter(rows.plan.clone(), test.clone())?)?;
        let is_unknown = self.has_rows(filter(rows.plan, test.is_null())?)?;
        let is_unknown = self.copy(&Typed::boolean(is_unknown))?.expr;
        Ok(has_match.or(is_unknown.and(lit(ScalarValue::Boolean(None)))))
    }
}
