//! Array functions and operators (section 9.19 of the Postgres manual). An array has one dimension, which starts at 1.

use std::collections::BTreeSet;

use tidemill_sql_core::exact::{ValueError, to_text};
use tidemill_sql_core::value::Value;

use crate::call::{Call, check_size, count_value};
use crate::signature::{Definition, Outcome, nullable, strict};
use crate::sort_key::sort_key;

pub(super) const FUNCTIONS: &[Definition] = &[
    nullable("|| or array_cat(anyarray, anyarray) anyarray", |call| {
        Ok(if call.has(0) || call.has(1) {
            Value::array([call.elements(0), call.elements(1)].concat())
        } else {
            Value::Null
        })
    }),
    nullable("|| or array_append(anyarray, anyelement) anyarray", |call| {
        Ok(Value::array([call.elements(0), &call.values[1..]].concat()))
    }),
    nullable("|| or array_prepend(anyelement, anyarray) anyarray", |call| {
        Ok(Value::array([&call.values[..1], call.elements(1)].concat()))
    }),
    strict("@> or <@ or &&(anyarray, anyarray) bool", compare_sets),
    strict("cardinality(anyarray) int4", |call| count_value(call.elements(0).len())),
    strict("array_length or array_upper(anyarray, int4) int4", |call| {
        of_dimension(call, count_value(call.elements(0).len())?)
    }),
    strict("array_lower(anyarray, int4) int4", |call| of_dimension(call, Value::Integer(1))),
    strict("array_ndims(anyarray) int4", |call| of_dimension(call, Value::Integer(1))),
    strict("array_dims(anyarray) text", |call| {
        of_dimension(call, Value::text(format!("[1:{}]", call.elements(0).len())))
    }),
    nullable("array_position(anyarray, anyelement) int4", position),
    nullable("array_position(anyarray, anyelement, int4) int4", position),
    nullable("array_positions(anyarray, anyelement) int4[]", |call| {
        let positions = equal_elements(call)?.into_iter().zip(1..).filter(|(is_equal, _)| *is_equal);
        Ok(unless_null(call, positions.map(|(_, position)| Value::Integer(position))))
    }),
    nullable("array_remove(anyarray, anyelement) anyarray", |call| {
        let kept = call.elements(0).iter().zip(equal_elements(call)?).filter(|(_, is_equal)| !is_equal);
        Ok(unless_null(call, kept.map(|(element, _)| element.clone())))
    }),
    nullable("array_replace(anyarray, anyelement, anyelement) anyarray", |call| {
        let elements = call.elements(0).iter().zip(equal_elements(call)?);
        Ok(unless_null(
            call,
            elements.map(|(element, is_equal)| if is_equal { call.value(2) } else { element }.clone()),
        ))
    }),
    strict("trim_array(anyarray, int4) anyarray", |call| {
        let kept =
            usize::try_from(call.integer(1)).ok().and_then(|count| call.elements(0).len().checked_sub(count));
        let kept = kept.ok_or(ValueError::OutOfRange("number of elements to trim"))?;
        Ok(Value::array(call.elements(0)[..kept].to_vec()))
    }),
    nullable("array_to_string(anyarray, text) text", join),
    nullable("array_to_string(anyarray, text, text) text", join),
    strict("unnest(anyarray) setof anyelement", |call| Ok(call.value(0).clone())),
    strict("generate_subscripts(anyarray, int4) setof int4", |call| {
        let count = if call.integer(1) == 1 { call.elements(0).len() } else { 0 };
        (1..=count).map(count_value).collect::<Outcome<_>>().map(Value::array)
    }),
];

/// An empty array has no dimension.
fn of_dimension(call: &Call<'_>, result: Value) -> Outcome {
    Ok(if call.integer_or(1, 1) == 1 && !call.elements(0).is_empty() { result } else { Value::Null })
}

fn unless_null(call: &Call<'_>, elements: impl Iterator<Item = Value>) -> Value {
    if call.has(0) { Value::array(elements.collect()) } else { Value::Null }
}

/// Returns for each element whether it is not distinct from the second argument.
fn equal_elements(call: &Call<'_>) -> Outcome<Vec<bool>> {
    let wanted = sort_key(call.value(1), call.kind(1))?;
    call.elements(0).iter().map(|element| Ok(sort_key(element, call.kind(1))? == wanted)).collect()
}

fn position(call: &Call<'_>) -> Outcome {
    let may_match = call.elements(0).iter().any(|element| call.has(1) || element.is_null());
    if call.values.len() > 2 && !call.has(2) && may_match {
        return Err(ValueError::undefined("initial position must not be null"));
    }
    let mut positions = equal_elements(call)?.into_iter().zip(1..);
    let found = positions.find(|(is_equal, position)| *is_equal && i64::from(*position) >= call.integer(2));
    Ok(found.map_or(Value::Null, |(_, position)| Value::Integer(position)))
}

/// A NULL element equals no other.
fn compare_sets(call: &Call<'_>) -> Outcome {
    let [whole, part] =
        if call.name() == "<@" { [1, 0] } else { [0, 1] }.map(|position| call.elements(position));
    let key = |element| sort_key(element, call.element_kind(0));
    let keys =
        whole.iter().filter(|element| !element.is_null()).map(key).collect::<Outcome<BTreeSet<_>>>()?;
    let found = part.iter().map(|element| Ok(keys.contains(&key(element)?))).collect::<Outcome<Vec<_>>>()?;
    Ok(Value::Boolean(if call.name() == "&&" { found.contains(&true) } else { !found.contains(&false) }))
}

fn join(call: &Call<'_>) -> Outcome {
    if !call.has(0) || !call.has(1) {
        return Ok(Value::Null);
    }
    check_size(call.elements(0).len(), call.text(1).len() + call.text(2).len())?;
    let text = |element| {
        to_text(element, call.element_kind(0), call.zone())
            .or_else(|| call.has(2).then(|| call.text(2).to_owned()))
    };
    Ok(Value::text(call.elements(0).iter().filter_map(text).collect::<Vec<_>>().join(call.text(1))))
}
