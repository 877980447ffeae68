//! Validates pull queries, and executes them against the local partitions of a materialized table.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::{Column, ROWOFFSET, ROWPARTITION};
use tidemill_sql_core::value::Value;
use tidemill_streams::Application;

use super::QueryError;
use super::answer::{AnswerRow, Pages};
use super::lookup;
use super::materialized_table::{MaterializedRow, MaterializedTable, RemoteRows, RowLookup, TableState};
use super::problems::Problems;
use super::ranges::{KeyRange, window_starts};
use super::row_steps::RowSteps;
use super::source::put_behind_value;
use super::tally::Tally;
use crate::analyzer::TransientQuery;
use crate::ast::{Expression, ExpressionKind, Query, SelectItem, SourceKind, Span};
use crate::catalog::{Source, WindowInfo};
use crate::expressions::AnalysisError;

/// The settings that govern pull queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PullRules {
    /// `ksql.query.pull.table.scan.enabled`
    pub allows_scans: bool,
    /// `ksql.query.pull.range.scan.enabled`
    pub allows_ranges: bool,
    /// `ksql.query.pull.limit.clause.enabled`
    pub allows_limits: bool,
    /// `tidemill.batch.enabled`: whether table rows have `ROWPARTITION`, which ksqlDB does not offer.
    pub has_partitions: bool,
    /// `ksql.query.pull.enable.standby.reads`: whether standby replicas are read if the active server does
    /// not respond.
    pub reads_standbys: bool,
    /// `ksql.query.pull.max.allowed.offset.lag`: the maximum lag of such a replica, in changelog records.
    pub max_lag: i64,
}

const PUSH_HINT: &str = "Add EMIT CHANGES if you intended to issue a push query.";
/// The hint with ksqlDB's link, for the messages whose conformance cases expect it.
const HINT: &str =
    "See https://cnfl.io/queries for more info.\nAdd EMIT CHANGES if you intended to issue a push query.";

/// Rejects clauses and columns that only push queries support.
///
/// # Errors
/// [`AnalysisError`] with ksqlDB's message.
pub fn check_pull(query: &Query, source: Option<&Source>, rules: PullRules) -> Result<(), AnalysisError> {
    let clauses = [
        (query.joins.first().map(|join| join.source.span), "JOIN"),
        (query.window.map(|_| query.window_span), "WINDOW"),
        (query.group_by.first().map(|group| group.span), "GROUP BY"),
        (query.partition_by.first().map(|key| key.span), "PARTITION BY"),
        (query.having.as_ref().map(|having| having.span), "HAVING"),
    ];
    if let Some((span, clause)) = clauses.into_iter().find_map(|(span, clause)| Some((span?, clause))) {
        return Err(AnalysisError::at(span, format!("Pull queries don't support {clause} clauses. {HINT}")));
    }
    if query.limit.is_some() && !rules.allows_limits {
        return Err(AnalysisError::new(format!(
            "LIMIT clause in pull queries is currently disabled. You can enable them by setting \
             ksql.query.pull.limit.clause.enabled=true. {HINT}"
        )));
    }
    if source.is_none_or(|source| source.kind == SourceKind::Stream) {
        return Ok(());
    }
    let selected = query.select.iter().filter_map(|item| match item {
        SelectItem::Expression { expression, .. } => Some(expression),
        _ => None,
    });
    for (clause, expressions) in
        [("SELECT", selected.collect::<Vec<_>>()), ("WHERE", query.filter.iter().collect())]
    {
        let places: Vec<(String, Span)> =
            expressions.into_iter().flat_map(|expression| places(expression, rules)).collect();
        if let Some((_, span)) = places.first() {
            let places: Vec<&str> = places.iter().map(|(name, _)| name.as_str()).collect();
            let places = places.join(", ");
            let more = if rules.has_partitions { "Tables have ROWTIME and ROWPARTITION.\n" } else { "" };
            let message = format!(
                "Pull queries don't support the following columns in {clause} clauses: {places}\n{more}{PUSH_HINT}"
            );
            return Err(AnalysisError::at(*span, message));
        }
    }
    Ok(())
}

/// Returns the name and span of each reference to a record position column that tables lack. A table row may
/// derive from many records.
fn places(expression: &Expression, rules: PullRules) -> Vec<(String, Span)> {
    let missing: &[&str] = if rules.has_partitions { &[ROWOFFSET] } else { &[ROWPARTITION, ROWOFFSET] };
    let mut found = Vec::new();
    let visited = expression.visit(&mut |part| {
        if let ExpressionKind::Column { name, .. } = &part.kind
            && missing.contains(&&**name)
        {
            found.push((format!("`{name}`"), part.span));
        }
        Ok::<(), ()>(())
    });
    debug_assert!(visited.is_ok(), "the visitor never fails");
    found
}

/// Chooses the key lookups or range scans that cover `condition`.
fn wanted(
    condition: Option<&Expression>,
    table: &MaterializedTable,
    schema: &tidemill_sql_core::schema::Schema,
    window: Option<WindowInfo>,
) -> RowLookup {
    let columns = &schema.key().cloned().collect::<Vec<_>>();
    let Some(condition) = condition else { return RowLookup::Ranges(vec![KeyRange::ALL]) };
    let mut keys = lookup::keys(condition, columns).filter(|_| !table.has_windows_in_keys(window.is_some()));
    if schema.view_key().is_some() {
        // The fields of a view's key have the names and values of its columns. A generated key is no column.
        let parts = schema.record_key();
        let found = lookup::keys(condition, &parts)
            .filter(|_| parts.iter().all(|part| schema.find(&part.name).is_some()));
        keys = found.map(|keys| {
            keys.into_iter()
                .filter_map(|key| Some(super::key::Key::new([Value::Struct(key.columns?)])))
                .collect()
        });
    }
    match keys {
        Some(keys) => {
            let size_ms = window.map_or(0, WindowInfo::size_ms);
            RowLookup::Keys { keys, window_starts: window_starts(condition, size_ms) }
        }
        None => RowLookup::Ranges(table.ranges(condition, columns)),
    }
}

/// The partitions of a materialized table that are on this server.
pub struct LocalTable<'a> {
    /// Converts the entries of the store to rows.
    pub table: &'a MaterializedTable,
    /// The application that holds the store.
    pub application: &'a Application,
    pub state: TableState,
}

/// Returns the local rows of a pull query, and a description of the rows that other servers may hold. If
/// `standbys` is not empty, only those partitions are read, including standby replicas.
///
/// # Errors
/// [`QueryError`] if the query is not supported or the store cannot be read.
pub fn pull(
    query: &TransientQuery,
    local: LocalTable<'_>,
    rules: PullRules,
    standbys: &BTreeSet<i32>,
    tally: &Arc<Tally>,
) -> Result<(Pages, RemoteRows), QueryError> {
    let LocalTable { table, application, state } = local;
    let problems = Problems::pulled(tally);
    let steps = RowSteps::of(&query.plan, &problems)?.ok_or(QueryError::UnsupportedPull)?;
    let source = Arc::clone(query.plan.sources()[0]);
    let key_columns: Vec<Column> = source.schema.key().cloned().collect();
    if !rules.allows_scans {
        lookup::check(query.condition(), &key_columns, rules.allows_ranges)?;
    }
    let wanted = wanted(query.condition(), table, &source.schema, source.topic.key.window);
    let mut found = table.find(application, &state, &wanted, standbys)?;
    let first = found.next().transpose()?;
    let rest = table.rest(application, &wanted, &found)?;
    let row = move |MaterializedRow { key, row, timestamp, partition }: MaterializedRow| {
        let place = [Value::Bigint(timestamp), Value::Integer(partition), Value::Null];
        let mut values = row.to_vec();
        put_behind_value(&source, &key, place, |value| values.push(value));
        let mut result = None;
        steps.apply(values.into(), &mut |row| result = Some(AnswerRow::Values(row)));
        result
    };
    let found = first.map(Ok).into_iter().chain(found);
    let pages: Pages = Box::new(found.map(move |page| Ok(page?.into_iter().filter_map(&row).collect())));
    Ok((pages, rest))
}
