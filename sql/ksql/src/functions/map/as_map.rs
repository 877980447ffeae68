//! `AS_MAP` and `MAP_UNION`: functions that build a map.

use tidemill_sql_core::value::Value;

use super::{KEYS, MAP, VALUES};
use crate::functions::signature::{Function, Overload, Parameter};

pub(super) const AS_MAP: Function = Function {
    name: "AS_MAP",
    description: "Builds a map from an array of keys and an array of values. Keys without a value map to \
                  NULL.",
    overloads: &[Overload::strict(
        &[Parameter { name: "keys", kind: KEYS }, Parameter { name: "values", kind: VALUES }],
        MAP,
        |arguments| {
            let values = arguments[1].elements().iter().cloned().chain(std::iter::repeat(Value::Null));
            Ok(map(arguments[0].elements().iter().cloned().zip(values)))
        },
    )],
};

pub(super) const MAP_UNION: Function = Function {
    name: "MAP_UNION",
    description: "Merges two maps; for duplicate keys, the second map wins. Returns NULL only if both are \
                  NULL.",
    overloads: &[Overload::plain(
        &[Parameter { name: "map1", kind: MAP }, Parameter { name: "map2", kind: MAP }],
        MAP,
        |arguments| {
            Ok(match arguments {
                [Value::Map(left), Value::Map(right)] => map(left.iter().chain(right.iter()).cloned()),
                [Value::Null, other] | [other, _] => other.clone(),
                _ => Value::Null,
            })
        },
    )],
};

/// Builds a map. For duplicate keys, the last entry wins.
fn map(entries: impl Iterator<Item = (Value, Value)>) -> Value {
    let mut unique: Vec<(Value, Value)> = Vec::new();
    for (key, value) in entries {
        match unique.iter_mut().find(|(known, _)| *known == key) {
            Some((_, old)) => *old = value,
            None => unique.push((key, value)),
        }
    }
    Value::map(unique)
}
