//! Include and exclude lists for schemas, tables and columns. Each regular expression must match the whole
//! name, ignoring case.

use std::fmt;

use regex::{RegexSet, RegexSetBuilder};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tidemill_connect_api::{ConfigProblem, Settings};

/// A schema-qualified table name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct TableName {
    pub(crate) schema: String,
    pub(crate) table: String,
}

impl TableName {
    /// Returns the name as SQL.
    pub(crate) fn quoted(&self) -> String {
        [&self.schema, &self.table].map(|name| crate::postgres::connection::quoted(name)).join(".")
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.schema, self.table)
    }
}

/// The filters of a connector.
#[derive(Debug, Clone)]
pub(crate) struct CaptureSelection {
    schemas: NameFilter,
    tables: NameFilter,
    columns: NameFilter,
    /// `signal.data.collection`, which is captured regardless of the filters.
    signals: Option<String>,
    /// Whether the bookkeeping tables of Postgres sinks are left out.
    skips_sink_tables: bool,
}

/// An include list or an exclude list.
#[derive(Debug, Clone)]
enum NameFilter {
    All,
    Only(RegexSet),
    Except(RegexSet),
}

impl CaptureSelection {
    /// Compiles the filters.
    pub(crate) fn new(settings: &Settings) -> Result<Self, Vec<ConfigProblem>> {
        let mut problems = Vec::new();
        let mut read = |include, exclude| {
            NameFilter::new(settings, include, exclude).unwrap_or_else(|problem| {
                problems.push(problem);
                NameFilter::All
            })
        };
        let selection = Self {
            schemas: read("schema.include.list", "schema.exclude.list"),
            tables: read("table.include.list", "table.exclude.list"),
            columns: read("column.include.list", "column.exclude.list"),
            skips_sink_tables: settings.declares("url"),
            signals: Some(settings.text("signal.data.collection").to_owned()).filter(|name| !name.is_empty()),
        };
        if problems.is_empty() { Ok(selection) } else { Err(problems) }
    }

    /// Returns whether a table is captured.
    pub(crate) fn has_table(&self, name: &TableName) -> bool {
        let TableName { schema, table } = name;
        let is_of_sink = self.skips_sink_tables && table.starts_with("__connect_");
        let is_of_system = schema == "information_schema" || schema.starts_with("pg_") || is_of_sink;
        !is_of_system && self.schemas.has(schema) && self.tables.has(&name.to_string())
            || self.is_signal_table(name)
    }

    /// Returns the index of the first include pattern that matches a table. Snapshots order tables by it,
    /// then by name.
    pub(crate) fn place(&self, name: &TableName) -> usize {
        let matches = self.wanted_tables().map(|patterns| patterns.matches(&name.to_string()));
        matches.and_then(|matches| matches.iter().next()).unwrap_or(usize::MAX)
    }

    /// Returns whether `table` precedes `other` in snapshot order.
    pub(crate) fn is_before(&self, table: &TableName, other: &TableName) -> bool {
        (self.place(table), table) < (self.place(other), other)
    }

    /// Returns a text that changes with the filters.
    pub(crate) fn version(&self) -> String {
        let text = |filter: &NameFilter| match filter {
            NameFilter::All => String::new(),
            NameFilter::Only(patterns) => format!("+{:?}", patterns.patterns()),
            NameFilter::Except(patterns) => format!("-{:?}", patterns.patterns()),
        };
        hex::encode(&Sha256::digest([&self.schemas, &self.tables, &self.columns].map(text).join(";"))[..8])
    }

    /// Returns the patterns of `table.include.list`, if it is set.
    pub(crate) fn wanted_tables(&self) -> Option<&RegexSet> {
        match &self.tables {
            NameFilter::Only(patterns) => Some(patterns),
            NameFilter::All | NameFilter::Except(_) => None,
        }
    }

    /// Returns the column filter's key and patterns.
    pub(crate) fn column_patterns(&self) -> Option<(&'static str, &RegexSet)> {
        match &self.columns {
            NameFilter::All => None,
            NameFilter::Only(patterns) => Some(("column.include.list", patterns)),
            NameFilter::Except(patterns) => Some(("column.exclude.list", patterns)),
        }
    }

    pub(crate) fn signal_table(&self) -> Option<TableName> {
        let (schema, table) = self.signals.as_ref()?.split_once('.')?;
        Some(TableName { schema: schema.to_owned(), table: table.to_owned() })
    }

    /// Returns whether this is the signal table.
    pub(crate) fn is_signal_table(&self, name: &TableName) -> bool {
        self.signals.as_ref().is_some_and(|signals| *signals == name.to_string())
    }

    /// Returns whether a column passes the column filter.
    pub(crate) fn has_column(&self, table: &TableName, column: &str) -> bool {
        self.columns.has(&format!("{table}.{column}"))
    }
}

impl NameFilter {
    fn new(settings: &Settings, include: &str, exclude: &str) -> Result<Self, ConfigProblem> {
        match (settings.list(include), settings.list(exclude)) {
            ([], []) => Ok(Self::All),
            (only, []) => patterns(include, only).map(Self::Only),
            ([], except) => patterns(exclude, except).map(Self::Except),
            _ => Err(ConfigProblem::new(include, format!("set either {include} or {exclude}, not both"))),
        }
    }

    fn has(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(patterns) => patterns.is_match(name),
            Self::Except(patterns) => !patterns.is_match(name),
        }
    }
}

/// Compiles case-insensitive regular expressions that match whole names.
pub(crate) fn patterns<T: AsRef<str>>(key: &str, patterns: &[T]) -> Result<RegexSet, ConfigProblem> {
    let whole = patterns.iter().map(|pattern| format!("^(?:{})$", pattern.as_ref().trim()));
    let compiled = RegexSetBuilder::new(whole).case_insensitive(true).build();
    compiled.map_err(|error| ConfigProblem::new(key, format!("invalid regular expression in {key}: {error}")))
}

/// Strips the anchors that [`patterns`] adds.
pub(crate) fn given(pattern: &str) -> &str {
    let inner = pattern.strip_prefix("^(?:").and_then(|pattern| pattern.strip_suffix(")$"));
    inner.unwrap_or(pattern)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::settings;

    fn selection(pairs: &[(&str, &str)]) -> Result<CaptureSelection, Vec<ConfigProblem>> {
        CaptureSelection::new(&settings(pairs))
    }

    fn table(schema: &str, table: &str) -> TableName {
        TableName { schema: schema.to_owned(), table: table.to_owned() }
    }

    #[test]
    fn a_pattern_has_to_match_a_whole_name_whatever_its_case() {
        let selection = selection(&[("table.include.list", "public.orders, Shop\\..*")]).unwrap();
        assert!(selection.has_table(&table("public", "Orders")) && selection.has_table(&table("shop", "a")));
        assert!(!selection.has_table(&table("public", "orders2")));
    }

    #[test]
    fn tables_are_read_in_the_order_of_their_patterns_and_then_of_their_names() {
        let selection = selection(&[("table.include.list", "public.z,public.*")]).unwrap();
        let is_before = |left, right| selection.is_before(&table("public", left), &table("public", right));
        assert!(is_before("z", "a") && is_before("a", "b") && !is_before("b", "a") && !is_before("a", "a"));
    }

    #[test]
    fn the_signal_table_is_always_captured_and_system_tables_never() {
        let lists = [("schema.exclude.list", "own"), ("signal.data.collection", "own.signals")];
        let selection = selection(&lists).unwrap();
        assert!(selection.has_table(&table("own", "signals")) && !selection.has_table(&table("own", "a")));
        assert!(
            selection.has_table(&table("public", "a")) && !selection.has_table(&table("pg_catalog", "a"))
        );
    }

    #[test]
    fn conflicting_and_invalid_lists_are_reported() {
        let wrong = [("table.include.list", "a"), ("table.exclude.list", "b"), ("column.include.list", "(")];
        let keys: Vec<String> =
            selection(&wrong).unwrap_err().into_iter().map(|problem| problem.key).collect();
        assert_eq!(keys, ["table.include.list", "column.include.list"]);
    }
}
