//! Streams and tables, as `SHOW` and `DESCRIBE` return them.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::fields::FieldInfo;
use super::queries::QuerySummary;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SourceSummary {
    /// `STREAM` or `TABLE`.
    #[serde(rename = "type")]
    pub kind: String,
    pub name: String,
    pub topic: String,
    pub key_format: String,
    pub value_format: String,
    /// `None` if the server does not say.
    pub is_windowed: Option<bool>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SourceDescription {
    /// `STREAM`, `TABLE`, or `VIEW` for a plain view.
    #[serde(rename = "type")]
    pub kind: String,
    pub name: String,
    /// The statement that defines the source.
    pub statement: String,
    pub fields: Vec<FieldInfo>,
    pub window_type: Option<String>,
    /// The name of the timestamp column, or an empty string.
    pub timestamp: String,
    pub topic: String,
    /// 0 if the topic does not exist.
    pub partitions: i32,
    /// 0 if the topic does not exist.
    pub replication: i16,
    pub key_format: String,
    pub value_format: String,
    pub read_queries: Vec<QuerySummary>,
    pub write_queries: Vec<QuerySummary>,
    /// The sources that must be dropped before this one.
    pub source_constraints: Vec<String>,
    /// Whether the statement had `EXTENDED`. Otherwise the following members are empty.
    pub extended: bool,
    pub statistics: String,
    pub error_stats: String,
    pub query_offset_summaries: Vec<GroupOffsets>,
    /// Only ksqlDB fills it.
    pub cluster_statistics: Vec<Json>,
    /// Only ksqlDB fills it.
    pub cluster_error_stats: Vec<Json>,
}

/// The offsets of the consumer group of a query.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GroupOffsets {
    pub group_id: String,
    pub topic_summaries: Vec<TopicOffsets>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TopicOffsets {
    pub kafka_topic: String,
    pub offsets: Vec<PartitionOffsets>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PartitionOffsets {
    pub partition: i32,
    pub log_start_offset: Option<i64>,
    pub log_end_offset: i64,
    /// The committed offset, or 0 if there is none.
    pub consumer_offset: i64,
}
