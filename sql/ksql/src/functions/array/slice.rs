//! `SLICE`: extracts a range of an array.

use tidemill_sql_core::value::Value;

use super::ARRAY;
use crate::functions::overload::integer;
use crate::functions::signature::{Function, Overload, Parameter};

pub(super) const SLICE: Function = Function {
    name: "SLICE",
    description: "Returns the elements between two 1-based positions, inclusive. A NULL position means the \
                  start or end of the array. Returns NULL if a position is out of range.",
    overloads: &[Overload::plain(
        &[Parameter { name: "array", kind: ARRAY }, integer("from"), integer("to")],
        ARRAY,
        |arguments| {
            let elements = arguments[0].elements();
            let position = |argument: &Value| argument.as_bigint().map(usize::try_from);
            let start = position(&arguments[1]).unwrap_or(Ok(1));
            let end = position(&arguments[2]).unwrap_or(Ok(elements.len()));
            let slice = match (start, end) {
                (Ok(start @ 1..), Ok(end)) if !arguments[0].is_null() => elements.get(start - 1..end),
                _ => None,
            };
            Ok(slice.map_or(Value::Null, |slice| Value::array(slice.to_vec())))
        },
    )],
};
