//! Plans the part of a query before the projection: its sources, joins, `WHERE` and `PARTITION BY`. Also
//! determines the key columns that the projection must include.

use std::sync::Arc;

use super::aggregation::{check_functions, has_aggregate};
use super::clauses::{check_grouped, filter};
use super::joins::{JoinedSources, check_conditions, source};
use super::projection::{ProjectedColumn, Selection, column, missing_key, missing_synthetic_key};
use super::rekey;
use super::sources::{NamedSource, Sources};
use crate::ast::{Expression, ExpressionKind, Query, SelectItem, SourceKind};
use crate::expressions::AnalysisError;
use crate::plan::Node;

/// The expressions that a persistent query must select so that its result has a key.
#[derive(Default)]
pub(super) struct RequiredKeys {
    keys: Vec<Expression>,
    what: &'static str,
    /// Whether selecting any one of the keys is enough.
    any: bool,
    is_synthetic: bool,
    /// The left table of a foreign-key join.
    foreign: Option<NamedSource>,
    /// The `PARTITION BY` expressions and the key columns that they became.
    columns: Vec<(Expression, Arc<str>)>,
}

impl RequiredKeys {
    /// Replaces selected `PARTITION BY` expressions with their key columns.
    fn in_places(&self, selected: Vec<ProjectedColumn>) -> Vec<ProjectedColumn> {
        let in_place = |selected: ProjectedColumn| match self
            .columns
            .iter()
            .find(|(made, _)| *made == selected.expression)
        {
            Some((_, name)) => {
                let span = selected.expression.span;
                ProjectedColumn { expression: Expression { span, ..column(name) }, ..selected }
            }
            None => selected,
        };
        selected.into_iter().map(in_place).collect()
    }

    /// Checks that the projection includes the required keys.
    pub(super) fn check(
        &self,
        sink: &str,
        selection: &Selection,
        sources: &Sources,
    ) -> Result<(), AnalysisError> {
        let missing: Vec<&Expression> = self.keys.iter().filter(|key| !selection.contains(key)).collect();
        let is_complete = if self.any { missing.len() < self.keys.len() } else { missing.is_empty() };
        if self.keys.is_empty() || is_complete {
            return Ok(());
        }
        if let Some(known) = &self.foreign {
            let names = missing.iter().filter_map(|key| match &key.kind {
                ExpressionKind::Column { name, .. } => Some(format!("`{name}`")),
                _ => None,
            });
            let names: Vec<String> = names.collect();
            let columns = if names.len() == 1 { "column" } else { "columns" };
            return Err(AnalysisError::new(format!(
                "Primary key {columns} missing in projection. For foreign-key table-table joins, the projection must include all primary \
                 key columns from the left input table (`{}`). Missing {columns}: {}.",
                known.alias,
                names.join(", ")
            )));
        }
        let is_own = self.what == "key column";
        let written = |key| if is_own { sources.plain(key) } else { Expression::clone(key) };
        let keys: Vec<Expression> = self.keys.iter().map(written).collect();
        Err(match &keys[..] {
            [key] if self.is_synthetic => missing_synthetic_key(sink, key),
            keys => missing_key(sink, self.what, keys, !self.any),
        })
    }
}

/// The input plan and the resolved projection of a query. Shared by persistent and transient queries.
pub(super) struct QueryInput {
    pub(super) node: Node,
    pub(super) keys: RequiredKeys,
    pub(super) selection: Selection,
    pub(super) selected: Vec<ProjectedColumn>,
    pub(super) has_groups: bool,
}

impl QueryInput {
    /// Plans the input and resolves the projection against it.
    pub(super) fn new(query: &Query, sources: &Sources) -> Result<Self, AnalysisError> {
        let selection = Selection::new(&query.select, sources)?;
        let (node, keys) = input(query, sources, &selection)?;
        let selected = keys.in_places(selection.resolved(&node, sources)?);
        let has_groups =
            !query.group_by.is_empty() || selected.iter().any(|selected| has_aggregate(&selected.expression));
        if has_groups {
            check_grouped(query, &selected, sources)?;
        }
        Ok(Self { node, keys, selection, selected, has_groups })
    }
}

/// Plans the steps before the projection.
fn input(
    query: &Query,
    sources: &Sources,
    selection: &Selection,
) -> Result<(Node, RequiredKeys), AnalysisError> {
    let first = &sources.list[0];
    let (node, required) = if sources.is_join() {
        check_conditions(&query.joins, sources)?;
        let mut joined = JoinedSources::new(first);
        for join in &query.joins {
            joined = joined.with(join, sources, selection).map_err(|error| error.or_at(join.on.span))?;
        }
        let keys = if joined.is_synthetic {
            joined.node.schema.key().map(|key| column(&key.name)).collect()
        } else {
            joined.keys
        };
        let foreign = joined.is_foreign.then(|| first.clone());
        let required = RequiredKeys {
            keys,
            what: "join expression",
            any: !joined.is_foreign,
            is_synthetic: joined.is_synthetic,
            foreign,
            columns: Vec::new(),
        };
        (joined.node, required)
    } else {
        let keys = first.source.schema.key().map(|key| sources.qualified(&column(&key.name)));
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        let required = RequiredKeys { keys, what: "key column", ..RequiredKeys::default() };
        (source(first), required)
    };
    let node = match &query.filter {
        Some(condition) => {
            let condition = sources.qualified(condition)?;
            sources.check(&condition, "WHERE")?;
            filter(node, sources.plain(&condition), "WHERE")?
        }
        None => node,
    };
    for group in &query.group_by {
        sources.check(&sources.qualified(group)?, "GROUP BY")?;
    }
    let (node, required) =
        if query.partition_by.is_empty() { (node, required) } else { partitioned(node, query, sources)? };
    if let Some(having) = &query.having {
        sources.check(&sources.qualified(having)?, "HAVING")?;
    }
    for item in &selection.items {
        if let SelectItem::Expression { expression, .. } = item {
            check_functions(expression)?;
            sources.check(expression, "SELECT")?;
        }
    }
    Ok((node, required))
}

/// Plans `PARTITION BY`.
fn partitioned(node: Node, query: &Query, sources: &Sources) -> Result<(Node, RequiredKeys), AnalysisError> {
    let keys = query.partition_by.iter().map(|key| sources.qualified(key)).collect::<Result<Vec<_>, _>>()?;
    for key in &keys {
        sources.check(key, "PARTITION BY")?;
    }
    let span = query.partition_by.first().map(|key| key.span).unwrap_or_default();
    let is_null = rekey::is_null(&keys).map_err(|error| error.or_at(span))?;
    let plain: Vec<Expression> = keys.iter().map(|key| sources.plain(key)).collect();
    if node.kind == SourceKind::Table {
        let message =
            "PARTITION BY is not supported on tables. Use a CREATE TABLE AS SELECT with GROUP BY instead.";
        return Err(AnalysisError::at(span, message));
    }
    let node = rekey::rekey(node, plain.clone()).map_err(|error| error.or_at(span))?;
    let required = RequiredKeys {
        keys: if is_null { Vec::new() } else { keys },
        what: "partitioning expression",
        columns: plain.into_iter().zip(node.schema.key().map(|key| Arc::clone(&key.name))).collect(),
        ..RequiredKeys::default()
    };
    Ok((node, required))
}
