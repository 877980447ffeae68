//! The JSON notation of documents in Elasticsearch and OpenSearch.
//!
//! Kafka Connect's dates and times become milliseconds, Debezium's become ISO 8601 strings, decimals become
//! exact numbers, and bytes become base64.

use serde_json::Value as Json;
use serde_json::value::RawValue;
use tidemill_connect_api::json::{FloatNotation, JsonWriter, MapNotation};
use tidemill_connect_api::{DATE, LogicalType, Moment, Schema, Value, decimal_text};

const DAY_MS: i64 = 86_400_000;

/// The options that affect the JSON of a field.
#[derive(Debug, Clone, Copy)]
pub(super) struct FieldNotation {
    /// Whether maps with string keys become objects. Other maps become arrays of objects with `key` and
    /// `value`.
    pub(super) has_compact_maps: bool,
    /// Whether Debezium's logical types are left unconverted, for a field that is mapped that way.
    pub(super) is_raw: bool,
}

impl FieldNotation {
    /// Writes a value, which must conform to its schema.
    pub(super) fn write(self, json: &mut Vec<u8>, value: &Value, schema: Option<&Schema>) {
        let maps = if self.has_compact_maps { MapNotation::ObjectOrEntries } else { MapNotation::Entries };
        let write_logical = if self.is_raw { write_connect_date } else { write_logical_type };
        JsonWriter::of_sink(FloatNotation::RustDebug, maps, write_logical).write(json, value, schema);
    }
}

fn write_logical_type(json: &mut Vec<u8>, value: &Value, schema: &Schema) -> bool {
    let Some(text) = debezium_type(schema).and_then(|logical| converted(logical, value)) else {
        return write_connect_date(json, value, schema);
    };
    json.extend_from_slice(text.as_bytes());
    true
}

/// Writes Kafka Connect's `Date` in milliseconds. Its `Time` and `Timestamp` already have that unit.
fn write_connect_date(json: &mut Vec<u8>, value: &Value, schema: &Schema) -> bool {
    let Some(days) = value.as_integer().filter(|_| schema.is_named(DATE)) else { return false };
    write_integer(json, days.saturating_mul(DAY_MS));
    true
}

/// Returns the logical type of a schema, unless it is one of Kafka Connect's own.
pub(super) fn debezium_type(schema: &Schema) -> Option<LogicalType> {
    LogicalType::named(schema.name.as_deref().filter(|name| name.starts_with("io.debezium."))?)
}

/// Returns the JSON for a logical type whose document representation differs from its Connect one.
fn converted(logical: LogicalType, value: &Value) -> Option<String> {
    match (logical, value) {
        (LogicalType::VariableDecimal, Value::Struct(fields)) => match &fields[..] {
            [Value::Int32(scale), Value::Bytes(digits)] => Some(decimal_text(digits, *scale)),
            _ => None,
        },
        (LogicalType::Json, Value::String(text)) => embedded(text),
        (LogicalType::IsoDate, Value::String(text)) => {
            Some(format!("\"{}\"", Moment::parse(text)?.iso_text(false)))
        }
        _ => Some(format!("\"{}\"", logical.iso_text(value.as_integer()?)?)),
    }
}

/// Prepares JSON text for a bulk request: on one line, and without duplicate keys (the last one wins).
fn embedded(text: &str) -> Option<String> {
    match serde_json::from_str::<Json>(text) {
        Ok(parsed) if members(&parsed) < separators(text) => return Some(parsed.to_string()),
        Ok(_) => {}
        // Only the raw form takes numbers beyond the range of a double.
        Err(_) => _ = serde_json::from_str::<&RawValue>(text).ok()?,
    }
    Some(text.replace(['\n', '\r'], " "))
}

/// Counts the members of all objects in a value.
fn members(json: &Json) -> usize {
    match json {
        Json::Object(object) => object.len() + object.values().map(members).sum::<usize>(),
        Json::Array(elements) => elements.iter().map(members).sum(),
        _ => 0,
    }
}

/// Counts the colons outside the strings of a JSON text.
fn separators(text: &str) -> usize {
    let mut bytes = text.bytes();
    let mut is_in_string = false;
    let mut count = 0;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            _ => count += usize::from(byte == b':' && !is_in_string),
        }
    }
    count
}

/// Writes an integer without an intermediate string.
pub(super) fn write_integer(json: &mut Vec<u8>, number: i64) {
    serde_json::to_writer(json, &number).expect("an integer serializes to JSON in memory");
}
