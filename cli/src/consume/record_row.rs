//! Formats consumed records as table rows, a JSON array, JSON lines, CSV or with a template.

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use tidemill_client::{ConsumedBatch, RecordRef};
use tidemill_registry_client::Side;
use tidemill_registry_client::wire::{apparent_id, schema_header};

use super::decoding::{Decoded, Decoder};
use super::template::Template;
use crate::arguments::OutputFormat;
use crate::{csv_output, output, timestamp};

const CSV_TITLES: [&str; 7] = ["topic", "partition", "offset", "timestamp", "key", "value", "headers"];

/// A record in JSON. Keys and values that were not decoded are strings if they are valid UTF-8, otherwise
/// `{"hex": ".."}`.
#[derive(Debug, Serialize)]
struct RecordRow<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Box<RawValue>,
    value: Box<RawValue>,
    headers: Vec<HeaderRow>,
}

#[derive(Debug, Serialize)]
struct HeaderRow {
    key: String,
    value: Value,
}

/// Formats records incrementally into a buffer.
#[derive(Debug)]
pub(super) struct Printer {
    format: OutputFormat,
    text: String,
    /// Overrides `format`. Its output may be binary.
    template: Option<Template>,
    templated: Vec<u8>,
    first: bool,
    pub(super) decoder: Decoder,
    /// Whether a value in a table was not decoded and appears to have a schema id.
    pub(super) has_schema_ids: bool,
}

impl Printer {
    pub(super) fn new(format: OutputFormat) -> Self {
        Self {
            format,
            text: String::new(),
            template: None,
            templated: Vec::new(),
            first: true,
            decoder: Decoder::default(),
            has_schema_ids: false,
        }
    }

    pub(super) fn with_template(self, template: Option<Template>) -> Self {
        Self { template, ..self }
    }

    /// Adds a record of `batch`.
    pub(super) fn add(&mut self, batch: &ConsumedBatch, record: &RecordRef<'_>) -> anyhow::Result<()> {
        let decoded = self.decoder.decode(batch, record)?;
        let record = &RecordRef {
            key: decoded.key.as_ref().map(String::as_bytes).or(record.key),
            value: decoded.value.as_ref().map(String::as_bytes).or(record.value),
            ..record.clone()
        };
        if let Some(template) = &self.template {
            template.write(batch, record, &mut self.templated);
            return Ok(());
        }
        let first = std::mem::take(&mut self.first);
        match self.format {
            OutputFormat::Table => {
                self.has_schema_ids |= record.value.and_then(apparent_id).is_some()
                    || (decoded.value.is_none() && schema_header(record, Side::Value).is_some());
                if first {
                    self.text +=
                        &table_line(["PARTITION", "OFFSET", "TIMESTAMP", "KEY", "VALUE"].map(str::to_owned));
                }
                self.text += &table_line([
                    batch.partition().to_string(),
                    record.offset.to_string(),
                    if record.timestamp < 0 { "-".to_owned() } else { timestamp::format(record.timestamp) },
                    cell(record.key),
                    cell(record.value),
                ]);
            }
            OutputFormat::Json => {
                self.text += if first { "[\n" } else { ",\n" };
                self.text += &serde_json::to_string(&row(batch, record, &decoded)?)?;
            }
            OutputFormat::Jsonl => {
                self.text += &serde_json::to_string(&row(batch, record, &decoded)?)?;
                self.text.push('\n');
            }
            OutputFormat::Csv | OutputFormat::CsvExact => {
                if first {
                    self.text += &csv_output::header(self.format, &CSV_TITLES);
                }
                self.text += &csv_output::line(self.format, csv_cells(batch, record, &decoded)?);
            }
        }
        Ok(())
    }

    /// Drains the buffer.
    pub(super) fn take(&mut self) -> Vec<u8> {
        match self.template {
            Some(_) => std::mem::take(&mut self.templated),
            None => std::mem::take(&mut self.text).into_bytes(),
        }
    }

    /// Returns the trailer of the output, such as the closing bracket of a JSON array.
    pub(super) fn finish(self) -> String {
        match self.format {
            OutputFormat::Json if self.first => "[]\n".to_owned(),
            OutputFormat::Json => "\n]\n".to_owned(),
            OutputFormat::Csv | OutputFormat::CsvExact if self.first => {
                csv_output::header(self.format, &CSV_TITLES)
            }
            OutputFormat::Table | OutputFormat::Jsonl | OutputFormat::Csv | OutputFormat::CsvExact => {
                String::new()
            }
        }
    }
}

/// Columns have fixed widths because later records are not known yet. A longer cell shifts only its own line.
fn table_line([partition, offset, timestamp, key, value]: [String; 5]) -> String {
    let line = format!("{partition:<9}  {offset:<10}  {timestamp:<24}  {key:<12}  {value}");
    line.trim_end().to_owned() + "\n"
}

/// Escapes control characters, and prints null as `null` to distinguish it from an empty string.
fn cell(bytes: Option<&[u8]>) -> String {
    bytes.map_or_else(|| "null".to_owned(), |bytes| output::printable(&String::from_utf8_lossy(bytes)))
}

fn row<'a>(
    batch: &'a ConsumedBatch,
    record: &RecordRef<'_>,
    decoded: &Decoded,
) -> serde_json::Result<RecordRow<'a>> {
    let part = |json: &Option<String>, bytes| {
        json.clone().map_or_else(|| to_raw_value(&json_of(bytes)), RawValue::from_string)
    };
    let header = |(key, value): (&[u8], Option<&[u8]>)| HeaderRow {
        key: String::from_utf8_lossy(key).into_owned(),
        value: json_of(value),
    };
    Ok(RecordRow {
        topic: batch.topic(),
        partition: batch.partition(),
        offset: record.offset,
        timestamp: record.timestamp,
        key: part(&decoded.key, record.key)?,
        value: part(&decoded.value, record.value)?,
        headers: record.headers.clone().map(|found| header((found.key, found.value))).collect(),
    })
}

/// Bytes that are not UTF-8 are written as a `bytea`, and the headers as JSON.
fn csv_cells(
    batch: &ConsumedBatch,
    record: &RecordRef<'_>,
    decoded: &Decoded,
) -> serde_json::Result<[Option<String>; 7]> {
    let text = |bytes: &[u8]| {
        str::from_utf8(bytes).map_or_else(|_| format!("\\x{}", hex::encode(bytes)), str::to_owned)
    };
    let headers = row(batch, record, decoded)?.headers;
    Ok([
        Some(batch.topic().to_string()),
        Some(batch.partition().to_string()),
        Some(record.offset.to_string()),
        (record.timestamp >= 0).then(|| timestamp::format(record.timestamp)),
        record.key.map(text),
        record.value.map(text),
        (!headers.is_empty()).then(|| serde_json::to_string(&headers)).transpose()?,
    ])
}

fn json_of(bytes: Option<&[u8]>) -> Value {
    let Some(bytes) = bytes else { return Value::Null };
    match std::str::from_utf8(bytes) {
        Ok(text) => Value::from(text),
        Err(_) => json!({ "hex": hex::encode(bytes) }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_utf8_bytes_are_printed_as_hex() {
        assert_eq!(json_of(Some("é".as_bytes())), json!("é"));
        assert_eq!(json_of(Some(&[0, 255])), json!({ "hex": "00ff" }));
        assert_eq!(json_of(None), Value::Null);
    }

    #[test]
    fn an_empty_json_output_is_an_empty_array() {
        assert_eq!(Printer::new(OutputFormat::Json).finish(), "[]\n");
        assert_eq!(Printer::new(OutputFormat::Table).finish(), "");
    }

    #[test]
    fn terminal_escape_sequences_are_escaped() {
        assert_eq!(cell(Some(b"\x1b[2J")), "\\u{1b}[2J");
        assert_eq!(cell(None), "null");
    }
}
