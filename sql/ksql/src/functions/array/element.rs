//! `ARRAY_CONTAINS`, `ARRAY_LENGTH`, `ARRAY_MAX` and `ARRAY_MIN`: functions that inspect an array.

use std::cmp::Ordering;

use tidemill_sql_core::value::Value;

use super::ARRAY;
use crate::functions::overload::generic;
use crate::functions::signature::{Function, Outcome, Overload, Parameter, ParameterKind};

const PARAMETER: Parameter = Parameter { name: "array", kind: ARRAY };

pub(super) const ARRAY_CONTAINS: Function = Function {
    name: "ARRAY_CONTAINS",
    description: "Returns whether an array contains a value. Returns false if the array is NULL.",
    overloads: &[Overload::plain(&[PARAMETER, generic("value")], ParameterKind::Boolean, |arguments| {
        Ok(Value::Boolean(arguments[0].elements().contains(&arguments[1])))
    })],
};

pub(super) const ARRAY_LENGTH: Function = Function {
    name: "ARRAY_LENGTH",
    description: "Returns the number of elements in an array.",
    overloads: &[Overload::strict(&[PARAMETER], ParameterKind::Integer, |arguments| {
        Ok(Value::Integer(i32::try_from(arguments[0].elements().len()).unwrap_or(i32::MAX)))
    })],
};

pub(super) const ARRAY_MAX: Function = Function {
    name: "ARRAY_MAX",
    description: "Returns the largest element of an array, ignoring NULLs.",
    overloads: &[Overload::strict(&[PARAMETER], ParameterKind::Generic('T'), |arguments| {
        extreme(&arguments[0], Ordering::Greater)
    })],
};

pub(super) const ARRAY_MIN: Function = Function {
    name: "ARRAY_MIN",
    description: "Returns the smallest element of an array, ignoring NULLs.",
    overloads: &[Overload::strict(&[PARAMETER], ParameterKind::Generic('T'), |arguments| {
        extreme(&arguments[0], Ordering::Less)
    })],
};

fn extreme(array: &Value, wins: Ordering) -> Outcome {
    let elements = array.elements().iter().filter(|element| !element.is_null());
    let best =
        elements.reduce(|best, element| if element.compare(best) == Some(wins) { element } else { best });
    Ok(best.cloned().unwrap_or(Value::Null))
}
