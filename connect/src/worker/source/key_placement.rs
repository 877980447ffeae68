//! Keeps the records of a row in one partition for the life of its topic.
//!
//! Consumers see no order between partitions, so a row whose key moves can end with an older value, or be removed by
//! the delete of its old key. The hash of a key would move it when partitions are added, and when the key's schema
//! changes, for example from `int` to `bigint`. A key is therefore hashed over the partitions that the topic had at
//! first, in the earliest encoding that can represent it.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tidemill_client::murmur2_partition;
use tidemill_connect_api::{
    Config, Converter, DECIMAL, Datum, Schema, SchemaKind, Value, decimal_from_text, decimal_scale,
    decimal_text,
};

use crate::converters;

/// A key schema in a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredSchema {
    /// What `JsonConverter` writes for a null of the schema, made optional.
    json: String,
    is_optional: bool,
}

impl StoredSchema {
    pub(super) fn new(schema: &Schema) -> Option<Self> {
        let null = Datum::new(Arc::new(Schema { default: None, ..schema.clone().optional() }), Value::Null);
        let json = json_converter()?.write("", &null).ok()??;
        Some(Self { json: String::from_utf8(json.into()).ok()?, is_optional: schema.is_optional })
    }

    pub(super) fn schema(&self) -> Option<Arc<Schema>> {
        let schema = json_converter()?.read("", Some(self.json.as_bytes())).ok()?.schema?;
        Some(Arc::new(Schema { is_optional: self.is_optional, ..Arc::unwrap_or_clone(schema) }))
    }
}

fn json_converter() -> Option<Box<dyn Converter>> {
    converters::build("JsonConverter", &Config::new()).ok()
}

/// Places the keys of one topic that have one schema.
pub(super) struct KeyPlacement {
    /// The number of partitions in use; `None` if the producer does not hash keys.
    pub(super) partitions: Option<i32>,
    /// The other schemas that the topic's keys have had, the earliest first.
    pub(super) other_schemas: Vec<Arc<Schema>>,
    /// How many of them precede the current one.
    pub(super) earlier: usize,
}

impl KeyPlacement {
    /// Returns the placement for the schema at index `current` of those that a topic's keys have had.
    pub(super) fn new(partitions: Option<i32>, schemas: &[StoredSchema], current: usize) -> Self {
        let mut other_schemas: Vec<_> =
            schemas.iter().take(current).filter_map(StoredSchema::schema).collect();
        let earlier = other_schemas.len();
        other_schemas.extend(schemas.iter().skip(current + 1).filter_map(StoredSchema::schema));
        Self { partitions, other_schemas, earlier }
    }

    /// Returns the partition of a key whose current encoding is `bytes`.
    pub(super) fn partition(
        &self,
        topic: &str,
        key: &Datum,
        bytes: &[u8],
        converter: &mut dyn Converter,
    ) -> Option<i32> {
        let partitions = self.partitions?;
        if partitions == 1 {
            return Some(0);
        }
        let earlier = &self.other_schemas[..self.earlier];
        let earliest = earlier
            .iter()
            .find_map(|schema| encoded(topic, key, schema, NumericTextEquality::SameNumber, converter));
        Some(murmur2_partition(earliest.as_deref().unwrap_or(bytes), partitions))
    }

    /// Returns the key in each of its other encodings.
    pub(super) fn other_encodings(
        &self,
        topic: &str,
        key: &Datum,
        converter: &mut dyn Converter,
    ) -> Vec<Bytes> {
        self.other_schemas
            .iter()
            .filter_map(|schema| encoded(topic, key, schema, NumericTextEquality::SameRow, converter))
            .collect()
    }
}

/// When the text `70.0` converts to the integer 70. A decimal always does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NumericTextEquality {
    /// Never, because a text column can have both as keys.
    SameRow,
    /// Always, because the text may be a decimal of `decimal.handling.mode=string`.
    SameNumber,
}

fn encoded(
    topic: &str,
    key: &Datum,
    schema: &Arc<Schema>,
    equality: NumericTextEquality,
    converter: &mut dyn Converter,
) -> Option<Bytes> {
    let value = converted(&key.value, key.schema.as_ref()?, schema, equality)?;
    converter.write(topic, &Datum::new(Arc::clone(schema), value)).ok()?
}

/// Returns the value of schema `to` that names the same row. Fields correspond by position.
pub(super) fn converted(
    value: &Value,
    from: &Schema,
    to: &Schema,
    equality: NumericTextEquality,
) -> Option<Value> {
    if let (Value::Struct(values), SchemaKind::Struct(targets)) = (value, &to.kind) {
        let fields = values.iter().zip(from.fields()).zip(targets);
        let fields = fields
            .map(|((value, source), target)| converted(value, &source.schema, &target.schema, equality));
        return fields.collect::<Option<_>>().filter(|_| values.len() == targets.len()).map(Value::Struct);
    }
    let text = match value {
        Value::String(text) => text.to_string(),
        Value::Bytes(digits) if from.is_named(DECIMAL) => decimal_text(digits, decimal_scale(from)),
        _ => match value.as_integer() {
            Some(number) => number.to_string(),
            None => return value.check(to).is_ok().then(|| value.clone()),
        },
    };
    let is_number = from.is_named(DECIMAL) || equality == NumericTextEquality::SameNumber;
    let has_no_fraction = |fraction: &str| fraction.bytes().all(|digit| digit == b'0');
    let integer = match text.split_once('.') {
        Some((integer, fraction)) if is_number && has_no_fraction(fraction) => integer,
        _ => &text,
    };
    Some(match to.kind {
        SchemaKind::Int16 => Value::Int16(integer.parse().ok()?),
        SchemaKind::Int32 => Value::Int32(integer.parse().ok()?),
        SchemaKind::Int64 => Value::Int64(integer.parse().ok()?),
        SchemaKind::String => Value::from(text),
        SchemaKind::Bytes if to.is_named(DECIMAL) => {
            Value::Bytes(decimal_from_text(&text, decimal_scale(to))?)
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key_schema(name: &str, kind: SchemaKind) -> Arc<Schema> {
        Arc::new(Schema::of_fields([(name, Schema::new(kind))]).named("t.Key"))
    }

    #[test]
    fn a_text_key_with_a_zero_fraction_shares_only_the_partition_of_its_integer() {
        let [text, integer] = [SchemaKind::String, SchemaKind::Int32].map(Schema::new);
        let convert = |key: &str, equality| converted(&Value::from(key), &text, &integer, equality);
        assert_eq!(convert("70", NumericTextEquality::SameRow), Some(Value::Int32(70)));
        assert_eq!(convert("70.0", NumericTextEquality::SameRow), None);
        assert_eq!(convert("70.0", NumericTextEquality::SameNumber), Some(Value::Int32(70)));
        assert_eq!(convert("70.5", NumericTextEquality::SameNumber), None);
    }

    #[test]
    fn a_widened_and_renamed_key_stays_in_its_partition() {
        let old = key_schema("id", SchemaKind::Int32);
        let stored = StoredSchema::new(&old).unwrap().schema().unwrap();
        let placement = KeyPlacement { partitions: Some(16), other_schemas: vec![stored], earlier: 1 };
        let converter = &mut *json_converter().unwrap();
        for id in 0..50 {
            let before = Datum::new(Arc::clone(&old), Value::Struct(vec![Value::Int32(id)]));
            let before = converter.write("t", &before).unwrap().unwrap();
            let key =
                Datum::new(key_schema("pk", SchemaKind::Int64), Value::Struct(vec![Value::Int64(id.into())]));
            assert_eq!(
                placement.partition("t", &key, b"new", converter),
                Some(murmur2_partition(&before, 16))
            );
            assert_eq!(placement.other_encodings("t", &key, converter), [before]);
        }
        let large =
            Datum::new(key_schema("id", SchemaKind::Int64), Value::Struct(vec![Value::Int64(1 << 40)]));
        assert!(placement.other_encodings("t", &large, converter).is_empty());
    }
}
