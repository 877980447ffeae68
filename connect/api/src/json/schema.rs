//! Parses a Connect schema in the form of Kafka's `JsonConverter`.

use std::sync::Arc;

use serde_json::Value as Json;

use super::Payload;
use crate::{DataError, Field, Schema, SchemaKind};

/// The maximum nesting depth of a schema.
const MAX_DEPTH: usize = 100;

/// Reads a schema; `payload` reads its default values.
///
/// # Errors
/// [`DataError::Unreadable`] if it is invalid or nested too deeply.
pub fn read_schema(json: &Json, payload: &Payload) -> Result<Schema, DataError> {
    read_within(json, payload, MAX_DEPTH)
}

fn read_within(json: &Json, payload: &Payload, depth: usize) -> Result<Schema, DataError> {
    let unreadable = |expected: &str| DataError::Unreadable {
        value: format!("the schema {}", super::shortened(&json.to_string())),
        expected: expected.to_owned(),
    };
    let depth = depth.checked_sub(1).ok_or_else(|| unreadable("within the nesting limit of 100 levels"))?;
    let part = |name: &str| read_within(&json[name], payload, depth).map(Arc::new);
    let kind = match json["type"].as_str().unwrap_or_default() {
        "boolean" => SchemaKind::Boolean,
        "int8" => SchemaKind::Int8,
        "int16" => SchemaKind::Int16,
        "int32" => SchemaKind::Int32,
        "int64" => SchemaKind::Int64,
        "float" => SchemaKind::Float32,
        "double" => SchemaKind::Float64,
        "string" => SchemaKind::String,
        "bytes" => SchemaKind::Bytes,
        "array" => SchemaKind::Array(part("items")?),
        "map" => SchemaKind::Map(part("keys")?, part("values")?),
        "struct" => {
            let fields =
                json["fields"].as_array().ok_or_else(|| unreadable("a struct schema with \"fields\""))?;
            let field = |field: &Json| {
                let name =
                    field["field"].as_str().ok_or_else(|| unreadable("a struct schema with named fields"))?;
                Ok(Field::new(name, read_within(field, payload, depth)?))
            };
            SchemaKind::Struct(fields.iter().map(field).collect::<Result<_, DataError>>()?)
        }
        _ => return Err(unreadable("a schema with a valid Kafka Connect \"type\"")),
    };
    let parameters = json["parameters"].as_object().into_iter().flatten();
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut schema = Schema {
        kind,
        is_optional: json["optional"].as_bool().unwrap_or(false),
        name: json["name"].as_str().map(Arc::from),
        version: json["version"].as_i64().and_then(|version| i32::try_from(version).ok()),
        doc: json["doc"].as_str().map(Arc::from),
        parameters: parameters.map(|(name, value)| (name.clone(), text(value))).collect(),
        default: None,
    };
    if !json["default"].is_null() {
        schema.default = Some(payload.read(&json["default"], &schema)?);
    }
    Ok(schema)
}
