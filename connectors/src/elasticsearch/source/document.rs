//! Converts JSON documents to Connect structs, inferring the schema from each document.

use std::sync::Arc;

use serde_json::{Map, Value as Json};
use tidemill_connect_api::{Datum, Field, Schema, SchemaKind, Value};

/// Maximum number of cached schemas, which records share.
const MAX_SHARED: usize = 64;

/// Converts documents to structs.
#[derive(Default)]
pub(super) struct DocumentConverter {
    schemas: Vec<Arc<Schema>>,
}

impl DocumentConverter {
    /// Returns a document with its inferred schema, which is named after the index.
    pub(super) fn datum(&mut self, index: &str, document: &Map<String, Json>) -> Datum {
        let schema = Schema { is_optional: false, ..of_objects(index, &[document]) };
        let value = of_object(document, &schema);
        let known = self.schemas.iter().find(|known| ***known == schema).cloned();
        let schema = known.unwrap_or_else(|| {
            let schema = Arc::new(schema);
            if self.schemas.len() == MAX_SHARED {
                self.schemas.remove(0);
            }
            self.schemas.push(Arc::clone(&schema));
            schema
        });
        Datum::new(schema, value)
    }
}

/// Infers one schema for several objects at the same path, with the union of their fields.
fn of_objects(name: &str, objects: &[&Map<String, Json>]) -> Schema {
    let mut fields: Vec<Field> = Vec::new();
    for key in objects.iter().flat_map(|object| object.keys()) {
        if fields.iter().all(|field| *field.name != **key) {
            let values: Vec<&Json> = objects.iter().filter_map(|object| object.get(key)).collect();
            let schema = of_values(&format!("{name}.{key}"), &values);
            fields.extend(schema.map(|schema| Field::new(key, schema)));
        }
    }
    Schema::new(SchemaKind::Struct(fields)).named(name).optional()
}

/// Infers a schema that fits all values. Returns `None` if there are only nulls and empty arrays.
fn of_values(name: &str, values: &[&Json]) -> Option<Schema> {
    let values: Vec<&Json> = values.iter().copied().filter(|value| !value.is_null()).collect();
    let all = |is: fn(&Json) -> bool| values.iter().all(|value| is(value));
    if values.is_empty() {
        return None;
    }
    let kind = if all(Json::is_boolean) {
        SchemaKind::Boolean
    } else if all(Json::is_i64) {
        SchemaKind::Int64
    } else if all(Json::is_number) {
        SchemaKind::Float64
    } else if all(Json::is_object) {
        let objects: Vec<_> = values.iter().filter_map(|value| value.as_object()).collect();
        return Some(of_objects(name, &objects));
    } else if all(Json::is_array) {
        let elements: Vec<&Json> = values.iter().filter_map(|value| value.as_array()).flatten().collect();
        SchemaKind::Array(Arc::new(of_values(name, &elements)?))
    } else {
        // Strings, or mixed types, which are serialized as JSON text.
        SchemaKind::String
    };
    Some(Schema::new(kind).optional())
}

fn of_object(object: &Map<String, Json>, schema: &Schema) -> Value {
    let field =
        |field: &Field| object.get(&*field.name).map_or(Value::Null, |value| of_value(value, &field.schema));
    Value::Struct(schema.fields().iter().map(field).collect())
}

fn of_value(json: &Json, schema: &Schema) -> Value {
    match (&schema.kind, json) {
        (_, Json::Null) => Value::Null,
        (SchemaKind::Boolean, _) => json.as_bool().map_or(Value::Null, Value::Boolean),
        (SchemaKind::Int64, _) => json.as_i64().map_or(Value::Null, Value::Int64),
        (SchemaKind::Float64, _) => json.as_f64().map_or(Value::Null, Value::Float64),
        (SchemaKind::Struct(_), Json::Object(object)) => of_object(object, schema),
        (SchemaKind::Array(element), Json::Array(elements)) => {
            Value::Array(elements.iter().map(|value| of_value(value, element)).collect())
        }
        (_, Json::String(text)) => Value::from(text.as_str()),
        _ => Value::from(json.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_document_conforms_to_its_inferred_schema() {
        let document = json!({
            "id": 7, "rate": 1.5, "nothing": null, "empty": [], "tags": ["a", null], "mixed": [1, "b"], "sizes": [1, 2.5],
            "items": [{ "n": 1 }, { "n": 2.5, "s": "x" }], "address": { "zip": 1 },
        });
        let document = document.as_object().unwrap();
        let mut documents = DocumentConverter::default();
        let datum = documents.datum("orders", document);
        let schema = datum.schema.as_ref().unwrap();
        assert_eq!(datum.value.check(schema), Ok(()));
        assert_eq!(
            datum.to_string(),
            "Struct{address=Struct{zip=1},id=7,items=[Struct{n=1.0}, Struct{n=2.5,s=x}],mixed=[1, b],rate=1.5,\
             sizes=[1.0, 2.5],tags=[a, null]}"
        );
        assert_eq!(schema.fields()[0].schema.name.as_deref(), Some("orders.address"));
        assert!(Arc::ptr_eq(schema, documents.datum("orders", document).schema.as_ref().unwrap()));
    }
}
