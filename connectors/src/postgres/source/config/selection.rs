//! Which tables and columns are read, by lists of regular expressions: each has to match a whole name, whatever its case.

use std::fmt;

use regex::{RegexSet, RegexSetBuilder};
use tidemill_connect_api::{ConfigProblem, Settings};

/// A table.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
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

/// What the lists choose.
#[derive(Debug, Clone)]
pub(crate) struct Selection {
    schemas: Filter,
    tables: Filter,
    columns: Filter,
    /// `signal.data.collection`: read for what it says to the connector, whatever the lists say.
    signals: Option<String>,
}

/// A pair of keys, of which one may be given.
#[derive(Debug, Clone)]
enum Filter {
    All,
    Only(RegexSet),
    Except(RegexSet),
}

impl Selection {
    /// Reads the lists.
    pub(crate) fn new(settings: &Settings) -> Result<Self, Vec<ConfigProblem>> {
        let mut problems = Vec::new();
        let mut read = |include, exclude| {
            Filter::new(settings, include, exclude).unwrap_or_else(|problem| {
                problems.push(problem);
                Filter::All
            })
        };
        let selection = Self {
            schemas: read("schema.include.list", "schema.exclude.list"),
            tables: read("table.include.list", "table.exclude.list"),
            columns: read("column.include.list", "column.exclude.list"),
            signals: Some(settings.text("signal.data.collection").to_owned()).filter(|name| !name.is_empty()),
        };
        if problems.is_empty() { Ok(selection) } else { Err(problems) }
    }

    /// Says whether a table is read.
    pub(crate) fn has_table(&self, name: &TableName) -> bool {
        let TableName { schema, .. } = name;
        let is_of_system = schema == "information_schema" || schema.starts_with("pg_");
        !is_of_system && self.schemas.has(schema) && self.tables.has(&name.to_string())
            || self.is_signal_table(name)
    }

    /// Returns the place of the pattern that chooses a table: tables are read in this order, and then in that of their names.
    pub(crate) fn place(&self, name: &TableName) -> usize {
        let matches = self.wanted_tables().map(|patterns| patterns.matches(&name.to_string()));
        matches.and_then(|matches| matches.iter().next()).unwrap_or(usize::MAX)
    }

    /// Says whether a table is read before another.
    pub(crate) fn is_before(&self, table: &TableName, other: &TableName) -> bool {
        (self.place(table), table) < (self.place(other), other)
    }

    /// Returns the patterns for the tables that are read, unless there are only some for others.
    pub(crate) fn wanted_tables(&self) -> Option<&RegexSet> {
        match &self.tables {
            Filter::Only(patterns) => Some(patterns),
            Filter::All | Filter::Except(_) => None,
        }
    }

    /// Returns the patterns for columns, with their key.
    pub(crate) fn column_patterns(&self) -> Option<(&'static str, &RegexSet)> {
        match &self.columns {
            Filter::All => None,
            Filter::Only(patterns) => Some(("column.include.list", patterns)),
            Filter::Except(patterns) => Some(("column.exclude.list", patterns)),
        }
    }

    /// Says whether a table tells the connector what to do.
    pub(crate) fn is_signal_table(&self, name: &TableName) -> bool {
        self.signals.as_ref().is_some_and(|signals| *signals == name.to_string())
    }

    /// Says whether the rows of a table have this column.
    pub(crate) fn has_column(&self, table: &TableName, column: &str) -> bool {
        self.columns.has(&format!("{table}.{column}"))
    }
}

impl Filter {
    fn new(settings: &Settings, include: &str, exclude: &str) -> Result<Self, ConfigProblem> {
        match (settings.list(include), settings.list(exclude)) {
            ([], []) => Ok(Self::All),
            (only, []) => patterns(include, only).map(Self::Only),
            ([], except) => patterns(exclude, except).map(Self::Except),
            _ => Err(ConfigProblem::new(include, format!("Give either {include} or {exclude}, not both"))),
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

/// Compiles regular expressions for whole names.
pub(crate) fn patterns<T: AsRef<str>>(key: &str, patterns: &[T]) -> Result<RegexSet, ConfigProblem> {
    let whole = patterns.iter().map(|pattern| format!("^(?:{})$", pattern.as_ref().trim()));
    let compiled = RegexSetBuilder::new(whole).case_insensitive(true).build();
    compiled
        .map_err(|error| ConfigProblem::new(key, format!("{key} is no list of regular expressions: {error}")))
}

/// Returns a pattern of such a set as it was given.
pub(crate) fn given(pattern: &str) -> &str {
    let inner = pattern.strip_prefix("^(?:").and_then(|pattern| pattern.strip_suffix(")$"));
    inner.unwrap_or(pattern)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::settings;

    fn selection(pairs: &[(&str, &str)]) -> Result<Selection, Vec<ConfigProblem>> {
        Selection::new(&settings(pairs))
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
    fn the_table_of_signals_is_read_in_any_case_and_those_of_the_system_never() {
        let lists = [("schema.exclude.list", "own"), ("signal.data.collection", "own.signals")];
        let selection = selection(&lists).unwrap();
        assert!(selection.has_table(&table("own", "signals")) && !selection.has_table(&table("own", "a")));
        assert!(
            selection.has_table(&table("public", "a")) && !selection.has_table(&table("pg_catalog", "a"))
        );
    }

    #[test]
    fn lists_that_contradict_or_are_no_patterns_are_named() {
        let wrong = [("table.include.list", "a"), ("table.exclude.list", "b"), ("column.include.list", "(")];
        let keys: Vec<String> =
            selection(&wrong).unwrap_err().into_iter().map(|problem| problem.key).collect();
        assert_eq!(keys, ["table.include.list", "column.include.list"]);
    }
}
