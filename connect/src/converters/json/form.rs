//! Serializes JSON payloads.
//!
//! The parts that depend only on the schema, such as encoded field names and the replacement for null, are
//! computed once. The JSON of a struct that repeats in consecutive values is cached and copied.

use std::sync::Arc;

use tidemill_connect_api::json::{Payload, write_bytes, write_list, write_text};
use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, Value, decimal_scale, decimal_text};

/// The precomputed serialization plan for one schema.
pub(super) struct SerializationPlan {
    /// The encoded field name and colon that precede the value; empty unless the value is a struct field.
    label: Vec<u8>,
    /// The JSON written for null.
    null: Vec<u8>,
    /// The scale, for a decimal that is written as a JSON number.
    scale: Option<i32>,
    /// Whether the schema is a required string. A map with such keys is written as an object.
    is_name: bool,
    /// The plans for an array's elements, a map's keys and values, or a struct's fields.
    parts: Vec<Self>,
    last: LastStruct,
}

impl SerializationPlan {
    pub(super) fn new(schema: &Schema, payload: &Payload) -> Self {
        let parts = match &schema.kind {
            SchemaKind::Array(element) => vec![Self::new(element, payload)],
            SchemaKind::Map(key, value) => vec![Self::new(key, payload), Self::new(value, payload)],
            SchemaKind::Struct(fields) => fields.iter().map(|field| Self::of_field(field, payload)).collect(),
            _ => Vec::new(),
        };
        let is_number = payload.has_numeric_decimals && schema.is_named(DECIMAL);
        let mut form = Self {
            label: Vec::new(),
            null: b"null".to_vec(),
            scale: is_number.then(|| decimal_scale(schema)),
            is_name: schema.kind == SchemaKind::String && !schema.is_optional,
            parts,
            last: LastStruct::default(),
        };
        if let (Some(default), true) = (&schema.default, payload.replaces_null || !schema.is_optional) {
            let mut null = Vec::new();
            write(&mut null, default, Some(&mut form));
            form.null = null;
        }
        form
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
struct LastStruct {
    values: Vec<Value>,
    json: Vec<u8>,
    /// The number of consecutive cache misses.
    changes: u32,
}

impl LastStruct {
    /// Copies the cached JSON if the struct is unchanged, and otherwise calls `write`.
    fn write(&mut self, json: &mut Vec<u8>, values: &[Value], write: impl FnOnce(&mut Vec<u8>)) {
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

/// Writes a value that matches its schema. `form` is `None` for a schemaless value.
pub(super) fn write(json: &mut Vec<u8>, value: &Value, form: Option<&mut SerializationPlan>) {
    match value {
        Value::Null => match form {
            Some(form) => json.extend_from_slice(&form.null),
            None => json.extend_from_slice(b"null"),
        },
        Value::Boolean(value) => json.extend_from_slice(if *value { b"true" } else { b"false" }),
        Value::Int8(value) => write_number(json, value),
        Value::Int16(value) => write_number(json, value),
        Value::Int32(value) => write_number(json, value),
        Value::Int64(value) => write_number(json, value),
        Value::Float32(value) if value.is_finite() => write_number(json, value),
        Value::Float64(value) if value.is_finite() => write_number(json, value),
        // JSON has no NaN or infinity, so they are written as strings, as Jackson does.
        Value::Float32(value) => write_non_finite(json, (*value).into()),
        Value::Float64(value) => write_non_finite(json, *value),
        Value::String(value) => write_text(json, value),
        Value::Bytes(value) => match form.and_then(|form| form.scale) {
            Some(scale) => json.extend_from_slice(decimal_text(value, scale).as_bytes()),
            None => write_bytes(json, value),
        },
        Value::Array(elements) => {
            let mut element = form.and_then(|form| form.parts.first_mut());
            write_list(json, b"[]", elements, |json, value| write(json, value, element.as_deref_mut()));
        }
        Value::Map(entries) => write_map(json, entries, form),
        Value::Struct(values) => match form {
            Some(SerializationPlan { parts, last, .. }) => last.write(json, values, |json| {
                write_list(json, b"{}", parts.iter_mut().zip(values), |json, (field, value)| {
                    json.extend_from_slice(&field.label);
                    write(json, value, Some(field));
                });
            }),
            None => json.extend_from_slice(b"{}"),
        },
    }
}

/// Writes a map as an object, or as an array of pairs if its keys are not strings.
fn write_map(json: &mut Vec<u8>, entries: &[(Value, Value)], form: Option<&mut SerializationPlan>) {
    let (mut key_form, mut value_form) = match form.map(|form| form.parts.as_mut_slice()) {
        Some([key, value]) => (Some(key), Some(value)),
        _ => (None, None),
    };
    let is_object = match &key_form {
        Some(form) => form.is_name,
        None => entries.iter().all(|(key, _)| key.as_text().is_some()),
    };
    write_list(json, if is_object { b"{}" } else { b"[]" }, entries, |json, (key, value)| {
        if !is_object {
            json.push(b'[');
        }
        write(json, key, key_form.as_deref_mut());
        json.push(if is_object { b':' } else { b',' });
        write(json, value, value_form.as_deref_mut());
        if !is_object {
            json.push(b']');
        }
    });
}

fn write_non_finite(json: &mut Vec<u8>, value: f64) {
    let text = if value.is_nan() {
        "NaN"
    } else if value > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    };
    write_text(json, text);
}

fn write_number(json: &mut Vec<u8>, value: &impl serde::Serialize) {
    serde_json::to_writer(json, value).expect("a number serializes to JSON in memory");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_struct_is_not_cached() {
        let schema = Schema::of_fields([("text", Schema::new(SchemaKind::String))]);
        let payload = Payload::new(false, true);
        let mut form = SerializationPlan::new(&schema, &payload);
        for (length, is_kept) in [(10, true), (1_000_000, false)] {
            let value = Value::Struct(vec![Value::from("x".repeat(length))]);
            write(&mut Vec::new(), &value, Some(&mut form));
            assert_eq!((!form.last.values.is_empty(), !form.last.json.is_empty()), (is_kept, is_kept));
        }
    }
}
