//! Writes Connect schemas as JSON, with the member order of Kafka's `JsonConverter`.

use tidemill_connect_api::json::{JsonWriter, Payload, SerializationPlan, write_text};
use tidemill_connect_api::{DataError, Schema, SchemaKind};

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
        let mut plan = SerializationPlan::new(schema, payload);
        JsonWriter::of_converter(payload).write_planned(json, default, schema, &mut plan);
    }
    Ok(())
}
