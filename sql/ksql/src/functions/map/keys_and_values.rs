//! `MAP_KEYS` and `MAP_VALUES`: return the keys or values of a map as an array.

use tidemill_sql_core::value::Value;

use super::{KEYS, MAP, VALUES};
use crate::functions::signature::{Function, Outcome, Overload, Parameter};

const PARAMETER: Parameter = Parameter { name: "map", kind: MAP };

pub(super) const MAP_KEYS: Function = Function {
    name: "MAP_KEYS",
    description: "Returns the keys of a map as an array.",
    overloads: &[Overload::strict(&[PARAMETER], KEYS, |arguments| {
        collect(&arguments[0], |(key, _)| key.clone())
    })],
};

pub(super) const MAP_VALUES: Function = Function {
    name: "MAP_VALUES",
    description: "Returns the values of a map as an array.",
    overloads: &[Overload::strict(&[PARAMETER], VALUES, |arguments| {
        collect(&arguments[0], |(_, value)| value.clone())
    })],
};

fn collect(map: &Value, part: fn(&(Value, Value)) -> Value) -> Outcome {
    Ok(match map {
        Value::Map(entries) => Value::array(entries.iter().map(part).collect()),
        _ => Value::Null,
    })
}
