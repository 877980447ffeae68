//! Functions, as `SHOW FUNCTIONS` and `DESCRIBE FUNCTION` return them.

use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FunctionSummary {
    pub name: String,
    /// `SCALAR`, `AGGREGATE` or `TABLE`.
    #[serde(rename = "type")]
    pub kind: String,
    pub category: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FunctionDescription {
    pub name: String,
    /// `SCALAR`, `AGGREGATE` or `TABLE`.
    #[serde(rename = "type")]
    pub kind: String,
    pub description: String,
    pub author: String,
    pub version: String,
    pub path: String,
    #[serde(rename = "functions")]
    pub overloads: Vec<OverloadInfo>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct OverloadInfo {
    pub arguments: Vec<ArgumentInfo>,
    pub return_type: String,
    pub description: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ArgumentInfo {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub description: String,
    pub is_variadic: bool,
}
