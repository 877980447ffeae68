//! `SetSchemaMetadata`: sets the name or version of the key or value schema.

use std::sync::Arc;

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Datum, Schema};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, SchemaCache};

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("schema.name", ConfigType::String, "The schema name to set.").optional(),
    ConfigKey::new("schema.version", ConfigType::Int, "The schema version to set.").optional(),
];

pub(super) const KIND: TransformKind =
    TransformKind::of_parts("SetSchemaMetadata", KEYS, |part, settings| {
        let name = Some(settings.text("schema.name")).filter(|name| !name.is_empty()).map(Arc::from);
        let version =
            settings.optional_integer("schema.version").and_then(|version| i32::try_from(version).ok());
        on_part(part, SetSchemaMetadata { name, version, schemas: SchemaCache::new() })
    });

struct SetSchemaMetadata {
    name: Option<Arc<str>>,
    version: Option<i32>,
    schemas: SchemaCache,
}

impl PartTransform for SetSchemaMetadata {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        let Some(schema) = &datum.schema else {
            if datum.value.is_null() {
                return Ok(datum);
            }
            let expected = "a value with a schema";
            let found = "a schemaless value".to_owned();
            return Err(DataError::Unfit { what: "SetSchemaMetadata", expected, found });
        };
        let changed = self.schemas.get(schema, |schema| {
            let name = self.name.clone().or_else(|| schema.name.clone());
            Ok(Schema { name, version: self.version.or(schema.version), ..schema.clone() })
        })?;
        Ok(Datum::new(changed, datum.value))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{SchemaKind, Value};

    use super::super::fixtures::build;
    use super::*;

    #[test]
    fn metadata_that_is_not_configured_is_kept() {
        let schema = Arc::new(Schema::new(SchemaKind::Int8).named("old").versioned(3));
        let mut set = build("SetSchemaMetadata$Value", &[("schema.name", "new")]);
        let changed = set(Datum::new(schema, Value::Int8(1))).unwrap().schema.unwrap();
        assert_eq!((changed.name.as_deref(), changed.version), (Some("new"), Some(3)));
        assert!(set(Datum::schemaless(Value::Int8(1))).is_err());
        assert_eq!(set(Datum::NULL).unwrap(), Datum::NULL);
    }
}
