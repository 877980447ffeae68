//! `MaskField`: replaces fields with the empty value of their type, or with a configured replacement. Null
//! passes through.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{ConfigKey, ConfigType, DECIMAL, DataError, Datum, Schema, Value};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields};

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("fields", ConfigType::List, "The fields to mask."),
    ConfigKey::new(
        "replacement",
        ConfigType::String,
        "The replacement, for string and numeric fields only; defaults to the empty value of each type.",
    )
    .optional(),
];

pub(super) const KIND: TransformKind = TransformKind::of_parts("MaskField", KEYS, |part, settings| {
    let replacement = Some(settings.text("replacement")).filter(|text| !text.is_empty()).map(str::to_owned);
    on_part(part, MaskField { fields: settings.list("fields").to_vec(), replacement })
});

struct MaskField {
    fields: Vec<String>,
    replacement: Option<String>,
}

impl MaskField {
    fn mask(&self, name: &str, schema: Option<&Arc<Schema>>, value: &mut Value) -> Result<(), DataError> {
        if !self.fields.iter().any(|field| field == name) {
            return Ok(());
        }
        *value = match &self.replacement {
            Some(replacement) => replaced(value, replacement)?,
            None => emptied(value, schema.is_some_and(|schema| schema.is_named(DECIMAL))),
        };
        Ok(())
    }
}

impl PartTransform for MaskField {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        if datum.value.is_null() {
            return Ok(datum);
        }
        match RecordFields::of(datum, "MaskField")? {
            RecordFields::Struct(schema, mut values) => {
                for (field, value) in schema.fields().iter().zip(&mut values) {
                    self.mask(&field.name, Some(&field.schema), value)?;
                }
                Ok(Datum::new(schema, Value::Struct(values)))
            }
            RecordFields::Map(mut entries) => {
                for (key, value) in &mut entries {
                    self.mask(key.as_text().unwrap_or_default(), None, value)?;
                }
                Ok(Datum::schemaless(Value::Map(entries)))
            }
        }
    }
}

fn emptied(value: &Value, is_decimal: bool) -> Value {
    match value {
        Value::Null | Value::Struct(_) => Value::Null,
        Value::Boolean(_) => Value::Boolean(false),
        Value::Int8(_) => Value::Int8(0),
        Value::Int16(_) => Value::Int16(0),
        Value::Int32(_) => Value::Int32(0),
        Value::Int64(_) => Value::Int64(0),
        Value::Float32(_) => Value::Float32(0.0),
        Value::Float64(_) => Value::Float64(0.0),
        Value::String(_) => Value::from(""),
        Value::Bytes(_) => Value::Bytes(if is_decimal { Bytes::from_static(&[0]) } else { Bytes::new() }),
        Value::Array(_) => Value::Array(Vec::new()),
        Value::Map(_) => Value::Map(Vec::new()),
    }
}

fn replaced(value: &Value, replacement: &str) -> Result<Value, DataError> {
    let replaced = match value {
        Value::Null => Some(Value::Null),
        Value::String(_) => Some(Value::from(replacement)),
        Value::Int8(_) => replacement.parse().ok().map(Value::Int8),
        Value::Int16(_) => replacement.parse().ok().map(Value::Int16),
        Value::Int32(_) => replacement.parse().ok().map(Value::Int32),
        Value::Int64(_) => replacement.parse().ok().map(Value::Int64),
        Value::Float32(_) => replacement.parse().ok().map(Value::Float32),
        Value::Float64(_) => replacement.parse().ok().map(Value::Float64),
        _ => {
            let what = "MaskField with a replacement";
            let expected = "a string or a number";
            return Err(DataError::Unfit { what, expected, found: value.kind_name().to_owned() });
        }
    };
    let expected = || format!("a valid {}", value.kind_name());
    replaced.ok_or_else(|| DataError::Unreadable { value: replacement.to_owned(), expected: expected() })
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map, text};
    use super::*;

    #[test]
    fn masked_fields_keep_their_types() {
        let given =
            map(&[("a", text("secret")), ("b", Value::Int32(7)), ("c", Value::Null), ("d", text("d"))]);
        let emptied = build("MaskField$Value", &[("fields", "a,b,c")])(given.clone()).unwrap();
        assert_eq!(
            emptied,
            map(&[("a", text("")), ("b", Value::Int32(0)), ("c", Value::Null), ("d", text("d"))])
        );
        let mut replace = build("MaskField$Value", &[("fields", "a"), ("replacement", "***")]);
        assert_eq!(replace(given.clone()).unwrap().field("a"), Some(&text("***")));
        let mut replace = build("MaskField$Value", &[("fields", "b"), ("replacement", "***")]);
        assert_eq!(replace(given).unwrap_err().to_string(), "*** is not a valid int32");
    }
}
