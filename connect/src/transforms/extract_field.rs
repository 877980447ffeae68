//! `ExtractField`: replaces the key or value with one of its fields. Null passes through.

use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Datum, Value};

use super::field_path::{FieldPath, SYNTAX};
use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields, or_default};

const FIELD: ConfigKey = ConfigKey::new("field", ConfigType::String, "The field to extract.");
const REPLACE_NULL: ConfigKey = ConfigKey::new(
    "replace.null.with.default",
    ConfigType::Boolean,
    "Whether a null field is replaced with the default value of its schema.",
)
.or("true");

pub(super) const KIND: TransformKind =
    TransformKind::of_parts("ExtractField", &[FIELD, SYNTAX, REPLACE_NULL], |part, settings| {
        let path = FieldPath::read(settings, FIELD.name)?;
        let field = settings.text(FIELD.name).to_owned();
        let replaces_null = settings.is_set(REPLACE_NULL.name);
        on_part(part, ExtractField { path, field, replaces_null })
    });

struct ExtractField {
    path: FieldPath,
    field: String,
    replaces_null: bool,
}

impl PartTransform for ExtractField {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        let Some(schema) = datum.schema.clone() else {
            if datum.value.is_null() {
                return Ok(datum);
            }
            let Datum { value, .. } = entries(datum)?;
            return Ok(Datum::schemaless(self.path.value(None, value)));
        };
        let missing = || DataError::MissingField { field: self.field.clone() };
        let field = self.path.schema(&schema).ok_or_else(missing)?;
        if datum.value.is_null() {
            return Ok(Datum::new(field.clone(), Value::Null));
        }
        let value = self.path.value(Some(&schema), entries(datum)?.value);
        let value = if self.replaces_null { or_default(value, field) } else { value };
        Ok(Datum::new(field.clone(), value))
    }
}

/// Checks that the datum is a struct or a schemaless map.
fn entries(datum: Datum) -> Result<Datum, DataError> {
    Ok(match RecordFields::of(datum, "ExtractField")? {
        RecordFields::Struct(schema, values) => Datum::new(schema, Value::Struct(values)),
        RecordFields::Map(entries) => Datum::schemaless(Value::Map(entries)),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tidemill_connect_api::{Schema, SchemaKind};

    use super::super::fixtures::{build, map, text};
    use super::*;

    #[test]
    fn the_field_replaces_the_value() {
        let mut extract = build("ExtractField$Value", &[("field", "a.b"), ("field.syntax.version", "V2")]);
        let inner = map(&[("b", Value::Int32(7))]).value;
        assert_eq!(extract(map(&[("a", inner)])).unwrap().value, Value::Int32(7));
        assert_eq!(extract(map(&[])).unwrap().value, Value::Null);
        assert_eq!(extract(Datum::NULL).unwrap(), Datum::NULL);
    }

    #[test]
    fn with_a_schema_the_field_must_exist_and_null_becomes_its_default() {
        let name = Schema { default: Some(text("?")), ..Schema::new(SchemaKind::String).optional() };
        let schema = Arc::new(Schema::of_fields([("name", name)]));
        let value = || Datum::new(Arc::clone(&schema), Value::Struct(vec![Value::Null]));
        let extracted = build("ExtractField$Value", &[("field", "name")])(value()).unwrap();
        assert_eq!(extracted.value, text("?"));
        let error = build("ExtractField$Value", &[("field", "id")])(value()).unwrap_err();
        assert_eq!(error.to_string(), "field id does not exist");
    }
}
