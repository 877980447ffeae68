//! Binds `FROM`: sources, subqueries and lists of items.

use std::sync::Arc;

use datafusion::common::{Column, JoinType, TableReference};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::sql::sqlparser::ast::{self, JoinConstraint, JoinOperator, TableAlias, TableFactor};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::{SqlType, is_pseudo};
use tidemill_sql_ksql::ast::SourceKind;

use super::binder::{Binder, Bound, Positioned, error, one_row, project, unsupported};
use super::query::Rows;
use super::row_order::RowOrder;
use super::scope::{NamedColumn, Range, Scope};
use super::spelling::spelled;
use super::table_functions::TableFunction;
use crate::source_table::source_columns;
use crate::temporal_syntax::CURRENT_ROWS;

static CROSS_JOIN: JoinOperator = JoinOperator::CrossJoin(JoinConstraint::None);

pub(super) struct Relation {
    pub(super) plan: LogicalPlan,
    pub(super) scope: Scope,
    pub(super) order: RowOrder,
}

impl Relation {
    pub(super) fn new(plan: LogicalPlan, scope: Scope) -> Self {
        Self { plan, scope, order: RowOrder::default() }
    }
}

pub(super) fn last_name(name: &ast::ObjectName) -> String {
    name.0.last().and_then(ast::ObjectNamePart::as_ident).map(|name| name.value.clone()).unwrap_or_default()
}

/// Renames the first visible columns.
fn renamed(mut columns: Vec<NamedColumn>, alias: Option<&TableAlias>) -> Bound<Vec<NamedColumn>> {
    let mut visible = columns.iter_mut().filter(|column| !column.is_hidden);
    for written in alias.iter().flat_map(|alias| &alias.columns) {
        match visible.next() {
            Some(column) => column.name = spelled(&written.name),
            None => return error("the alias has more columns than its table"),
        }
    }
    Ok(columns)
}

pub(super) fn range(
    default_name: &str,
    columns: Vec<NamedColumn>,
    alias: Option<&TableAlias>,
) -> Bound<Range> {
    let name = alias.map_or(default_name, |alias| &alias.name.value).to_owned();
    Ok(Range { name, columns: renamed(columns, alias)?, key: Vec::new(), is_scalar: false })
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
                let order = relation.joined_order(&right)?;
                self.joined(relation.plan, right.plan, JoinType::Inner, None).map(|plan| Relation {
                    plan,
                    scope,
                    order,
                })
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
            let input = Relation::new(one_row()?, Scope::default());
            return self.table_function(input, &function, preceding, false);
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
                match self.common_table(&last_name(name), name.0.len() > 1).transpose()? {
                    Some((rows, definition)) => {
                        let columns = renamed(rows.columns, Some(definition))?;
                        self.derived(Rows { columns, ..rows }, &definition.name.value, alias.as_ref())
                    }
                    None if name.0.len() == 1 && self.needs_schema(&last_name(name)) => error(format!(
                        "relation \"{}\" does not exist; search_path does not have the schema public",
                        field_name(&last_name(name))
                    )),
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
                    Some(alias) => Ok(Relation {
                        scope: Scope::of(range("", inner.scope.columns, Some(alias))?),
                        ..inner
                    }),
                    None => Ok(inner),
                }
            }
            other => unsupported(format_args!("{other} in FROM")),
        }
    }

    fn needs_schema(&self, name: &str) -> bool {
        let source = self.environment.catalog.source(name);
        self.environment.query.bindings.needs_schemas && source.is_some_and(|source| !source.is_in_memory())
    }

    fn derived(&mut self, rows: Rows, name: &str, alias: Option<&TableAlias>) -> Bound<Relation> {
        if alias.is_some_and(|alias| alias.columns.iter().any(|column| column.data_type.is_some())) {
            return unsupported("a column definition list");
        }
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
            // A view outlives the length of a `varchar`, which the database can raise.
            let kind = declared.kind.replacing_varchar(&SqlType::VARCHAR);
            let column = self.new_column(&declared.name, kind);
            values
                .push(Expr::Column(Column::new(Some(reference.clone()), &*declared.name)).alias(&column.id));
            columns.push(NamedColumn {
                is_hidden: is_pseudo(&declared.name) || source.is_hidden(&declared.name),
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
}
