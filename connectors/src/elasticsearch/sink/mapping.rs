//! Derives an index mapping from a Connect schema.

use serde_json::{Map, Value as Json, json};
use tidemill_connect_api::{DATE, DECIMAL, LogicalType, Schema, SchemaKind, TIME, TIMESTAMP};

use super::json::debezium_type;
use crate::change_event::is_captured_row;

/// Returns the mapping for documents with this schema, or `None` if it is not a struct.
///
/// Fields that the schema does not determine are left to dynamic mapping.
pub(super) fn of_documents(schema: &Schema, has_compact_maps: bool) -> Option<Json> {
    let is_struct = matches!(schema.kind, SchemaKind::Struct(_));
    let mut mapping = is_struct.then(|| of_value(schema, has_compact_maps)).flatten()?;
    if is_captured_row(schema)
        && let Some(fields) = mapping["properties"].as_object_mut()
    {
        fields.values_mut().for_each(widen);
    }
    Some(mapping)
}

/// Gives a numeric field the widest type, because a captured column can change its type but a mapping cannot.
/// A value that still does not fit stays in `_source`.
fn widen(field: &mut Json) {
    let widest = match field["type"].as_str() {
        Some("byte" | "short" | "integer" | "long") => "long",
        Some("float" | "double") => "double",
        _ => return,
    };
    *field = json!({ "type": widest, "ignore_malformed": true });
}

fn of_value(schema: &Schema, has_compact_maps: bool) -> Option<Json> {
    if let Some(mapping) = debezium_type(schema).and_then(of_logical) {
        return Some(mapping);
    }
    let of_value = |schema: &Schema| of_value(schema, has_compact_maps);
    let kind = match (&schema.kind, schema.name.as_deref()) {
        (_, Some(DATE | TIME | TIMESTAMP)) => "date",
        (_, Some(DECIMAL)) => "double",
        (SchemaKind::Boolean, _) => "boolean",
        (SchemaKind::Int8, _) => "byte",
        (SchemaKind::Int16, _) => "short",
        (SchemaKind::Int32, _) => "integer",
        (SchemaKind::Int64, _) => "long",
        (SchemaKind::Float32, _) => "float",
        (SchemaKind::Float64, _) => "double",
        (SchemaKind::Bytes, _) => "binary",
        (SchemaKind::String, _) => {
            let keyword = json!({ "type": "keyword", "ignore_above": 256 });
            return Some(json!({ "type": "text", "fields": { "keyword": keyword } }));
        }
        // Any field can hold multiple values, so there is no array type.
        (SchemaKind::Array(element), _) => return of_value(element),
        (SchemaKind::Map(key, _), _) if has_compact_maps && key.kind == SchemaKind::String => return None,
        (SchemaKind::Map(key, value), _) => {
            let properties = [("key", key), ("value", value)].into_iter();
            let properties =
                properties.filter_map(|(name, schema)| Some((name.to_owned(), of_value(schema)?)));
            return Some(json!({ "properties": properties.collect::<Map<_, _>>() }));
        }
        (SchemaKind::Struct(fields), _) => {
            let properties = fields.iter();
            let properties =
                properties.filter_map(|field| Some((field.name.to_string(), of_value(&field.schema)?)));
            return Some(json!({ "properties": properties.collect::<Map<_, _>>() }));
        }
    };
    // NaN and the infinities stay in `_source` and are not indexed.
    let is_real = matches!(schema.kind, SchemaKind::Float32 | SchemaKind::Float64);
    Some(if is_real { json!({ "type": kind, "ignore_malformed": true }) } else { json!({ "type": kind }) })
}

fn of_logical(logical: LogicalType) -> Option<Json> {
    use LogicalType::{Date, IsoDate, IsoTimestamp, Time, Timestamp, VariableDecimal, ZonedTimestamp};
    Some(match logical {
        Date | IsoDate | Timestamp(_) | IsoTimestamp | ZonedTimestamp => {
            json!({ "type": "date", "ignore_malformed": true })
        }
        Time(_) => json!({ "type": "keyword" }),
        VariableDecimal => json!({ "type": "double" }),
        // Rows of a JSON column need not agree on their types, so the value is stored but not indexed.
        LogicalType::Json => json!({ "type": "object", "enabled": false }),
        _ => return None,
    })
}

/// Returns whether a field that is mapped as `existing` takes the values for which `wanted` is the mapping.
pub(super) fn accepts(existing: &Json, wanted: &Json) -> bool {
    let is_object = |mapping: &Json| mapping["type"] == "object" || mapping["properties"].is_object();
    match existing["type"].as_str() {
        _ if wanted.is_null() || existing["enabled"] == false => true,
        _ if is_object(existing) || is_object(wanted) => {
            is_object(existing) && wanted["properties"].is_object()
        }
        Some("text" | "keyword") => true,
        _ => {
            existing["type"] == wanted["type"]
                || (existing["ignore_malformed"] == true && wanted["type"] != "boolean")
        }
    }
}

/// Returns whether a field is mapped for the unconverted form of its logical type, as in an index created by
/// release 0.1.
pub(super) fn is_raw(schema: &Schema, mapping: &Json) -> bool {
    let schema = if let SchemaKind::Array(element) = &schema.kind { element } else { schema };
    match (debezium_type(schema), mapping["type"].as_str()) {
        (Some(LogicalType::VariableDecimal), None) => mapping["properties"].is_object(),
        (Some(_), Some(kind)) if schema.kind == SchemaKind::String => ["text", "keyword"].contains(&kind),
        (Some(_), Some(kind)) => ["integer", "long"].contains(&kind),
        (None, None) => {
            schema.fields().iter().any(|field| is_raw(&field.schema, &mapping["properties"][&*field.name]))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn every_type_has_its_mapping() {
        let text = || Arc::new(Schema::new(SchemaKind::String));
        let number = || Schema::new(SchemaKind::Int32);
        let schema = Schema::of_fields([
            ("id", Schema::new(SchemaKind::Int64)),
            ("price", Schema::new(SchemaKind::Bytes).named(DECIMAL).parameter("scale", 2)),
            ("day", number().named(DATE)),
            ("tags", Schema::new(SchemaKind::Array(text()))),
            ("counts", Schema::new(SchemaKind::Map(text(), Arc::new(number())))),
            ("address", Schema::of_fields([("zip", number())]).optional()),
        ]);
        let words =
            json!({ "type": "text", "fields": { "keyword": { "type": "keyword", "ignore_above": 256 } } });
        let mut properties = json!({
            "id": { "type": "long" },
            "price": { "type": "double" },
            "day": { "type": "date" },
            "tags": words,
            "address": { "properties": { "zip": { "type": "integer" } } },
        });
        assert_eq!(of_documents(&schema, true), Some(json!({ "properties": properties })));
        properties["counts"] = json!({ "properties": { "key": words, "value": { "type": "integer" } } });
        assert_eq!(of_documents(&schema, false), Some(json!({ "properties": properties })));
        assert_eq!(of_documents(&number(), true), None);
    }
}
