//! Classifies a statement by the component that executes it.

use std::ops::Range;

use tidemill_sql_core::Dialect;
use tidemill_sql_files::copy::CopyOptions;
use tidemill_sql_ksql::parser::token_texts;

use super::control::Control;
use super::copy_syntax::{self, CopyTable};
use super::error::{Error, Result};
use super::rewrite::rewritten;
use super::sqlstate::{SYNTAX, UNSUPPORTED, WRONG_STATE};
use crate::server::begins_query;

/// The first words of Postgres's statements that have no counterpart, and ksqlDB's that only the shell has.
const UNSUPPORTED_STATEMENTS: [(&[&str], &str); 5] = [
    (&["DEFINE", "UNDEFINE", "PRINT", "RUN"], "use tidemill sql"),
    (&["PREPARE", "EXECUTE"], "use the prepared statements of the driver"),
    (&["MERGE"], "use INSERT .. ON CONFLICT"),
    (&["LISTEN", "NOTIFY"], "follow a view with EMIT CHANGES"),
    (&["ANALYZE", "CALL", "COMMENT", "DO", "GRANT", "LOCK", "REINDEX", "REVOKE", "VACUUM"], "omit it"),
];

/// A text for the SQL server, which ends with a semicolon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sql {
    pub(super) text: String,
    /// A query of the catalog has the `postgres` dialect on any connection.
    pub(super) dialect: Dialect,
    /// Whether it has an `EMIT` clause.
    pub(super) is_push: bool,
    /// Whether it names the schema `public`, so that `search_path` need not have it.
    pub(super) has_schema: bool,
    /// Whether it names the type `oid[]`. Its arrays of `bigint`, which holds an OID here, are then described as that type:
    /// asyncpg needs it for the query with which it looks up all other arrays.
    pub(super) has_oid_arrays: bool,
}

impl Sql {
    /// Returns a statement that the server has written.
    pub(super) fn generated(text: String, dialect: Dialect) -> Self {
        Self { text, dialect, is_push: false, has_schema: false, has_oid_arrays: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Statement {
    Empty,
    Control(Control),
    /// One prepared statement, or all.
    Deallocate(Option<String>),
    Declare {
        name: String,
        query: Sql,
        is_binary: bool,
        /// Whether it outlives its transaction.
        is_held: bool,
    },
    /// `FETCH`, or `MOVE` if it skips the rows.
    Fetch {
        name: String,
        count: usize,
        skips_rows: bool,
    },
    /// One cursor, or all.
    Close(Option<String>),
    Query(Sql),
    CopyOut {
        query: Sql,
        options: CopyOptions,
    },
    CopyIn {
        table: CopyTable,
        options: CopyOptions,
    },
    /// `SHOW`, `DESCRIBE` and `EXPLAIN`.
    Listing(Sql),
    /// A statement that changes the catalog or rows.
    Command {
        sql: Sql,
        tag: String,
    },
}

/// The tokens of a statement, without its semicolon.
pub(super) struct Words<'a> {
    pub(super) text: &'a str,
    /// Each with its offset.
    pub(super) tokens: Vec<(usize, &'a str)>,
    upper: Vec<String>,
}

impl<'a> Words<'a> {
    pub(super) fn of(text: &'a str) -> Self {
        let tokens: Vec<(usize, &str)> =
            token_texts(text).into_iter().filter(|(_, token)| *token != ";").collect();
        Self { text, upper: tokens.iter().map(|(_, token)| token.to_ascii_uppercase()).collect(), tokens }
    }

    pub(super) fn upper(&self) -> Vec<&str> {
        self.upper.iter().map(String::as_str).collect()
    }

    pub(super) fn token(&self, position: usize) -> &'a str {
        self.tokens[position].1
    }

    /// Returns some of the tokens as a statement of their own, in which errors keep their positions.
    pub(super) fn sql(&self, range: Range<usize>, dialect: Dialect) -> Sql {
        let words = &self.upper()[range.clone()];
        let is_query = words.first().is_some_and(|first| begins_query(first));
        let dialect =
            if is_query && words.windows(3).any(names_catalog) { Dialect::Postgres } else { dialect };
        let is_connector = words.iter().take(3).any(|word| *word == "CONNECTOR");
        Sql {
            text: rewritten(self.text, &self.tokens[range], (!is_connector).then_some(dialect)),
            dialect,
            is_push: words.windows(2).any(|pair| matches!(pair, ["EMIT", "CHANGES" | "FINAL"])),
            has_schema: words.windows(2).any(|pair| matches!(pair, ["PUBLIC" | "\"PUBLIC\"", "."])),
            has_oid_arrays: words.windows(2).any(|pair| pair == ["OID", "["]),
        }
    }
}

/// Returns a name as Postgres folds it.
pub(super) fn name_of(token: &str) -> String {
    match token.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => quoted.replace("\"\"", "\""),
        None => token.to_ascii_lowercase(),
    }
}

/// Returns the value of a string literal, or any other token unchanged.
pub(super) fn string_of(token: &str) -> String {
    let between_quotes =
        |text: &'_ str| text.strip_prefix('\'')?.strip_suffix('\'').map(|inner| inner.replace("''", "'"));
    match token.strip_prefix(['E', 'e']).and_then(between_quotes) {
        Some(escaped) => {
            let parts = escaped.split("\\\\").map(|part| {
                part.replace("\\t", "\t").replace("\\n", "\n").replace("\\b", "\u{8}").replace("\\'", "'")
            });
            parts.collect::<Vec<_>>().join("\\")
        }
        None => between_quotes(token).unwrap_or_else(|| token.to_owned()),
    }
}

impl Statement {
    /// Reads one statement.
    pub(super) fn read(text: &str, dialect: Dialect) -> Result<Self> {
        let statement = Words::of(text);
        if let Some(control) = Control::read(&statement)? {
            return Ok(Self::Control(control));
        }
        let words = statement.upper();
        let whole = || statement.sql(0..words.len(), dialect);
        let last_name = || name_of(statement.token(words.len() - 1));
        Ok(match words[..] {
            [] => Self::Empty,
            ["DEALLOCATE", "ALL"] | ["DEALLOCATE", "PREPARE", "ALL"] => Self::Deallocate(None),
            ["DEALLOCATE", _] | ["DEALLOCATE", "PREPARE", _] => Self::Deallocate(Some(last_name())),
            ["DECLARE", _, ..] => declaration(&statement, dialect)?,
            [verb @ ("FETCH" | "MOVE"), ref direction @ .., _] => {
                Self::Fetch { name: last_name(), count: row_count(direction)?, skips_rows: verb == "MOVE" }
            }
            ["CLOSE", "ALL"] => Self::Close(None),
            ["CLOSE", _] => Self::Close(Some(last_name())),
            ["COPY", ..] => copy_syntax::read(&statement, dialect)?,
            ["SHOW" | "LIST" | "DESCRIBE" | "EXPLAIN", ..] => Self::Listing(whole()),
            ["SELECT", "VERSION" | "CURRENT_SCHEMA", "(", ")"] => {
                Self::Query(statement.sql(0..words.len(), Dialect::Postgres))
            }
            [first, ..] if begins_query(first) => Self::Query(whole()),
            [first, ..]
                if let Some((_, advice)) =
                    UNSUPPORTED_STATEMENTS.iter().find(|(known, _)| known.contains(&first)) =>
            {
                return Err(Error::new(
                    UNSUPPORTED,
                    format!("{first} is not supported over the Postgres protocol; {advice}"),
                ));
            }
            [
                "CREATE",
                object @ ("SCHEMA" | "UNIQUE" | "TEMP" | "TEMPORARY" | "SEQUENCE" | "EXTENSION"),
                ..,
            ] => {
                return Err(Error::new(UNSUPPORTED, format!("CREATE {object} is not supported")));
            }
            ["DROP", ..] if words.contains(&",") => {
                Self::Command { sql: drop_each(whole()), tag: command_tag(&words) }
            }
            _ => Self::Command { sql: whole(), tag: command_tag(&words) },
        })
    }

    /// Returns the text that can have parameters.
    pub(super) fn sql(&self) -> Option<&Sql> {
        match self {
            Self::Query(sql) | Self::Listing(sql) | Self::Command { sql, .. } => Some(sql),
            Self::Declare { query, .. } | Self::CopyOut { query, .. } => Some(query),
            _ => None,
        }
    }
}

/// Converts `DROP TABLE a, b CASCADE` to a statement for each name. The server validates all before it executes one.
fn drop_each(sql: Sql) -> Sql {
    let statement = Words::of(&sql.text);
    let words = statement.upper();
    let is_keyword = |word: &&&str| {
        ["DROP", "MATERIALIZED", "VIEW", "TABLE", "STREAM", "INDEX", "CONCURRENTLY", "IF", "EXISTS"]
            .contains(word)
    };
    let start = words.iter().take_while(is_keyword).count();
    let option = words.last().filter(|last| ["CASCADE", "RESTRICT"].contains(last));
    let head = words[..start].join(" ");
    let tail = option.filter(|option| **option == "CASCADE").unwrap_or(&"");
    let tokens: Vec<&str> = (start..words.len() - usize::from(option.is_some()))
        .map(|position| statement.token(position))
        .collect();
    let single = |path: &[&str]| match path {
        [schema, ".", name] if name_of(schema.trim_matches('`')) == "public" => {
            format!("{head} {name} {tail};")
        }
        _ => format!("{head} {} {tail};", path.join(" ")),
    };
    let text = tokens.split(|token| *token == ",").map(single).collect();
    Sql { text, ..sql }
}

/// Parses `DECLARE name [options] CURSOR [WITH HOLD] FOR query`.
fn declaration(statement: &Words<'_>, dialect: Dialect) -> Result<Statement> {
    let words = statement.upper();
    let head = words.iter().skip(2).position(|word| *word == "FOR").map(|count| &words[2..2 + count]);
    let Some(head) = head.filter(|head| head.contains(&"CURSOR") && words.len() > head.len() + 3) else {
        return Err(Error::new(SYNTAX, "Syntax Error: expected DECLARE name CURSOR FOR query"));
    };
    let has = |first: &str, second: &str| head.windows(2).any(|pair| pair == [first, second]);
    if head.contains(&"SCROLL") && !has("NO", "SCROLL") {
        return Err(Error::new(UNSUPPORTED, "SCROLL is not supported; a cursor can only move forward"));
    }
    Ok(Statement::Declare {
        name: name_of(statement.token(1)),
        query: statement.sql(head.len() + 3..words.len(), dialect),
        is_binary: head.contains(&"BINARY"),
        is_held: has("WITH", "HOLD"),
    })
}

/// Parses the direction of `FETCH` or `MOVE`.
fn row_count(direction: &[&str]) -> Result<usize> {
    let ([direction @ .., "FROM" | "IN"] | direction) = direction;
    match direction {
        [] | ["NEXT" | "FORWARD"] => Ok(1),
        ["ALL"] | ["FORWARD", "ALL"] => Ok(usize::MAX),
        [count] | ["FORWARD", count] if let Ok(count @ 1..) = count.parse() => Ok(count),
        _ => Err(Error::new(WRONG_STATE, "cursor can only scan forward, by NEXT, ALL or a positive count")),
    }
}

/// Returns whether three tokens name an object of the catalog, as opposed to an ordinary function, operator or type.
fn names_catalog(words: &[&str]) -> bool {
    match words {
        ["PG_CATALOG", ".", name] => name.starts_with("PG_") || ["VERSION", "CURRENT_SCHEMA"].contains(name),
        _ => matches!(words, ["INFORMATION_SCHEMA", ".", _]),
    }
}

fn command_tag(words: &[&str]) -> String {
    const OF_TAGS: [&str; 10] =
        ["MATERIALIZED", "VIEW", "INDEX", "STREAM", "TABLE", "TYPE", "SOURCE", "SINK", "CONNECTOR", "SYSTEM"];
    if words[0] != "INSERT" {
        let object = words[1..]
            .iter()
            .skip_while(|word| ["OR", "REPLACE"].contains(word))
            .take(2)
            .take_while(|word| OF_TAGS.contains(word));
        return words[..1].iter().chain(object).copied().collect::<Vec<_>>().join(" ");
    }
    let mut depth = 0;
    let mut rows = 0;
    for word in words.iter().skip_while(|word| **word != "VALUES") {
        rows += i32::from(*word == "(" && depth == 0);
        depth += i32::from(*word == "(") - i32::from(*word == ")");
    }
    format!("INSERT 0 {rows}")
}
