//! Decides which nulls a record with a registered schema omits, and finds those that readers replace with a default.

use tidemill_connect_api::{Schema, SchemaKind, Value};
use tidemill_schemas::json_schema::{DefaultSearch, JsonSchema, ValuePath};
use tidemill_schemas::limits::Budget;
use tidemill_schemas::{InvalidData, Json};

use super::merging::has_json_type;
use super::{JSON_DEFAULT, encode};
use crate::Options;
use crate::mapping::{JSON_UNION, union_member};

/// Omitting a null can change which conditions hold, so the validator is asked up to this many times.
const MAX_ROUNDS: usize = 4;

/// Converts a value to JSON that `target` accepts.
///
/// Only the validator knows whether a condition applies, and so whether its properties may be null. The conditional nulls
/// that it rejects are omitted. If that is not enough, all of them are.
pub(crate) fn encode_valid(
    value: &Value,
    schema: &Schema,
    options: &Options,
    target: &JsonSchema,
) -> Result<Json, InvalidData> {
    let mut json = encode(value, schema, options)?;
    if target.validate(&json.to_serde()).is_ok() {
        return Ok(json);
    }
    let fewest_nulls = encode(value, schema, &Options { omits_conditional_nulls: true, ..*options })?;
    let fewest_nulls_tree = fewest_nulls.to_serde();
    let may_omit = |pointer: &str| fewest_nulls_tree.pointer(pointer).is_none();
    for _ in 0..MAX_ROUNDS {
        match target.properties_to_omit(&json.to_serde(), &may_omit) {
            Some(pointers) if pointers.is_empty() => return Ok(json),
            Some(pointers) => pointers.iter().for_each(|pointer| json.remove(pointer)),
            None => break,
        }
    }
    target.validate(&fewest_nulls_tree)?;
    Ok(fewest_nulls)
}

/// Returns the path of a null field of `value` that `payload` omits, and for which readers get a default.
#[must_use]
pub fn path_of_replaced_null<'a>(
    value: &'a Value,
    schema: &'a Schema,
    payload: &[u8],
    target: &JsonSchema,
) -> Option<Vec<&'a str>> {
    if !target.has_defaults() {
        return None;
    }
    let json = Json::parse(payload).ok()?;
    let mut search =
        ReplacedNullSearch { defaults: DefaultSearch::new(target), budget: Budget::new(payload.len()) };
    search.find(value, schema, &ValuePath::root(&json))
}

struct ReplacedNullSearch<'s> {
    defaults: DefaultSearch<'s>,
    budget: Budget,
}

impl ReplacedNullSearch<'_> {
    fn find<'a>(
        &mut self,
        value: &'a Value,
        schema: &'a Schema,
        path: &ValuePath<'_>,
    ) -> Option<Vec<&'a str>> {
        match (value, &schema.kind) {
            (Value::Array(values), SchemaKind::Array(element)) => {
                let mut written = values.iter().zip(path.json.elements()).enumerate();
                written
                    .find_map(|(index, (value, json))| self.find(value, element, &path.element(index, json)))
            }
            (Value::Map(entries), SchemaKind::Map(_, element)) => {
                entries.iter().enumerate().find_map(|(index, (_, value))| {
                    if let Some((name, json)) = path.json.members().get(index) {
                        return self.find(value, element, &path.property(name, json));
                    }
                    let entry = path.element(index, path.json.elements().get(index)?);
                    self.find(value, element, &entry.property("value", entry.json.get("value")?))
                })
            }
            (Value::Struct(_), _) if schema.is_named(JSON_UNION) => {
                let (member, value) = union_member(schema, value)?;
                self.find(value, &member.schema, path)
            }
            (Value::Struct(values), SchemaKind::Struct(fields)) => {
                fields.iter().zip(values).find_map(|(field, value)| {
                    let mut names = match path.json.get(&field.name) {
                        Some(json) => self.find(value, &field.schema, &path.property(&field.name, json))?,
                        None if self.has_default(path, &field.name, &field.schema) => Vec::new(),
                        None => return None,
                    };
                    names.insert(0, &field.name);
                    Some(names)
                })
            }
            _ => None,
        }
    }

    fn has_default(&mut self, object: &ValuePath<'_>, name: &str, schema: &Schema) -> bool {
        if let Some(text) = schema.parameters.get(JSON_DEFAULT) {
            return text != "null";
        }
        let Ok(applicable) = self.defaults.applicable(object, &mut self.budget) else { return false };
        let default = self.defaults.default_of(&applicable, name, &mut self.budget).ok().flatten();
        applicable.property_names().any(|declared| declared == name)
            && default.is_some_and(|default| *default != Json::Null && has_json_type(default, schema))
    }
}
