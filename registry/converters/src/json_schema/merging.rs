//! Combines the Connect schemas of several subschemas that describe one value.
//!
//! Structs are combined field by field, and arrays and maps by their elements. If no other type can hold every value that
//! the subschemas allow, the result is JSON text.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind};
use tidemill_schemas::{InvalidSchema, Json};

use super::{CONDITIONAL, EMBEDDED, ENUM, JSON_DEFAULT, JsonExpansion, embedded};
use crate::mapping::{JSON_UNION, json_text, parse_json};

/// The value of [`EMBEDDED`] for JSON text that stands for a known type, and not for a missing one.
const OPAQUE: &str = "opaque";

/// How the second of two subschemas relates to the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SubschemaRelation {
    /// Both apply.
    Both,
    /// The first applies, and the second sometimes.
    Sometimes,
    /// One of them applies.
    Either,
}

/// Returns the schema of a value whose type is recursive or varies.
pub(super) fn opaque() -> Schema {
    json_text().parameter(EMBEDDED, OPAQUE)
}

pub(super) fn is_opaque(schema: &Schema) -> bool {
    schema.parameters.get(EMBEDDED).is_some_and(|value| value == OPAQUE)
}

fn is_untyped(schema: &Schema) -> bool {
    schema.parameters.contains_key(EMBEDDED) && !is_opaque(schema)
}

fn is_scalar(schema: &Schema) -> bool {
    !schema.parameters.contains_key(EMBEDDED)
        && !matches!(schema.kind, SchemaKind::Array(_) | SchemaKind::Map(..) | SchemaKind::Struct(_))
}

/// Returns whether a default has a JSON type that the schema allows. Its range and its parts are left to the reader, which
/// treats them like those of a record's value.
#[must_use]
pub fn has_json_type(default: &Json, schema: &Schema) -> bool {
    match (&schema.kind, default) {
        (_, Json::Null) => true,
        _ if schema.parameters.contains_key(EMBEDDED) => true,
        (SchemaKind::Struct(members), _) if schema.is_named(JSON_UNION) => {
            members.iter().any(|member| has_json_type(default, &member.schema))
        }
        (SchemaKind::Float32 | SchemaKind::Float64, _) => default.as_float::<f64>().is_some(),
        (SchemaKind::Bytes, Json::Number(_)) => schema.is_named(DECIMAL),
        (SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 | SchemaKind::Int64, Json::Number(_))
        | (SchemaKind::Boolean, Json::Boolean(_))
        | (SchemaKind::String | SchemaKind::Bytes, Json::String(_))
        | (SchemaKind::Array(_) | SchemaKind::Map(..), Json::Array(_))
        | (SchemaKind::Struct(_) | SchemaKind::Map(..), Json::Object(_)) => true,
        _ => false,
    }
}

/// The fields of a struct that several subschemas describe.
#[derive(Default)]
pub(super) struct MergedFields {
    fields: Vec<Field>,
    positions: HashMap<Arc<str>, usize>,
}

impl MergedFields {
    /// Adds the fields of a subschema. A field that only a conditional subschema declares is optional.
    pub(super) fn add(
        &mut self,
        others: &[Field],
        relation: SubschemaRelation,
        expansion: &mut JsonExpansion,
    ) -> Result<(), InvalidSchema> {
        for other in others {
            expansion.count_fields(1)?;
            expansion.count_text(&other.name)?;
            if let Some(position) = self.positions.get(&other.name) {
                let field = &mut self.fields[*position];
                field.schema = Arc::new(merged_property(&field.schema, &other.schema, relation, expansion)?);
                continue;
            }
            self.positions.insert(Arc::clone(&other.name), self.fields.len());
            self.fields.push(match relation {
                SubschemaRelation::Both => other.clone(),
                _ => Field::new(&other.name, conditional(&other.schema).optional()),
            });
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    pub(super) fn into_fields(self) -> Vec<Field> {
        self.fields
    }
}

/// Returns the schema of a property whose declaration may not apply, so that it has no default.
fn conditional(schema: &Schema) -> Schema {
    Schema { default: None, ..without_listed_default(schema).parameter(CONDITIONAL, true) }
}

pub(super) fn is_conditional(schema: &Schema) -> bool {
    schema.parameters.contains_key(CONDITIONAL)
}

/// Merges two declarations of a property. A subschema that always applies may still declare the property conditionally,
/// and the unconditional declaration then decides.
fn merged_property(
    first: &Schema,
    second: &Schema,
    relation: SubschemaRelation,
    expansion: &mut JsonExpansion,
) -> Result<Schema, InvalidSchema> {
    if relation != SubschemaRelation::Both || is_conditional(first) == is_conditional(second) {
        merged(first, second, relation, expansion)
    } else if is_conditional(first) {
        merged(second, first, SubschemaRelation::Sometimes, expansion)
    } else {
        merged(first, second, SubschemaRelation::Sometimes, expansion)
    }
}

pub(super) fn merged(
    first: &Schema,
    second: &Schema,
    relation: SubschemaRelation,
    expansion: &mut JsonExpansion,
) -> Result<Schema, InvalidSchema> {
    // Each further subschema copies the result so far.
    expansion.count_content(first)?;
    expansion.count_fields(first.fields().len())?;
    let mut schema =
        merged_type(&without_listed_default(first), &without_listed_default(second), relation, expansion)?;
    // A default applies only if its subschema always does. The later of two such subschemas is the more specific.
    let own = first.parameters.get(JSON_DEFAULT);
    let other = second.parameters.get(JSON_DEFAULT);
    let defaults = match relation {
        SubschemaRelation::Both => [other, own],
        SubschemaRelation::Sometimes => [own, None],
        SubschemaRelation::Either => [own.filter(|_| own == other), None],
    };
    let has_merged_type = |text: &&String| parse_json(text).is_ok_and(|json| has_json_type(&json, &schema));
    if let Some(default) = defaults.into_iter().flatten().find(has_merged_type) {
        schema.parameters.insert(JSON_DEFAULT.to_owned(), default.clone());
    }
    Ok(schema)
}

fn without_listed_default(schema: &Schema) -> Schema {
    let mut schema = schema.clone();
    schema.parameters.remove(JSON_DEFAULT);
    schema
}

/// Returns whether two schemas are equal apart from the defaults, conditions, descriptions and versions of the value and of its parts.
fn have_same_type(first: &Schema, second: &Schema) -> bool {
    let is_same_field =
        |own: &Field, other: &Field| own.name == other.name && have_same_type(&own.schema, &other.schema);
    let is_same_kind = match (&first.kind, &second.kind) {
        (SchemaKind::Struct(own), SchemaKind::Struct(others)) => {
            own.len() == others.len()
                && own.iter().zip(others.iter()).all(|(own, other)| is_same_field(own, other))
        }
        (SchemaKind::Array(own), SchemaKind::Array(other)) => have_same_type(own, other),
        (SchemaKind::Map(own_key, own), SchemaKind::Map(other_key, other)) => {
            own_key == other_key && have_same_type(own, other)
        }
        (own, other) => own == other,
    };
    is_same_kind
        && first.is_optional == second.is_optional
        && first.name == second.name
        && type_parameters(first).eq(type_parameters(second))
}

fn type_parameters(schema: &Schema) -> impl Iterator<Item = (&String, &String)> {
    schema.parameters.iter().filter(|(name, _)| ![JSON_DEFAULT, CONDITIONAL].contains(&name.as_str()))
}

/// Merges the fields of two structs. If either may apply, a field that only one of them has is conditional.
fn merged_fields(
    first: &[Field],
    second: &[Field],
    relation: SubschemaRelation,
    expansion: &mut JsonExpansion,
) -> Result<Vec<Field>, InvalidSchema> {
    let mut fields = MergedFields::default();
    fields.add(first, SubschemaRelation::Both, expansion)?;
    fields.add(second, relation, expansion)?;
    let mut fields = fields.into_fields();
    if relation == SubschemaRelation::Either {
        let second_names: HashSet<&str> = second.iter().map(|field| &*field.name).collect();
        for field in &mut fields {
            if !is_conditional(&field.schema) && !second_names.contains(&*field.name) {
                expansion.count_content(&field.schema)?;
                field.schema = Arc::new(conditional(&field.schema));
            }
        }
    }
    Ok(fields)
}

fn merged_type(
    first: &Schema,
    second: &Schema,
    relation: SubschemaRelation,
    expansion: &mut JsonExpansion,
) -> Result<Schema, InvalidSchema> {
    if first == second {
        return Ok(first.clone());
    }
    let has_union = first.is_named(JSON_UNION) || second.is_named(JSON_UNION);
    let kind = match (&first.kind, &second.kind) {
        // The branches of two unions correspond only if the unions have the same type.
        _ if has_union && !have_same_type(first, second) => None,
        (SchemaKind::Struct(own), SchemaKind::Struct(others)) => {
            Some(SchemaKind::Struct(merged_fields(own, others, relation, expansion)?))
        }
        (SchemaKind::Array(own), SchemaKind::Array(other)) => {
            Some(SchemaKind::Array(Arc::new(merged(own, other, relation, expansion)?)))
        }
        (SchemaKind::Map(key, own), SchemaKind::Map(_, other)) => {
            Some(SchemaKind::Map(Arc::clone(key), Arc::new(merged(own, other, relation, expansion)?)))
        }
        _ => None,
    };
    let is_optional = first.is_optional || (relation == SubschemaRelation::Either && second.is_optional);
    if let Some(kind) = kind {
        return Ok(Schema { kind, default: None, is_optional, ..first.clone() });
    }
    Ok(match relation {
        SubschemaRelation::Both if is_untyped(first) => second.clone(),
        SubschemaRelation::Both if is_scalar(second) && !is_scalar(first) => second.clone(),
        SubschemaRelation::Both | SubschemaRelation::Sometimes
            if is_scalar(first) || is_scalar(second) || is_untyped(second) =>
        {
            first.clone()
        }
        SubschemaRelation::Sometimes if is_untyped(first) => embedded(),
        SubschemaRelation::Either if is_scalar(first) && is_scalar(second) && first.kind == second.kind => {
            let mut either = Schema { is_optional, default: None, ..first.clone() };
            if !type_parameters(first).eq(type_parameters(second)) {
                either.parameters.retain(|name, _| !name.starts_with(ENUM));
            }
            either
        }
        _ => opaque(),
    })
}
