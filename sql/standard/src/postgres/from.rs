//! Binds `FROM`: sources, subqueries, functions and joins.

use std::sync::Arc;

use datafusion::common::{Column, JoinType, NullHandling, TableReference, UnnestOptions};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, SortExpr};
use datafusion::sql::sqlparser::ast::{
    self, FunctionArg, JoinConstraint, JoinOperator, TableAlias, TableFactor,
};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{SqlType, is_pseudo};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_postgres::internal;

use super::binder::{Binder, Bound, Positioned, error, extend, one_row, project, rewritten, unsupported};
use super::calls::{CallResult, function_name};
use super::query::Rows;
use super::scope::{Deferred, NamedColumn, Range, Scope};
use super::typed::{Typed, array_of};
use crate::source_table::source_columns;
use crate::temporal_syntax::CURRENT_ROWS;

static CROSS_JOIN: JoinOperator = JoinOperator::CrossJoin(JoinConstraint::None);

pub(super) struct Relation {
    pub(super) plan: LogicalPlan,
    pub(super) scope: Scope,
    /// The order of a subquery that is the only input.
    pub(super) order: Vec<SortExpr>,
}

impl Relation {
    pub(super) fn new(plan: LogicalPlan, scope: Scope) -> Self {
        Self { plan, scope, order: Vec::new() }
    }
}

pub(super) fn last_name(name: &ast::ObjectName) -> String {
    name.0.last().and_then(ast::ObjectNamePart::as_ident).map(|name| name.value.clone()).unwrap_or_default()
}

/// Adds a row for each index of the longest array. With `keeps_row`, an input row without elements stays, with NULLs.
pub(super) fn expanded(plan: LogicalPlan, arrays: &[Deferred], keeps_row: bool) -> Bound<LogicalPlan> {
    if arrays.is_empty() {
        return Ok(plan);
    }
    let plan = extend(plan, arrays.iter().map(Deferred::named).collect())?;
    let columns = arrays.iter().map(|array| Column::new_unqualified(&array.column.id)).collect();
    let options = UnnestOptions::new().with_null_handling(if keeps_row {
        NullHandling::PreserveAndExpandEmpty
    } else {
        NullHandling::Drop
    });
    Ok(LogicalPlanBuilder::from(plan).unnest_columns_with_options(columns, options)?.build()?)
}

/// Renames the first visible columns.
fn renamed(mut columns: Vec<NamedColumn>, alias: Option<&TableAlias>) -> Bound<Vec<NamedColumn>> {
    let mut visible = columns.iter_mut().filter(|column| !column.is_hidden);
    for written in alias.iter().flat_map(|alias| &alias.columns) {
        match visible.next() {
            _ if written.data_type.is_some() => return unsupported("a column definition list"),
            Some(column) => column.name.clone_from(&written.name.value),
            None => return error("the alias has more columns than its table"),
        }
    }
    Ok(columns)
}

fn range(default_name: &str, columns: Vec<NamedColumn>, alias: Option<&TableAlias>) -> Bound<Range> {
    let name = alias.map_or(default_name, |alias| &alias.name.value).to_owned();
    Ok(Range { name, columns: renamed(columns, alias)?, key: Vec::new(), is_scalar: false })
}

/// A function in `FROM`.
pub(super) struct TableFunction<'a> {
    name: String,
    arguments: Vec<&'a ast::Expr>,
    alias: Option<&'a TableAlias>,
    has_ordinality: bool,
}

impl<'a> TableFunction<'a> {
    pub(super) fn of(factor: &'a TableFactor) -> Bound<Option<Self>> {
        let plain = |arguments: &'a [FunctionArg]| -> Bound<Vec<&'a ast::Expr>> {
            let plain = |argument: &'a FunctionArg| match argument {
                FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(value)) => Ok(value),
                other => unsupported(format_args!("the argument {other}")),
            };
            arguments.iter().map(plain).collect()
        };
        let (name, arguments, alias, has_ordinality) = match factor {
            TableFactor::Table { name, args: Some(given), alias, with_ordinality, .. } => {
                (function_name(name)?, plain(&given.args)?, alias, with_ordinality)
            }
            TableFactor::Function { name, args, alias, with_ordinality, .. } => {
                (function_name(name)?, plain(args)?, alias, with_ordinality)
            }
            TableFactor::UNNEST { array_exprs, alias, with_ordinality, with_offset: false, .. } => {
                ("unnest".to_owned(), array_exprs.iter().collect(), alias, with_ordinality)
            }
            _ => return Ok(None),
        };
        Ok(Some(Self { name, arguments, alias: alias.as_ref(), has_ordinality: *has_ordinality }))
    }
}

impl<'a> Binder<'a> {
    pub(super) fn from(&mut self, items: &'a [ast::TableWithJoins]) -> Bound<Relation> {
        let Some((first, others)) = items.split_first() else {
            return Ok(Relation::new(one_row()?, Scope::default()));
        };
        let mut relation = self.joins(first, &Scope::default())?;
        for item in others {
            relation = if item.joins.is_empty() {
                self.join(relation, &item.relation, &CROSS_JOIN, &Scope::default())
            } else {
                let right = self.joins(item, &relation.scope)?;
                let scope = relation.scope.joined(&right.scope)?;
                self.joined(relation.plan, right.plan, JoinType::Inner, None)
                    .map(|plan| Relation::new(plan, scope))
            }
            .at(item)?;
        }
        Ok(relation)
    }

    /// `preceding` has the earlier items of `FROM`, which a `LATERAL` one can read.
    fn joins(&mut self, item: &'a ast::TableWithJoins, preceding: &Scope) -> Bound<Relation> {
        let first = self.factor(&item.relation, preceding).at(&item.relation)?;
        item.joins.iter().try_fold(first, |left, join| {
            self.join(left, &join.relation, &join.join_operator, preceding).at(&join.relation)
        })
    }

    pub(super) fn factor(&mut self, factor: &'a TableFactor, preceding: &Scope) -> Bound<Relation> {
        if let Some(function) = TableFunction::of(factor)? {
            return self.table_function(one_row()?, &function, preceding, false);
        }
        match factor {
            TableFactor::Table { name, alias, version: None, sample: None, with_hints, .. }
                if with_hints.is_empty() =>
            {
                let schema =
                    name.0.first().and_then(ast::ObjectNamePart::as_ident).filter(|_| name.0.len() > 1);
                let schema = schema.map_or("PUBLIC", |schema| &schema.value);
                if name.0.len() > 2 || !["PUBLIC", CURRENT_ROWS].contains(&schema) {
                    return error(format!("relation {name} does not exist; the only schema is public"));
                }
                if schema == CURRENT_ROWS {
                    return self.current_rows(&last_name(name), alias.as_ref());
                }
                match self.common_table(&last_name(name)).filter(|_| name.0.len() == 1).transpose()? {
                    Some((rows, definition)) => {
                        let columns = renamed(rows.columns, Some(definition))?;
                        self.derived(Rows { columns, ..rows }, &definition.name.value, alias.as_ref())
                    }
                    None => self.source(&TableReference::bare(last_name(name)), alias.as_ref()),
                }
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                let visible = if *lateral { preceding.clone() } else { Scope::default() };
                let rows = self.in_scope(visible, |binder| binder.query(subquery))?;
                self.derived(rows, "", alias.as_ref())
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let inner = self.joins(table_with_joins, preceding)?;
                match alias {
                    Some(alias) => {
                        Ok(Relation::new(inner.plan, Scope::of(range("", inner.scope.columns, Some(alias))?)))
                    }
                    None => Ok(inner),
                }
            }
            other => unsupported(format_args!("{other} in FROM")),
        }
    }

    fn derived(&mut self, rows: Rows, name: &str, alias: Option<&TableAlias>) -> Bound<Relation> {
        let columns = rows.columns.into_iter().map(|named| NamedColumn { literal: None, ..named }).collect();
        Ok(Relation { plan: rows.plan, scope: Scope::of(range(name, columns, alias)?), order: rows.order })
    }

    /// Binds the table of a temporal join. For a batch query, all rows are current.
    fn current_rows(&mut self, name: &str, alias: Option<&TableAlias>) -> Bound<Relation> {
        let is_table =
            self.environment.catalog.source(name).is_some_and(|source| source.kind == SourceKind::Table);
        if !is_table || self.common_tables.iter().any(|table| table.definition.alias.name.value == name) {
            return error(format!(
                "FOR SYSTEM_TIME needs a table or a materialized view, which \"{}\" is not",
                field_name(name)
            ));
        }
        match self.environment.now {
            Some(_) => self.source(&TableReference::bare(name), alias),
            None => self.source(&TableReference::partial(CURRENT_ROWS, name), alias),
        }
    }

    fn source(&mut self, reference: &TableReference, alias: Option<&TableAlias>) -> Bound<Relation> {
        let name = reference.table();
        let environment = self.environment;
        let Some((source, table)) = environment.catalog.source(name).zip(environment.tables.get(name)) else {
            return error(format!("relation \"{}\" does not exist", field_name(name)));
        };
        let mut values = Vec::new();
        let mut columns = Vec::new();
        for declared in source_columns(source, environment.query) {
            let column = self.new_column(&declared.name, declared.kind);
            values
                .push(Expr::Column(Column::new(Some(reference.clone()), &*declared.name)).alias(&column.id));
            columns.push(NamedColumn {
                is_hidden: is_pseudo(&declared.name),
                ..NamedColumn::new(&declared.name, column)
            });
        }
        let has_key = source.kind == SourceKind::Table && source.topic.key.window.is_none();
        let key = source
            .schema
            .key()
            .filter(|_| has_key)
            .map(|key| columns.iter().find(|named| *named.name == *key.name));
        let key = key.map(|named| Some(named?.column.id.clone())).collect::<Option<_>>().unwrap_or_default();
        let scan = LogicalPlanBuilder::scan(reference.clone(), Arc::clone(table), None)?.build()?;
        Ok(Relation::new(project(scan, values)?, Scope::of(Range { key, ..range(name, columns, alias)? })))
    }

    /// Appends the rows of a function to each row of `input`. The result has only the scope of the function.
    pub(super) fn table_function(
        &mut self,
        input: LogicalPlan,
        function: &TableFunction<'a>,
        preceding: &Scope,
        keeps_row: bool,
    ) -> Bound<Relation> {
        let name = &function.name;
        let calls = self.in_scope(preceding.clone(), |binder| {
            binder.in_scope(Scope::default(), |binder| {
                let arguments = binder.expressions(function.arguments.iter().copied())?;
                let calls = if name == "unnest" {
                    arguments.into_iter().map(|array| vec![array]).collect()
                } else {
                    vec![arguments]
                };
                let array = |arguments| match binder.any_call(name, arguments)? {
                    CallResult::Set(array) => Ok(array),
                    CallResult::Value(value) => {
                        binder.call(internal::ARRAY, vec![value.clone()], array_of(value.settled_kind()))
                    }
                };
                calls.into_iter().map(array).collect::<Bound<Vec<Typed>>>()
            })
        })?;
        let is_scalar = calls.len() == 1
            && !matches!(&calls[0].kind, Some(SqlType::Array(element)) if matches!(&**element, SqlType::Struct(fields) if fields.len() > 1));
        let ordinals = function
            .has_ordinality
            .then(|| self.call(internal::ORDINALS, calls.clone(), array_of(SqlType::Bigint)))
            .transpose()?;
        let own_name = function
            .alias
            .filter(|_| is_scalar)
            .map_or(name.to_uppercase(), |alias| alias.name.value.clone());
        let mut arrays = Vec::new();
        let mut fields = Vec::new();
        let mut columns = Vec::new();
        for (array, name) in calls
            .into_iter()
            .map(|array| (array, own_name.as_str()))
            .chain(ordinals.map(|array| (array, "ORDINALITY")))
        {
            let Some(SqlType::Array(element)) = array.kind else {
                return unsupported(format_args!("{name} in FROM"));
            };
            let column = self.new_column(name, *element);
            let is_of_input = &mut |part: &Expr| match part {
                Expr::OuterReferenceColumn(_, outer) if input.schema().has_column(outer) => {
                    Some(Expr::Column(outer.clone()))
                }
                _ => None,
            };
            arrays.push(Deferred { call: rewritten(array.expr, is_of_input)?, column: column.clone() });
            // The rows of a column of ksqlDB's type ARRAY<STRUCT> stay whole if the alias has one column.
            let is_whole = function.name == "unnest"
                && function
                    .alias
                    .is_some_and(|alias| alias.columns.len() <= 1 + usize::from(function.has_ordinality));
            let Some(SqlType::Struct(declared)) = (!is_whole).then_some(&column.kind) else {
                columns.push(NamedColumn::new(
                    if is_whole && name == "UNNEST" {
                        function.alias.map_or(name, |alias| &alias.name.value)
                    } else {
                        name
                    },
                    column,
                ));
                continue;
            };
            for (position, field) in declared.iter().enumerate() {
                let part = self.new_column(&field.name, field.kind.clone());
                fields.push(self.field_at(column.typed(), position)?.expr.alias(&part.id));
                columns.push(NamedColumn::new(&field.name, part));
            }
        }
        let is_scalar = is_scalar && !function.has_ordinality;
        let range = Range { is_scalar, ..range(&name.to_uppercase(), columns, function.alias)? };
        Ok(Relation::new(extend(expanded(input, &arrays, keeps_row)?, fields)?, Scope::of(range)))
    }
}
