//! The body of `/clusterStatus`, and the heartbeats from which a server assembles it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterStatus {
    /// By server address.
    pub(crate) cluster_status: BTreeMap<String, HostStatus>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HostStatus {
    pub(crate) host_alive: bool,
    /// Epoch milliseconds, or 0 if the server does not respond.
    pub(crate) last_status_update_ms: i64,
    /// By query id.
    pub(crate) active_standby_per_query: BTreeMap<String, QueryAssignment>,
    pub(crate) host_store_lags: HostStoreLags,
}

/// The part of a query that one server runs.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct QueryAssignment {
    pub(crate) active_stores: Vec<&'static str>,
    pub(crate) active_partitions: Vec<TopicPartitionInfo>,
    pub(crate) stand_by_stores: Vec<&'static str>,
    pub(crate) stand_by_partitions: Vec<TopicPartitionInfo>,
}

#[derive(Debug, Serialize)]
pub(crate) struct TopicPartitionInfo {
    pub(crate) topic: Option<String>,
    pub(crate) partition: i32,
}

/// The request body of `/heartbeat`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Heartbeat<'a> {
    /// The sender's address.
    pub(crate) host_info: &'a str,
    #[serde(rename = "timestamp")]
    pub(crate) timestamp_ms: i64,
}

/// The response to `/heartbeat` and `/lag`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PeerResponse {
    pub(crate) is_ok: bool,
    /// Only in the response to a heartbeat.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) host_store_lags: Option<HostStoreLags>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct HostStoreLags {
    /// By `<query id>#<store>`.
    pub(crate) state_store_lags: BTreeMap<String, StoreLags>,
    pub(crate) update_time_ms: i64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct StoreLags {
    pub(crate) lag_by_partition: BTreeMap<i32, PartitionLag>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PartitionLag {
    pub(crate) current_offset_position: i64,
    pub(crate) end_offset_position: i64,
    pub(crate) offset_lag: i64,
}
