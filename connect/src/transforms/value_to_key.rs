//! `ValueToKey`: replaces the key with a new one built from fields of the value.

use tidemill_connect_api::{
    ConfigKey, ConfigType, DataError, Datum, Record, Schema, SchemaKind, Transform, Value,
};

use super::kind::TransformKind;
use super::part::SchemaCache;

const KEYS: &[ConfigKey] =
    &[ConfigKey::new("fields", ConfigType::List, "The value fields that form the key.")];

pub(super) const KIND: TransformKind = TransformKind::of_records("ValueToKey", KEYS, |_, settings| {
    Ok(Box::new(ValueToKey { fields: settings.list("fields").to_vec(), schemas: SchemaCache::new() }))
});

struct ValueToKey {
    fields: Vec<String>,
    schemas: SchemaCache,
}

impl Transform for ValueToKey {
    fn apply(&mut self, record: Record) -> Result<Option<Record>, DataError> {
        let value = &record.value;
        let fields =
            self.fields.iter().map(|field| (field, value.field(field).cloned().unwrap_or(Value::Null)));
        let key = match (&value.schema, &value.value) {
            (Some(schema), Value::Struct(_)) => {
                let names = &self.fields;
                let key_schema = self.schemas.get(schema, |schema| {
                    let field = |name: &String| {
                        let position = schema.position(name);
                        let position =
                            position.ok_or_else(|| DataError::MissingField { field: name.clone() })?;
                        Ok::<_, DataError>(schema.fields()[position].clone())
                    };
                    let fields = names.iter().map(field).collect::<Result<_, _>>()?;
                    Ok(Schema::new(SchemaKind::Struct(fields)))
                })?;
                Datum::new(key_schema, Value::Struct(fields.map(|(_, value)| value).collect()))
            }
            (None, Value::Map(_)) => {
                let entries = fields.map(|(name, value)| (Value::from(name.as_str()), value));
                Datum::schemaless(Value::Map(entries.collect()))
            }
            (_, value) => {
                let found = value.kind_name().to_owned();
                return Err(DataError::Unfit { what: "ValueToKey", expected: "a struct or a map", found });
            }
        };
        Ok(Some(Record { key, ..record }))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::fixtures::{map, record, text, try_build};
    use super::*;

    #[test]
    fn the_key_has_the_fields_that_are_named() {
        let mut transform = try_build("ValueToKey", &[("fields", "b,a")]).unwrap();
        let value = map(&[("a", text("1")), ("b", text("2")), ("c", text("3"))]);
        let key = transform.apply(record(value)).unwrap().unwrap().key;
        assert_eq!(key, map(&[("b", text("2")), ("a", text("1"))]));
        let schema = Arc::new(Schema::of_fields([("a", Schema::new(SchemaKind::Int8))]));
        let value = Datum::new(schema, Value::Struct(vec![Value::Int8(1)]));
        assert_eq!(transform.apply(record(value)).unwrap_err().to_string(), "field b does not exist");
    }
}
