//! Serializes Connect values as JSON for Elasticsearch and OpenSearch.
//!
//! Kafka Connect's dates and times become milliseconds, Debezium's become ISO 8601 strings, decimals become
//! exact numbers, and bytes become base64.

use std::fmt::Debug;
use std::io::Write;

use serde_json::Value as Json;
use serde_json::value::RawValue;
use tidemill_connect_api::json::{write_bytes, write_list, write_text};
use tidemill_connect_api::{
    DATE, DECIMAL, LogicalType, Moment, Schema, SchemaKind, Value, decimal_scale, decimal_text,
};

const DAY_MS: i64 = 86_400_000;

/// Serializes values, which must conform to their schemas.
#[derive(Debug, Clone, Copy)]
pub(super) struct JsonWriter {
    /// Whether maps with string keys become objects. Other maps become arrays of objects with `key` and
    /// `value`.
    pub(super) has_compact_maps: bool,
    /// Whether Debezium's logical types are left unconverted, for a field that is mapped that way.
    pub(super) is_raw: bool,
}

impl JsonWriter {
    /// Writes a value.
    pub(super) fn write(self, json: &mut Vec<u8>, value: &Value, schema: Option<&Schema>) {
        let logical = schema.and_then(debezium_type).filter(|_| !self.is_raw);
        if let Some(converted) = logical.and_then(|logical| converted(logical, value)) {
            return json.extend_from_slice(converted.as_bytes());
        }
        match value {
            Value::Null => json.extend_from_slice(b"null"),
            Value::Boolean(value) => json.extend_from_slice(if *value { b"true" } else { b"false" }),
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => {
                let number = value.as_integer().unwrap_or_default();
                let is_date = schema.is_some_and(|schema| schema.is_named(DATE));
                let number = if is_date { number.saturating_mul(DAY_MS) } else { number };
                write_integer(json, number);
            }
            Value::Float32(value) => write_float(json, value.is_finite(), value),
            Value::Float64(value) => write_float(json, value.is_finite(), value),
            Value::String(value) => write_text(json, value),
            Value::Bytes(value) => match schema.filter(|schema| schema.is_named(DECIMAL)) {
                Some(schema) => json.extend_from_slice(decimal_text(value, decimal_scale(schema)).as_bytes()),
                None => write_bytes(json, value),
            },
            Value::Array(elements) => {
                let element = match schema.map(|schema| &schema.kind) {
                    Some(SchemaKind::Array(element)) => Some(&**element),
                    _ => None,
                };
                write_list(json, b"[]", elements, |json, value| self.write(json, value, element));
            }
            Value::Map(entries) => self.write_map(json, entries, schema),
            Value::Struct(values) => {
                let fields = schema.map_or(&[][..], Schema::fields).iter().zip(values);
                let fields = fields.map(|(field, value)| (&*field.name, value, Some(&*field.schema)));
                self.write_fields(json, fields);
            }
        }
    }

    /// Writes an object.
    pub(super) fn write_fields<'a>(
        self,
        json: &mut Vec<u8>,
        fields: impl IntoIterator<Item = (&'a str, &'a Value, Option<&'a Schema>)>,
    ) {
        write_list(json, b"{}", fields, |json, (name, value, schema)| {
            write_text(json, name);
            json.push(b':');
            self.write(json, value, schema);
        });
    }

    fn write_map(self, json: &mut Vec<u8>, entries: &[(Value, Value)], schema: Option<&Schema>) {
        let (key_schema, value_schema) = match schema.map(|schema| &schema.kind) {
            Some(SchemaKind::Map(key, value)) => (Some(&**key), Some(&**value)),
            _ => (None, None),
        };
        let named: Option<Vec<_>> =
            entries.iter().map(|(key, value)| Some((key.as_text()?, value, value_schema))).collect();
        match named {
            Some(fields) if self.has_compact_maps || schema.is_none() => self.write_fields(json, fields),
            _ => write_list(json, b"[]", entries, |json, (key, value)| {
                self.write_fields(json, [("key", key, key_schema), ("value", value, value_schema)]);
            }),
        }
    }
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

fn write_float(json: &mut Vec<u8>, is_finite: bool, number: impl Debug) {
    if is_finite {
        write!(json, "{number:?}").expect("writing to a Vec cannot fail");
    } else {
        // JSON has no such numbers; these are the strings of Java and Postgres.
        write_text(json, &format!("{number:?}").replace("inf", "Infinity"));
    }
}
