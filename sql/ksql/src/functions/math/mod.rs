//! Mathematical functions: `real` has the floating-point ones, `rounding` rounds, and `order` compares.

mod order;
mod real;
mod rounding;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;

use real::{real, real_of_two};
use tidemill_sql_core::value::{Rounding, Value};

use super::overload::{bigint, double, integer};
use super::signature::{Function, Outcome, Overload, Parameter, ParameterKind};

/// Parameter lists of unary functions that accept any numeric type and compute with doubles.
const ONE: [&[Parameter]; 3] = [&[integer("value")], &[bigint("value")], &[double("value")]];

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "ABS",
        description: "Returns the absolute value of a number.",
        overloads: &rounding::same_type(rounding::abs),
    },
    Function {
        name: "ACOS",
        description: "Returns the arc cosine of a number, in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::acos)),
    },
    Function {
        name: "ASIN",
        description: "Returns the arc sine of a number, in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::asin)),
    },
    Function {
        name: "ATAN",
        description: "Returns the arc tangent of a number, in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::atan)),
    },
    Function {
        name: "ATAN2",
        description: "Returns the angle between the positive x-axis and the point (x, y), in radians.",
        overloads: &of_numbers(
            [&[integer("y"), integer("x")], &[bigint("y"), bigint("x")], &[double("y"), double("x")]],
            ParameterKind::Double,
            |values| real_of_two(values, f64::atan2),
        ),
    },
    Function {
        name: "CBRT",
        description: "Returns the cube root of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::cbrt)),
    },
    Function {
        name: "CEIL",
        description: "Returns the smallest integer greater than or equal to a number.",
        overloads: &rounding::same_type(|values| rounding::to_whole(values, f64::ceil, Rounding::Ceiling)),
    },
    Function {
        name: "COS",
        description: "Returns the cosine of an angle in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::cos)),
    },
    Function {
        name: "COSH",
        description: "Returns the hyperbolic cosine of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::cosh)),
    },
    Function {
        name: "COT",
        description: "Returns the cotangent of an angle in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, |angle| 1.0 / angle.tan())),
    },
    Function {
        name: "DEGREES",
        description: "Converts radians to degrees.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::to_degrees)),
    },
    Function {
        name: "EXP",
        description: "Returns e to the power of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::exp)),
    },
    Function {
        name: "FLOOR",
        description: "Returns the largest integer less than or equal to a number.",
        overloads: &rounding::same_type(|values| rounding::to_whole(values, f64::floor, Rounding::Floor)),
    },
    Function {
        name: "GREATEST",
        description: "Returns the largest argument, ignoring NULLs.",
        overloads: &order::overloads(|values| order::extreme(values, Ordering::Greater)),
    },
    Function {
        name: "LEAST",
        description: "Returns the smallest argument, ignoring NULLs.",
        overloads: &order::overloads(|values| order::extreme(values, Ordering::Less)),
    },
    Function {
        name: "LN",
        description: "Returns the natural logarithm of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::ln)),
    },
    Function {
        name: "LOG",
        description: "Returns the logarithm of a number to the given base, or the natural logarithm if no \
                      base is given.",
        overloads: &real::LOGARITHMS,
    },
    Function {
        name: "PI",
        description: "Returns the ratio of a circle's circumference to its diameter.",
        overloads: &[Overload::strict(&[], ParameterKind::Double, |_| {
            Ok(Value::Double(std::f64::consts::PI))
        })],
    },
    Function {
        name: "POWER",
        description: "Returns base raised to the power of exponent.",
        overloads: &of_numbers(
            [
                &[integer("base"), integer("exponent")],
                &[bigint("base"), bigint("exponent")],
                &[double("base"), double("exponent")],
            ],
            ParameterKind::Double,
            |values| real_of_two(values, f64::powf),
        ),
    },
    Function {
        name: "RADIANS",
        description: "Converts degrees to radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::to_radians)),
    },
    Function {
        name: "RANDOM",
        description: "Returns a random number from 0 up to, but not including, 1.",
        overloads: &[Overload::strict(&[], ParameterKind::Double, |_| Ok(Value::Double(rand::random())))],
    },
    Function {
        name: "ROUND",
        description: "Rounds a number to decimalPlaces (0 by default; a negative value rounds to the left of \
                      the decimal point). Ties round towards positive infinity.",
        overloads: &rounding::to_places(rounding::round),
    },
    Function {
        name: "SIGN",
        description: "Returns -1 for a negative number, 0 for zero, and 1 for a positive number.",
        overloads: &of_numbers(ONE, ParameterKind::Integer, real::sign),
    },
    Function {
        name: "SIN",
        description: "Returns the sine of an angle in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::sin)),
    },
    Function {
        name: "SINH",
        description: "Returns the hyperbolic sine of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::sinh)),
    },
    Function {
        name: "SQRT",
        description: "Returns the square root of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::sqrt)),
    },
    Function {
        name: "TAN",
        description: "Returns the tangent of an angle in radians.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::tan)),
    },
    Function {
        name: "TANH",
        description: "Returns the hyperbolic tangent of a number.",
        overloads: &of_numbers(ONE, ParameterKind::Double, |values| real(values, f64::tanh)),
    },
    Function {
        name: "TRUNC",
        description: "Truncates a number to decimalPlaces (0 by default; a negative value truncates to the \
                      left of the decimal point).",
        overloads: &rounding::to_places(rounding::truncate),
    },
];

const fn of_numbers(
    parameters: [&'static [Parameter]; 3],
    returned: ParameterKind,
    body: fn(&[Value]) -> Outcome,
) -> [Overload; 3] {
    [
        Overload::strict(parameters[0], returned, body),
        Overload::strict(parameters[1], returned, body),
        Overload::strict(parameters[2], returned, body),
    ]
}
