//! Finds the keys that an earlier connector has written to other partitions than their rows get now.
//!
//! A connector does not know the key schemas and the partition count that have placed the records of another one. The
//! delete of such a key has no order with the new record of its row.

use std::sync::Arc;

use tidemill_connect_api::{Converter, Datum, Schema, Value};
use tidemill_converters::scrubbed;

use super::key_placement::{Equality, KeyPlacement, converted};
use crate::worker::scan::events::field;

pub(super) struct MovedKeys {
    /// The schema that keys have now.
    schema: Arc<Schema>,
    /// The same with the field names that Avro and Protobuf store.
    scrubbed: Schema,
    placement: KeyPlacement,
}

impl MovedKeys {
    pub(super) fn new(schema: Arc<Schema>, placement: KeyPlacement) -> Self {
        Self { scrubbed: scrubbed(&schema), schema, placement }
    }

    /// Returns the partition that the row of a stored key gets now. Returns `None` if the key has other fields, or a
    /// value that the current schema cannot represent.
    pub(super) fn partition(
        &self,
        topic: &str,
        stored: &Datum,
        converter: &mut dyn Converter,
    ) -> Option<i32> {
        let key = Datum::new(Arc::clone(&self.schema), self.current_value(stored)?);
        let bytes = converter.write(topic, &key).ok()??;
        self.placement.partition(topic, &key, &bytes, converter)
    }

    /// Converts a stored key, which may lack its schema. Fields correspond by name.
    fn current_value(&self, stored: &Datum) -> Option<Value> {
        let convert = |from: &Datum, to: &Schema| match from.value {
            // A converter may return the entries in another order than the source wrote them.
            Value::Map(_) => None,
            _ => converted(&from.value, from.schema.as_deref().unwrap_or(to), to, Equality::SameRow),
        };
        let field_count = match &stored.value {
            Value::Struct(values) => values.len(),
            Value::Map(entries) => entries.len(),
            // The default is part of the key's bytes, and a checkpoint omits it.
            _ if stored.schema.as_ref().is_some_and(|schema| schema.default.is_some()) => return None,
            _ => return convert(stored, &self.schema),
        };
        if field_count != self.schema.fields().len() {
            return None;
        }
        let mut values = Vec::new();
        for (target, scrubbed) in self.schema.fields().iter().zip(self.scrubbed.fields()) {
            let value = field(stored, &target.name).or_else(|| field(stored, &scrubbed.name))?;
            values.push(convert(&value, &target.schema)?);
        }
        Some(Value::Struct(values))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::SchemaKind;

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
        assert_eq!(keys.current_value(&stored), Some(Value::Struct(vec![Value::Int64(7), Value::Int64(1)])));
    }
}
