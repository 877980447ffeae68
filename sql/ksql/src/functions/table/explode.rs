//! `EXPLODE`: emits one row per array element.

use tidemill_sql_core::value::Value;

use super::ARRAY;
use crate::functions::signature::{Function, Overload, Parameter};

pub(super) const EXPLODE: Function = Function {
    name: "EXPLODE",
    description: "Emits one row for each element of an array.",
    overloads: &[Overload::plain(&[Parameter { name: "array", kind: ARRAY }], ARRAY, |arguments| {
        Ok(if arguments[0].is_null() { Value::array(Vec::new()) } else { arguments[0].clone() })
    })],
};
