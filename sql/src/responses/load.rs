//! The request and the response of `/load`.

use serde::{Deserialize, Serialize};
use tidemill_sql_files::load::{RejectedRow, TargetColumn};

/// The first line of a request. Rows in the text format of `COPY` follow, each with its line in the file as a first field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LoadRequest {
    /// The stream or table, as the catalog spells it.
    pub target: String,
    /// None stands for all.
    pub columns: Vec<String>,
    /// The zone of the timestamps that have no offset; by default that of the server.
    #[serde(default)]
    pub time_zone: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadResponse {
    /// Those that the rows of the request have.
    pub columns: Vec<TargetColumn>,
    pub written: u64,
    pub rejected: Vec<RejectedRow>,
    pub warnings: Vec<String>,
}
