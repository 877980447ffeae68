//! Infers a schema for JSON and converts it to a Connect value, as Debezium does for outbox payloads.
//!
//! Numbers become int32, int64 or double, and all schemas are optional. Structs are named after their path,
//! and their fields are sorted by name. Nulls and empty arrays have no type and are omitted, unless nulls are
//! configured to become optional bytes.

use std::sync::Arc;

use serde_json::{Map, Value as Json};
use tidemill_connect_api::{Datum, Field, Schema, SchemaKind, Value};

/// The reason why no schema can be inferred for a payload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum JsonError {
    #[error("the payload is neither a JSON object nor an array")]
    NoContainer,
    #[error("an array mixes elements of types {one} and {other}")]
    Mixed { one: &'static str, other: &'static str },
    #[error("cannot infer the element type of an array")]
    Untyped,
    #[error("{reason}")]
    Syntax { reason: String },
}

/// Parses JSON into a value whose schema is named `name`.
pub(super) fn read(text: &str, name: &str, keeps_null: bool) -> Result<Datum, JsonError> {
    let json: Json =
        serde_json::from_str(text).map_err(|error| JsonError::Syntax { reason: error.to_string() })?;
    if !json.is_object() && !json.is_array() {
        return Err(JsonError::NoContainer);
    }
    let schema = schema(&json, Some(name), keeps_null)?.ok_or(JsonError::Untyped)?;
    let value = value(&json, &schema);
    Ok(Datum::new(Arc::new(schema), value))
}

fn schema(json: &Json, name: Option<&str>, keeps_null: bool) -> Result<Option<Schema>, JsonError> {
    let kind = match json {
        Json::Null if keeps_null => SchemaKind::Bytes,
        Json::Null => return Ok(None),
        Json::Bool(_) => SchemaKind::Boolean,
        Json::String(_) => SchemaKind::String,
        Json::Number(number) => match number.as_i64() {
            Some(number) if i32::try_from(number).is_ok() => SchemaKind::Int32,
            Some(_) => SchemaKind::Int64,
            None => SchemaKind::Float64,
        },
        Json::Array(elements) if elements.is_empty() => return Ok(None),
        Json::Array(elements) => {
            let mut merged = None;
            for element in elements {
                let name = name.filter(|_| element.is_object());
                merged = merge(merged, schema(element, name, keeps_null)?)?;
            }
            SchemaKind::Array(Arc::new(merged.ok_or(JsonError::Untyped)?))
        }
        Json::Object(entries) => SchemaKind::Struct(fields(entries, name, keeps_null)?),
    };
    let is_struct = matches!(kind, SchemaKind::Struct(_));
    let schema = Schema::new(kind).optional();
    Ok(Some(match name {
        Some(name) if is_struct => schema.named(name),
        _ => schema,
    }))
}

fn fields(
    entries: &Map<String, Json>,
    name: Option<&str>,
    keeps_null: bool,
) -> Result<Vec<Field>, JsonError> {
    let mut fields = Vec::with_capacity(entries.len());
    for (key, entry) in entries {
        let path = name.map_or_else(|| key.clone(), |name| format!("{name}.{key}"));
        fields.extend(schema(entry, Some(&path), keeps_null)?.map(|schema| Field::new(key, schema)));
    }
    Ok(fields)
}

/// Merges the schemas of two array elements. Bytes represent null, which is compatible with any type.
fn merge(one: Option<Schema>, other: Option<Schema>) -> Result<Option<Schema>, JsonError> {
    let (Some(one), Some(other)) = (one.clone(), other.clone()) else { return Ok(one.or(other)) };
    let kind = match (&one.kind, &other.kind) {
        (one_kind, other_kind) if one_kind == other_kind => return Ok(Some(one)),
        (SchemaKind::Bytes, _) => return Ok(Some(other)),
        (_, SchemaKind::Bytes) => return Ok(Some(one)),
        (SchemaKind::Array(one), SchemaKind::Array(other)) => {
            let merged = merge(Some((**one).clone()), Some((**other).clone()))?;
            SchemaKind::Array(Arc::new(merged.ok_or(JsonError::Untyped)?))
        }
        (SchemaKind::Struct(fields), SchemaKind::Struct(others)) => {
            let mut fields = fields.clone();
            for other in others {
                match fields.iter_mut().find(|field| field.name == other.name) {
                    None => fields.push(other.clone()),
                    Some(field) => {
                        let merged = merge(Some((*field.schema).clone()), Some((*other.schema).clone()))?;
                        field.schema = Arc::new(merged.ok_or(JsonError::Untyped)?);
                    }
                }
            }
            SchemaKind::Struct(fields)
        }
        (one, other) => return Err(JsonError::Mixed { one: one.name(), other: other.name() }),
    };
    Ok(Some(Schema { kind, ..one }))
}

fn value(json: &Json, schema: &Schema) -> Value {
    match (json, &schema.kind) {
        (Json::Bool(value), SchemaKind::Boolean) => Value::Boolean(*value),
        (Json::String(text), SchemaKind::String) => Value::from(text.as_str()),
        (Json::Number(number), SchemaKind::Int32) => {
            let number = number.as_i64().and_then(|number| i32::try_from(number).ok());
            number.map_or(Value::Null, Value::Int32)
        }
        (Json::Number(number), SchemaKind::Int64) => number.as_i64().map_or(Value::Null, Value::Int64),
        (Json::Number(number), SchemaKind::Float64) => number.as_f64().map_or(Value::Null, Value::Float64),
        (Json::Array(elements), SchemaKind::Array(element)) => {
            Value::Array(elements.iter().map(|json| value(json, element)).collect())
        }
        (Json::Object(entries), SchemaKind::Struct(fields)) => {
            let field = |field: &Field| {
                entries.get(&*field.name).map_or(Value::Null, |json| value(json, &field.schema))
            };
            Value::Struct(fields.iter().map(field).collect())
        }
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_inferred_schema_covers_all_elements() {
        let text = r#"{"id":1,"big":5000000000,"gone":null,"none":[],"items":[{"a":1},{"a":2,"b":"x"}],"at":{"x":1.5}}"#;
        let read = read(text, "payload", false).unwrap();
        let expected = "Struct{at=Struct{x=1.5},big=5000000000,id=1,items=[Struct{a=1}, Struct{a=2,b=x}]}";
        assert_eq!(read.to_string(), expected);
        let schema = read.schema.as_ref().unwrap();
        read.value.check(schema).unwrap();
        assert_eq!(schema.fields()[0].schema.name.as_deref(), Some("payload.at"));
    }

    #[test]
    fn inference_errors_are_reported() {
        assert_eq!(read("7", "p", false), Err(JsonError::NoContainer));
        let mixed = read(r#"{"a":[1,"x"]}"#, "p", false).unwrap_err();
        assert_eq!(mixed.to_string(), "an array mixes elements of types int32 and string");
        assert!(matches!(read("{", "p", false), Err(JsonError::Syntax { .. })));
        assert_eq!(read(r#"{"a":null}"#, "p", true).unwrap().schema.unwrap().fields().len(), 1);
    }
}
