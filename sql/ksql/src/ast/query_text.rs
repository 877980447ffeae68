//! Prints queries and `CREATE STREAM` and `CREATE TABLE` statements in ksqlDB's format.

use std::fmt;
use std::time::Duration;

use super::names::quoted_if_needed as name;
use super::query::{
    AliasedSource, Emit, JoinKind, JoinWithin, JoinedSource, Query, SelectItem, WindowClause, WindowKind,
};
use super::statement::{
    ColumnConstraint, ColumnDefinition, CreateSource, CreateSourceAs, Properties, SourceKind,
};
use super::text::{join, string_literal};

impl fmt::Display for Query {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.select {
            [only] => write!(formatter, "SELECT {only}")?,
            several => write!(formatter, "SELECT\n  {}", join(several, ",\n  ", SelectItem::to_string))?,
        }
        write!(formatter, "\nFROM {}{}", self.from, join(&self.joins, "", JoinedSource::to_string))?;
        if let Some(window) = self.window {
            write!(formatter, "\nWINDOW {window}")?;
        }
        if let Some(filter) = &self.filter {
            write!(formatter, "\nWHERE {}", filter.sql())?;
        }
        for (clause, expressions) in [("GROUP", &self.group_by), ("PARTITION", &self.partition_by)] {
            if !expressions.is_empty() {
                write!(formatter, "\n{clause} BY {}", join(expressions, ", ", super::Expression::sql))?;
            }
        }
        if let Some(having) = &self.having {
            write!(formatter, "\nHAVING {}", having.sql())?;
        }
        match self.emit {
            Some(Emit::Changes) => write!(formatter, "\nEMIT CHANGES")?,
            Some(Emit::Final) => write!(formatter, "\nEMIT FINAL")?,
            None => {}
        }
        self.limit.map_or(Ok(()), |limit| write!(formatter, "\nLIMIT {limit}"))
    }
}

impl fmt::Display for SelectItem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All { source: None, .. } => write!(formatter, "*"),
            Self::All { source: Some(source), .. } => write!(formatter, "{}.*", name(source)),
            Self::AllFields(base) => write!(formatter, "{}->*", base.sql()),
            Self::Expression { expression, alias: None } => write!(formatter, "{}", expression.sql()),
            Self::Expression { expression, alias: Some(alias) } => {
                write!(formatter, "{} {}", expression.sql(), name(alias))
            }
        }
    }
}

impl fmt::Display for AliasedSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", name(&self.name), name(&self.alias))
    }
}

impl fmt::Display for JoinedSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            JoinKind::Inner => "INNER",
            JoinKind::Left => "LEFT OUTER",
            JoinKind::Right => "RIGHT OUTER",
            JoinKind::Full => "FULL OUTER",
        };
        write!(formatter, "\n{kind} JOIN {}", self.source)?;
        if let Some(JoinWithin { before, after, grace }) = self.within {
            if before == after {
                write!(formatter, " WITHIN {}", duration(before))?;
            } else {
                write!(formatter, " WITHIN ({}, {})", duration(before), duration(after))?;
            }
            if let Some(grace) = grace {
                write!(formatter, " GRACE PERIOD {}", duration(grace))?;
            }
        }
        write!(formatter, " ON ({})", self.on.sql())
    }
}

impl fmt::Display for WindowClause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            WindowKind::Tumbling { size } => write!(formatter, "TUMBLING ( SIZE {}", duration(size))?,
            WindowKind::Hopping { size, advance } => {
                write!(formatter, "HOPPING ( SIZE {} , ADVANCE BY {}", duration(size), duration(advance))?;
            }
            WindowKind::Session { gap } => write!(formatter, "SESSION ( {}", duration(gap))?,
        }
        for (clause, length) in [("RETENTION", self.retention), ("GRACE PERIOD", self.grace)] {
            if let Some(length) = length {
                write!(formatter, " , {clause} {}", duration(length))?;
            }
        }
        write!(formatter, " )")
    }
}

/// Returns a duration in the largest unit that it is a multiple of.
fn duration(duration: Duration) -> String {
    let units = [(86_400_000, "DAYS"), (3_600_000, "HOURS"), (60_000, "MINUTES"), (1000, "SECONDS")];
    let duration_ms = duration.as_millis();
    let unit = units.into_iter().find(|(unit_ms, _)| duration_ms > 0 && duration_ms.is_multiple_of(*unit_ms));
    let (unit_ms, unit) = unit.unwrap_or((1, "MILLISECONDS"));
    format!("{} {unit}", duration_ms / unit_ms)
}

impl fmt::Display for CreateSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = if self.is_read_only { "SOURCE " } else { "" };
        let head = head(self.or_replace, source, self.kind, self.if_not_exists);
        write!(formatter, "{head}{}", name(&self.name))?;
        if let Some(rules) = &self.rules {
            return write!(formatter, " ({});", owned_columns(&self.columns, rules));
        }
        if !self.columns.is_empty() {
            write!(formatter, " ({})", join(&self.columns, ", ", ColumnDefinition::to_string))?;
        }
        write!(formatter, "{};", with(&self.properties))
    }
}

/// Returns the columns and constraints of a table that SQL owns.
fn owned_columns(columns: &[ColumnDefinition], rules: &super::TableRules) -> String {
    let column = |column: &ColumnDefinition| {
        let default =
            rules.defaults.get(&column.name).map(|text| format!(" DEFAULT {text}")).unwrap_or_default();
        let required = if rules.required.contains(&column.name) { " NOT NULL" } else { "" };
        format!("{} {}{default}{required}", name(&column.name), column.kind.text(name))
    };
    let keys: Vec<&ColumnDefinition> = columns.iter().filter(|column| column.constraint.is_some()).collect();
    let mut text = join(columns, ", ", column);
    if !keys.is_empty() {
        text += &format!(", PRIMARY KEY ({})", join(&keys, ", ", |key| name(&key.name)));
    }
    text
}

impl fmt::Display for CreateSourceAs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let head = head(self.or_replace, "", self.kind, self.if_not_exists);
        write!(formatter, "{head}{}{} AS {}", name(&self.name), with(&self.properties), self.query)?;
        // A persistent query emits changes by default.
        if self.query.emit.is_none() { write!(formatter, "\nEMIT CHANGES") } else { Ok(()) }
    }
}

fn head(or_replace: bool, source: &str, kind: SourceKind, if_not_exists: bool) -> String {
    let or_replace = if or_replace { "OR REPLACE " } else { "" };
    let kind = if kind == SourceKind::Stream { "STREAM" } else { "TABLE" };
    let if_not_exists = if if_not_exists { "IF NOT EXISTS " } else { "" };
    format!("CREATE {or_replace}{source}{kind} {if_not_exists}")
}

fn with(properties: &Properties) -> String {
    let mut properties: Vec<String> =
        properties.iter().map(|(name, value)| format!("{name}={}", value.sql())).collect();
    properties.sort();
    if properties.is_empty() { String::new() } else { format!(" WITH ({})", properties.join(", ")) }
}

impl fmt::Display for ColumnDefinition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", name(&self.name), self.kind.text(name))?;
        match &self.constraint {
            None => Ok(()),
            Some(ColumnConstraint::Key) => write!(formatter, " KEY"),
            Some(ColumnConstraint::PrimaryKey) => write!(formatter, " PRIMARY KEY"),
            Some(ColumnConstraint::Headers) => write!(formatter, " HEADERS"),
            Some(ColumnConstraint::Header(header)) => {
                write!(formatter, " HEADER({})", string_literal(header))
            }
        }
    }
}
