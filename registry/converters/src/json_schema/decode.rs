//! Converts JSON to Connect values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, Value, decimal_from_text, decimal_text};
use tidemill_schemas::limits::Budget;
use tidemill_schemas::{InvalidData, Json};

use super::{EMBEDDED, is_inapplicable, ranked_branches};
use crate::Options;
use crate::mapping::{JSON_UNION, decimal, integer};

/// Converts JSON to a value of a schema that was imported from a JSON schema. `budget` bounds the values that absent
/// properties add.
///
/// # Errors
/// [`InvalidData`] if the value does not match the schema, or exceeds the budget.
pub fn decode(
    json: &Json,
    schema: &Schema,
    options: &Options,
    budget: &mut Budget,
) -> Result<Value, InvalidData> {
    let value = JsonDecoder { options, budget }.value(json, schema);
    budget.check().and(value)
}

/// Parses an integer. JSON Schema also counts 1.0 and 1e3 as integers.
pub(super) fn whole_number(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| decimal_text(&decimal_from_text(text, 0)?, 0).parse().ok())
}

struct JsonDecoder<'a> {
    options: &'a Options,
    budget: &'a mut Budget,
}

impl JsonDecoder<'_> {
    fn value(&mut self, json: &Json, schema: &Schema) -> Result<Value, InvalidData> {
        let invalid = || {
            InvalidData::new(format!(
                "expected {}, found {}",
                schema.kind.name(),
                json.to_string().chars().take(60).collect::<String>()
            ))
        };
        self.budget.spend(1)?;
        self.budget.spend_text(json.as_str().unwrap_or_default())?;
        Ok(match (&schema.kind, json) {
            (_, Json::Null) if schema.is_optional => Value::Null,
            (_, Json::Null) => self.default(schema)?,
            _ if schema.parameters.contains_key(EMBEDDED) => {
                let text = json.to_string();
                self.budget.spend_text(&text)?;
                text.into()
            }
            (SchemaKind::Boolean, Json::Boolean(value)) => Value::Boolean(*value),
            (
                SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 | SchemaKind::Int64,
                Json::Number(text),
            ) => integer(whole_number(text).ok_or_else(invalid)?, &schema.kind)?,
            (SchemaKind::Float64, Json::Number(text))
                if self.options.decimals_as_text && text.len() > f64::DIGITS as usize =>
            {
                text.as_str().into()
            }
            (SchemaKind::Float32, _) => Value::Float32(json.as_float().ok_or_else(invalid)?),
            (SchemaKind::Float64, _) => Value::Float64(json.as_float().ok_or_else(invalid)?),
            (SchemaKind::String, Json::String(text)) => text.as_str().into(),
            (SchemaKind::Bytes, Json::Number(text)) if schema.is_named(DECIMAL) => {
                decimal(text, schema, self.options)?
            }
            (SchemaKind::Bytes, Json::String(text)) => {
                Value::Bytes(STANDARD.decode(text).map_err(|_| invalid())?.into())
            }
            (SchemaKind::Array(element), Json::Array(elements)) => {
                Value::Array(elements.iter().map(|json| self.value(json, element)).collect::<Result<_, _>>()?)
            }
            (SchemaKind::Map(_, element), Json::Object(members)) => {
                let entry =
                    |(key, json): &(String, Json)| Ok((key.as_str().into(), self.value(json, element)?));
                Value::Map(members.iter().map(entry).collect::<Result<_, InvalidData>>()?)
            }
            (SchemaKind::Map(key, value), Json::Array(entries))
                if entries.iter().all(|entry| matches!(entry, Json::Object(_))) =>
            {
                let mut part =
                    |entry: &Json, name, schema| self.value(entry.get(name).unwrap_or(&Json::Null), schema);
                let entry = |entry: &Json| Ok((part(entry, "key", key)?, part(entry, "value", value)?));
                Value::Map(entries.iter().map(entry).collect::<Result<_, InvalidData>>()?)
            }
            (SchemaKind::Struct(fields), _) if schema.is_named(JSON_UNION) => {
                self.budget.spend(fields.len())?;
                self.union(json, fields).ok_or_else(invalid)?
            }
            (SchemaKind::Struct(fields), Json::Object(_)) => Value::Struct(
                fields.iter().map(|field| self.property(json, field)).collect::<Result<_, _>>()?,
            ),
            _ => return Err(invalid()),
        })
    }

    fn property(&mut self, object: &Json, field: &Field) -> Result<Value, InvalidData> {
        let Some(json) = object.get(&field.name) else { return self.default(&field.schema) };
        self.value(json, &field.schema).or_else(|error| {
            // Like any undeclared property, it is ignored.
            if is_inapplicable(json, &field.schema, self.budget) {
                Ok(Value::Null)
            } else {
                Err(error.in_field(&field.name))
            }
        })
    }

    /// Sets the member that fits the value best.
    fn union(&mut self, json: &Json, members: &[Field]) -> Option<Value> {
        let (index, value) = ranked_branches(json, members, self.budget)
            .into_iter()
            .find_map(|index| Some((index, self.value(json, &members[index].schema).ok()?)))?;
        let mut values = vec![Value::Null; members.len()];
        values[index] = value;
        Some(Value::Struct(values))
    }

    fn default(&mut self, schema: &Schema) -> Result<Value, InvalidData> {
        let default = schema.default.as_ref().unwrap_or(&Value::Null);
        self.count_copy(default)?;
        Ok(default.clone())
    }

    /// Accounts for a copy of a value, which shares its strings and bytes.
    fn count_copy(&mut self, value: &Value) -> Result<(), InvalidData> {
        self.budget.spend(1)?;
        match value {
            Value::Array(values) | Value::Struct(values) => {
                values.iter().try_for_each(|value| self.count_copy(value))
            }
            Value::Map(entries) => entries.iter().try_for_each(|(key, value)| {
                self.count_copy(key)?;
                self.count_copy(value)
            }),
            _ => Ok(()),
        }
    }
}
