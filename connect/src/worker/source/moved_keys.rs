//! Finds the keys that an earlier connector has written to other partitions than their rows get now.
//!
//! A connector does not know the key schemas and the partition count that have placed the records of another one. The
//! delete of such a key has no order with the new record of its row.

use std::sync::Arc;

use tidemill_connect_api::{Converter, Datum, Schema, SchemaKind, Value};
use tidemill_converters::scrubbed;

use super::key_placement::{KeyPlacement, NumericTextEquality, converted};
use crate::worker::scan::events::field;

pub(super) struct MovedKeys {
    /// The schema that keys have now.
    schema: Arc<Schema>,
    /// The same with the field names that Avro and Protobuf store.
    scrubbed: Schema,
    placement: KeyPlacement,
}

/// A key in the topic.
pub(super) struct StoredKey<'a> {
    pub(super) key: &'a Datum,
    pub(super) bytes: &'a [u8],
    pub(super) partition: i32,
    /// Whether the keys of the table now have another schema, or without one other fields or types.
    pub(super) has_other_form: bool,
}

/// Why a stored key cannot be converted to the current schema.
#[derive(Debug, PartialEq, Eq)]
enum KeyMismatch {
    /// No row of the table can have the key.
    NoRow,
    /// The stored bytes do not determine those that the key would get now.
    UnknownValue,
}

impl MovedKeys {
    pub(super) fn new(schema: Arc<Schema>, placement: KeyPlacement) -> Self {
        Self { scrubbed: scrubbed(&schema), schema, placement }
    }

    /// Returns whether the row of a stored key gets another partition now. A key with other fields, or with a value that
    /// the current schema cannot represent, has no row.
    pub(super) fn has_moved(
        &self,
        topic: &str,
        stored: &StoredKey<'_>,
        converter: &mut dyn Converter,
    ) -> bool {
        let current_partition = match self.current_value(stored.key) {
            Ok(value) => {
                let key = Datum::new(Arc::clone(&self.schema), value);
                let bytes = converter.write(topic, &key).ok().flatten();
                bytes.and_then(|bytes| self.placement.partition(topic, &key, &bytes, converter))
            }
            Err(KeyMismatch::NoRow) => None,
            // The key has other bytes now, and most keys then get another partition.
            Err(KeyMismatch::UnknownValue) if stored.has_other_form => return true,
            Err(KeyMismatch::UnknownValue) => {
                let reordered =
                    self.reordered(stored.key).and_then(|key| converter.write(topic, &key).ok()?);
                self.placement.partition(
                    topic,
                    stored.key,
                    reordered.as_deref().unwrap_or(stored.bytes),
                    converter,
                )
            }
        };
        current_partition.is_some_and(|partition| partition != stored.partition)
    }

    /// Returns a key without a schema with its fields in their current order, if it has another one.
    fn reordered(&self, stored: &Datum) -> Option<Datum> {
        let Value::Map(entries) = &stored.value else { return None };
        let position = |entry: &(Value, Value)| entry.0.as_text().and_then(|name| self.schema.position(name));
        if stored.schema.is_some() || entries.is_sorted_by_key(position) {
            return None;
        }
        let mut entries = entries.clone();
        entries.sort_by_key(position);
        Some(Datum::schemaless(Value::Map(entries)))
    }

    /// Converts a stored key, which may lack its schema. Fields correspond by name.
    fn current_value(&self, stored: &Datum) -> Result<Value, KeyMismatch> {
        let convert = |from: &Datum, to: &Schema| match from.value {
            // A converter may return the entries in another order than the source wrote them.
            Value::Map(_) => Err(KeyMismatch::UnknownValue),
            // Only a schema tells how bytes were encoded.
            _ if from.schema.is_none() && to.kind == SchemaKind::Bytes => Err(KeyMismatch::UnknownValue),
            _ => {
                converted(&from.value, from.schema.as_deref().unwrap_or(to), to, NumericTextEquality::SameRow)
                    .ok_or(KeyMismatch::NoRow)
            }
        };
        let field_count = match &stored.value {
            Value::Struct(values) => values.len(),
            Value::Map(entries) => entries.len(),
            // The default is part of the key's bytes, and a checkpoint omits it.
            _ if stored.schema.as_ref().is_some_and(|schema| schema.default.is_some()) => {
                return Err(KeyMismatch::UnknownValue);
            }
            _ => return convert(stored, &self.schema),
        };
        if field_count != self.schema.fields().len() {
            return Err(KeyMismatch::NoRow);
        }
        let mut values = Vec::new();
        for (target, scrubbed) in self.schema.fields().iter().zip(self.scrubbed.fields()) {
            let value = field(stored, &target.name).or_else(|| field(stored, &scrubbed.name));
            values.push(convert(&value.ok_or(KeyMismatch::NoRow)?, &target.schema));
        }
        if values.contains(&Err(KeyMismatch::NoRow)) {
            return Err(KeyMismatch::NoRow);
        }
        values.into_iter().collect::<Result<_, _>>().map(Value::Struct)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_key_converts_by_scrubbed_field_names() {
        let schema = |names: [&str; 2], kind: SchemaKind| {
            Arc::new(Schema::of_fields(names.map(|name| (name, Schema::new(kind.clone())))))
        };
        let current = schema(["order-id", "line"], SchemaKind::Int64);
        let stored_name = &scrubbed(&current).fields()[0].name.to_string();
        let stored = Datum::new(
            schema(["line", stored_name], SchemaKind::Int32),
            Value::Struct(vec![Value::Int32(1), Value::Int32(7)]),
        );
        let keys = MovedKeys::new(current, KeyPlacement::new(Some(3), &[], 0));
        assert_eq!(keys.current_value(&stored), Ok(Value::Struct(vec![Value::Int64(7), Value::Int64(1)])));
    }
}
