//! Debezium's placeholder for a TOAST value that an update did not change, and that Postgres therefore did not send.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use bytes::Bytes;
use md5::{Digest, Md5};

use crate::{LogicalType, Schema, SchemaKind, Value};

/// The `unavailable.value.placeholder` in the representation of each type. The Postgres source emits these
/// values, and sinks and SQL recognise them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placeholder {
    text: String,
    /// The UUID that Java's `nameUUIDFromBytes` derives from the text.
    uuid: String,
    /// The representation in an `hstore` column.
    pairs: String,
    /// The representations of a bytes column in schemaless JSON: standard and URL-safe base64.
    base64: [String; 2],
}

impl Default for Placeholder {
    fn default() -> Self {
        Self::new(Self::DEFAULT)
    }
}

impl Placeholder {
    /// Debezium's default text.
    pub const DEFAULT: &str = "__debezium_unavailable_value";

    /// Creates the placeholder with this text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let mut bytes: [u8; 16] = Md5::digest(text).into();
        // Version 3 of RFC 4122, and its variant.
        bytes[6] = bytes[6] & 0x0f | 0x30;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        let mut uuid = format!("{:032x}", u128::from_be_bytes(bytes));
        [8, 13, 18, 23].iter().for_each(|place| uuid.insert(*place, '-'));
        let pairs = serde_json::json!({ text: text }).to_string();
        Self { text: text.to_owned(), uuid, pairs, base64: [STANDARD.encode(text), URL_SAFE.encode(text)] }
    }

    /// Returns the placeholder of an `hstore` column that is sent as JSON text.
    #[must_use]
    pub fn of_pairs(&self) -> Value {
        Value::from(self.pairs.as_str())
    }

    /// Returns the placeholder as a value of `schema`.
    #[must_use]
    pub fn of(&self, schema: &Schema) -> Value {
        let text = self.text.as_str();
        match &schema.kind {
            SchemaKind::String if LogicalType::of(schema) == Some(LogicalType::Uuid) => {
                self.uuid.as_str().into()
            }
            SchemaKind::String => text.into(),
            SchemaKind::Bytes => Value::Bytes(Bytes::copy_from_slice(text.as_bytes())),
            SchemaKind::Map(key, value) => Value::Map(match number(&key.kind, 0) {
                Some(_) => {
                    let entry = |(index, byte)| number(&key.kind, index).zip(number(&value.kind, byte));
                    (1..=u8::MAX).zip(text.bytes()).filter_map(entry).collect()
                }
                None => vec![(text.into(), text.into())],
            }),
            SchemaKind::Struct(fields) => {
                let field = |schema: &Schema| if schema.is_optional { Value::Null } else { self.of(schema) };
                Value::Struct(fields.iter().map(|part| field(&part.schema)).collect())
            }
            SchemaKind::Array(element) => Value::Array(match number(&element.kind, 0) {
                Some(_) => text.bytes().filter_map(|byte| number(&element.kind, byte)).collect(),
                None if element.kind == SchemaKind::Boolean => self.bits().map(Value::Boolean).collect(),
                None => vec![self.of(element)],
            }),
            kind => number(kind, 0).unwrap_or(Value::Boolean(false)),
        }
    }

    /// Returns whether a value is this placeholder, whether it was read with or without a schema.
    #[must_use]
    pub fn matches(&self, value: &Value) -> bool {
        /// Debezium's structs for single values have at most this many fields.
        const MAX_FIELDS: usize = 4;
        if self.text.is_empty() {
            return false;
        }
        match value {
            Value::String(text) => [&self.text, &self.uuid, &self.pairs]
                .into_iter()
                .chain(&self.base64)
                .any(|form| **form == **text),
            Value::Bytes(bytes) => **bytes == *self.text.as_bytes(),
            Value::Array(elements) => match &elements[..] {
                [only] => self.matches(only),
                [Value::Boolean(_), ..] => self.bits().map(Value::Boolean).eq(elements.iter().cloned()),
                _ => self.is_spelt_by(elements.iter()),
            },
            Value::Map(entries) => {
                let mut values = entries.iter().map(|(_, value)| value);
                self.is_spelt_by(values.clone())
                    || (entries.len() <= MAX_FIELDS && values.any(|value| self.matches(value)))
            }
            Value::Struct(fields) => {
                fields.len() <= MAX_FIELDS && fields.iter().any(|field| self.matches(field))
            }
            _ => false,
        }
    }

    /// Returns whether `numbers` are the bytes of the text.
    fn is_spelt_by<'a>(&self, numbers: impl ExactSizeIterator<Item = &'a Value>) -> bool {
        numbers.len() == self.text.len()
            && numbers.zip(self.text.bytes()).all(|(value, byte)| match value {
                Value::Float32(value) => *value == f32::from(byte),
                Value::Float64(value) => *value == f64::from(byte),
                value => value.as_integer() == Some(byte.into()),
            })
    }

    fn bits(&self) -> impl Iterator<Item = bool> {
        self.text.bytes().flat_map(|byte| (0..8).map(move |bit| byte >> bit & 1 == 1))
    }
}

fn number(kind: &SchemaKind, number: u8) -> Option<Value> {
    Some(match kind {
        SchemaKind::Int16 => Value::Int16(number.into()),
        SchemaKind::Int32 => Value::Int32(number.into()),
        SchemaKind::Int64 => Value::Int64(number.into()),
        SchemaKind::Float32 => Value::Float32(number.into()),
        SchemaKind::Float64 => Value::Float64(number.into()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_placeholder_of_every_toastable_type_fits_its_schema_and_is_recognised() {
        use SchemaKind::{Array, Boolean, Bytes, Float64, Int16, Int32, Map, String};
        let placeholder = Placeholder::default();
        assert_eq!(placeholder.uuid, "b68a35a7-17ad-35b3-af2a-ae46edb4545a");
        let [text, bytes, int, double] = [String, Bytes, Int32, Float64].map(Schema::new);
        let sparse = Schema::new(Map(Schema::new(Int16).into(), double.clone().into()));
        let long = [
            text.clone(),
            text.clone().named(LogicalType::Uuid.name()),
            Schema::new(Map(text.clone().into(), text.into())),
            Schema::of_fields([("scale", int.clone()), ("value", bytes.clone())]),
            Schema::of_fields([("dimensions", int.clone()), ("vector", sparse)]),
            bytes,
        ];
        let elements = long.iter().cloned().chain([int, double, Schema::new(Boolean)]);
        for schema in elements.map(|element| Schema::new(Array(element.into()))).chain(long.clone()) {
            let value = placeholder.of(&schema);
            assert!(value.check(&schema).is_ok() && placeholder.matches(&value), "{schema:?}");
            assert!(!Placeholder::new("another").matches(&value), "{schema:?}");
        }
        assert!(!placeholder.matches(&Value::Array(vec![Value::Boolean(false)])));
    }
}
