//! The bodies of `/info`, `/healthcheck` and `/v1/metadata`.

use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InfoResponse {
    #[serde(rename = "KsqlServerInfo")]
    pub server: Option<ServerInfo>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServerInfo {
    /// The ksqlDB release whose API the server implements.
    #[serde(default)]
    pub version: String,
    #[serde(default)]
    pub kafka_cluster_id: String,
    pub ksql_service_id: String,
    #[serde(default)]
    pub server_status: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Health {
    pub(crate) is_healthy: bool,
    pub(crate) details: HealthDetails,
    pub(crate) server_state: &'static str,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HealthDetails {
    pub(crate) metastore: HealthCheck,
    pub(crate) kafka: HealthCheck,
    pub(crate) command_runner: HealthCheck,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HealthCheck {
    pub(crate) is_healthy: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServerMetadata {
    pub(crate) version: &'static str,
    pub(crate) cluster_id: ClusterId,
}

/// Identifies a service. As in ksqlDB, `id` and the scope's `path` are empty.
#[derive(Debug, Serialize)]
pub(crate) struct ClusterId {
    id: String,
    scope: Scope,
}

#[derive(Debug, Serialize)]
struct Scope {
    path: Vec<String>,
    clusters: Clusters,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
struct Clusters {
    kafka_cluster: String,
    ksql_cluster: String,
}

impl ClusterId {
    pub(crate) fn new(kafka_cluster_id: &str, service_id: &str) -> Self {
        let clusters =
            Clusters { kafka_cluster: kafka_cluster_id.to_owned(), ksql_cluster: service_id.to_owned() };
        Self { id: String::new(), scope: Scope { path: Vec::new(), clusters } }
    }
}

/// `{}`, for a request whose status code says everything.
#[derive(Debug, Serialize)]
pub(crate) struct EmptyBody {}
