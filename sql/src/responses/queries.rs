//! Persistent and push queries, as `SHOW QUERIES` and `EXPLAIN` return them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::fields::FieldInfo;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct QuerySummary {
    pub id: String,
    pub query_string: String,
    /// `PERSISTENT` or `PUSH`.
    pub query_type: String,
    pub state: String,
    /// The number of servers on which the query has each state.
    pub status_count: BTreeMap<String, u32>,
    pub sinks: Vec<String>,
    pub sink_kafka_topics: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct QueryDescription {
    /// Empty for a push query.
    pub id: String,
    pub statement_text: String,
    /// `PERSISTENT` or `PUSH`.
    pub query_type: String,
    pub fields: Vec<FieldInfo>,
    pub sources: Vec<String>,
    pub sinks: Vec<String>,
    pub execution_plan: String,
    pub topology: String,
    /// The values are strings, but ksqlDB also sends numbers and booleans.
    pub overridden_properties: BTreeMap<String, Json>,
    /// The state of the query by server address.
    pub ksql_host_query_status: BTreeMap<String, String>,
    #[serde(flatten)]
    pub persistent: Option<PersistentQueryDetails>,
}

/// The members that the description of a push query lacks.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentQueryDetails {
    pub state: String,
    pub window_type: Option<String>,
    /// Oldest first.
    pub query_errors: Vec<QueryErrorInfo>,
    /// The number of output rows for each line of the execution plan, while the query runs.
    pub row_counts: Option<Vec<Option<u64>>>,
    /// Only ksqlDB fills it.
    pub tasks_metadata: Vec<Json>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct QueryErrorInfo {
    #[serde(rename = "timestamp")]
    pub timestamp_ms: i64,
    pub error_message: String,
    #[serde(rename = "type")]
    pub kind: QueryErrorKind,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum QueryErrorKind {
    /// A restarted query would fail again.
    User,
    /// The cause is transient.
    System,
    #[default]
    #[serde(other)]
    Unknown,
}
