//! The response to a forwarded pull query. Its rows are in the binary row format, so every value arrives unchanged.
//!
//! ```text
//! {"row":"AQEAAAADBwAAAA=="}                       any number of rows, in Base64
//! {"end":{"own":{..},"inherited":[..]}}            the warnings, or else
//! {"failure":".."}
//! ```
//!
//! A server that does not know [`MEDIA_TYPE`] responds in one of ksqlDB's formats, which `forwarding` reads.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use tidemill_sql_core::row_encoding::{decode_row, encode_row};
use tidemill_sql_ksql::engine::{AnswerRow, Tally, TallySummary};

use crate::responses::{ErrorBody, to_text};
use crate::server::request::{Request, RequestError};

/// The media type of the format.
pub(crate) const MEDIA_TYPE: &str = "application/vnd.tidemill.rows.v1";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum ResponseLine {
    Row(String),
    End {
        own: TallySummary,
        inherited: Vec<String>,
    },
    /// A message, or the JSON text of an error body. The receiver quotes the message in its own error.
    Failure(String),
}

impl ResponseLine {
    fn write(&self, text: &mut String) {
        text.push_str(&to_text(self));
        text.push('\n');
    }
}

/// Encodes or decodes one response, and carries its warnings from one server's request to the other's.
pub(crate) struct ForwardedRows {
    own: Arc<Tally>,
    inherited: Arc<Tally>,
}

impl ForwardedRows {
    pub(crate) fn new(request: &Request) -> Self {
        Self { own: Arc::clone(&request.tally), inherited: Arc::clone(&request.inherited) }
    }

    /// Appends the line of a row.
    pub(crate) fn write_row(row: &AnswerRow, text: &mut String) {
        let line = match row {
            AnswerRow::Values(values) => ResponseLine::Row(STANDARD.encode(encode_row(values))),
            AnswerRow::Failed(failure) => ResponseLine::Failure(to_text(&RequestError::from(failure).body())),
            AnswerRow::Tombstone(_) | AnswerRow::Written(_) => {
                ResponseLine::Failure(format!("{MEDIA_TYPE} is only for the local rows of a pull query"))
            }
        };
        line.write(text);
    }

    /// Appends the last line.
    pub(crate) fn write_end(&self, text: &mut String) {
        ResponseLine::End { own: self.own.summary(), inherited: self.inherited.warnings() }.write(text);
    }

    /// Returns the row in a line, or `None` for the last line, whose warnings are added to those of the request.
    ///
    /// # Errors
    /// The failure of the other server, or the reason for which the line is not a row of `column_count` columns.
    pub(super) fn read(&self, line: &str, column_count: usize) -> Result<Option<AnswerRow>, String> {
        match serde_json::from_str(line).map_err(|error| format!("invalid response: {error}"))? {
            ResponseLine::Row(text) => {
                let bytes = STANDARD.decode(text).map_err(|error| format!("invalid row: {error}"))?;
                let row = decode_row(&bytes).map_err(|error| error.to_string())?;
                if row.len() != column_count {
                    return Err(format!(
                        "its rows have {} columns instead of {column_count}; retry the query",
                        row.len()
                    ));
                }
                Ok(Some(AnswerRow::Values(row)))
            }
            ResponseLine::End { own, inherited } => {
                self.own.merge(own);
                for warning in &inherited {
                    self.inherited.note(warning);
                }
                Ok(None)
            }
            ResponseLine::Failure(error) => Err(ErrorBody::message_in(&error).unwrap_or(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::value::Value;

    use super::*;

    fn round_trip(row: &AnswerRow, column_count: usize) -> Result<Option<AnswerRow>, String> {
        let mut line = String::new();
        ForwardedRows::write_row(row, &mut line);
        ForwardedRows::new(&Request::default()).read(&line, column_count)
    }

    #[test]
    fn a_row_with_other_columns_is_an_error() {
        let row = AnswerRow::Values([Value::Integer(7)].into());
        assert_eq!(round_trip(&row, 1), Ok(Some(row.clone())));
        assert!(round_trip(&row, 2).unwrap_err().contains("1 columns instead of 2"));
    }

    #[test]
    fn a_failure_after_rows_is_an_error() {
        assert_eq!(round_trip(&AnswerRow::failed("the store closed"), 1).unwrap_err(), "the store closed");
    }
}
