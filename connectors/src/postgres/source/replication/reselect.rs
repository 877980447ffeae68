//! Column reselection: queries the unchanged TOAST values that an update does not carry.
//!
//! The query sees the row as it is now, which may be newer than the change; the later changes then follow with the same values. An
//! update that changes the key is always reselected, because no consumer has an old row under the new key.

use std::sync::Arc;

use regex::RegexSet;
use sqlx::postgres::{PgConnection, PgRow};
use sqlx::{AssertSqlSafe, Row};
use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};

use super::changes::CapturedTable;
use super::pgoutput::{Cell, RelationColumn, Tuple};
use crate::postgres::comparison::TableComparisons;
use crate::postgres::connection::{
    DescribedError, ErrorClass, failure, has_sqlstate, is_undefined_name, quoted,
};
use crate::postgres::source::config::selection::{TableName, patterns};

const KEY: &str = "post.processors";
const CLASS: &str = "io.debezium.processors.reselect.ReselectColumnsPostProcessor";

/// The settings of Debezium's `ReselectColumnsPostProcessor`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reselection {
    /// Whether every update is reselected, not only those that change the key.
    pub(super) is_enabled: bool,
    included: Option<RegexSet>,
    excluded: Option<RegexSet>,
    ends_task_on_failure: bool,
}

/// A value that was reselected, by the position of its column.
pub(super) type Reselected = (usize, Cell<'static>);

/// The query for the missing values of one update.
pub(crate) struct ReselectQuery {
    pub(super) table: TableName,
    /// The position and the quoted name of each column.
    columns: Vec<(usize, String)>,
    key: RowKey,
}

/// The key of a changed row.
pub(super) struct RowKey {
    /// The `FROM` item in which the key is unique.
    pub(super) rows: Arc<str>,
    pub(super) columns: Vec<String>,
    /// The text of each column's value.
    pub(super) values: Vec<String>,
    /// As of the table's last `Relation` message.
    pub(super) comparisons: Arc<TableComparisons>,
}

impl RowKey {
    /// Runs a query, which lacks its `WHERE` clause, for the row.
    async fn fetch(&self, connection: &mut PgConnection, query: &str) -> Result<Vec<PgRow>, sqlx::Error> {
        let sql = |comparisons: &TableComparisons| {
            format!("{query} WHERE {}", comparisons.equal(&self.columns, &self.values))
        };
        let error =
            match sqlx::raw_sql(AssertSqlSafe(sql(&self.comparisons))).fetch_all(&mut *connection).await {
                Err(error) if ErrorClass::of(&error) != ErrorClass::Transient => error,
                outcome => return outcome,
            };
        // No message announces that a type was renamed, or that an extension has moved to another schema.
        let current_sql = sql(&self.comparisons.read_again(connection).await?);
        if current_sql == sql(&self.comparisons) {
            return Err(error);
        }
        sqlx::raw_sql(AssertSqlSafe(current_sql)).fetch_all(connection).await
    }
}

impl Reselection {
    /// Reads `post.processors`. Debezium 3 has `post.processors.NAME.KEY` where Debezium 2 has `NAME.KEY`.
    pub(crate) fn read(settings: &Settings, is_enabled_by_default: bool) -> Result<Self, ConfigProblem> {
        let name = match settings.list(KEY) {
            [] => return Ok(Self { is_enabled: is_enabled_by_default, ..Self::default() }),
            [name] => name,
            _ => {
                return Err(ConfigProblem::new(
                    KEY,
                    format!("Too many post processors: only a single {CLASS} is supported"),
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
                format!("Unknown post processor {class}: only {CLASS} is supported"),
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

    /// Returns whether the values of a column are reselected in every update.
    pub(crate) fn covers(&self, table: &TableName, column: &str) -> bool {
        let name = format!("{table}:{column}");
        self.is_enabled
            && self.included.as_ref().is_none_or(|patterns| patterns.is_match(&name))
            && !self.excluded.as_ref().is_some_and(|patterns| patterns.is_match(&name))
    }

    /// Returns the query for an update, if it lacks values that are to be reselected. `old` is the old replica identity, if sent.
    pub(super) fn request(
        &self,
        captured: &CapturedTable,
        old: Option<Tuple<'_>>,
        new: Tuple<'_>,
    ) -> Option<ReselectQuery> {
        let CapturedTable { table, columns, comparisons, rows, .. } = captured;
        let new: Vec<Cell<'_>> = new.cells().collect::<Result<_, _>>().ok()?;
        let old: Vec<Cell<'_>> = old.iter().flat_map(|old| old.cells()).collect::<Result<_, _>>().ok()?;
        let mut names = Vec::new();
        let mut values = Vec::new();
        let mut changes_key = false;
        for (position, column) in columns.iter().enumerate().filter(|(_, column)| column.is_identity) {
            let old = old.get(position);
            let new = new.get(position)?;
            let Cell::Text(value) = (if *new == Cell::Unchanged { old? } else { new }) else { return None };
            changes_key |= *new != Cell::Unchanged && old.is_some_and(|old| old != new);
            names.push(column.name.clone());
            values.push(value.to_string());
        }
        let is_wanted = |(position, (column, cell)): &(usize, (&RelationColumn, &Cell<'_>))| {
            **cell == Cell::Unchanged
                && table.is_field(*position)
                && (changes_key || self.covers(&table.name, &column.name))
        };
        let wanted = columns.iter().zip(&new).enumerate().filter(is_wanted);
        let columns: Vec<_> =
            wanted.map(|(position, (column, _))| (position, quoted(&column.name))).collect();
        (!columns.is_empty() && !names.is_empty()).then(|| {
            let key = RowKey {
                rows: Arc::clone(rows),
                columns: names,
                values,
                comparisons: Arc::clone(comparisons),
            };
            ReselectQuery { table: table.name.clone(), columns, key }
        })
    }

    /// Runs a query. Returns no value for a dropped column, and none at all if the row or the table no longer
    /// exists.
    pub(crate) async fn run(
        &self,
        connection: &mut PgConnection,
        request: &ReselectQuery,
    ) -> Result<Vec<Reselected>, ConnectorError> {
        let mut outcomes = vec![select(connection, &request.table, &request.columns, &request.key).await?];
        if request.columns.len() > 1
            && matches!(outcomes[0], Err(ReselectFailure::Migrated(_) | ReselectFailure::QueryFailed(_)))
        {
            outcomes.clear();
            for column in request.columns.chunks(1) {
                outcomes.push(select(connection, &request.table, column, &request.key).await?);
            }
        }
        if let Some(reason) = outcomes.iter().find_map(|outcome| outcome.as_ref().err()) {
            if self.ends_task_on_failure {
                return Err(ConnectorError::failed(
                    format!("reselect columns of {}", request.table),
                    reason.to_string(),
                ));
            }
            tracing::warn!(table = %request.table, "cannot reselect columns, so the record has placeholders: {reason}");
        }
        Ok(outcomes.into_iter().flatten().flatten().collect())
    }
}

/// Why values cannot be reselected.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReselectFailure {
    #[error("the row no longer exists under its key")]
    Row,
    /// The table or a column no longer exists, or the key has another type.
    #[error("{0}")]
    Migrated(String),
    /// The query fails for another reason, such as a missing privilege.
    #[error("{0}")]
    QueryFailed(String),
}

/// Returns whether a query for a changed row has failed because of a later migration of its table.
fn is_migrated(error: &sqlx::Error) -> bool {
    const UNDEFINED_OPERATOR: &str = "42883";
    // A key value that is invalid for the new type of its column is a data exception.
    is_undefined_name(error)
        || has_sqlstate(error, &[UNDEFINED_OPERATOR])
        || ErrorClass::of(error) == ErrorClass::Refused
}

/// Reads columns as text. It does not use `COPY`, whose failure leaves the driver's connection unusable.
pub(super) async fn select(
    connection: &mut PgConnection,
    table: &TableName,
    columns: &[(usize, String)],
    key: &RowKey,
) -> Result<Result<Vec<Reselected>, ReselectFailure>, ConnectorError> {
    let names: Vec<&str> = columns.iter().map(|(_, name)| name.as_str()).collect();
    let query = format!("SELECT {} FROM {}", names.join(", "), key.rows);
    let rows = match key.fetch(connection, &query).await {
        Ok(rows) => rows,
        Err(error) if ErrorClass::of(&error) == ErrorClass::Transient => {
            return Err(failure(format!("read a changed row of {table}"), error));
        }
        Err(error) => {
            let missing =
                if is_migrated(&error) { ReselectFailure::Migrated } else { ReselectFailure::QueryFailed };
            return Ok(Err(missing(DescribedError(error).to_string())));
        }
    };
    let [found] = &rows[..] else { return Ok(Err(ReselectFailure::Row)) };
    let cell = |(index, (position, _)): (usize, &(usize, String))| {
        let text: Option<String> =
            found.try_get_unchecked(index).map_err(|error| failure("read reselected columns", error))?;
        Ok((*position, text.map_or(Cell::Null, |text| Cell::Text(text.into()))))
    };
    columns.iter().enumerate().map(cell).collect::<Result<_, _>>().map(Ok)
}
