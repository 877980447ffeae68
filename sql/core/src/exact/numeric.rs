//! The type `numeric`: a decimal of any size that keeps its own scale, or a special value.

use std::fmt;
use std::str::FromStr;

use bigdecimal::num_bigint::{BigInt, Sign};
use bigdecimal::{BigDecimal, RoundingMode, ToPrimitive, Zero};

use super::ValueError;
use crate::value::{Decimal, Value};

/// Postgres's limits on the digits before and after the point.
const MAX_WHOLE_DIGITS: i64 = 131_072;
const MAX_SCALE: i64 = 16_383;
const OVERFLOW: ValueError = ValueError::OutOfRange("numeric");

/// The variants are in Postgres's sort order. `1.0` equals `1.00`, but each prints with its own scale.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Numeric {
    NegativeInfinity,
    /// Its scale is not negative.
    Finite(BigDecimal),
    Infinity,
    NaN,
}

impl Numeric {
    /// Checks the limits of a number, and rounds it to the greatest scale.
    pub fn new(number: BigDecimal) -> Result<Self, ValueError> {
        let scale = number.fractional_digit_count();
        let whole_digits = i64::try_from(number.digits()).unwrap_or(i64::MAX).saturating_sub(scale);
        Ok(Self::Finite(match scale {
            _ if number.is_zero() => BigDecimal::new(BigInt::ZERO, scale.clamp(0, MAX_SCALE)),
            _ if !(-2 * MAX_SCALE..=MAX_WHOLE_DIGITS).contains(&whole_digits) => return Err(OVERFLOW),
            ..0 => number.with_scale(0),
            0..=MAX_SCALE => number,
            _ => number.with_scale_round(MAX_SCALE, RoundingMode::HalfUp),
        }))
    }

    /// Reads a value of a `numeric`, decimal or integer column.
    pub fn of(value: &Value) -> Result<Self, ValueError> {
        match (value, value.as_decimal()) {
            (_, Some(number)) => {
                Ok(Self::Finite(BigDecimal::new(number.unscaled().into(), number.scale().into())))
            }
            (Value::String(text), _) => text.parse(),
            _ => Err(ValueError::syntax("numeric", &format!("{value:?}"))),
        }
    }

    /// Converts a float, keeping this many significant digits.
    pub fn of_float(number: f64, digits: usize) -> Result<Self, ValueError> {
        match format!("{number:.*e}", digits - 1).parse()? {
            Self::Finite(number) => Self::new(number.normalized()),
            special => Ok(special),
        }
    }

    pub fn to_value(&self) -> Value {
        Value::text(self.to_string())
    }

    pub fn finite(&self) -> Option<&BigDecimal> {
        if let Self::Finite(number) = self { Some(number) } else { None }
    }

    /// Returns the number of digits after the point; zero for a special value.
    pub fn scale(&self) -> i64 {
        self.finite().map_or(0, BigDecimal::fractional_digit_count)
    }

    /// Returns -1, 0 or 1; zero for NaN.
    pub fn sign(&self) -> i8 {
        match self {
            Self::NegativeInfinity => -1,
            Self::Finite(number) if number.sign() == Sign::Minus => -1,
            Self::Finite(number) => i8::from(!number.is_zero()),
            Self::Infinity => 1,
            Self::NaN => 0,
        }
    }

    /// Rounds to `scale` digits after the point, which may be negative.
    pub fn with_scale(&self, scale: i64, mode: RoundingMode) -> Result<Self, ValueError> {
        let Some(number) = self.finite() else { return Ok(self.clone()) };
        Self::new(number.with_scale_round(scale.clamp(-MAX_WHOLE_DIGITS, MAX_SCALE), mode))
    }

    /// Rounds to the scale of `numeric(precision, scale)`, and checks the precision.
    pub fn fit(&self, precision: u32, scale: i32) -> Result<Self, ValueError> {
        let rounded = self.with_scale(scale.into(), RoundingMode::HalfUp)?;
        let limit = Self::Finite(BigDecimal::new(1.into(), i64::from(scale) - i64::from(precision)));
        if rounded == Self::NaN || rounded.finite().is_some_and(|number| Self::Finite(number.abs()) < limit) {
            return Ok(rounded);
        }
        Err(ValueError::undefined(format!(
            "numeric field overflow: {self} does not fit numeric({precision},{scale})"
        )))
    }

    /// Converts to a decimal that has exactly this scale.
    pub fn to_decimal(&self, scale: u32) -> Result<Decimal, ValueError> {
        let number =
            self.finite().ok_or_else(|| ValueError::undefined(format!("a decimal cannot be {self}")))?;
        let (unscaled, _) =
            number.with_scale_round(scale.into(), RoundingMode::HalfUp).into_bigint_and_scale();
        unscaled.to_i128().map(|unscaled| Decimal::new(unscaled, scale)).ok_or(OVERFLOW)
    }

    /// Returns the nearest float, which is infinite if the number is too large.
    pub fn to_f64(&self) -> f64 {
        self.to_string().parse().expect("Rust reads every numeric as a float")
    }
}

impl From<i64> for Numeric {
    fn from(number: i64) -> Self {
        Self::Finite(number.into())
    }
}

impl FromStr for Numeric {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let trimmed = text.trim_ascii();
        let invalid = || ValueError::syntax("numeric", text);
        if trimmed.ends_with(|last: char| last.is_ascii_alphabetic()) {
            return match trimmed.to_ascii_lowercase().as_str() {
                "nan" => Ok(Self::NaN),
                "infinity" | "+infinity" | "inf" | "+inf" => Ok(Self::Infinity),
                "-infinity" | "-inf" => Ok(Self::NegativeInfinity),
                _ => Err(invalid()),
            };
        }
        let (mantissa, exponent) = trimmed.split_once(['e', 'E']).unwrap_or((trimmed, "0"));
        let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let digits = [whole, fraction].concat();
        if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(invalid());
        }
        let length = |part: &str| i64::try_from(part.len()).unwrap_or(i64::MAX);
        let scale = length(fraction) - i64::from(exponent.parse::<i32>().map_err(|_| invalid())?);
        if scale > MAX_SCALE || length(&digits) > MAX_WHOLE_DIGITS + MAX_SCALE {
            return Err(OVERFLOW);
        }
        let magnitude: BigInt = digits.parse().map_err(|_| invalid())?;
        Self::new(BigDecimal::new(if mantissa.starts_with('-') { -magnitude } else { magnitude }, scale))
    }
}

impl fmt::Display for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NegativeInfinity => formatter.write_str("-Infinity"),
            Self::Finite(number) => number.write_plain_string(formatter),
            Self::Infinity => formatter.write_str("Infinity"),
            Self::NaN => formatter.write_str("NaN"),
        }
    }
}
