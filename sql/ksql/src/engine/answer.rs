//! Result rows of pull and push queries, and the topology that produces them for a stateful push query.

use std::sync::Arc;

use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::Topology;
use tokio::sync::mpsc;

use super::key::Key;
use super::lowering::open_topology;
use super::problems::Problems;
use super::{LoweringError, QueryError};
use crate::analyzer::{KeyPart, SelectedColumn, TransientQuery};

/// A row of a query result.
#[derive(Debug, Clone, PartialEq)]
pub enum AnswerRow {
    Values(Row),
    /// A deleted table row. All columns except the key are null.
    Tombstone(Row),
    /// A row from a server of release 0.2 or earlier, already serialized as a JSON array.
    Written(String),
    /// The query failed and no more rows follow.
    Failed(ResultFailure),
}

/// The error that ends a partially sent result.
#[derive(Debug, Clone, PartialEq)]
pub struct ResultFailure {
    pub message: String,
    /// Whether the caller may not read the schema of a record.
    pub is_denial: bool,
}

impl From<ResultFailure> for QueryError {
    fn from(failure: ResultFailure) -> Self {
        let message = failure.message;
        if failure.is_denial { Self::ForbiddenSchema { message } } else { Self::Upstream { message } }
    }
}

/// Result rows, read lazily in pages. Fetching the next page blocks.
pub type Pages = Box<dyn Iterator<Item = Result<Vec<AnswerRow>, QueryError>> + Send>;

impl AnswerRow {
    /// Creates the error row that ends a partially sent result.
    pub fn failed(message: &str) -> Self {
        Self::Failed(ResultFailure { message: message.to_owned(), is_denial: false })
    }

    /// Like [`failed`](Self::failed), but keeps whether the error is a denial.
    pub fn of_error(error: &QueryError) -> Self {
        Self::Failed(ResultFailure { message: error.to_string(), is_denial: error.is_denial() })
    }

    /// Converts an output record to a result row. Returns `None` for a null value in a stream.
    pub(super) fn of(query: &TransientQuery, key: &Key, row: Option<Row>) -> Option<Self> {
        match row {
            Some(values) => Some(Self::Values(values)),
            None if query.is_table() => Some(Self::Tombstone(key_alone(&query.columns, key))),
            None => None,
        }
    }
}

fn key_alone(columns: &[SelectedColumn], key: &Key) -> Row {
    let window = |bound: fn(tidemill_streams::Window) -> i64| {
        key.window.map_or(Value::Null, |window| Value::Bigint(bound(window)))
    };
    let value = |column: &SelectedColumn| match column.key {
        Some(KeyPart::Column(index)) => {
            key.columns.as_ref().and_then(|columns| columns.get(index)).cloned().unwrap_or(Value::Null)
        }
        Some(KeyPart::WindowStart) => window(|window| window.start_ms),
        Some(KeyPart::WindowEnd) => window(|window| window.end_ms),
        None => Value::Null,
    };
    columns.iter().map(value).collect()
}

/// Builds the topology of a push query, which sends its results to `rows`.
///
/// # Errors
/// [`LoweringError`] if the plan is invalid; the analyzer should have rejected it.
pub fn push_topology(
    problems: Problems,
    query: &Arc<TransientQuery>,
    properties: &std::collections::BTreeMap<String, String>,
    rows: mpsc::Sender<AnswerRow>,
) -> Result<Topology, LoweringError> {
    let asked = Arc::clone(query);
    open_topology(problems.clone(), &query.plan, properties, move |key, row| {
        if let Some(row) =
            problems.tally().failure().map(AnswerRow::failed).or_else(|| AnswerRow::of(&asked, &key, row))
        {
            // The client may have disconnected, in which case the topology is about to stop.
            let _ = rows.blocking_send(row);
        }
    })
}
