//! Encodes values as JSON, for JSON columns and for structs and maps without a matching Postgres type.

use tidemill_connect_api::json::{FloatNotation, JsonWriter, MapNotation};
use tidemill_connect_api::{LogicalType, Schema, Value};

use super::temporal_text::write_number;

/// Writes a value: dates and times as strings, decimals as exact numbers, bytes as base64.
pub(super) fn write_json(json: &mut Vec<u8>, value: &Value, schema: Option<&Schema>) {
    JsonWriter::of_sink(FloatNotation::RustDisplay, MapNotation::Object, write_temporal)
        .write(json, value, schema);
}

/// Writes a date, time or duration as a string in Postgres's input format.
fn write_temporal(json: &mut Vec<u8>, value: &Value, schema: &Schema) -> bool {
    let Some(number) = value.as_integer() else { return false };
    let Some(logical) = LogicalType::of(schema) else { return false };
    let start = json.len();
    json.push(b'"');
    if !write_number(json, logical, number) {
        json.truncate(start);
        return false;
    }
    json.push(b'"');
    true
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tidemill_connect_api::{DATE, DECIMAL, SchemaKind};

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

    #[test]
    fn a_zero_decimal_with_a_negative_scale_is_valid_json() {
        let hundreds = Schema::new(SchemaKind::Bytes).named(DECIMAL).parameter("scale", -2);
        assert_eq!(text(&Value::Bytes(Bytes::from_static(&[0])), Some(&hundreds)), "0");
        assert_eq!(text(&Value::Bytes(Bytes::from_static(&[3])), Some(&hundreds)), "300");
    }

    #[test]
    fn a_map_key_that_is_written_as_a_string_is_quoted_once() {
        for (key_schema, key, expected) in [
            (Schema::new(SchemaKind::Int32).named(DATE), Value::Int32(1), r#"{"1970-01-02":true}"#),
            (Schema::new(SchemaKind::Bytes), Value::Bytes(Bytes::from_static(&[0, 255])), r#"{"AP8=":true}"#),
            (Schema::new(SchemaKind::Float64), Value::Float64(f64::NAN), r#"{"NaN":true}"#),
        ] {
            let schema =
                Schema::new(SchemaKind::Map(key_schema.into(), Schema::new(SchemaKind::Boolean).into()));
            assert_eq!(text(&Value::Map(vec![(key, Value::Boolean(true))]), Some(&schema)), expected);
        }
    }
}
