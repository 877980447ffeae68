//! The serialization plan with which `JsonConverter` writes many values of one schema.
//!
//! The parts that depend only on the schema, the encoded field names and the replacement for null, are
//! computed once. The JSON of a struct that repeats in consecutive values is cached and copied.

use std::sync::Arc;

use super::{JsonWriter, Payload, write_text};
use crate::{Field, Schema, SchemaKind, Value};

/// The precomputed and cached JSON for one schema, for [`JsonWriter::write_planned`].
pub struct SerializationPlan {
    /// The encoded field name and colon that precede the value; empty unless the value is a struct field.
    pub(super) label: Vec<u8>,
    /// The JSON written for null.
    pub(super) null: Vec<u8>,
    /// The plans for an array's elements, a map's keys and values, or a struct's fields.
    pub(super) parts: Vec<Self>,
    pub(super) last: LastStruct,
}

impl SerializationPlan {
    /// Creates a plan for the writer that [`JsonWriter::of_converter`] returns for `payload`.
    #[must_use]
    pub fn new(schema: &Schema, payload: &Payload) -> Self {
        let parts = match &schema.kind {
            SchemaKind::Array(element) => vec![Self::new(element, payload)],
            SchemaKind::Map(key, value) => vec![Self::new(key, payload), Self::new(value, payload)],
            SchemaKind::Struct(fields) => fields.iter().map(|field| Self::of_field(field, payload)).collect(),
            _ => Vec::new(),
        };
        let mut plan = Self { label: Vec::new(), null: b"null".to_vec(), parts, last: LastStruct::default() };
        if let Some(default) = &schema.default
            && (payload.replaces_null || !schema.is_optional)
        {
            let mut null = Vec::new();
            JsonWriter::of_converter(payload).write_planned(&mut null, default, schema, &mut plan);
            plan.null = null;
        }
        plan
    }

    fn of_field(field: &Field, payload: &Payload) -> Self {
        let mut label = Vec::new();
        write_text(&mut label, &field.name);
        label.push(b':');
        Self { label, ..Self::new(&field.schema, payload) }
    }
}

/// The last struct written, with its JSON. All rows of a snapshot have the same `source` block, which takes
/// longer to serialize than most rows.
#[derive(Default)]
pub(super) struct LastStruct {
    values: Vec<Value>,
    json: Vec<u8>,
    /// The number of consecutive cache misses.
    changes: u32,
}

impl LastStruct {
    /// Copies the cached JSON if the struct is unchanged, and otherwise calls `write`.
    pub(super) fn write(&mut self, json: &mut Vec<u8>, values: &[Value], write: impl FnOnce(&mut Vec<u8>)) {
        /// Caching stops after this many consecutive misses.
        const MAX_CHANGES: u32 = 16;
        /// Longer JSON is not cached, because there may be a thousand schemas.
        const MAX_BYTES: usize = 4096;
        if self.changes == MAX_CHANGES {
            return write(json);
        }
        let is_same = values.len() == self.values.len()
            && values.iter().zip(&self.values).all(|(value, cached)| is_same(value, cached));
        if is_same && !self.json.is_empty() {
            self.changes = 0;
            json.extend_from_slice(&self.json);
            return;
        }
        let begin = json.len();
        write(json);
        let written = &json[begin..];
        let changes = self.changes + 1;
        *self = if changes < MAX_CHANGES && written.len() <= MAX_BYTES {
            Self { values: values.to_vec(), json: written.to_vec(), changes }
        } else {
            Self { changes, ..Self::default() }
        };
    }
}

/// Compares two values cheaply, with false negatives: strings are compared by pointer.
fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Null, Value::Null) => true,
        (Value::Int64(one), Value::Int64(other)) => one == other,
        (Value::String(one), Value::String(other)) => Arc::ptr_eq(one, other),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_struct_is_not_cached() {
        let schema = Schema::of_fields([("text", Schema::new(SchemaKind::String))]);
        let payload = Payload::new(false, true);
        let mut plan = SerializationPlan::new(&schema, &payload);
        for (length, is_kept) in [(10, true), (1_000_000, false)] {
            let value = Value::Struct(vec![Value::from("x".repeat(length))]);
            JsonWriter::of_converter(&payload).write_planned(&mut Vec::new(), &value, &schema, &mut plan);
            assert_eq!((!plan.last.values.is_empty(), !plan.last.json.is_empty()), (is_kept, is_kept));
        }
    }
}
