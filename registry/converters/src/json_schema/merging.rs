//! Combines the Connect schemas of several subschemas that describe one value.
//!
//! Structs are combined field by field, and arrays and maps by their elements. If no other type can hold every value that
//! the subschemas allow, the result is JSON text.

use std::sync::Arc;

use tidemill_connect_api::{Field, Schema, SchemaKind};

use super::branches::has_type;
use super::{CONDITIONAL, EMBEDDED, ENUM, JSON_DEFAULT, embedded};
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

pub(super) fn is_scalar(schema: &Schema) -> bool {
    !schema.parameters.contains_key(EMBEDDED)
        && !matches!(schema.kind, SchemaKind::Array(_) | SchemaKind::Map(..) | SchemaKind::Struct(_))
}

/// Adds `others` to `fields`. A field that only a conditional subschema declares is optional.
pub(super) fn merge_fields(fields: &mut Vec<Field>, others: &[Field], relation: SubschemaRelation) {
    for other in others {
        match fields.iter_mut().find(|field| field.name == other.name) {
            Some(field) => field.schema = Arc::new(merged(&field.schema, &other.schema, relation)),
            None if relation == SubschemaRelation::Both => fields.push(other.clone()),
            None => fields.push(Field::new(&other.name, conditional(&other.schema))),
        }
    }
}

/// Returns the schema of a property that may be absent, in which case its default does not apply.
fn conditional(schema: &Schema) -> Schema {
    Schema { default: None, ..without_listed_default(schema).optional().parameter(CONDITIONAL, true) }
}

pub(super) fn merged(first: &Schema, second: &Schema, relation: SubschemaRelation) -> Schema {
    let mut schema = merged_type(&without_listed_default(first), &without_listed_default(second), relation);
    // A default applies only if its subschema always does. The later of two such subschemas is the more specific.
    let own = first.parameters.get(JSON_DEFAULT);
    let other = second.parameters.get(JSON_DEFAULT);
    let defaults = match relation {
        SubschemaRelation::Both => [other, own],
        SubschemaRelation::Sometimes => [own, None],
        SubschemaRelation::Either => [own.filter(|_| own == other), None],
    };
    // `has_type` applies the conditional properties of an object too, so it may reject a default that both subschemas accept.
    let is_accepted = own == other && !is_scalar(&schema);
    let is_valid =
        |text: &&String| is_accepted || parse_json(text).is_ok_and(|json| has_type(&json, &schema));
    if let Some(default) = defaults.into_iter().flatten().find(is_valid) {
        schema.parameters.insert(JSON_DEFAULT.to_owned(), default.clone());
    }
    schema
}

fn without_listed_default(schema: &Schema) -> Schema {
    let mut schema = schema.clone();
    schema.parameters.remove(JSON_DEFAULT);
    schema
}

/// Removes the listed defaults of a value and of all its parts.
fn without_listed_defaults(schema: &Schema) -> Schema {
    let part = |schema: &Schema| Arc::new(without_listed_defaults(schema));
    let field = |field: &Field| Field { schema: part(&field.schema), ..field.clone() };
    let kind = match &schema.kind {
        SchemaKind::Struct(fields) => SchemaKind::Struct(fields.iter().map(field).collect()),
        SchemaKind::Array(element) => SchemaKind::Array(part(element)),
        SchemaKind::Map(key, value) => SchemaKind::Map(part(key), part(value)),
        scalar => scalar.clone(),
    };
    Schema { kind, ..without_listed_default(schema) }
}

fn merged_type(first: &Schema, second: &Schema, relation: SubschemaRelation) -> Schema {
    if first == second {
        return first.clone();
    }
    let inner = |first: &Schema, second: &Schema| Arc::new(merged(first, second, relation));
    let has_union = first.is_named(JSON_UNION) || second.is_named(JSON_UNION);
    let kind = match (&first.kind, &second.kind) {
        // The branches of two unions correspond only if the unions have the same type.
        _ if has_union && without_listed_defaults(first) != without_listed_defaults(second) => None,
        (SchemaKind::Struct(own), SchemaKind::Struct(others)) => {
            let mut fields = own.to_vec();
            merge_fields(&mut fields, others, relation);
            Some(SchemaKind::Struct(fields))
        }
        (SchemaKind::Array(own), SchemaKind::Array(other)) => Some(SchemaKind::Array(inner(own, other))),
        (SchemaKind::Map(key, own), SchemaKind::Map(_, other)) => {
            Some(SchemaKind::Map(Arc::clone(key), inner(own, other)))
        }
        _ => None,
    };
    let is_optional = first.is_optional || (relation == SubschemaRelation::Either && second.is_optional);
    if let Some(kind) = kind {
        return Schema { kind, default: None, is_optional, ..first.clone() };
    }
    match relation {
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
            either.parameters.retain(|name, _| !name.starts_with(ENUM));
            either
        }
        _ => opaque(),
    }
}
