//! Answers the catalog queries of psql's `\d`, `\dt`, `\dv` and `\dm`. They are recognised by their start; other catalog queries are rejected.

use regex_automata::meta::Regex;
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::{Catalog, Source};
use tidemill_sql_ksql::parser::token_texts;

use super::encoding::{shown_name, type_name};
use super::error::{Error, INVALID_VALUE, Result, UNSUPPORTED};
use super::portal::Portal;

const SCHEMA: &str = "public";
/// The queries for policies, statistics, publications and inheritance, none of which exist.
const OF_ABSENT_OBJECTS: [&str; 4] =
    ["SELECT pol.polname", "SELECT oid, stxrelid", "SELECT pubname", "SELECT c.oid::pg_catalog.regclass"];

/// A stream, table or view.
pub(super) struct Relation<'a> {
    pub(super) name: &'a str,
    /// The `relkind`.
    kind: &'static str,
    kind_name: &'static str,
    /// The name and the type of each column that `SELECT *` has.
    pub(super) columns: Vec<[String; 2]>,
}

impl<'a> Relation<'a> {
    /// Returns the relations, ordered by name.
    pub(super) fn all(catalog: &'a Catalog, dialect: Dialect) -> impl Iterator<Item = Self> {
        let views = catalog.plain_views().map(|view| Self {
            name: &view.name,
            kind: "v",
            kind_name: "view",
            columns: view
                .columns
                .iter()
                .map(|column| [shown_name(&column.name), type_name(&column.kind, dialect)])
                .collect(),
        });
        let mut all: Vec<Self> =
            catalog.sources().map(|source| Self::of(source, dialect)).chain(views).collect();
        all.sort_by_key(|relation| relation.name);
        all.into_iter()
    }

    fn of(source: &'a Source, dialect: Dialect) -> Self {
        let shown =
            source.schema.key().chain(source.schema.value()).filter(|column| !source.is_hidden(&column.name));
        Self {
            name: &source.name,
            kind: if source.is_view() { "m" } else { "r" },
            kind_name: match source.kind {
                _ if source.is_view() => "materialized view",
                SourceKind::Stream => "stream",
                SourceKind::Table => "table",
            },
            columns: shown
                .map(|column| [shown_name(&column.name), type_name(&column.kind, dialect)])
                .collect(),
        }
    }

    fn oid(&self) -> String {
        murmur3::murmur3_32(&mut self.name.as_bytes(), 0).unwrap_or_default().to_string()
    }
}

/// Returns the text between `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}

/// Returns the last token of each selected expression, which is its name if it has one.
fn selected_names(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut depth = 0;
    let mut last = "";
    for (_, token) in token_texts(text) {
        if depth == 0 && [",", "FROM"].contains(&token) {
            names.push(last.trim_matches('"').to_owned());
            if token == "FROM" {
                break;
            }
        }
        depth = depth + i32::from(token == "(") - i32::from(token == ")");
        last = token;
    }
    names
}

/// Returns the relations that meet the conditions of a query.
fn relations<'a>(text: &str, dialect: Dialect, catalog: &'a Catalog) -> Result<Vec<Relation<'a>>> {
    let pattern = |column: &str| {
        let written =
            between(text, &format!("{column} OPERATOR(pg_catalog.~) "), " COLLATE").unwrap_or_default();
        let pattern =
            written.trim_start_matches('E').trim_matches('\'').replace("\\\\", "\\").replace("''", "'");
        Regex::new(&pattern)
            .map_err(|error| Error::new(INVALID_VALUE, format!("invalid pattern {written}: {error}")))
    };
    let name = pattern("c.relname")?;
    let schema = pattern("n.nspname")?;
    let kinds = between(text, "WHERE c.relkind IN (", ")");
    let id = ["WHERE c.oid = '", "WHERE a.attrelid = '", "pg_get_viewdef('"]
        .iter()
        .find_map(|start| between(text, start, "'"));
    let is_meant = |relation: &Relation<'_>| {
        name.is_match(&shown_name(relation.name))
            && schema.is_match(SCHEMA)
            && kinds.is_none_or(|kinds| kinds.contains(relation.kind))
            && id.is_none_or(|id| id == relation.oid())
    };
    Ok(Relation::all(catalog, dialect).filter(is_meant).collect())
}

pub(super) fn answer(query: &str, dialect: Dialect, catalog: &Catalog) -> Result<Portal> {
    let text = query.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut names = selected_names(&text);
    let relations = relations(&text, dialect, catalog)?;
    let row = |cells: &[&str]| cells.iter().map(|cell| (*cell).to_owned()).collect::<Vec<_>>();
    let each = |cells: &dyn Fn(&Relation<'_>) -> Vec<String>| relations.iter().map(cells).collect::<Vec<_>>();
    let starts = |start: &str| text.get(..start.len()).is_some_and(|first| first.eq_ignore_ascii_case(start));
    let rows = if starts(r#"SELECT n.nspname as "Schema", c.relname as "Name", CASE c.relkind"#) {
        each(&|relation| row(&[SCHEMA, &shown_name(relation.name), relation.kind_name]))
    } else if starts("SELECT c.oid, n.nspname, c.relname FROM pg_catalog.pg_class") {
        each(&|relation| row(&[&relation.oid(), SCHEMA, &shown_name(relation.name)]))
    } else if starts("SELECT c.relchecks, c.relkind") {
        each(&|relation| row(&["0", relation.kind, "f", "f", "f", "f", "f", "f", "f", "", "0", "", "p", "d"]))
    } else if starts("SELECT a.attname, pg_catalog.format_type") {
        // psql would print a storage mode of `???` for an empty one.
        let storage = names.iter().any(|name| name == "attstorage").then_some("p");
        let columns = relations.iter().flat_map(|relation| &relation.columns);
        columns
            .map(|[name, kind]| row(&[name, kind, "", "f", "", "", "", storage.unwrap_or_default()]))
            .collect()
    } else if starts("SELECT pg_catalog.pg_get_viewdef(") {
        names = row(&["pg_get_viewdef"]);
        each(&|relation| vec![format!(" -- see DESCRIBE {} EXTENDED", shown_name(relation.name))])
    } else if starts("SELECT version") {
        names = row(&["version"]);
        vec![vec![format!("PostgreSQL 14.0 (Tidemill {})", env!("CARGO_PKG_VERSION"))]]
    } else if starts("SELECT current_schema") {
        names = row(&["current_schema"]);
        vec![row(&[SCHEMA])]
    } else if OF_ABSENT_OBJECTS.into_iter().any(starts) {
        Vec::new()
    } else {
        let message = "of the catalog, only psql's \\d, \\dt, \\dv and \\dm are supported; use SHOW TABLES, SHOW MATERIALIZED VIEWS or DESCRIBE";
        return Err(Error::new(UNSUPPORTED, message));
    };
    let width = names.len();
    let padded = |cells: Vec<String>| {
        cells
            .into_iter()
            .map(|cell| Some(cell).filter(|cell| !cell.is_empty()))
            .chain(std::iter::repeat(None))
            .take(width)
            .collect()
    };
    Ok(Portal::listing(names, rows.into_iter().map(padded)))
}
