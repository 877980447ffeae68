//! `GENERATE_SERIES`: builds an array from an integer range.

use tidemill_sql_core::value::Value;

use crate::functions::check_size;
use crate::functions::overload::{bigint, failure, integer};
use crate::functions::signature::{Function, Outcome, Overload, ParameterKind};

const INTEGERS: ParameterKind = ParameterKind::Array(&ParameterKind::Integer);
const BIGINTS: ParameterKind = ParameterKind::Array(&ParameterKind::Bigint);

pub(super) const GENERATE_SERIES: Function = Function {
    name: "GENERATE_SERIES",
    description: "Returns an array of the integers from start to end, inclusive. The default step is 1, or \
                  -1 if end is less than start.",
    overloads: &[
        Overload::strict(&[integer("start"), integer("end")], INTEGERS, series),
        Overload::strict(&[integer("start"), integer("end"), integer("step")], INTEGERS, series),
        Overload::strict(&[bigint("start"), bigint("end")], BIGINTS, series),
        Overload::strict(&[bigint("start"), bigint("end"), integer("step")], BIGINTS, series),
    ],
};

fn series(arguments: &[Value]) -> Outcome {
    let number = |index: usize| arguments.get(index).and_then(Value::as_bigint).map(i128::from);
    let (Some(start), Some(end)) = (number(0), number(1)) else { return Ok(Value::Null) };
    let step = number(2).unwrap_or(if end > start { 1 } else { -1 });
    if step == 0 {
        return failure("GENERATE_SERIES step cannot be zero");
    }
    if (end - start) * step < 0 {
        return failure("GENERATE_SERIES step has wrong sign");
    }
    let length = usize::try_from((end - start) / step + 1).unwrap_or(usize::MAX);
    check_size(length, size_of::<Value>())?;
    let numbers = (0..length as i128).map(|index| start + index * step);
    Ok(Value::array(match arguments[0] {
        Value::Integer(_) => numbers.map(|number| Value::Integer(number as i32)).collect(),
        _ => numbers.map(|number| Value::Bigint(number as i64)).collect(),
    }))
}
