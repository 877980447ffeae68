//! `HoistField`: wraps the key or value in a struct with a single field, or in a map if it is schemaless.

use std::sync::Arc;

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Datum, Field, Schema, SchemaKind, Value};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, SchemaCache};

const KEYS: &[ConfigKey] = &[ConfigKey::new("field", ConfigType::String, "The name of the field.")];

pub(super) const KIND: TransformKind = TransformKind::of_parts("HoistField", KEYS, |part, settings| {
    on_part(part, HoistField { field: settings.text("field").into(), schemas: SchemaCache::new() })
});

struct HoistField {
    field: Arc<str>,
    schemas: SchemaCache,
}

impl PartTransform for HoistField {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        let Some(schema) = &datum.schema else {
            let entry = (Value::String(Arc::clone(&self.field)), datum.value);
            return Ok(Datum::schemaless(Value::Map(vec![entry])));
        };
        let outer = self.schemas.get(schema, |_| {
            let field = Field { name: Arc::clone(&self.field), schema: Arc::clone(schema) };
            Ok(Schema::new(SchemaKind::Struct(vec![field])))
        })?;
        Ok(Datum::new(outer, Value::Struct(vec![datum.value])))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map};
    use super::*;

    #[test]
    fn the_value_becomes_a_field() {
        let mut hoist = build("HoistField$Value", &[("field", "id")]);
        assert_eq!(hoist(Datum::schemaless(Value::Int8(1))).unwrap(), map(&[("id", Value::Int8(1))]));
        let number = Datum::new(Arc::new(Schema::new(SchemaKind::Int8)), Value::Int8(1));
        assert_eq!(hoist(number).unwrap().to_string(), "Struct{id=1}");
    }
}
