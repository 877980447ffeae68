//! Parses `COPY`, with its options in parentheses or in the older form without them.

use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::debezium::sql_name;
use tidemill_sql_core::schema::quoted;
use tidemill_sql_files::copy::{CopyFormat, CopyOptions, Header};

use super::error::{Error, Result};
use super::sqlstate::{INVALID_VALUE, SYNTAX, UNSUPPORTED};
use super::statement::{Sql, Statement, Words, name_of, string_of};

/// The table of a `COPY`, with the names that the catalog has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CopyTable {
    pub(super) name: String,
    pub(super) has_schema: bool,
    /// Empty for all columns.
    pub(super) columns: Vec<String>,
}

fn syntax(expected: &str) -> Error {
    Error::new(SYNTAX, format!("Syntax Error in COPY: expected {expected}"))
}

fn stored_name(token: &str) -> String {
    token
        .strip_prefix('`')
        .and_then(|rest| rest.strip_suffix('`'))
        .map_or_else(|| sql_name(&name_of(token)), str::to_owned)
}

pub(super) fn read(statement: &Words<'_>, dialect: Dialect) -> Result<Statement> {
    let words = statement.upper();
    let mut depth = 0;
    let direction = words.iter().position(|word| {
        depth += i32::from(*word == "(") - i32::from(*word == ")");
        depth == 0 && matches!(*word, "FROM" | "TO")
    });
    let direction = direction
        .filter(|position| *position > 1)
        .ok_or_else(|| syntax("a table or a query, and FROM or TO"))?;
    if !matches!(words.get(direction + 1), Some(&"STDIN" | &"STDOUT")) {
        let message = "COPY with a file or a program of the server is not supported; use STDIN, STDOUT or psql's \\copy";
        return Err(Error::new(UNSUPPORTED, message));
    }
    let options = options(statement, direction + 2)?;
    match (&words[1..direction], words[direction]) {
        (["(", _, .., ")"], "TO") => {
            Ok(Statement::CopyOut { query: statement.sql(2..direction - 1, dialect), options })
        }
        (_, "TO") => Ok(Statement::CopyOut { query: table(statement, direction)?.query(dialect), options }),
        _ => Ok(Statement::CopyIn { table: table(statement, direction)?, options }),
    }
}

/// Parses the name and the columns between `COPY` and the token at `end`.
fn table(statement: &Words<'_>, end: usize) -> Result<CopyTable> {
    let tokens: Vec<&str> = (1..end).map(|position| statement.token(position)).collect();
    let (path, list) = tokens.split_at(tokens.iter().position(|token| *token == "(").unwrap_or(tokens.len()));
    let (name, has_schema) = match path {
        [name] => (name, false),
        [schema, ".", name] | [_, ".", schema, ".", name] if name_of(schema) == "public" => (name, true),
        _ => return Err(syntax("a table of the schema public")),
    };
    let columns = match list {
        [] => Vec::new(),
        ["(", names @ .., ")"] if names.split(|token| *token == ",").all(|name| name.len() == 1) => {
            names.iter().step_by(2).map(|name| stored_name(name)).collect()
        }
        _ => return Err(syntax("a list of columns")),
    };
    Ok(CopyTable { name: stored_name(name), has_schema, columns })
}

impl CopyTable {
    fn query(&self, dialect: Dialect) -> Sql {
        let columns: Vec<String> = self.columns.iter().map(|name| quoted(name)).collect();
        let list = if columns.is_empty() { "*".to_owned() } else { columns.join(", ") };
        let text = format!("SELECT {list} FROM {};", quoted(&self.name));
        Sql { has_schema: self.has_schema, ..Sql::generated(text, dialect) }
    }
}

/// An option with its value, which is empty if it has none.
struct CopyOption {
    name: String,
    value: String,
}

fn listed_options(statement: &Words<'_>, start: usize) -> Result<Vec<CopyOption>> {
    let words = statement.upper();
    let mut position = start + usize::from(words.get(start) == Some(&"WITH"));
    let is_modern = words.get(position) == Some(&"(") && words.last() == Some(&")");
    let end = words.len() - usize::from(is_modern);
    position += usize::from(is_modern);
    let mut options = Vec::new();
    while position < end {
        let value = |offset: usize| string_of(statement.token(position + offset));
        let (name, value, length) = match words[position..end] {
            [",", ..] if is_modern => ("", String::new(), 1),
            [format @ ("CSV" | "BINARY"), ..] if !is_modern => ("FORMAT", format.to_owned(), 1),
            ["FORCE", "QUOTE", "*", ..] => ("FORCE_QUOTE", value(2), 3),
            [name @ "HEADER", ..] if !is_modern => (name, String::new(), 1),
            [name] | [name, ",", ..] => (name, String::new(), 1),
            [name, "AS", _, ..] if !is_modern => (name, value(2), 3),
            [name, _, ..] => (name, value(1), 2),
            [] => break,
        };
        if options.iter().any(|earlier: &CopyOption| earlier.name == name) {
            return Err(Error::new(SYNTAX, format!("conflicting or redundant options: {name}")));
        }
        if !name.is_empty() {
            options.push(CopyOption { name: name.to_owned(), value });
        }
        position += length;
    }
    Ok(options)
}

fn options(statement: &Words<'_>, start: usize) -> Result<CopyOptions> {
    let listed = listed_options(statement, start)?;
    let format = listed.iter().find(|option| option.name == "FORMAT").map(|option| name_of(&option.value));
    let format = match format.as_deref() {
        None | Some("text") => CopyFormat::Text,
        Some("csv") => CopyFormat::Csv,
        Some("binary") => CopyFormat::Binary,
        Some(other) => {
            return Err(Error::new(INVALID_VALUE, format!("COPY format \"{other}\" not recognized")));
        }
    };
    let mut options = CopyOptions::of(format);
    for CopyOption { name, value } in &listed {
        let byte = || match value.as_bytes() {
            [byte] if !b"\r\n".contains(byte) => Ok(*byte),
            _ => Err(Error::new(
                UNSUPPORTED,
                format!("the {name} of COPY must be one byte that is no line break"),
            )),
        };
        match (name.as_str(), format, value.to_ascii_lowercase().as_str()) {
            ("FORMAT", ..) | ("ENCODING", _, "utf8" | "utf-8") | ("FREEZE", ..) => {}
            ("DELIMITER", CopyFormat::Text | CopyFormat::Csv, _) => options.delimiter = byte()?,
            ("NULL", CopyFormat::Text | CopyFormat::Csv, _) => options.null.clone_from(value),
            ("HEADER", _, "false" | "off" | "0") => {}
            ("HEADER", CopyFormat::Text | CopyFormat::Csv, "" | "true" | "on" | "1") => {
                options.header = Header::Present
            }
            ("HEADER", CopyFormat::Text | CopyFormat::Csv, "match") => options.header = Header::Match,
            ("QUOTE", CopyFormat::Csv, _) => options.quote = byte()?,
            ("ESCAPE", CopyFormat::Csv, _) => options.escape = byte()?,
            ("FORCE_QUOTE", CopyFormat::Csv, "*") => options.quotes_all = true,
            _ => {
                return Err(Error::new(
                    UNSUPPORTED,
                    format!("the COPY option {name} is not supported in this format, or with this value"),
                ));
            }
        }
    }
    if listed.iter().all(|option| option.name != "ESCAPE") {
        options.escape = options.quote;
    }
    let is_reserved = if format == CopyFormat::Csv {
        options.delimiter == options.quote
    } else {
        matches!(options.delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9')
    };
    if is_reserved || options.null.bytes().any(|byte| byte == options.delimiter || b"\r\n".contains(&byte)) {
        return Err(Error::new(
            INVALID_VALUE,
            "the delimiter of COPY conflicts with its quote, its escapes or its NULL",
        ));
    }
    Ok(options)
}
