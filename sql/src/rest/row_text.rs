//! Encodes the header, rows and final message of a query response in one of ksqlDB's four formats.
//!
//! ```text
//! Objects    [{"header":{"queryId":"..","schema":"`K` STRING"}},            Arrays    [{"queryId":"..","columnNames":["K"],..},
//!            {"row":{"columns":["a"]}},                                               ["a"]]
//!            {"finalMessage":"Limit Reached"}]
//!
//! Messages   as Objects, but for "protoSchema" in the header                Lines     {"queryId":"..","columnNames":["K"],..}
//!            and "protobufBytes" in place of "columns"                                ["a"]
//! ```
//!
//! The header of a push query over a table also has `keyColumns`: the indexes of the columns that identify a
//! row.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use tidemill_sql_core::formats::{self, FormatError, RowFormat, response_json};
use tidemill_sql_core::schema::{Column, SqlType, quoted};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::engine::AnswerRow;

use crate::server::{RequestError, ResponseEnd, RowStream, kind_json};

/// A response format; the module documentation shows each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResponseFormat {
    Objects,
    Messages,
    Arrays,
    Lines,
}

/// Encodes the rows of one response.
pub(super) struct RowText {
    form: ResponseFormat,
    head: Json,
    end: ResponseEnd,
    kinds: Vec<SqlType>,
    /// The row encoder of the Protobuf format.
    messages: Option<Box<dyn RowFormat>>,
}

/// Returns the schema as a JSON array of fields.
pub(super) fn fields(answer: &RowStream) -> Json {
    let field = |column: &SelectedColumn| {
        let mut field = json!({ "name": column.name, "schema": kind_json(&column.kind) });
        if answer.shows_keys && column.key.is_some() {
            field["type"] = "KEY".into();
        }
        field
    };
    answer.columns.iter().map(field).collect()
}

/// Returns the schema as a SQL column list.
fn schema(answer: &RowStream) -> String {
    let is_key = |column: &SelectedColumn| answer.shows_keys && column.key.is_some();
    let column = |column: &SelectedColumn| {
        let key = if is_key(column) { " KEY" } else { "" };
        format!("{} {}{key}", quoted(&column.name), column.kind)
    };
    answer.columns.iter().map(column).collect::<Vec<_>>().join(", ")
}

impl RowText {
    /// Creates the encoder for a query's response.
    ///
    /// # Errors
    /// [`RequestError::BadRequest`] if Protobuf cannot represent the type of a column.
    pub(super) fn new(answer: &RowStream, form: ResponseFormat) -> Result<Self, RequestError> {
        let columns = &answer.columns;
        let mut head = json!({ "queryId": answer.id });
        let mut messages = None;
        if matches!(form, ResponseFormat::Objects | ResponseFormat::Messages) {
            head["schema"] = schema(answer).into();
            if answer.is_table && !answer.shows_keys {
                // ksqlDB's clients ignore it; the Tidemill shell uses it to redraw rows in place.
                let keys = columns.iter().enumerate().filter(|(_, column)| column.key.is_some());
                head["keyColumns"] = keys.map(|(index, _)| index).collect::<Vec<_>>().into();
            }
        } else {
            head["columnNames"] = columns.iter().map(|column| Json::from(&*column.name)).collect();
            head["columnTypes"] = columns.iter().map(|column| Json::from(column.kind.to_string())).collect();
        }
        if form == ResponseFormat::Messages {
            let columns: Vec<Column> = columns
                .iter()
                .map(|column| Column::value(column.name.clone(), column.kind.clone()))
                .collect();
            let (declaration, rows) =
                formats::messages(&columns).map_err(|error| RequestError::BadRequest(error.to_string()))?;
            head["protoSchema"] = declaration.into();
            messages = Some(rows);
        }
        let kinds = columns.iter().map(|column| column.kind.clone()).collect();
        Ok(Self { form, head, end: answer.end, kinds, messages })
    }

    /// Returns the text that precedes the rows.
    pub(super) fn head(&self) -> String {
        match self.form {
            ResponseFormat::Objects | ResponseFormat::Messages => {
                format!("[{}", json!({ "header": self.head }))
            }
            ResponseFormat::Arrays => format!("[{}", self.head),
            ResponseFormat::Lines => format!("{}\n", self.head),
        }
    }

    /// Appends a row with the separator that precedes or follows it.
    pub(super) fn row(&self, row: &AnswerRow, text: &mut String) {
        if self.form != ResponseFormat::Lines {
            text.push_str(",\n");
        }
        if matches!(self.form, ResponseFormat::Objects | ResponseFormat::Messages) {
            return self.object(row, text);
        }
        // Only Protobuf encoding can fail.
        let _ = self.values(row, text);
        if self.form == ResponseFormat::Lines {
            text.push('\n');
        }
    }

    /// Appends a `row` or `errorMessage` object.
    pub(super) fn object(&self, row: &AnswerRow, text: &mut String) {
        if let AnswerRow::Failed(error) = row {
            return text.push_str(&format!("{{\"errorMessage\":{error}}}"));
        }
        let start = text.len();
        let name = if self.messages.is_some() { "protobufBytes" } else { "columns" };
        text.push_str("{\"row\":{\"");
        text.push_str(name);
        text.push_str("\":");
        if let Err(error) = self.values(row, text) {
            text.truncate(start);
            let error = json!({ "error_code": 50_000, "message": error.to_string() });
            return text.push_str(&json!({ "errorMessage": error }).to_string());
        }
        let is_gone = matches!(row, AnswerRow::Tombstone(_));
        text.push_str(if is_gone { ",\"tombstone\":true}}" } else { "}}" });
    }

    fn values(&self, row: &AnswerRow, text: &mut String) -> Result<(), FormatError> {
        let values = match row {
            AnswerRow::Values(values) | AnswerRow::Tombstone(values) => values,
            AnswerRow::Written(row) | AnswerRow::Failed(row) => {
                text.push_str(row);
                return Ok(());
            }
        };
        let Some(messages) = &self.messages else {
            text.push('[');
            for (index, (value, kind)) in values.iter().zip(&self.kinds).enumerate() {
                if index > 0 {
                    text.push(',');
                }
                text.push_str(&response_json(value, kind));
            }
            text.push(']');
            return Ok(());
        };
        let mut message = Vec::new();
        messages.write(values, &mut message)?;
        text.push('"');
        STANDARD.encode_string(message, text);
        text.push('"');
        Ok(())
    }

    /// Appends an inline warning.
    pub(super) fn warning(&self, warning: &str, text: &mut String) {
        let object = json!({ "warning": warning });
        text.push_str(&if self.form == ResponseFormat::Lines {
            format!("{object}\n")
        } else {
            format!(",\n{object}")
        });
    }

    /// Returns the text that follows the rows.
    pub(super) fn end(&self, message: &str, warnings: &[String]) -> String {
        match self.form {
            ResponseFormat::Lines => String::new(),
            ResponseFormat::Objects | ResponseFormat::Messages
                if self.end == ResponseEnd::FinalMessage || !warnings.is_empty() =>
            {
                let mut end = json!({ "finalMessage": message });
                if !warnings.is_empty() {
                    end["warnings"] = warnings.into();
                }
                format!(",\n{end}]\n")
            }
            _ => "]\n".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_after_rows_is_encoded_as_an_error() {
        let written = |form| {
            let head = Json::Null;
            let end = ResponseEnd::LastRow;
            let kinds = Vec::new();
            let mut text = String::new();
            let rows = RowText { form, head, end, kinds, messages: None };
            rows.row(&AnswerRow::Failed("{\"message\":\"m\"}".to_owned()), &mut text);
            text
        };
        assert_eq!(written(ResponseFormat::Objects), ",\n{\"errorMessage\":{\"message\":\"m\"}}");
        assert_eq!(written(ResponseFormat::Lines), "{\"message\":\"m\"}\n");
    }
}
