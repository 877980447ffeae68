//! Bodies of the functions that convert their numeric arguments to doubles, such as `LOG` and `SIN`.

use tidemill_sql_core::value::Value;

use super::super::overload::{bigint, double, integer, mismatch};
use super::super::signature::{Outcome, Overload, ParameterKind};

/// The overloads of `LOG`.
pub(super) const LOGARITHMS: [Overload; 6] = [
    Overload::strict(&[integer("value")], ParameterKind::Double, logarithm),
    Overload::strict(&[bigint("value")], ParameterKind::Double, logarithm),
    Overload::strict(&[double("value")], ParameterKind::Double, logarithm),
    Overload::strict(&[integer("base"), integer("value")], ParameterKind::Double, logarithm),
    Overload::strict(&[bigint("base"), bigint("value")], ParameterKind::Double, logarithm),
    Overload::strict(&[double("base"), double("value")], ParameterKind::Double, logarithm),
];

pub(super) fn real(values: &[Value], calculate: fn(f64) -> f64) -> Outcome {
    match values {
        [value] => {
            value.as_double().map_or_else(|| mismatch(values), |number| Ok(Value::Double(calculate(number))))
        }
        _ => mismatch(values),
    }
}

pub(super) fn real_of_two(values: &[Value], calculate: fn(f64, f64) -> f64) -> Outcome {
    let [left, right] = values else { return mismatch(values) };
    match (left.as_double(), right.as_double()) {
        (Some(left), Some(right)) => Ok(Value::Double(calculate(left, right))),
        _ => mismatch(values),
    }
}

fn logarithm(values: &[Value]) -> Outcome {
    if values.len() == 1 {
        return real(values, f64::ln);
    }
    real_of_two(
        values,
        |base, value| {
            if base <= 0.0 || base == 1.0 { f64::NAN } else { value.ln() / base.ln() }
        },
    )
}

pub(super) fn sign(values: &[Value]) -> Outcome {
    match real(values, |value| if value == 0.0 || value.is_nan() { 0.0 } else { value.signum() })? {
        Value::Double(sign) => Ok(Value::Integer(sign as i32)),
        _ => mismatch(values),
    }
}
