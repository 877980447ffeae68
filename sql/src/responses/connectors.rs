//! The results of connector statements. An optional member is null if the Connect worker omits it.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::sources::SourceDescription;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CreatedConnector {
    /// The worker's response to `POST /connectors`, without its warnings.
    pub info: Json,
}

impl CreatedConnector {
    pub fn name(&self) -> Option<&str> {
        self.info.get("name")?.as_str()
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DroppedConnector {
    pub connector_name: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ConnectorDescription {
    pub connector_class: Option<String>,
    /// The worker's response to `GET /connectors/NAME/status`.
    pub status: Json,
    pub topics: Vec<String>,
    /// The streams and tables over those topics.
    pub sources: Vec<SourceDescription>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ConnectorSummary {
    pub name: String,
    /// `source` or `sink`.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub class_name: Option<String>,
    /// For example `RUNNING (1/2 tasks RUNNING)`.
    pub state: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ConnectorPlugin {
    pub class_name: Option<String>,
    /// `source` or `sink`.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub version: Option<String>,
}
