//! Converts header values to and from strings, like Kafka Connect's `SimpleHeaderConverter` and `Values`
//! classes.
//!
//! Parsing recognises numbers, booleans, null and quoted strings. Anything else, including arrays and maps,
//! stays a string. Arrays, maps and structs are written as JSON, except that nested dates, times and decimals
//! are unquoted.

use std::sync::Arc;

use tidemill_connect_api::{Datum, Field, Schema, SchemaKind, Value};

use crate::date_format;

/// Formats a header value.
pub(crate) fn write(datum: &Datum) -> String {
    match &datum.value {
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => part(datum.schema.as_deref(), &datum.value),
        _ => date_format::text(datum),
    }
}

/// Formats a value nested in an array, map or struct.
fn part(schema: Option<&Schema>, value: &Value) -> String {
    let kind = schema.map(|schema| &schema.kind);
    match value {
        Value::Array(elements) => {
            let schema = match kind {
                Some(SchemaKind::Array(element)) => Some(&**element),
                _ => None,
            };
            let elements: Vec<String> = elements.iter().map(|element| part(schema, element)).collect();
            format!("[{}]", elements.join(","))
        }
        Value::Map(entries) => {
            let (key_schema, schema) = match kind {
                Some(SchemaKind::Map(key, value)) => (Some(&**key), Some(&**value)),
                _ => (None, None),
            };
            let entry =
                |(key, value): &(Value, Value)| format!("{}:{}", part(key_schema, key), part(schema, value));
            format!("{{{}}}", entries.iter().map(entry).collect::<Vec<String>>().join(","))
        }
        Value::Struct(values) => {
            let fields = schema.map_or(&[][..], Schema::fields);
            let field = |(field, value): (&Field, &Value)| {
                format!("{}:{}", in_quotes(&field.name), part(Some(&field.schema), value))
            };
            format!("{{{}}}", fields.iter().zip(values).map(field).collect::<Vec<String>>().join(","))
        }
        Value::String(text) => in_quotes(text),
        value => {
            let logical = schema.and_then(|schema| date_format::logical_text(schema, value));
            let plain = || Datum::schemaless(value.clone()).to_string();
            logical.unwrap_or_else(|| {
                if matches!(value, Value::Bytes(_)) { in_quotes(&plain()) } else { plain() }
            })
        }
    }
}

fn in_quotes(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Parses a header value or a literal, inferring its type.
pub(crate) fn parse(text: &str) -> Datum {
    let trimmed = text.trim();
    let (kind, value) = match trimmed {
        "null" => return Datum::NULL,
        "true" | "false" => (SchemaKind::Boolean, Value::Boolean(trimmed == "true")),
        _ => number(trimmed)
            .or_else(|| quoted(trimmed))
            .unwrap_or_else(|| (SchemaKind::String, Value::from(text))),
    };
    Datum::new(Arc::new(Schema::new(kind)), value)
}

/// Parses a number into the smallest type that holds it.
fn number(text: &str) -> Option<(SchemaKind, Value)> {
    if !text.starts_with(|character: char| character.is_ascii_digit() || "+-.".contains(character)) {
        return None;
    }
    if let Ok(value) = text.parse() {
        return Some((SchemaKind::Int8, Value::Int8(value)));
    }
    if let Ok(value) = text.parse() {
        return Some((SchemaKind::Int16, Value::Int16(value)));
    }
    if let Ok(value) = text.parse() {
        return Some((SchemaKind::Int32, Value::Int32(value)));
    }
    if let Ok(value) = text.parse() {
        return Some((SchemaKind::Int64, Value::Int64(value)));
    }
    let value: f32 = text.parse().ok()?;
    if value.is_finite() {
        return Some((SchemaKind::Float32, Value::Float32(value)));
    }
    let value: f64 = text.parse().ok().filter(|value: &f64| value.is_finite())?;
    Some((SchemaKind::Float64, Value::Float64(value)))
}

fn quoted(text: &str) -> Option<(SchemaKind, Value)> {
    let inner = text.strip_prefix('"')?.strip_suffix('"')?;
    Some((SchemaKind::String, Value::from(inner.replace("\\\"", "\"").replace("\\\\", "\\"))))
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::DATE;

    use super::*;

    #[test]
    fn nested_values_are_written_as_json() {
        let text = |text: &str| Value::from(text);
        let numbers = SchemaKind::Array(Arc::new(Schema::new(SchemaKind::Int32)));
        let schema = Schema::of_fields([
            ("a b", Schema::new(SchemaKind::Int32)),
            ("name", Schema::new(SchemaKind::String)),
            ("gone", Schema::new(SchemaKind::String).optional()),
            ("day", Schema::new(SchemaKind::Int32).named(DATE)),
            ("numbers", Schema::new(numbers)),
        ]);
        let list = Value::Array(vec![Value::Int32(1), Value::Int32(2)]);
        let row = vec![Value::Int32(1), text("x\"\\"), Value::Null, Value::Int32(17_109), list];
        assert_eq!(
            write(&Datum::new(Arc::new(schema), Value::Struct(row))),
            r#"{"a b":1,"name":"x\"\\","gone":null,"day":2016-11-04,"numbers":[1,2]}"#
        );
        let map = Value::Map(vec![(text("a"), Value::Boolean(true)), (text("b"), text("c"))]);
        assert_eq!(write(&Datum::schemaless(map)), r#"{"a":true,"b":"c"}"#);
        assert_eq!(write(&Datum::schemaless(text("x\"y"))), "x\"y");
    }

    #[test]
    fn parsing_infers_the_type() {
        let text = |text: &str| Value::from(text);
        let cases = [
            ("7", Value::Int8(7)),
            ("-300", Value::Int16(-300)),
            ("70000", Value::Int32(70_000)),
            ("5000000000", Value::Int64(5_000_000_000)),
            ("1.5", Value::Float32(1.5)),
            ("1e300", Value::Float64(1e300)),
            (" true", Value::Boolean(true)),
            ("\"7\"", text("7")),
            ("null", Value::Null),
            ("seven", text("seven")),
            ("2024-01-02", text("2024-01-02")),
            ("", text("")),
            ("-", text("-")),
        ];
        for (given, value) in cases {
            assert_eq!(parse(given).value, value, "{given}");
        }
    }
}
