//! The state of binding one query, and its errors.
//!
//! Invariant: every column of the plan has a name that no other column in the query has. So a reference is never
//! ambiguous, also from a subquery, and the user's names exist only in the scopes.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use datafusion::arrow::datatypes::Field;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DataFusionError};
use datafusion::execution::SessionState;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, TableSource, ident};
use datafusion::sql::sqlparser::ast::{self, Spanned};
use datafusion::sql::sqlparser::tokenizer::Span;
use tidemill_sql_core::exact::{TimeZone, ValueError};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::Catalog;

use super::query::CommonTable;
use super::recursion::RecursiveRows;
use super::row_order::OrderUse;
use super::scope::Level;
use super::spelling::catalog_name;
use super::typed::{Typed, array_of};
use crate::columns::{arrow_type, sql_type};
use crate::context::{Evaluator, PlannedQuery};
use crate::foreign_syntax::at;
use crate::shared::{QueryResources, TemplatePlanner};
use crate::statement::StandardQuery;
use crate::user_functions::UserFunctions;

/// The most terms that the constructs which repeat an operand, such as `BETWEEN`, may add to one query.
const MAX_COPIED_TERMS: usize = 20_000;

/// The catalog, functions and settings that give the names in a query their meaning.
pub(crate) struct Environment<'a> {
    pub(crate) query: &'a StandardQuery,
    pub(crate) catalog: &'a Catalog,
    pub(crate) tables: HashMap<&'a str, Arc<dyn TableSource>>,
    pub(crate) state: &'a SessionState,
    pub(crate) templates: TemplatePlanner,
    pub(crate) user_functions: &'a UserFunctions,
    pub(crate) resources: &'a QueryResources,
    /// The start of a batch query, in microseconds. A view has no current time.
    pub(crate) now: Option<i64>,
    pub(crate) evaluate: Option<Evaluator<'a>>,
}

#[derive(Debug)]
pub(super) struct BindError {
    message: String,
    /// The innermost part of the query that has a position.
    span: Option<Span>,
}

pub(super) type Bound<T> = Result<T, BindError>;

pub(super) fn error<T>(message: impl Into<String>) -> Bound<T> {
    Err(BindError { message: message.into(), span: None })
}

pub(super) fn unsupported<T>(construct: impl std::fmt::Display) -> Bound<T> {
    error(format!("{construct} is not supported"))
}

impl From<DataFusionError> for BindError {
    fn from(error: DataFusionError) -> Self {
        Self { message: error.find_root().message().into_owned(), span: None }
    }
}

impl From<ValueError> for BindError {
    fn from(error: ValueError) -> Self {
        Self { message: error.to_string(), span: None }
    }
}

pub(super) trait Positioned: Sized {
    /// Gives an error this position, unless it has one.
    fn at_span(self, span: &dyn Fn() -> Span) -> Self;

    fn at(self, node: &dyn Spanned) -> Self {
        self.at_span(&|| node.span())
    }
}

impl<T> Positioned for Bound<T> {
    fn at_span(self, span: &dyn Fn() -> Span) -> Self {
        self.map_err(|error| BindError {
            span: error.span.or_else(|| Some(span()).filter(|span| span.start.line > 0)),
            ..error
        })
    }
}

/// A column of the plan.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct PlanColumn {
    pub(super) id: String,
    pub(super) kind: SqlType,
}

impl PlanColumn {
    pub(super) fn expr(&self) -> Expr {
        ident(&self.id)
    }

    pub(super) fn typed(&self) -> Typed {
        Typed::new(self.expr(), self.kind.clone())
    }
}

pub(super) struct Binder<'a> {
    pub(super) environment: &'a Environment<'a>,
    pub(super) zone: TimeZone,
    /// The zone in which a literal is read. Within a plain view, it is that of its creation.
    pub(super) literal_zone: TimeZone,
    /// The enclosing `SELECT`s, the innermost last.
    pub(super) levels: Vec<Level<'a>>,
    pub(super) common_tables: Vec<CommonTable<'a>>,
    /// The type of each column that has been created.
    pub(super) types: HashMap<String, SqlType>,
    /// Where each column was last referred to.
    pub(super) references: HashMap<String, Span>,
    /// Whether DataFusion cannot run the plan: it has a subquery in an expression, a `LATERAL` one, or an extreme of arrays.
    pub(super) needs_operators: bool,
    /// The positions of the `->name` that are the operator of JSON, and select no field.
    pub(super) json_arrows: Vec<Span>,
    /// The types of the whole rows, and of the rows of functions, that the query has built.
    pub(super) row_types: Vec<SqlType>,
    /// The number of `COLLATE` clauses that have been bound.
    pub(super) collations: usize,
    pub(super) copied_terms: usize,
    /// A conversion decides the type of a parameter that has none.
    pub(super) parameter_types: RefCell<Vec<Option<SqlType>>>,
    /// The recursive queries that are being computed or have been, the innermost last.
    pub(super) recursions: Vec<(&'a ast::Cte, RecursiveRows)>,
}

/// Plans a query.
pub(crate) fn bind(
    environment: &Environment<'_>,
    query: &ast::Query,
) -> Result<PlannedQuery, DataFusionError> {
    let zone =
        environment.query.settings.time_zone.as_deref().map_or(Some(TimeZone::UTC), TimeZone::of_setting);
    let zone = zone.ok_or_else(|| DataFusionError::Plan("the session's time zone is unknown".to_owned()))?;
    let parameters = &environment.query.bindings.parameters;
    let mut binder = Binder {
        environment,
        literal_zone: zone.clone(),
        zone,
        levels: Vec::new(),
        common_tables: Vec::new(),
        types: HashMap::new(),
        references: HashMap::new(),
        needs_operators: false,
        json_arrows: Vec::new(),
        row_types: Vec::new(),
        collations: 0,
        copied_terms: 0,
        parameter_types: RefCell::new(parameters.iter().map(|parameter| parameter.kind.clone()).collect()),
        recursions: Vec::new(),
    };
    let rows = binder.query(query).and_then(|rows| match rows.columns[..] {
        [] => unsupported("a result without columns"),
        _ => binder.assigned_rows(rows),
    });
    let rows = rows.at(query).map_err(|BindError { message, span }| {
        DataFusionError::Plan(span.map_or_else(|| message.clone(), |span| at(span, &message)))
    })?;
    let columns = rows.columns.iter().map(|output| SelectedColumn {
        name: catalog_name(&output.name).into(),
        kind: output.column.kind.clone(),
        key: None,
        has_rows: binder
            .row_types
            .iter()
            .any(|row| output.column.kind == *row || output.column.kind == array_of(row.clone())),
        keeps_case: catalog_name(&output.name) != output.name,
    });
    Ok(PlannedQuery {
        columns: columns.collect(),
        outputs: rows.columns.iter().map(|output| output.column.expr()).collect(),
        plan: rows.plan,
        order: rows.order.keys_for(if binder.needs_operators { OrderUse::Groups } else { OrderUse::Result }),
        needs_operators: binder.needs_operators,
        parameter_types: binder.parameter_types.take(),
    })
}

impl<'a> Binder<'a> {
    /// Creates a column. `name` only makes the plan readable.
    pub(super) fn new_column(&mut self, name: &str, kind: SqlType) -> PlanColumn {
        let id = format!("{}#{}", catalog_name(name), self.types.len());
        self.types.insert(id.clone(), kind.clone());
        PlanColumn { id, kind }
    }

    /// Creates a column for an expression over `input` whose Postgres type is not needed. It has the stored type.
    pub(super) fn column_for(&mut self, name: &str, expr: &Expr, input: &LogicalPlan) -> Bound<PlanColumn> {
        let data_type = expr.get_type(input.schema())?;
        match sql_type(&data_type) {
            Some(kind) => Ok(self.new_column(name, kind)),
            None => unsupported(format_args!("a value of the type {data_type}")),
        }
    }

    pub(super) fn level(&mut self) -> &mut Level<'a> {
        self.levels.last_mut().expect("an expression is bound within a level")
    }

    /// Clones an expression that a construct needs twice.
    pub(super) fn copy(&mut self, typed: &Typed) -> Bound<Typed> {
        typed.expr.apply(|part| {
            self.copied_terms +=
                if super::subqueries::subquery_of(part).is_some() { MAX_COPIED_TERMS / 100 } else { 1 };
            Ok(TreeNodeRecursion::Continue)
        })?;
        if self.copied_terms > MAX_COPIED_TERMS {
            return error(format!(
                "the query would grow by more than {MAX_COPIED_TERMS} terms; compute repeated expressions in a subquery"
            ));
        }
        Ok(typed.clone())
    }

    pub(super) fn outer_reference(&self, id: &str) -> Expr {
        Expr::OuterReferenceColumn(
            Arc::new(Field::new(id, arrow_type(&self.types[id]), true)),
            Column::new_unqualified(id),
        )
    }

    /// Moves an expression into a subquery. Its columns that are `is_outer` become references to the enclosing query.
    pub(super) fn moved_inward(&self, expr: Expr, is_outer: &dyn Fn(&Column) -> bool) -> Bound<Expr> {
        rewritten(expr, &mut |part| match part {
            Expr::Column(column) if is_outer(column) => Some(self.outer_reference(&column.name)),
            _ => None,
        })
    }
}

/// Replaces the outermost parts of an expression for which `replace` has a result.
pub(super) fn rewritten(expr: Expr, replace: &mut dyn FnMut(&Expr) -> Option<Expr>) -> Bound<Expr> {
    let step = |part: Expr| {
        Ok(replace(&part)
            .map_or(Transformed::no(part), |new| Transformed::new(new, true, TreeNodeRecursion::Jump)))
    };
    Ok(expr.transform_down(step)?.data)
}

pub(super) fn project(plan: LogicalPlan, values: Vec<Expr>) -> Bound<LogicalPlan> {
    Ok(LogicalPlan::Projection(datafusion::logical_expr::Projection::try_new(values, Arc::new(plan))?))
}

/// Adds named values to the columns of a plan.
pub(super) fn extend(plan: LogicalPlan, values: Vec<Expr>) -> Bound<LogicalPlan> {
    if values.is_empty() {
        return Ok(plan);
    }
    let all = plan.schema().columns().into_iter().map(Expr::Column).chain(values).collect();
    project(plan, all)
}

pub(super) fn filter(plan: LogicalPlan, condition: Expr) -> Bound<LogicalPlan> {
    Ok(LogicalPlan::Filter(datafusion::logical_expr::Filter::try_new(condition, Arc::new(plan))?))
}

/// Returns the input of a `SELECT` without `FROM`.
pub(super) fn one_row() -> Bound<LogicalPlan> {
    Ok(LogicalPlanBuilder::empty(true).build()?)
}
