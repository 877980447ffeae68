//! `ARRAY_SORT`: sorts an array with NULLs last.

use std::cmp::Ordering;

use tidemill_sql_core::value::Value;

use super::ARRAY;
use crate::functions::overload::string;
use crate::functions::signature::{Function, Outcome, Overload, Parameter};

const PARAMETER: Parameter = Parameter { name: "array", kind: ARRAY };

pub(super) const ARRAY_SORT: Function = Function {
    name: "ARRAY_SORT",
    description: "Sorts an array in ascending ('ASC', the default) or descending ('DESC') order. NULLs \
                  always sort last.",
    overloads: &[
        Overload::strict(&[PARAMETER], ARRAY, |arguments| sort(&arguments[0], false)),
        Overload::strict(&[PARAMETER, string("direction")], ARRAY, |arguments| {
            let Value::String(direction) = &arguments[1] else { return Ok(Value::Null) };
            match &*direction.to_uppercase() {
                "ASC" | "ASCENDING" => sort(&arguments[0], false),
                "DESC" | "DESCENDING" => sort(&arguments[0], true),
                _ => Ok(Value::Null),
            }
        }),
    ],
};

fn sort(array: &Value, is_descending: bool) -> Outcome {
    let mut sorted = array.elements().to_vec();
    sorted.sort_by(|left, right| {
        left.is_null().cmp(&right.is_null()).then_with(|| {
            let order = left.compare(right).unwrap_or(Ordering::Equal);
            if is_descending { order.reverse() } else { order }
        })
    });
    Ok(Value::array(sorted))
}
