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
use tidemill_sql_core::formats::{self, FormatError, RowFormat, response_json};
use tidemill_sql_core::schema::{Column, SqlType, quoted};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::engine::AnswerRow;
use tidemill_sql_standard::row_values;

use crate::postgres::text_values::TextValues;
use crate::responses::{ColumnsHeader, ErrorBody, FieldInfo, QueryFrame, SchemaHeader, to_text};
use crate::server::{RequestError, ResponseEnd, RowStream};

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
    pub(super) form: ResponseFormat,
    /// The JSON text of the first frame.
    header: String,
    end: ResponseEnd,
    kinds: Vec<SqlType>,
    /// The row encoder of the Protobuf format.
    messages: Option<Box<dyn RowFormat>>,
    /// If present, each value is a string, as Postgres writes it.
    pub(super) text_values: Option<TextValues>,
}

/// Returns the schema as a list of fields.
pub(super) fn fields(answer: &RowStream) -> Vec<FieldInfo> {
    let field = |column: &SelectedColumn| {
        if answer.shows_keys && column.key.is_some() {
            FieldInfo::key(&column.name, &column.kind)
        } else {
            FieldInfo::value(&column.name, &column.kind)
        }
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

fn schema_header(answer: &RowStream, proto_schema: Option<String>) -> QueryFrame {
    let keys = answer.columns.iter().enumerate().filter(|(_, column)| column.key.is_some());
    let replaces_rows = answer.is_table && !answer.shows_keys;
    let header = SchemaHeader {
        query_id: answer.id.clone(),
        schema: schema(answer),
        key_columns: replaces_rows.then(|| keys.map(|(index, _)| index).collect()),
        proto_schema,
    };
    QueryFrame { header: Some(header), ..QueryFrame::default() }
}

fn columns_header(answer: &RowStream) -> ColumnsHeader {
    ColumnsHeader {
        query_id: answer.id.clone(),
        column_names: answer.columns.iter().map(|column| column.name.to_string()).collect(),
        column_types: answer.columns.iter().map(|column| column.kind.to_string()).collect(),
    }
}

fn error_frame(error: ErrorBody) -> String {
    to_text(&QueryFrame { error_message: Some(error), ..QueryFrame::default() })
}

impl RowText {
    /// Creates the encoder for a query's response.
    ///
    /// # Errors
    /// [`RequestError::BadRequest`] if Protobuf cannot represent the type of a column.
    pub(super) fn new(answer: &RowStream, form: ResponseFormat) -> Result<Self, RequestError> {
        let columns = &answer.columns;
        let mut proto_schema = None;
        let mut messages = None;
        if form == ResponseFormat::Messages {
            let columns: Vec<Column> = columns
                .iter()
                .map(|column| Column::value(column.name.clone(), column.kind.clone()))
                .collect();
            let (declaration, rows) =
                formats::messages(&columns).map_err(|error| RequestError::BadRequest(error.to_string()))?;
            proto_schema = Some(declaration);
            messages = Some(rows);
        }
        let header = match form {
            ResponseFormat::Objects | ResponseFormat::Messages => {
                to_text(&schema_header(answer, proto_schema))
            }
            ResponseFormat::Arrays | ResponseFormat::Lines => to_text(&columns_header(answer)),
        };
        let kinds = columns.iter().map(|column| column.kind.clone()).collect();
        Ok(Self { form, header, end: answer.end, kinds, messages, text_values: None })
    }

    /// Returns the text that precedes the rows.
    pub(super) fn head(&self) -> String {
        if self.form == ResponseFormat::Lines {
            format!("{}\n", self.header)
        } else {
            format!("[{}", self.header)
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
        if let AnswerRow::Failed(failure) = row {
            return text.push_str(&error_frame(RequestError::from(failure).body()));
        }
        let start = text.len();
        let name = if self.messages.is_some() { "protobufBytes" } else { "columns" };
        text.push_str("{\"row\":{\"");
        text.push_str(name);
        text.push_str("\":");
        if let Err(error) = self.values(row, text) {
            text.truncate(start);
            let error = RequestError::Failed(error.to_string());
            return text.push_str(&error_frame(ErrorBody { kind: None, ..error.body() }));
        }
        let is_gone = matches!(row, AnswerRow::Tombstone(_));
        text.push_str(if is_gone { ",\"tombstone\":true}}" } else { "}}" });
    }

    fn values(&self, row: &AnswerRow, text: &mut String) -> Result<(), FormatError> {
        let values = match row {
            AnswerRow::Values(values) | AnswerRow::Tombstone(values) => values,
            AnswerRow::Failed(failure) => {
                text.push_str(&to_text(&RequestError::from(failure).body()));
                return Ok(());
            }
            AnswerRow::Written(row) if self.text_values.is_some() => {
                let values = row_values(AnswerRow::Written(row.clone()), &self.kinds);
                &values.map_err(|error| FormatError::Data(error.to_string()))?.unwrap_or_default()
            }
            AnswerRow::Written(row) => {
                text.push_str(row);
                return Ok(());
            }
        };
        if let Some(text_values) = &self.text_values {
            text.push_str(&to_text(
                &text_values.of(values).map_err(|error| FormatError::Data(error.to_string()))?,
            ));
            return Ok(());
        }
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
        let object = to_text(&QueryFrame { warning: Some(warning.to_owned()), ..QueryFrame::default() });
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
                let frame = QueryFrame {
                    final_message: Some(message.to_owned()),
                    warnings: warnings.to_vec(),
                    ..QueryFrame::default()
                };
                format!(",\n{}]\n", to_text(&frame))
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
            let header = String::new();
            let end = ResponseEnd::LastRow;
            let kinds = Vec::new();
            let mut text = String::new();
            let rows = RowText { form, header, end, kinds, messages: None, text_values: None };
            rows.row(&AnswerRow::failed("m"), &mut text);
            text
        };
        let error = r#"{"@type":"generic_error","error_code":50000,"message":"m"}"#;
        assert_eq!(written(ResponseFormat::Objects), format!(",\n{{\"errorMessage\":{error}}}"));
        assert_eq!(written(ResponseFormat::Lines), format!("{error}\n"));
    }
}
