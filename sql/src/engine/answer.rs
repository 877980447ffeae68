//! The rows that whoever asks gets.

use std::sync::Arc;

use serde_json::json;
use tidemill_streams::Topology;
use tokio::sync::mpsc;

use super::key::Key;
use super::lowering::open_topology;
use super::problems::Problems;
use super::{LoweringError, QueryError};
use crate::analyzer::{KeyPart, SelectedColumn, TransientQuery};
use crate::value::{Row, Value};

/// A row of an answer.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AnswerRow {
    Values(Row),
    /// The row is gone: all but its key is null.
    Tombstone(Row),
    /// Another server has written it, as an array in JSON.
    Written(String),
    /// No more rows come, since the query has failed: the error as an object in JSON.
    Failed(String),
}

/// Rows that are read as they are taken, many at once. To read the next ones blocks.
pub(crate) type Pages = Box<dyn Iterator<Item = Result<Vec<AnswerRow>, QueryError>> + Send>;

impl AnswerRow {
    /// Makes the last row of an answer that fails behind others.
    pub(crate) fn failed(message: &str) -> Self {
        let error = json!({ "@type": "generic_error", "error_code": 50_000, "message": message });
        Self::Failed(error.to_string())
    }

    /// Makes the answer of a row; nothing for a null in a stream.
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

/// Builds the topology of a query whose rows go to `rows` as they come.
///
/// # Errors
/// What the analyser should have refused.
pub(crate) fn push_topology(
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
            // Nobody may listen any more: then the topology ends soon.
            let _ = rows.blocking_send(row);
        }
    })
}
