//! The outcome of the statements that go through the command log, for `/ksql` and `/status`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The response to a statement that changes the catalog or the queries.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CurrentStatus {
    /// For example `stream/ORDERS/create`.
    pub command_id: String,
    pub command_status: CommandStatus,
    /// The offset in the command log, or `None` if the statement had no effect and was not logged.
    pub command_sequence_number: Option<i64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CommandStatus {
    /// `SUCCESS` or `ERROR`.
    pub status: String,
    pub message: String,
    /// The query that the command started.
    pub query_id: Option<String>,
}

impl CommandStatus {
    pub(crate) fn done(message: impl Into<String>, query_id: Option<String>) -> Self {
        Self { status: "SUCCESS".to_owned(), message: message.into(), query_id }
    }

    pub(crate) fn failed(message: String) -> Self {
        Self { status: "ERROR".to_owned(), message, query_id: None }
    }
}

/// The body of `/status`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CommandStatuses {
    /// The status of the latest command with each id.
    pub(crate) command_statuses: BTreeMap<String, String>,
}
