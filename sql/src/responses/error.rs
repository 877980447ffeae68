//! The body of a failed request, which also ends the rows of a query that fails.

use serde::{Deserialize, Serialize};

/// Clients read only the message, because the error can also come from a Connect worker or a proxy.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ErrorBody {
    #[serde(flatten, skip_deserializing)]
    pub(crate) kind: Option<ErrorKind>,
    #[serde(skip_deserializing)]
    pub(crate) error_code: u32,
    pub message: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(tag = "@type", rename_all = "snake_case", rename_all_fields = "camelCase")]
pub(crate) enum ErrorKind {
    GenericError,
    StatementError {
        statement_text: String,
        /// ksqlDB lists the responses to the earlier statements here.
        entities: [(); 0],
    },
}

impl ErrorBody {
    /// Returns the message in the text of an error response, if it has one.
    pub fn message_in(text: &str) -> Option<String> {
        serde_json::from_str::<Self>(text).ok()?.message
    }
}
