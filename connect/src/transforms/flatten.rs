//! `Flatten`: moves the fields of nested structs and maps to the top level, joining their names with a
//! delimiter.

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Datum, Field, Schema, SchemaKind, Value};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields, SchemaCache};

const KEYS: &[ConfigKey] =
    &[ConfigKey::new("delimiter", ConfigType::String, "The delimiter between the names of nested fields.")
        .or(".")];

pub(super) const KIND: TransformKind = TransformKind::of_parts("Flatten", KEYS, |part, settings| {
    on_part(part, Flatten { delimiter: settings.text("delimiter").to_owned(), schemas: SchemaCache::new() })
});

struct Flatten {
    delimiter: String,
    schemas: SchemaCache,
}

impl PartTransform for Flatten {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        if datum.value.is_null() {
            return Ok(datum);
        }
        match RecordFields::of(datum, "Flatten")? {
            RecordFields::Struct(schema, values) => {
                let delimiter = &self.delimiter;
                let flat = self.schemas.get(&schema, |schema| {
                    let mut fields = Vec::new();
                    flat_fields(schema, "", delimiter, schema.is_optional, &mut fields)?;
                    Ok(Schema { kind: SchemaKind::Struct(fields), default: None, ..schema.clone() })
                })?;
                let mut flat_values = Vec::with_capacity(flat.fields().len());
                flatten_values(&schema, values, &mut flat_values);
                Ok(Datum::new(flat, Value::Struct(flat_values)))
            }
            RecordFields::Map(entries) => {
                let mut flat = Vec::new();
                flatten_entries(entries, "", &self.delimiter, &mut flat);
                Ok(Datum::schemaless(Value::Map(flat)))
            }
        }
    }
}

fn joined(prefix: &str, delimiter: &str, name: &str) -> String {
    if prefix.is_empty() { name.to_owned() } else { format!("{prefix}{delimiter}{name}") }
}

/// Collects the flattened fields. A field is optional if any of its parents is.
fn flat_fields(
    schema: &Schema,
    prefix: &str,
    delimiter: &str,
    is_optional: bool,
    flat: &mut Vec<Field>,
) -> Result<(), DataError> {
    for Field { name, schema } in schema.fields() {
        let name = joined(prefix, delimiter, name);
        let is_optional = is_optional || schema.is_optional;
        match schema.kind {
            SchemaKind::Struct(_) => flat_fields(schema, &name, delimiter, is_optional, flat)?,
            SchemaKind::Map(..) => {
                let expected = "a schema without map fields";
                let found = format!("the map {name}");
                return Err(DataError::Unfit { what: "Flatten", expected, found });
            }
            _ => flat.push(Field::new(&name, Schema { is_optional, ..(**schema).clone() })),
        }
    }
    Ok(())
}

/// Collects the flattened values. A null nested struct yields one null for each of its fields.
fn flatten_values(schema: &Schema, values: Vec<Value>, flat: &mut Vec<Value>) {
    let mut values = values.into_iter();
    for field in schema.fields() {
        let value = values.next().unwrap_or(Value::Null);
        match (&field.schema.kind, value) {
            (SchemaKind::Struct(_), Value::Struct(values)) => flatten_values(&field.schema, values, flat),
            (SchemaKind::Struct(_), _) => flatten_values(&field.schema, Vec::new(), flat),
            (_, value) => flat.push(value),
        }
    }
}

fn flatten_entries(
    entries: Vec<(Value, Value)>,
    prefix: &str,
    delimiter: &str,
    flat: &mut Vec<(Value, Value)>,
) {
    for (key, value) in entries {
        let name = joined(prefix, delimiter, &Datum::schemaless(key).to_string());
        match value {
            Value::Map(entries) => flatten_entries(entries, &name, delimiter, flat),
            value => flat.push((Value::from(name), value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::fixtures::{build, map, text};
    use super::*;

    #[test]
    fn nested_fields_move_to_the_top_level() {
        let inner =
            Schema::of_fields([("x", Schema::new(SchemaKind::Int32)), ("y", Schema::new(SchemaKind::Int32))]);
        let schema = Schema::of_fields([("at", inner.optional()), ("name", Schema::new(SchemaKind::String))]);
        let schema = Arc::new(schema);
        let mut flatten = build("Flatten$Value", &[("delimiter", "_")]);
        let at = Value::Struct(vec![Value::Int32(1), Value::Int32(2)]);
        let flat = flatten(Datum::new(Arc::clone(&schema), Value::Struct(vec![at, text("a")]))).unwrap();
        assert_eq!(flat.to_string(), "Struct{at_x=1,at_y=2,name=a}");
        let flat = flatten(Datum::new(schema, Value::Struct(vec![Value::Null, text("a")]))).unwrap();
        assert_eq!(flat.value.check(flat.schema.as_ref().unwrap()), Ok(()));
        assert_eq!(flat.to_string(), "Struct{name=a}");
    }

    #[test]
    fn schemaless_arrays_are_not_flattened() {
        let list = Value::Array(vec![Value::Int8(1)]);
        let nested = map(&[("list", list.clone()), ("none", Value::Null)]).value;
        let flat = build("Flatten$Value", &[])(map(&[("a", nested)])).unwrap();
        assert_eq!(flat, map(&[("a.list", list), ("a.none", Value::Null)]));
    }
}
