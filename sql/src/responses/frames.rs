//! The parts of the streamed responses of queries and of `/inserts-stream`.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::error::ErrorBody;

/// An element of the array that `/query` returns. One of the optional members is set.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct QueryFrame {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub header: Option<SchemaHeader>,
    /// The server writes rows as text, without building a frame for each.
    #[serde(skip_serializing)]
    pub row: Option<Row>,
    /// An inline warning, for example about skipped or late records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_message: Option<ErrorBody>,
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub(crate) final_message: Option<String>,
    /// Accompanies the final message, for clients that do not accept inline warnings.
    #[serde(skip_serializing_if = "Vec::is_empty", skip_deserializing)]
    pub(crate) warnings: Vec<String>,
}

/// The header of the formats whose rows are objects.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SchemaHeader {
    pub query_id: String,
    /// `` `ID` STRING, `V` INTEGER ``
    pub schema: String,
    /// For a push query over a table, the indexes of the columns by which a row replaces an earlier one. ksqlDB omits
    /// this member, and its clients ignore it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_columns: Option<Vec<usize>>,
    /// The declaration of the rows, if they are Protobuf messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proto_schema: Option<String>,
}

/// The header of the formats whose rows are arrays.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ColumnsHeader {
    pub(crate) query_id: String,
    pub(crate) column_names: Vec<String>,
    pub(crate) column_types: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Row {
    /// Unparsed, so that decimals keep their scale.
    pub columns: Vec<Box<RawValue>>,
    /// In place of the columns, a JSON string with a Protobuf message in Base64.
    pub protobuf_bytes: Option<Box<RawValue>>,
    /// Whether the row was deleted.
    pub tombstone: bool,
}

/// The last frame of `/ws/query`.
#[derive(Debug, Serialize)]
pub(crate) struct ClosingFrame<'a> {
    /// The reason for closing, even on success.
    pub(crate) error: &'a str,
}

/// The outcome of the row with the sequence number `seq`.
#[derive(Debug, Serialize)]
#[serde(tag = "status", rename_all = "snake_case")]
pub(crate) enum InsertAcknowledgement {
    Ok {
        seq: u64,
        #[serde(skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    },
    Error {
        seq: u64,
        error_code: u32,
        message: String,
    },
}
