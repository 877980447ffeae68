//! Column reselection: queries the unchanged TOAST values that an update does not carry.
//!
//! The query sees the row as it is now, which may be newer than the change; the later changes then follow with the same values. An
//! update that changes the key is always reselected, because no consumer has an old row under the new key.

use regex::RegexSet;
use sqlx::postgres::PgConnection;
use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};

use super::chunks::literals;
use super::copy_text::{cells, copy};
use super::pgoutput::{Cell, RelationColumn, Tuple};
use super::selection::{TableName, patterns};
use super::table::Table;
use crate::postgres::connection::quoted;

const KEY: &str = "post.processors";
const CLASS: &str = "io.debezium.processors.reselect.ReselectColumnsPostProcessor";

/// The settings of Debezium's `ReselectColumnsPostProcessor`.
#[derive(Debug, Clone, Default)]
pub(super) struct Reselection {
    /// Whether every update is reselected, not only those that change the key.
    pub(super) is_enabled: bool,
    included: Option<RegexSet>,
    excluded: Option<RegexSet>,
    ends_task_on_failure: bool,
}

/// A value that was reselected, by the position of its column.
pub(super) type Reselected = (usize, Cell<'static>);

/// The query for the missing values of one update.
pub(super) struct Request {
    table: TableName,
    positions: Vec<usize>,
    sql: String,
}

impl Reselection {
    /// Reads `post.processors`. Debezium 3 has `post.processors.NAME.KEY` where Debezium 2 has `NAME.KEY`.
    pub(super) fn read(settings: &Settings) -> Result<Self, ConfigProblem> {
        let name = match settings.list(KEY) {
            [] => return Ok(Self::default()),
            [name] => name,
            _ => {
                return Err(ConfigProblem::new(
                    KEY,
                    format!("Name one post processor: only {CLASS} is supported"),
                ));
            }
        };
        let value = |key: &str| {
            let new = settings.several("post.processors.*").get(&format!("{KEY}.{name}.{key}"));
            let old = settings.several("reselector.*").get(&format!("{name}.{key}"));
            new.or(old).map(|value| value.trim()).filter(|value| !value.is_empty())
        };
        if let Some(class) = value("type").filter(|class| *class != CLASS) {
            return Err(ConfigProblem::new(
                KEY,
                format!("There is no post processor {class}: only {CLASS} is supported"),
            ));
        }
        let list =
            |key| value(key).map(|list| patterns(KEY, &list.split(',').collect::<Vec<_>>())).transpose();
        let is = |key, expected| value(key).is_some_and(|value| value.eq_ignore_ascii_case(expected));
        Ok(Self {
            is_enabled: !is("reselect.unavailable.values", "false"),
            included: list("reselect.columns.include.list")?,
            excluded: list("reselect.columns.exclude.list")?,
            ends_task_on_failure: is("reselect.error.handling.mode", "fail"),
        })
    }

    /// Says whether the values of a column are reselected in every update.
    pub(super) fn covers(&self, table: &TableName, column: &str) -> bool {
        let name = format!("{table}:{column}");
        self.is_enabled
            && self.included.as_ref().is_none_or(|patterns| patterns.is_match(&name))
            && !self.excluded.as_ref().is_some_and(|patterns| patterns.is_match(&name))
    }

    /// Returns the query for an update, if it lacks values that are to be reselected. `old` is the old replica identity, if sent.
    pub(super) fn request(
        &self,
        table: &Table,
        columns: &[RelationColumn],
        old: Option<Tuple<'_>>,
        new: Tuple<'_>,
    ) -> Option<Request> {
        let new: Vec<Cell<'_>> = new.cells().collect::<Result<_, _>>().ok()?;
        let old: Vec<Cell<'_>> = old.iter().flat_map(|old| old.cells()).collect::<Result<_, _>>().ok()?;
        let (mut names, mut values, mut changes_key) = (Vec::new(), Vec::new(), false);
        for (position, column) in columns.iter().enumerate().filter(|(_, column)| column.is_identity) {
            let (old, new) = (old.get(position), new.get(position)?);
            let Cell::Text(value) = (if *new == Cell::Unchanged { old? } else { new }) else { return None };
            changes_key |= *new != Cell::Unchanged && old.is_some_and(|old| old != new);
            names.push(quoted(&column.name));
            values.push(value.to_string());
        }
        let is_wanted = |(position, (column, cell)): &(usize, (&RelationColumn, &Cell<'_>))| {
            **cell == Cell::Unchanged
                && table.is_field(*position)
                && (changes_key || self.covers(&table.name, &column.name))
        };
        let wanted = columns.iter().zip(&new).enumerate().filter(is_wanted);
        let (positions, wanted): (Vec<usize>, Vec<String>) =
            wanted.map(|(position, (column, _))| (position, quoted(&column.name))).unzip();
        (!positions.is_empty() && !names.is_empty()).then(|| {
            let (wanted, from, names, values) =
                (wanted.join(", "), table.name.quoted(), names.join(", "), literals(&values));
            let sql = format!("SELECT {wanted} FROM {from} WHERE ({names}) = ({values})");
            Request { table: table.name.clone(), positions, sql }
        })
    }

    /// Runs a query. Returns no values if the row, the column or the table is gone.
    pub(super) async fn run(
        &self,
        connection: &mut PgConnection,
        request: &Request,
    ) -> Result<Vec<Reselected>, ConnectorError> {
        // The error of `copy` would quote the key.
        let reason = match copy(connection, &request.sql, usize::MAX).await {
            Err(error @ ConnectorError::Retriable { .. }) => return Err(error),
            Err(error) => std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default(),
            Ok(copied) => match &copied.lines[..] {
                [line] => return owned_cells(line, &request.positions),
                _ => "the row no longer exists under its key".to_owned(),
            },
        };
        if self.ends_task_on_failure {
            return Err(ConnectorError::failed(format!("reselect columns of {}", request.table), reason));
        }
        tracing::warn!(table = %request.table, "cannot reselect columns, so the record has placeholders: {reason}");
        Ok(Vec::new())
    }
}

fn owned_cells(line: &[u8], positions: &[usize]) -> Result<Vec<Reselected>, ConnectorError> {
    let cells: Result<Vec<Cell<'_>>, _> = cells(line).collect();
    let cells = cells.map_err(|error| ConnectorError::failed("read reselected columns", error))?;
    let owned = |index: usize| match cells.get(index) {
        Some(Cell::Text(text)) => Cell::Text(text.to_string().into()),
        Some(_) => Cell::Null,
        // A single empty string is an empty line.
        None => Cell::Text("".into()),
    };
    Ok(positions.iter().enumerate().map(|(index, position)| (*position, owned(index))).collect())
}
