//! Encodes values as JSON, for JSON columns and for structs and maps without a matching Postgres type.

use tidemill_connect_api::json::{write_bytes, write_list, write_text};
use tidemill_connect_api::{DECIMAL, LogicalType, Schema, SchemaKind, Value, decimal_scale, decimal_text};

use super::column_text::write_plain;
use super::temporal_text::write_number;

/// Writes a value: dates and times as strings, decimals as exact numbers, bytes as base64.
pub(super) fn write_json(json: &mut Vec<u8>, value: &Value, schema: Option<&Schema>) {
    match value {
        Value::Null => json.extend_from_slice(b"null"),
        Value::Boolean(value) => write_plain(json, value),
        Value::Float32(value) if value.is_finite() => write_plain(json, value),
        Value::Float64(value) if value.is_finite() => write_plain(json, value),
        // JSON cannot represent NaN or infinity as numbers.
        Value::Float32(value) => write_text(json, &value.to_string()),
        Value::Float64(value) => write_text(json, &value.to_string()),
        Value::String(text) => write_text(json, text),
        Value::Bytes(bytes) => match schema.filter(|schema| schema.is_named(DECIMAL)) {
            Some(schema) => write_plain(json, decimal_text(bytes, decimal_scale(schema))),
            None => write_bytes(json, bytes),
        },
        Value::Array(elements) => {
            let element = match schema.map(|schema| &schema.kind) {
                Some(SchemaKind::Array(element)) => Some(&**element),
                _ => None,
            };
            write_list(json, b"[]", elements, |json, value| write_json(json, value, element));
        }
        Value::Map(entries) => {
            let (key_schema, value_schema) = match schema.map(|schema| &schema.kind) {
                Some(SchemaKind::Map(key, value)) => (Some(&**key), Some(&**value)),
                _ => (None, None),
            };
            write_list(json, b"{}", entries, |json, (key, value)| {
                write_name(json, key, key_schema);
                json.push(b':');
                write_json(json, value, value_schema);
            });
        }
        Value::Struct(values) => {
            let fields = schema.map_or(&[][..], Schema::fields).iter().zip(values);
            write_list(json, b"{}", fields, |json, (field, value)| {
                write_text(json, &field.name);
                json.push(b':');
                write_json(json, value, Some(&field.schema));
            });
        }
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => {
            let number = value.as_integer().unwrap_or_default();
            let start = json.len();
            json.push(b'"');
            if schema.and_then(LogicalType::of).is_some_and(|logical| write_number(json, logical, number)) {
                json.push(b'"');
            } else {
                json.truncate(start);
                write_plain(json, number);
            }
        }
    }
}

/// Writes a map key of any type as a JSON string.
fn write_name(json: &mut Vec<u8>, key: &Value, schema: Option<&Schema>) {
    if let Value::String(key) = key {
        return write_text(json, key);
    }
    let mut name = Vec::new();
    write_json(&mut name, key, schema);
    write_text(json, &String::from_utf8_lossy(&name));
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tidemill_connect_api::DATE;

    use super::*;

    fn text(value: &Value, schema: Option<&Schema>) -> String {
        let mut json = Vec::new();
        write_json(&mut json, value, schema);
        String::from_utf8(json).unwrap()
    }

    #[test]
    fn nested_values_keep_field_names_and_logical_types() {
        let price = Schema::new(SchemaKind::Bytes).named(DECIMAL).parameter("scale", 2);
        let schema = Schema::of_fields([
            ("day", Schema::new(SchemaKind::Int32).named(DATE)),
            ("price", price),
            ("rate", Schema::new(SchemaKind::Float64)),
            ("note", Schema::new(SchemaKind::String).optional()),
        ]);
        let price = Value::Bytes(Bytes::from_static(&[0x30, 0x39]));
        let value = Value::Struct(vec![Value::Int32(1), price, Value::Float64(f64::NAN), Value::Null]);
        assert_eq!(
            text(&value, Some(&schema)),
            r#"{"day":"1970-01-02","price":123.45,"rate":"NaN","note":null}"#
        );
        let map = Value::Map(vec![(Value::Int32(7), Value::Array(vec![Value::from("\"")]))]);
        assert_eq!(text(&map, None), r#"{"7":["\""]}"#);
    }
}
