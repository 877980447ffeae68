//! Writes Connect values as JSON, for `JsonConverter` and the sinks.
//!
//! Their notations differ in details, and each is fixed: the bytes of a key decide its partition or its document ID.
//! In all of them, bytes are Base64, and NaN and the infinities are strings.

use std::fmt;
use std::io::Write;

use serde::Serialize;
use tidemill_text::NumberText;

use super::{Payload, SerializationPlan, write_bytes, write_list, write_text};
use crate::{DECIMAL, Schema, SchemaKind, Value, decimal_scale, decimal_text};

/// Writes a value in the form that a sink has for its logical type. Returns false, writing nothing, if there is none.
pub type LogicalTypeWriter = fn(&mut Vec<u8>, &Value, &Schema) -> bool;

/// The notation of one use of JSON.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct JsonWriter {
    floats: FloatNotation,
    maps: MapNotation,
    /// Whether a decimal is an exact number, instead of the Base64 of its unscaled value.
    has_numeric_decimals: bool,
    write_logical: Option<LogicalTypeWriter>,
}

/// The notation of floating-point numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum FloatNotation {
    /// `1.0`, `0.00001`, `"Infinity"`
    SerdeJson,
    /// `1.0`, `1e-5`, `"Infinity"`
    RustDebug,
    /// `1`, `0.00001`, `"inf"`; never an exponent.
    RustDisplay,
}

/// The notation of maps, whose keys can have any type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MapNotation {
    /// An object. A key whose JSON is not a string is named by its JSON text.
    Object,
    /// An object if the key schema is a required string, or if there is no schema and all keys are strings.
    /// Otherwise `[[KEY,VALUE],..]`.
    ObjectOrPairs,
    /// An object if all keys are strings. Otherwise `[{"key":KEY,"value":VALUE},..]`.
    ObjectOrEntries,
    /// Like [`ObjectOrEntries`](Self::ObjectOrEntries), but a map with a schema is never an object.
    Entries,
}

/// The schema of a value, which is absent for schemaless data, and its plan.
struct ValueType<'a> {
    schema: Option<&'a Schema>,
    /// `None` if the caller keeps no plan.
    plan: Option<&'a mut SerializationPlan>,
}

impl ValueType<'_> {
    fn reborrow(&mut self) -> ValueType<'_> {
        ValueType { schema: self.schema, plan: self.plan.as_deref_mut() }
    }
}

impl JsonWriter {
    /// Returns the notation of a sink, in which decimals are exact numbers.
    #[must_use]
    pub const fn of_sink(floats: FloatNotation, maps: MapNotation, write_logical: LogicalTypeWriter) -> Self {
        Self { floats, maps, has_numeric_decimals: true, write_logical: Some(write_logical) }
    }

    /// Returns the notation of `JsonConverter`.
    #[must_use]
    pub const fn of_converter(payload: &Payload) -> Self {
        Self {
            floats: FloatNotation::SerdeJson,
            maps: MapNotation::ObjectOrPairs,
            has_numeric_decimals: payload.has_numeric_decimals,
            write_logical: None,
        }
    }

    /// Writes a value, which must match its schema if it has one. Null is never replaced with a default.
    pub fn write(&self, json: &mut Vec<u8>, value: &Value, schema: Option<&Schema>) {
        self.write_value(json, value, ValueType { schema, plan: None });
    }

    /// Writes a value that matches `schema`, with the plan that was made for that schema.
    pub fn write_planned(
        &self,
        json: &mut Vec<u8>,
        value: &Value,
        schema: &Schema,
        plan: &mut SerializationPlan,
    ) {
        self.write_value(json, value, ValueType { schema: Some(schema), plan: Some(plan) });
    }

    fn write_value(&self, json: &mut Vec<u8>, value: &Value, value_type: ValueType<'_>) {
        if let Some(write_logical) = self.write_logical
            && let Some(schema) = value_type.schema
            && write_logical(json, value, schema)
        {
            return;
        }
        match value {
            Value::Null => json.extend_from_slice(value_type.plan.map_or(b"null", |plan| &plan.null)),
            Value::Boolean(value) => json.extend_from_slice(if *value { b"true" } else { b"false" }),
            Value::Int8(number) => write_serialized(json, number),
            Value::Int16(number) => write_serialized(json, number),
            Value::Int32(number) => write_serialized(json, number),
            Value::Int64(number) => write_serialized(json, number),
            Value::Float32(number) => self.write_float(json, *number),
            Value::Float64(number) => self.write_float(json, *number),
            Value::String(text) => write_text(json, text),
            Value::Bytes(bytes) => match value_type.schema {
                Some(schema) if self.has_numeric_decimals && schema.is_named(DECIMAL) => {
                    json.extend_from_slice(decimal_text(bytes, decimal_scale(schema)).as_bytes());
                }
                _ => write_bytes(json, bytes),
            },
            Value::Array(elements) => self.write_array(json, elements, value_type),
            Value::Map(entries) => self.write_map(json, entries, value_type),
            Value::Struct(values) => self.write_struct(json, values, value_type),
        }
    }

    fn write_float<F>(&self, json: &mut Vec<u8>, number: F)
    where
        F: Copy + Into<f64> + Serialize + fmt::Debug + fmt::Display,
    {
        let double: f64 = number.into();
        match (self.floats, double.is_finite()) {
            (FloatNotation::SerdeJson, true) => write_serialized(json, &number),
            (FloatNotation::RustDebug, true) => write_formatted(json, format_args!("{number:?}")),
            (FloatNotation::RustDisplay, true) => write_formatted(json, format_args!("{number}")),
            (FloatNotation::RustDisplay, false) => write_formatted(json, format_args!("\"{number}\"")),
            (_, false) => write_formatted(json, format_args!("\"{}\"", NumberText(double))),
        }
    }

    fn write_array(&self, json: &mut Vec<u8>, elements: &[Value], array_type: ValueType<'_>) {
        let schema = match array_type.schema.map(|schema| &schema.kind) {
            Some(SchemaKind::Array(element)) => Some(&**element),
            _ => None,
        };
        let plan = array_type.plan.and_then(|plan| plan.parts.first_mut());
        let mut element_type = ValueType { schema, plan };
        write_list(json, b"[]", elements, |json, element| {
            self.write_value(json, element, element_type.reborrow());
        });
    }

    fn write_struct(&self, json: &mut Vec<u8>, values: &[Value], struct_type: ValueType<'_>) {
        let fields = struct_type.schema.map_or(&[][..], Schema::fields).iter().zip(values);
        let Some(SerializationPlan { parts, last, .. }) = struct_type.plan else {
            return write_list(json, b"{}", fields, |json, (field, value)| {
                write_text(json, &field.name);
                json.push(b':');
                self.write(json, value, Some(&field.schema));
            });
        };
        last.write(json, values, |json| {
            write_list(json, b"{}", fields.zip(parts), |json, ((field, value), plan)| {
                json.extend_from_slice(&plan.label);
                self.write_planned(json, value, &field.schema, plan);
            });
        });
    }

    fn write_map(&self, json: &mut Vec<u8>, entries: &[(Value, Value)], map_type: ValueType<'_>) {
        let mut key_type = ValueType { schema: None, plan: None };
        let mut value_type = ValueType { schema: None, plan: None };
        if let Some(SchemaKind::Map(key, value)) = map_type.schema.map(|schema| &schema.kind) {
            key_type.schema = Some(key);
            value_type.schema = Some(value);
        }
        if let Some([key, value]) = map_type.plan.map(|plan| plan.parts.as_mut_slice()) {
            key_type.plan = Some(key);
            value_type.plan = Some(value);
        }
        let has_string_keys = || entries.iter().all(|(key, _)| key.as_text().is_some());
        let is_object = match (self.maps, key_type.schema) {
            (MapNotation::Object, _) => true,
            (MapNotation::ObjectOrPairs, Some(key)) => key.kind == SchemaKind::String && !key.is_optional,
            (MapNotation::ObjectOrPairs | MapNotation::ObjectOrEntries, _) => has_string_keys(),
            (MapNotation::Entries, _) => map_type.schema.is_none() && has_string_keys(),
        };
        if is_object {
            return write_list(json, b"{}", entries, |json, (key, value)| {
                self.write_member_name(json, key, key_type.reborrow());
                json.push(b':');
                self.write_value(json, value, value_type.reborrow());
            });
        }
        let is_pair = self.maps == MapNotation::ObjectOrPairs;
        write_list(json, b"[]", entries, |json, (key, value)| {
            json.extend_from_slice(if is_pair { b"[" } else { b"{\"key\":" });
            self.write_value(json, key, key_type.reborrow());
            json.extend_from_slice(if is_pair { b"," } else { b",\"value\":" });
            self.write_value(json, value, value_type.reborrow());
            json.push(if is_pair { b']' } else { b'}' });
        });
    }

    fn write_member_name(&self, json: &mut Vec<u8>, key: &Value, key_type: ValueType<'_>) {
        match key {
            Value::String(name) => write_text(json, name),
            _ if self.maps == MapNotation::Object => {
                let mut name = Vec::new();
                self.write_value(&mut name, key, key_type);
                if name.starts_with(b"\"") {
                    json.extend_from_slice(&name);
                } else {
                    write_text(json, &String::from_utf8_lossy(&name));
                }
            }
            // A required string can be null if it has a default, which the plan supplies.
            _ => self.write_value(json, key, key_type),
        }
    }
}

fn write_serialized(json: &mut Vec<u8>, number: &impl Serialize) {
    serde_json::to_writer(json, number).expect("a number serializes to JSON in memory");
}

fn write_formatted(json: &mut Vec<u8>, text: fmt::Arguments<'_>) {
    json.write_fmt(text).expect("writing to a Vec cannot fail");
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn text(floats: FloatNotation, maps: MapNotation, value: &Value, schema: Option<&Schema>) -> String {
        let mut json = Vec::new();
        JsonWriter::of_sink(floats, maps, |_, _, _| false).write(&mut json, value, schema);
        String::from_utf8(json).unwrap()
    }

    #[test]
    fn each_float_notation_keeps_its_bytes() {
        let mut numbers = [1.0, 1e-5, f64::NEG_INFINITY, f64::NAN].map(Value::Float64).to_vec();
        numbers.push(Value::Float32(0.1));
        let numbers = Value::Array(numbers);
        for (floats, expected) in [
            (FloatNotation::SerdeJson, r#"[1.0,0.00001,"-Infinity","NaN",0.1]"#),
            (FloatNotation::RustDebug, r#"[1.0,1e-5,"-Infinity","NaN",0.1]"#),
            (FloatNotation::RustDisplay, r#"[1,0.00001,"-inf","NaN",0.1]"#),
        ] {
            assert_eq!(text(floats, MapNotation::Object, &numbers, None), expected);
        }
    }

    #[test]
    fn each_map_notation_keeps_its_bytes() {
        let key_schema = Arc::new(Schema::new(SchemaKind::String).optional());
        let schema = Schema::new(SchemaKind::Map(key_schema, Arc::new(Schema::new(SchemaKind::Int32))));
        let string_keyed = Value::Map(vec![(Value::from("a"), Value::Int32(1))]);
        let integer_keyed = Value::Map(vec![(Value::Int32(7), Value::Int32(1))]);
        for (maps, with_optional_keys, with_integer_keys) in [
            (MapNotation::Object, r#"{"a":1}"#, r#"{"7":1}"#),
            (MapNotation::ObjectOrPairs, r#"[["a",1]]"#, "[[7,1]]"),
            (MapNotation::ObjectOrEntries, r#"{"a":1}"#, r#"[{"key":7,"value":1}]"#),
            (MapNotation::Entries, r#"[{"key":"a","value":1}]"#, r#"[{"key":7,"value":1}]"#),
        ] {
            let floats = FloatNotation::SerdeJson;
            assert_eq!(text(floats, maps, &string_keyed, None), r#"{"a":1}"#);
            assert_eq!(text(floats, maps, &string_keyed, Some(&schema)), with_optional_keys);
            assert_eq!(text(floats, maps, &integer_keyed, None), with_integer_keys);
        }
    }
}
