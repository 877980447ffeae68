//! Reads and writes Connect schemas as JSON, with the member order of Kafka's `JsonConverter`.

use std::sync::Arc;

use serde_json::Value as Json;
use tidemill_connect_api::json::write_text;
use tidemill_connect_api::{DataError, Field, Schema, SchemaKind};

use super::form::{self, Form};
use super::payload::Payload;

/// The maximum nesting depth of a schema.
const MAX_DEPTH: usize = 100;

/// Writes a schema.
pub(super) fn write(json: &mut Vec<u8>, schema: &Schema, payload: &Payload) -> Result<(), DataError> {
    write_open(json, schema, payload)?;
    json.push(b'}');
    Ok(())
}

/// Writes a schema without its closing brace, so that a field name can follow.
fn write_open(json: &mut Vec<u8>, schema: &Schema, payload: &Payload) -> Result<(), DataError> {
    json.extend_from_slice(b"{\"type\":");
    write_text(json, schema.kind.name());
    match &schema.kind {
        SchemaKind::Array(element) => {
            json.extend_from_slice(b",\"items\":");
            write(json, element, payload)?;
        }
        SchemaKind::Map(key, value) => {
            json.extend_from_slice(b",\"keys\":");
            write(json, key, payload)?;
            json.extend_from_slice(b",\"values\":");
            write(json, value, payload)?;
        }
        SchemaKind::Struct(fields) => {
            json.extend_from_slice(b",\"fields\":[");
            for (index, field) in fields.iter().enumerate() {
                if index > 0 {
                    json.push(b',');
                }
                write_open(json, &field.schema, payload)?;
                json.extend_from_slice(b",\"field\":");
                write_text(json, &field.name);
                json.push(b'}');
            }
            json.push(b']');
        }
        _ => {}
    }
    json.extend_from_slice(format!(",\"optional\":{}", schema.is_optional).as_bytes());
    if let Some(name) = &schema.name {
        json.extend_from_slice(b",\"name\":");
        write_text(json, name);
    }
    if let Some(version) = schema.version {
        json.extend_from_slice(format!(",\"version\":{version}").as_bytes());
    }
    if let Some(doc) = &schema.doc {
        json.extend_from_slice(b",\"doc\":");
        write_text(json, doc);
    }
    if !schema.parameters.is_empty() {
        json.extend_from_slice(b",\"parameters\":");
        json.extend_from_slice(serde_json::json!(schema.parameters).to_string().as_bytes());
    }
    if let Some(default) = &schema.default {
        default.check(schema)?;
        json.extend_from_slice(b",\"default\":");
        form::write(json, default, Some(&mut Form::new(schema, payload)));
    }
    Ok(())
}

/// Reads a schema.
pub(super) fn read(json: &Json, payload: &Payload) -> Result<Schema, DataError> {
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
