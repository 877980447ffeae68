//! Parses schemaless JSON. Numbers become `int64` or `double`, and objects become maps sorted by key.

use std::fmt;
use std::sync::Arc;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use tidemill_connect_api::Value;

/// A value parsed from schemaless JSON.
pub(super) struct SchemalessValue(pub(super) Value);

impl<'de> Deserialize<'de> for SchemalessValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PlainVisitor).map(Self)
    }
}

struct PlainVisitor;

impl<'de> Visitor<'de> for PlainVisitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Boolean(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Int64(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(i64::try_from(value).map_or(Value::Float64(value as f64), Value::Int64))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Float64(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Value, A::Error> {
        let mut values = Vec::new();
        while let Some(SchemalessValue(value)) = elements.next_element()? {
            values.push(value);
        }
        Ok(Value::Array(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(ObjectKey(name)) = fields.next_key()? {
            let SchemalessValue(value) = fields.next_value()?;
            entries.push((Value::String(name), value));
        }
        entries.sort_by(|(one, _), (other, _)| one.as_text().cmp(&other.as_text()));
        // For duplicate keys, the last value wins.
        entries.dedup_by(|later, kept| {
            let is_again = later.0 == kept.0;
            if is_again {
                std::mem::swap(later, kept);
            }
            is_again
        });
        Ok(Value::Map(entries))
    }
}

/// An object key. It is faster to parse than a [`SchemalessValue`], which is larger and is copied at each return.
struct ObjectKey(Arc<str>);

impl<'de> Deserialize<'de> for ObjectKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(KeyVisitor)
    }
}

struct KeyVisitor;

impl Visitor<'_> for KeyVisitor {
    type Value = ObjectKey;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object key")
    }

    fn visit_str<E>(self, name: &str) -> Result<ObjectKey, E> {
        Ok(ObjectKey(name.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_keys_are_deduplicated_and_sorted() {
        let text = r#"{"b":1,"a\n":[null,-1,1.5,18446744073709551615],"b":true,"b":"x"}"#;
        let SchemalessValue(value) = serde_json::from_str(text).unwrap();
        let numbers = [Value::Int64(-1), Value::Float64(1.5), Value::Float64(1.844_674_407_370_955_2e19)];
        let list = Value::Array([vec![Value::Null], numbers.to_vec()].concat());
        let expected = vec![(Value::from("a\n"), list), (Value::from("b"), Value::from("x"))];
        assert_eq!(value, Value::Map(expected));
    }
}
