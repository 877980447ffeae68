//! Concatenation and set operations on arrays. Order is preserved, and NULL is an ordinary element.

use tidemill_sql_core::value::Value;

use super::ARRAY;
use crate::functions::overload::generic;
use crate::functions::signature::{Function, Overload, Parameter};

const LEFT: Parameter = Parameter { name: "left", kind: ARRAY };
const RIGHT: Parameter = Parameter { name: "right", kind: ARRAY };

pub(super) const ARRAY_CONCAT: Function = Function {
    name: "ARRAY_CONCAT",
    description: "Concatenates two arrays. Returns NULL only if both are NULL.",
    overloads: &[Overload::plain(&[LEFT, RIGHT], ARRAY, |arguments| {
        Ok(match arguments {
            [Value::Null, other] | [other, Value::Null] => other.clone(),
            _ => Value::array(arguments.iter().flat_map(Value::elements).cloned().collect()),
        })
    })],
};

pub(super) const ARRAY_UNION: Function = Function {
    name: "ARRAY_UNION",
    description: "Returns the distinct elements that are in either array.",
    overloads: &[Overload::strict(&[LEFT, RIGHT], ARRAY, |arguments| {
        Ok(distinct(arguments.iter().flat_map(Value::elements)))
    })],
};

pub(super) const ARRAY_EXCEPT: Function = Function {
    name: "ARRAY_EXCEPT",
    description: "Returns the distinct elements of the first array that are not in the second.",
    overloads: &[Overload::strict(&[LEFT, RIGHT], ARRAY, |arguments| {
        let right = arguments[1].elements();
        Ok(distinct(arguments[0].elements().iter().filter(|element| !right.contains(element))))
    })],
};

pub(super) const ARRAY_INTERSECT: Function = Function {
    name: "ARRAY_INTERSECT",
    description: "Returns the distinct elements that are in both arrays, in the order of the first.",
    overloads: &[Overload::strict(&[LEFT, RIGHT], ARRAY, |arguments| {
        let right = arguments[1].elements();
        Ok(distinct(arguments[0].elements().iter().filter(|element| right.contains(element))))
    })],
};

pub(super) const ARRAY_DISTINCT: Function = Function {
    name: "ARRAY_DISTINCT",
    description: "Removes duplicates from an array, keeping the first occurrence of each element.",
    overloads: &[Overload::strict(&[Parameter { name: "array", kind: ARRAY }], ARRAY, |arguments| {
        Ok(distinct(arguments[0].elements().iter()))
    })],
};

pub(super) const ARRAY_REMOVE: Function = Function {
    name: "ARRAY_REMOVE",
    description: "Removes all occurrences of a value from an array.",
    overloads: &[Overload::plain(
        &[Parameter { name: "array", kind: ARRAY }, generic("victim")],
        ARRAY,
        |arguments| {
            let [array, victim] = arguments else { return Ok(Value::Null) };
            if array.is_null() {
                return Ok(Value::Null);
            }
            Ok(Value::array(array.elements().iter().filter(|element| *element != victim).cloned().collect()))
        },
    )],
};

fn distinct<'a>(elements: impl Iterator<Item = &'a Value>) -> Value {
    let mut distinct: Vec<Value> = Vec::new();
    for element in elements {
        if !distinct.contains(element) {
            distinct.push(element.clone());
        }
    }
    Value::array(distinct)
}
