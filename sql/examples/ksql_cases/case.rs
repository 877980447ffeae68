//! The model of a ksqlDB test case, which is one line of the JSON Lines input file.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::json::Json;

#[derive(Debug, Deserialize)]
pub(crate) struct Case {
    pub(crate) suite: String,
    pub(crate) id: String,
    pub(crate) statements: Vec<String>,
    pub(crate) properties: BTreeMap<String, Json>,
    #[serde(default)]
    pub(crate) inputs: Vec<CaseRecord>,
    #[serde(default)]
    pub(crate) outputs: Vec<CaseRecord>,
    pub(crate) expected_exception: Option<Expected>,
    pub(crate) expected_error: Option<ExpectedError>,
    #[serde(default)]
    pub(crate) topics: Vec<CaseTopic>,
    /// Each has `admin`, `query` or `queryProto`.
    #[serde(default)]
    pub(crate) responses: Vec<BTreeMap<String, Json>>,
    pub(crate) input_conditions: Option<BTreeMap<String, Json>>,
    pub(crate) output_conditions: Option<BTreeMap<String, Json>>,
    pub(crate) post: Option<Post>,
    pub(crate) needs_sr: bool,
    pub(crate) needs_test_udf: Vec<String>,
    pub(crate) known_sources: Option<Vec<PostSource>>,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct CaseRecord {
    pub(crate) topic: String,
    #[serde(default)]
    pub(crate) key: Option<Json>,
    #[serde(default)]
    pub(crate) value: Option<Json>,
    pub(crate) timestamp: Option<i64>,
    pub(crate) window: Option<CaseWindow>,
    #[serde(default)]
    pub(crate) headers: Option<Vec<CaseHeader>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct CaseWindow {
    pub(crate) start: i64,
    pub(crate) end: i64,
    #[serde(rename = "type")]
    pub(crate) kind: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct CaseHeader {
    #[serde(rename = "KEY")]
    pub(crate) key: String,
    /// In base64.
    #[serde(rename = "VALUE")]
    pub(crate) value: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Expected {
    pub(crate) message: Option<String>,
}

/// The expected error response.
#[derive(Debug, Deserialize)]
pub(crate) struct ExpectedError {
    pub(crate) status: Option<u16>,
    pub(crate) message: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CaseTopic {
    pub(crate) name: String,
    pub(crate) partitions: Option<i32>,
    pub(crate) key_format: Option<Json>,
    pub(crate) key_schema: Option<Json>,
    pub(crate) key_schema_id: Option<i32>,
    pub(crate) value_format: Option<Json>,
    pub(crate) value_schema: Option<Json>,
    pub(crate) value_schema_id: Option<i32>,
    #[serde(default)]
    pub(crate) value_schema_references: Vec<CaseReference>,
}

/// A schema that another one imports.
#[derive(Debug, Deserialize)]
pub(crate) struct CaseReference {
    pub(crate) name: String,
    pub(crate) format: Json,
    pub(crate) schema: Json,
}

#[derive(Debug, Default, Deserialize)]
pub(crate) struct Post {
    #[serde(default)]
    pub(crate) sources: Vec<PostSource>,
    #[serde(default)]
    pub(crate) topics: Option<PostTopics>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PostSource {
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) schema: Option<String>,
    pub(crate) key_format: Option<Json>,
    pub(crate) value_format: Option<Json>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct PostTopics {
    /// A pattern that no topic name may match.
    pub(crate) blacklist: Option<String>,
    #[serde(default)]
    pub(crate) topics: Vec<CaseTopic>,
}
