//! The results of `SHOW` for views, topics, properties, types and variables.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::fields::SchemaInfo;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ViewInfo {
    pub name: String,
    pub query_id: String,
    pub state: String,
    pub topic: String,
    /// The share of the source topics that the view has read, such as `75%`.
    pub progress: String,
    /// The unread offsets of the source topics.
    pub source_lag: i64,
    /// The unread offsets of the repartition topics.
    pub internal_lag: i64,
    /// `EPOCHS` or `PARTITIONED`.
    pub execution: String,
    /// How long ago its result is known to have been current. It is unknown during a backfill, and without epochs.
    pub freshness_seconds: Option<f64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PlainViewInfo {
    pub name: String,
    pub dialect: String,
    /// The streams, tables and views that its query names.
    pub reads: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TopicInfo {
    pub name: String,
    /// The number of replicas of each partition.
    pub replica_info: Vec<i16>,
    /// Only with `EXTENDED`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumer_count: Option<usize>,
    /// Only with `EXTENDED`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumer_group_count: Option<usize>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PropertyList {
    pub properties: Vec<PropertyInfo>,
    /// The names whose values differ from the server's configuration.
    pub overwritten_properties: Vec<String>,
    /// The names that neither the server's configuration nor the session sets.
    pub default_properties: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PropertyInfo {
    pub name: String,
    /// ksqlDB also lists properties without a value.
    pub value: Option<String>,
    pub scope: String,
    /// `QUERY` or `SERVER`.
    pub level: String,
    pub editable: bool,
}

/// The types of `CREATE TYPE`, by name.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TypeList {
    pub types: BTreeMap<String, SchemaInfo>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct VariableInfo {
    pub name: String,
    pub value: String,
}
