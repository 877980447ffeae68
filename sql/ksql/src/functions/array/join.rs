//! `ARRAY_JOIN`: joins the elements of an array into a string.

use tidemill_sql_core::value::{Value, simple_text};

use super::ARRAY;
use crate::functions::check_size;
use crate::functions::overload::{failure, string};
use crate::functions::signature::{Function, Outcome, Overload, Parameter, ParameterKind};

const PARAMETER: Parameter = Parameter { name: "array", kind: ARRAY };

pub(super) const ARRAY_JOIN: Function =
    Function {
        name: "ARRAY_JOIN",
        description: "Joins the elements of an array into a string. The default delimiter is a comma.",
        overloads: &[
            Overload::strict(&[PARAMETER], ParameterKind::String, |arguments| join(&arguments[0], ",")),
            Overload::plain(&[PARAMETER, string("delimiter")], ParameterKind::String, |arguments| {
                match arguments {
                    [Value::Null, _] => Ok(Value::Null),
                    [array, Value::String(delimiter)] => join(array, delimiter),
                    _ => join(&arguments[0], ""),
                }
            }),
        ],
    };

fn join(array: &Value, delimiter: &str) -> Outcome {
    check_size(array.elements().len(), delimiter.len())?;
    let mut texts = Vec::new();
    for element in array.elements() {
        match simple_text(element) {
            Some(text) => texts.push(text),
            None if element.is_null() => texts.push("null".to_owned()),
            None => return failure("ARRAY_JOIN accepts only arrays of numbers, strings or booleans"),
        }
    }
    Ok(Value::text(texts.join(delimiter)))
}
