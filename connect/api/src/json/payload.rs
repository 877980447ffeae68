//! Parses a JSON payload according to its schema.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use crate::{DECIMAL, DataError, Schema, SchemaKind, Value, decimal_from_text, decimal_scale};

/// The number of decimal digits that an `f64` preserves exactly.
const EXACT_DIGITS: usize = 15;

/// The converter options that affect payloads.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Payload {
    /// Whether decimals are written as numbers. Both forms are read.
    pub has_numeric_decimals: bool,
    /// Whether null is replaced with the schema's default.
    pub replaces_null: bool,
}

impl Payload {
    /// Creates the options.
    #[must_use]
    pub fn new(has_numeric_decimals: bool, replaces_null: bool) -> Self {
        Self { has_numeric_decimals, replaces_null }
    }

    /// Reads a value of `schema`.
    ///
    /// # Errors
    /// [`DataError::Unreadable`] if the JSON does not fit the schema.
    pub fn read(&self, json: &Json, schema: &Schema) -> Result<Value, DataError> {
        let unreadable = || DataError::Unreadable {
            value: super::shortened(&json.to_string()),
            expected: format!("a valid {}", schema.kind.name()),
        };
        if json.is_null() {
            return match &schema.default {
                Some(default) if self.replaces_null || !schema.is_optional => Ok(default.clone()),
                _ if schema.is_optional => Ok(Value::Null),
                _ => Err(unreadable()),
            };
        }
        let integer = json.as_i64();
        let value = match &schema.kind {
            SchemaKind::Boolean => json.as_bool().map(Value::Boolean),
            SchemaKind::Int8 => integer.and_then(|value| value.try_into().ok()).map(Value::Int8),
            SchemaKind::Int16 => integer.and_then(|value| value.try_into().ok()).map(Value::Int16),
            SchemaKind::Int32 => integer.and_then(|value| value.try_into().ok()).map(Value::Int32),
            SchemaKind::Int64 => integer.map(Value::Int64),
            #[expect(clippy::cast_possible_truncation, reason = "the value was written from an f32")]
            SchemaKind::Float32 => double(json).map(|value| Value::Float32(value as f32)),
            SchemaKind::Float64 => double(json).map(Value::Float64),
            SchemaKind::String => json.as_str().map(Value::from),
            // A number with more than `EXACT_DIGITS` digits was rounded by the JSON parser, and is rejected.
            SchemaKind::Bytes if json.is_number() && schema.is_named(DECIMAL) => {
                let text = json.to_string();
                let is_exact =
                    !json.is_f64() || text.chars().filter(char::is_ascii_digit).count() <= EXACT_DIGITS;
                let decimal = is_exact.then(|| decimal_from_text(&text, decimal_scale(schema))).flatten();
                decimal.map(Value::Bytes)
            }
            SchemaKind::Bytes => {
                let bytes = json.as_str().and_then(|text| STANDARD.decode(text).ok());
                bytes.map(|bytes| Value::Bytes(bytes.into()))
            }
            SchemaKind::Array(element) => {
                let elements = json.as_array().ok_or_else(unreadable)?.iter();
                let elements = elements.map(|value| self.read(value, element)).collect::<Result<_, _>>()?;
                Some(Value::Array(elements))
            }
            SchemaKind::Map(key, value) => self.read_map(json, key, value)?,
            SchemaKind::Struct(fields) => {
                let object = json.as_object().ok_or_else(unreadable)?;
                let values = fields
                    .iter()
                    .map(|field| self.read(object.get(&*field.name).unwrap_or(&Json::Null), &field.schema));
                Some(Value::Struct(values.collect::<Result<_, _>>()?))
            }
        };
        value.ok_or_else(unreadable)
    }

    fn read_map(&self, json: &Json, key: &Schema, value: &Schema) -> Result<Option<Value>, DataError> {
        let entries = match json {
            Json::Object(fields) => fields
                .iter()
                .map(|(name, field)| Ok((Value::from(name.as_str()), self.read(field, value)?)))
                .collect::<Result<_, DataError>>()?,
            Json::Array(pairs)
                if pairs.iter().all(|pair| pair.as_array().is_some_and(|pair| pair.len() == 2)) =>
            {
                pairs
                    .iter()
                    .map(|pair| Ok((self.read(&pair[0], key)?, self.read(&pair[1], value)?)))
                    .collect::<Result<_, DataError>>()?
            }
            _ => return Ok(None),
        };
        Ok(Some(Value::Map(entries)))
    }
}

fn double(json: &Json) -> Option<f64> {
    match json.as_str() {
        Some("NaN") => Some(f64::NAN),
        Some("Infinity") => Some(f64::INFINITY),
        Some("-Infinity") => Some(f64::NEG_INFINITY),
        _ => json.as_f64(),
    }
}
