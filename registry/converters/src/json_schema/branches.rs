//! Chooses the member of a union for a value.

use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind};
use tidemill_schemas::Json;
use tidemill_schemas::limits::Budget;

use super::merging::is_conditional;
use super::{ADDITIONAL_PROPERTIES, EMBEDDED, ENUM};
use crate::mapping::JSON_UNION;

/// How badly a schema fits a value. The fields are in the order of their weight.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Misfit {
    /// The values of another type, or outside an enum.
    violations: usize,
    /// The values without a field.
    lost: usize,
    /// The values that are kept only as JSON text.
    untyped: usize,
}

impl std::iter::Sum for Misfit {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            violations: sum.violations + part.violations,
            lost: sum.lost + part.lost,
            untyped: sum.untyped + part.untyped,
        })
    }
}

/// Returns the positions of a union's members, from the one that fits the value best. Equal ones keep their order.
/// The order is arbitrary if `budget` runs out, which the caller must check.
#[must_use]
pub fn ranked_branches(json: &Json, members: &[Field], budget: &mut Budget) -> Vec<usize> {
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.sort_by_cached_key(|index| misfit(json, &members[*index].schema, budget));
    order
}

/// Returns whether a property has another type than a conditional subschema declares, which therefore does not apply.
#[must_use]
pub fn is_inapplicable(json: &Json, schema: &Schema, budget: &mut Budget) -> bool {
    is_conditional(schema) && misfit(json, schema, budget).violations > 0
}

/// Counts the scalars of a value, each as one comparison.
fn scalar_count(json: &Json, budget: &mut Budget) -> usize {
    let count = json.scalar_count();
    budget.compare(count).map_or(0, |()| count)
}

fn misfit(json: &Json, schema: &Schema, budget: &mut Budget) -> Misfit {
    if budget.compare(1 + json.members().len() + json.elements().len()).is_err() {
        return Misfit::default();
    }
    let untyped = |count: usize| Misfit { untyped: count, ..Misfit::default() };
    let fits = match (json, &schema.kind) {
        (Json::Null, _) => true,
        _ if schema.parameters.contains_key(EMBEDDED) => return untyped(1 + scalar_count(json, budget)),
        (_, SchemaKind::Struct(members)) if schema.is_named(JSON_UNION) => {
            return members
                .iter()
                .map(|member| misfit(json, &member.schema, budget))
                .min()
                .unwrap_or_default();
        }
        (Json::Object(properties), SchemaKind::Struct(fields)) => {
            let of_property = |(name, value): &(String, Json)| match schema.position(name) {
                Some(position) => misfit(value, &fields[position].schema, budget),
                None if schema.position(ADDITIONAL_PROPERTIES).is_some() => {
                    untyped(scalar_count(value, budget).max(1))
                }
                None => Misfit { lost: scalar_count(value, budget).max(1), ..Misfit::default() },
            };
            return properties.iter().map(of_property).sum();
        }
        (Json::Object(properties), SchemaKind::Map(_, values)) => {
            return properties.iter().map(|(_, value)| misfit(value, values, budget)).sum();
        }
        (Json::Array(elements), SchemaKind::Array(element)) => {
            return elements.iter().map(|value| misfit(value, element, budget)).sum();
        }
        (Json::String(text), SchemaKind::String) => {
            !schema.parameters.contains_key(ENUM) || schema.parameters.contains_key(&format!("{ENUM}.{text}"))
        }
        (Json::String(_), SchemaKind::Float32 | SchemaKind::Float64) => json.as_float::<f64>().is_some(),
        (Json::Number(_), SchemaKind::Bytes) => schema.is_named(DECIMAL),
        (
            Json::Number(text),
            SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 | SchemaKind::Int64,
        ) => super::decode::whole_number(text).is_some(),
        (Json::Number(_), SchemaKind::Float32 | SchemaKind::Float64)
        | (Json::Boolean(_), SchemaKind::Boolean)
        | (Json::String(_), SchemaKind::Bytes) => true,
        (Json::Array(entries), SchemaKind::Map(key, _)) => {
            !super::is_object(key) && entries.iter().all(|entry| matches!(entry, Json::Object(_)))
        }
        _ => false,
    };
    Misfit { violations: usize::from(!fits), ..Misfit::default() }
}
