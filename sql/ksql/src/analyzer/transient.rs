//! Plans transient (pull and push) queries. They have no sink and return only the selected columns, so the
//! key is optional.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::{SqlType, WINDOW_END, WINDOW_START, extended};

use super::aggregation::{Grouping, has_aggregate};
use super::clauses::{check_formats_of_sources, missing_groups, table_functions};
use super::input::QueryInput;
use super::joins::source;
use super::projection::{ProjectedColumn, column, select};
use super::query::{Defaults, FINAL_WITHOUT_WINDOW, PersistentQuery, WINDOW_WITHOUT_GROUPS};
use super::sources::{NamedSource, Sources};
use crate::ast::{Emit, Expression, ExpressionKind, Query, SelectItem, SourceKind, Span};
use crate::catalog::{Catalog, Source};
use crate::expressions::AnalysisError;
use crate::plan::{Node, Step};

/// A planned pull or push query.
#[derive(Debug, Clone)]
pub struct TransientQuery {
    /// The last step of the plan produces `columns`.
    pub plan: Node,
    pub columns: Vec<SelectedColumn>,
    pub limit: Option<u32>,
}

/// A column of the result.
#[derive(Debug, Clone, PartialEq)]
pub struct SelectedColumn {
    pub name: Arc<str>,
    pub kind: SqlType,
    /// The key part that this column copies unchanged, if any. Such a column has a value even in a tombstone.
    pub key: Option<KeyPart>,
    /// Whether the query has quoted the name in upper case, so that Postgres's clients get it unchanged.
    pub keeps_case: bool,
    /// Whether it has the named rows of a query in the `postgres` dialect, as opposed to a `STRUCT`.
    pub has_rows: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyPart {
    Column(usize),
    WindowStart,
    WindowEnd,
}

impl TransientQuery {
    /// Returns whether the result is a table, in which a row replaces the previous one of its key.
    pub fn is_table(&self) -> bool {
        self.plan.kind == SourceKind::Table
    }

    /// Returns the filter directly below the final projection, if any.
    pub fn condition(&self) -> Option<&Expression> {
        match &self.plan.step {
            Step::Select { input, .. } => match &input.step {
                Step::Filter { condition, .. } => Some(condition),
                _ => None,
            },
            _ => None,
        }
    }
}

/// Plans a pull or push query.
///
/// # Errors
/// [`AnalysisError`] with ksqlDB's message.
pub fn transient_query(query: &Query, catalog: &Catalog) -> Result<TransientQuery, AnalysisError> {
    let is_aggregate = |item: &SelectItem| matches!(item, SelectItem::Expression { expression, .. } if has_aggregate(expression));
    if query.group_by.is_empty() && query.emit.is_some() && query.select.iter().any(is_aggregate) {
        // All rows form one group.
        let constant = Expression { kind: ExpressionKind::Integer(i32::MIN), span: Span::default() };
        return transient_query(&Query { group_by: vec![constant], ..query.clone() }, catalog);
    }
    let sources = Sources::new(query, catalog)?;
    check_formats_of_sources(query, &sources)?;
    let QueryInput { node, mut selected, has_groups, .. } = QueryInput::new(query, &sources)?;
    // A push query keeps the key of a view, which identifies the row that a tombstone deletes.
    if query.emit.is_none() && query.select.iter().any(|item| matches!(item, SelectItem::All { .. })) {
        selected.retain(|column| !sources.list[0].source.is_hidden(&column.name));
    }
    if has_groups {
        // Fails if the query has aggregates but no GROUP BY.
        missing_groups(query, &sources, &selected)?;
    }
    let (input, selected) = table_functions(node, selected)?;
    if query.emit == Some(Emit::Final) && !(has_groups && query.window.is_some()) {
        return Err(AnalysisError::at(query.emit_span, FINAL_WITHOUT_WINDOW));
    }
    let key_columns: Vec<Expression> = if has_groups {
        let plain = |group: &Expression| Ok(sources.plain(&sources.qualified(group)?));
        query.group_by.iter().map(plain).collect::<Result<_, AnalysisError>>()?
    } else {
        input.schema.key().map(|key| column(&key.name)).collect()
    };
    let parts: Vec<Option<KeyPart>> =
        selected.iter().map(|selected| key_part(selected, &key_columns)).collect();
    let spans: Vec<Span> = selected.iter().map(|selected| selected.expression.span).collect();
    let plan = if has_groups {
        Grouping::new(query, &sources, selected, false)?.plan(input, query)?
    } else if query.window.is_some() {
        return Err(AnalysisError::at(query.window_span, WINDOW_WITHOUT_GROUPS));
    } else {
        let keys = input.schema.key().cloned().collect();
        select(input, keys, selected)?
    };
    let columns = plan.schema.value().zip(parts);
    let columns = columns.map(|(column, key)| SelectedColumn {
        name: Arc::clone(&column.name),
        kind: column.kind.clone(),
        key,
        keeps_case: false,
        has_rows: false,
    });
    let columns: Vec<SelectedColumn> = columns.collect();
    check_names(&columns, &spans)?;
    Ok(TransientQuery { plan, columns, limit: query.limit })
}

fn key_part(selected: &ProjectedColumn, keys: &[Expression]) -> Option<KeyPart> {
    if let Some(index) = keys.iter().position(|key| *key == selected.expression) {
        return Some(KeyPart::Column(index));
    }
    match &selected.expression.kind {
        ExpressionKind::Column { name, .. } if &**name == WINDOW_START => Some(KeyPart::WindowStart),
        ExpressionKind::Column { name, .. } if &**name == WINDOW_END => Some(KeyPart::WindowEnd),
        _ => None,
    }
}

fn check_names(columns: &[SelectedColumn], spans: &[Span]) -> Result<(), AnalysisError> {
    let mut seen = BTreeSet::new();
    match columns.iter().zip(spans).find(|(column, _)| !seen.insert(&column.name)) {
        Some((SelectedColumn { name, kind, .. }, span)) => {
            let message = format!("Duplicate value columns found in schema: `{name}` {kind}");
            Err(AnalysisError::at(*span, message))
        }
        None => Ok(()),
    }
}

/// Plans the query that materializes a `CREATE SOURCE TABLE` for pull queries.
///
/// # Errors
/// [`AnalysisError`] if the table has no value columns.
pub fn materialized_source(kept: &Source, defaults: &Defaults) -> Result<PersistentQuery, AnalysisError> {
    let schema = extended(&kept.schema, kept.topic.key.window.is_some());
    let input =
        source(&NamedSource { alias: Arc::clone(&kept.name), source: Arc::new(kept.clone()), schema });
    let keys = kept.schema.key().cloned().collect();
    let values = kept
        .schema
        .value()
        .map(|value| ProjectedColumn { name: Arc::clone(&value.name), expression: column(&value.name) });
    let plan = select(input, keys, values.collect())?;
    let sources = vec![Arc::clone(&kept.name)];
    Ok(PersistentQuery { plan, sink: kept.clone(), sources, properties: defaults.for_queries.clone() })
}
