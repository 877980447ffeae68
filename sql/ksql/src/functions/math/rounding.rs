//! `ABS`, `CEIL`, `FLOOR`, `ROUND` and `TRUNC`, with their overloads and result types.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, DecimalError, Rounding, Value};
use tidemill_text::NumberText;

use super::super::overload::{mismatch, type_of_first};
use super::super::signature::{Body, Outcome, Overload, Parameter, ParameterKind, Returned};
use crate::expressions::AnalysisError;

const fn value(kind: ParameterKind) -> Parameter {
    Parameter { name: "val", kind }
}

const INTEGER: &[Parameter] = &[value(ParameterKind::Integer)];
const BIGINT: &[Parameter] = &[value(ParameterKind::Bigint)];
const DOUBLE: &[Parameter] = &[value(ParameterKind::Double)];
const DECIMAL: &[Parameter] = &[value(ParameterKind::Decimal)];
const PLACES: Parameter = Parameter { name: "decimalPlaces", kind: ParameterKind::Integer };
const DOUBLE_AND_PLACES: &[Parameter] = &[value(ParameterKind::Double), PLACES];
const DECIMAL_AND_PLACES: &[Parameter] = &[value(ParameterKind::Decimal), PLACES];

/// The overloads of a function whose result has the type of its argument.
pub(super) const fn same_type(body: fn(&[Value]) -> Outcome) -> [Overload; 4] {
    [
        Overload::strict(INTEGER, ParameterKind::Integer, body),
        Overload::strict(BIGINT, ParameterKind::Bigint, body),
        Overload::strict(DOUBLE, ParameterKind::Double, body),
        Overload::new(DECIMAL, Returned::Of(type_of_first), Body::Strict(body)),
    ]
}

/// The overloads of a function that rounds to a number of decimal places or to an integer.
pub(super) const fn to_places(body: fn(&[Value]) -> Outcome) -> [Overload; 6] {
    [
        Overload::strict(INTEGER, ParameterKind::Bigint, body),
        Overload::strict(BIGINT, ParameterKind::Bigint, body),
        Overload::strict(DOUBLE, ParameterKind::Bigint, body),
        Overload::strict(DOUBLE_AND_PLACES, ParameterKind::Double, body),
        Overload::new(DECIMAL, Returned::Of(whole_decimal), Body::Strict(body)),
        Overload::new(DECIMAL_AND_PLACES, Returned::Of(type_of_first), Body::Strict(body)),
    ]
}

fn whole_decimal(arguments: &[SqlType]) -> Result<SqlType, AnalysisError> {
    match arguments {
        [SqlType::Decimal { precision, scale }] if precision > scale => {
            Ok(SqlType::Decimal { precision: precision - scale, scale: 0 })
        }
        _ => Err(AnalysisError::new("DECIMAL precision must be >= 1: 0")),
    }
}

pub(super) fn abs(values: &[Value]) -> Outcome {
    match values {
        [Value::Integer(value)] => Ok(Value::Integer(value.wrapping_abs())),
        [Value::Bigint(value)] => Ok(Value::Bigint(value.wrapping_abs())),
        [Value::Double(value)] => Ok(Value::Double(value.abs())),
        [Value::Decimal(value)] if value.unscaled() < 0 => Ok(Value::Decimal(value.negated())),
        [Value::Decimal(_)] => Ok(values[0].clone()),
        _ => mismatch(values),
    }
}

/// `CEIL` and `FLOOR`.
pub(super) fn to_whole(values: &[Value], real: fn(f64) -> f64, rounding: Rounding) -> Outcome {
    match values {
        [value @ (Value::Integer(_) | Value::Bigint(_))] => Ok(value.clone()),
        [Value::Double(value)] => Ok(Value::Double(real(*value))),
        [Value::Decimal(value)] => {
            let whole = value.with_scale(0, rounding)?;
            Ok(Value::Decimal(whole.with_scale(value.scale(), Rounding::Unnecessary)?))
        }
        _ => mismatch(values),
    }
}

/// Rounds ties towards positive infinity, also for negative numbers.
pub(super) fn round(values: &[Value]) -> Outcome {
    let real = |value: f64| if value - value.floor() >= 0.5 { value.floor() + 1.0 } else { value.floor() };
    cut(values, real, |value| value.checked_add(Decimal::new(5, 1))?.with_scale(0, Rounding::Floor))
}

pub(super) fn truncate(values: &[Value]) -> Outcome {
    cut(values, f64::trunc, |value| value.with_scale(0, Rounding::Down))
}

/// Rounds a decimal to an integer.
type ToWhole = fn(Decimal) -> Result<Decimal, DecimalError>;

fn cut(values: &[Value], real: fn(f64) -> f64, to_whole: ToWhole) -> Outcome {
    Ok(match values {
        [Value::Integer(value)] => Value::Bigint(i64::from(*value)),
        [Value::Bigint(value)] => Value::Bigint(*value),
        [Value::Double(value)] => Value::Bigint(real(*value) as i64),
        [Value::Double(value), Value::Integer(places)] => {
            // Round the printed digits: 1.005 is a tie at the third place, but the nearest double is not.
            match NumberText(*value).to_string().parse() {
                Ok(digits) => Value::Double(cut_decimal(digits, *places, to_whole)?.to_f64()),
                Err(DecimalError::Overflow) => Value::Double(cut_mantissa(*value, *places, to_whole)?),
                Err(error) => return Err(error.into()),
            }
        }
        [Value::Decimal(value)] => Value::Decimal(cut_decimal(*value, 0, to_whole)?),
        [Value::Decimal(value), Value::Integer(places)] => {
            let cut = cut_decimal(*value, *places, to_whole)?;
            Value::Decimal(cut.with_scale(value.scale(), Rounding::Unnecessary)?)
        }
        _ => return mismatch(values),
    })
}

/// Rounds a finite number that is too large or too small for a decimal, by rounding its mantissa.
fn cut_mantissa(value: f64, places: i32, to_whole: ToWhole) -> Result<f64, DecimalError> {
    let text = format!("{value:e}");
    let (mantissa, exponent) = text.split_once('e').ok_or(DecimalError::Overflow)?;
    let exponent: i32 = exponent.parse().map_err(|_| DecimalError::Overflow)?;
    // A mantissa is below 10, so it rounds to zero at the hundreds and further left.
    let mantissa_places = places.saturating_add(exponent).max(-2);
    let rounded = cut_decimal(mantissa.parse()?, mantissa_places, to_whole)?;
    format!("{rounded}e{exponent}").parse().map_err(|_| DecimalError::Overflow)
}

/// Shifts the decimal point by `places`, rounds to an integer and shifts it back.
fn cut_decimal(value: Decimal, places: i32, to_whole: ToWhole) -> Result<Decimal, DecimalError> {
    let Some(superfluous) = value.scale().checked_add_signed(places.saturating_neg()) else {
        return Ok(value);
    };
    let whole = to_whole(Decimal::new(value.unscaled(), superfluous))?;
    match u32::try_from(places) {
        Ok(places) => Ok(Decimal::new(whole.unscaled(), places)),
        Err(_) => {
            let shifted =
                Decimal::new(whole.unscaled(), 0).with_scale(places.unsigned_abs(), Rounding::Unnecessary)?;
            Ok(Decimal::new(shifted.unscaled(), 0))
        }
    }
}
