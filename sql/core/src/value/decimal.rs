//! Fixed-point decimals with a precision and scale of up to 38 digits.

use core::fmt::NumBuffer;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

const MAX_SCALE: u32 = 38;
/// Any number of this many digits fits in a `u64`.
const U64_DIGITS: usize = 19;

/// An integer divided by a power of ten. `1.0` and `1.00` are equal, but each prints with its own scale.
///
/// The magnitude is stored as two `u64` and a separate sign, so that [`Value`](super::Value) is no larger
/// than its string variant requires.
#[derive(Clone, Copy)]
pub struct Decimal {
    /// The unscaled magnitude, high word first.
    halves: [u64; 2],
    is_negative: bool,
    scale: u32,
}

/// A decimal operation overflowed, divided by zero or was inexact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecimalError {
    #[error("Numeric overflow")]
    Overflow,
    #[error("Division by zero")]
    DivisionByZero,
    #[error("Rounding necessary")]
    Inexact,
}

/// Rounding modes, named as in Java's `RoundingMode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rounding {
    /// Rounds ties away from zero.
    HalfUp,
    /// Fails if the result would be inexact.
    Unnecessary,
    Down,
    Floor,
    Ceiling,
}

fn power_of_ten(exponent: u32) -> Option<i128> {
    10_i128.checked_pow(exponent)
}

impl Decimal {
    /// Creates `unscaled / 10^scale`.
    pub fn new(unscaled: i128, scale: u32) -> Self {
        let number = unscaled.unsigned_abs();
        Self { halves: [(number >> 64) as u64, number as u64], is_negative: unscaled < 0, scale }
    }

    pub fn unscaled(self) -> i128 {
        let number = self.unsigned() as i128;
        if self.is_negative { number.wrapping_neg() } else { number }
    }

    fn unsigned(self) -> u128 {
        let [upper, lower] = self.halves.map(u128::from);
        (upper << 64) | lower
    }

    /// Returns the number of digits after the decimal point.
    pub fn scale(self) -> u32 {
        self.scale
    }

    /// Returns the number of significant digits; 1 for zero.
    #[inline]
    pub fn precision(self) -> u32 {
        self.unsigned().checked_ilog10().map_or(1, |digits| digits + 1)
    }

    /// Rescales the number.
    #[inline]
    pub fn with_scale(self, scale: u32, rounding: Rounding) -> Result<Self, DecimalError> {
        if scale == self.scale {
            return Ok(self);
        }
        let difference = scale.abs_diff(self.scale);
        if scale > self.scale {
            let factor = power_of_ten(difference);
            let unscaled = factor.and_then(|factor| self.unscaled().checked_mul(factor));
            return unscaled.map(|unscaled| Self::new(unscaled, scale)).ok_or(DecimalError::Overflow);
        }
        let unscaled = match power_of_ten(difference) {
            Some(divisor) => divide(self.unscaled(), divisor, rounding)?,
            None if self.unscaled() == 0 || rounding == Rounding::Down || rounding == Rounding::HalfUp => 0,
            None => return Err(DecimalError::Inexact),
        };
        Ok(Self::new(unscaled, scale))
    }

    /// Converts the number to `DECIMAL(precision, scale)`.
    #[inline]
    pub fn fit(self, precision: u32, scale: u32, rounding: Rounding) -> Result<Self, DecimalError> {
        let fitted = self.with_scale(scale, rounding)?;
        if fitted.precision() > precision && fitted.unscaled() != 0 {
            return Err(DecimalError::Overflow);
        }
        Ok(fitted)
    }

    /// Brings two numbers to the same scale.
    fn aligned(self, other: Self) -> Result<(i128, i128, u32), DecimalError> {
        let scale = self.scale.max(other.scale);
        let unscaled = |number: Self| Ok(number.with_scale(scale, Rounding::Unnecessary)?.unscaled());
        Ok((unscaled(self)?, unscaled(other)?, scale))
    }

    pub fn checked_add(self, other: Self) -> Result<Self, DecimalError> {
        let (left, right, scale) = self.aligned(other)?;
        left.checked_add(right).map(|unscaled| Self::new(unscaled, scale)).ok_or(DecimalError::Overflow)
    }

    pub fn checked_sub(self, other: Self) -> Result<Self, DecimalError> {
        self.checked_add(other.negated())
    }

    #[inline]
    pub fn checked_mul(self, other: Self) -> Result<Self, DecimalError> {
        let unscaled = self.unscaled().checked_mul(other.unscaled()).ok_or(DecimalError::Overflow)?;
        let scale = self.scale + other.scale;
        if scale <= MAX_SCALE { Ok(Self::new(unscaled, scale)) } else { Err(DecimalError::Overflow) }
    }

    /// Divides to the given scale, rounding ties away from zero.
    pub fn checked_div(self, other: Self, scale: u32) -> Result<Self, DecimalError> {
        if other.unscaled() == 0 {
            return Err(DecimalError::DivisionByZero);
        }
        // self / other = (unscaled * 10^(scale + other.scale - self.scale)) / other.unscaled, at `scale`.
        let shift = i64::from(scale) + i64::from(other.scale) - i64::from(self.scale);
        let factor = power_of_ten(u32::try_from(shift.unsigned_abs()).unwrap_or(u32::MAX));
        let factor = factor.ok_or(DecimalError::Overflow)?;
        let (dividend, divisor) = if shift >= 0 {
            (self.unscaled().checked_mul(factor), Some(other.unscaled()))
        } else {
            (Some(self.unscaled()), other.unscaled().checked_mul(factor))
        };
        let (dividend, divisor) = dividend.zip(divisor).ok_or(DecimalError::Overflow)?;
        Ok(Self::new(divide(dividend, divisor, Rounding::HalfUp)?, scale))
    }

    pub fn checked_rem(self, other: Self) -> Result<Self, DecimalError> {
        let (left, right, scale) = self.aligned(other)?;
        let unscaled = left.checked_rem(right).ok_or(DecimalError::DivisionByZero)?;
        Ok(Self::new(unscaled, scale))
    }

    pub fn negated(self) -> Self {
        Self::new(-self.unscaled(), self.scale)
    }

    pub fn to_f64(self) -> f64 {
        // Parsing yields the nearest double; a division would round twice.
        self.to_string().parse().unwrap_or(f64::NAN)
    }
}

fn divide(dividend: i128, divisor: i128, rounding: Rounding) -> Result<i128, DecimalError> {
    let quotient = dividend / divisor;
    let rest = dividend % divisor;
    if rest == 0 {
        return Ok(quotient);
    }
    let sign = if (rest < 0) == (divisor < 0) { 1 } else { -1 };
    Ok(match rounding {
        Rounding::Unnecessary => return Err(DecimalError::Inexact),
        Rounding::Down => quotient,
        Rounding::Floor => quotient - i128::from(sign < 0),
        Rounding::Ceiling => quotient + i128::from(sign > 0),
        Rounding::HalfUp => {
            let rest = rest.unsigned_abs();
            let divisor = divisor.unsigned_abs();
            if rest >= divisor - rest { quotient + sign } else { quotient }
        }
    })
}

impl From<i64> for Decimal {
    fn from(value: i64) -> Self {
        Self::new(i128::from(value), 0)
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        match self.aligned(*other) {
            Ok((left, right, _)) => left.cmp(&right),
            // Rescaling overflowed, so the magnitudes differ enough to compare as doubles.
            Err(_) => self.to_f64().total_cmp(&other.to_f64()),
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Decimal {}

impl Hash for Decimal {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut unscaled = self.unscaled();
        let mut scale = self.scale;
        while scale > 0 && unscaled % 10 == 0 {
            unscaled /= 10;
            scale -= 1;
        }
        (unscaled, scale).hash(state);
    }
}

/// Prints all digits, never an exponent.
impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut buffer = NumBuffer::new();
        let digits = self.unsigned().format_into(&mut buffer);
        let scale = self.scale as usize;
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
        if self.is_negative {
            formatter.write_str("-")?;
        }
        formatter.write_str(if whole.is_empty() { "0" } else { whole })?;
        if scale == 0 {
            return Ok(());
        }
        formatter.write_str(".")?;
        (fraction.len()..scale).try_for_each(|_| formatter.write_str("0"))?;
        formatter.write_str(fraction)
    }
}

impl fmt::Debug for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// Splits text after its leading digits.
fn split_digits(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count())
}

/// Returns the number that has the digits of `first` and then those of `second`, unless it overflows.
fn value_of_digits(first: &[u8], second: &[u8]) -> Option<u128> {
    let mut digits = first.iter().chain(second).map(|digit| digit - b'0');
    if first.len() + second.len() <= U64_DIGITS {
        return Some(digits.fold(0, |number: u64, digit| number * 10 + u64::from(digit)).into());
    }
    digits.try_fold(0, |number: u128, digit| number.checked_mul(10)?.checked_add(digit.into()))
}

/// Parses forms such as `-12.50` and `1.5E3`.
impl FromStr for Decimal {
    type Err = DecimalError;

    fn from_str(text: &str) -> Result<Self, DecimalError> {
        let (is_negative, unsigned) = match text.as_bytes() {
            [b'-', unsigned @ ..] => (true, unsigned),
            [b'+', unsigned @ ..] | unsigned => (false, unsigned),
        };
        let (whole, rest) = split_digits(unsigned);
        let (fraction, rest) = rest.strip_prefix(b".").map_or((&[][..], rest), split_digits);
        let exponent: i32 = match rest {
            _ if whole.is_empty() && fraction.is_empty() => return Err(DecimalError::Inexact),
            [] => 0,
            [b'e' | b'E', exponent @ ..] => {
                text[text.len() - exponent.len()..].parse().map_err(|_| DecimalError::Inexact)?
            }
            _ => return Err(DecimalError::Inexact),
        };
        let magnitude = value_of_digits(whole, fraction);
        let signed = |magnitude| match is_negative {
            true => 0_i128.checked_sub_unsigned(magnitude),
            false => i128::try_from(magnitude).ok(),
        };
        let unscaled = magnitude.and_then(signed).ok_or(DecimalError::Overflow)?;
        let scale = i32::try_from(fraction.len()).unwrap_or(i32::MAX).saturating_sub(exponent);
        match u32::try_from(scale) {
            Ok(scale) if scale <= MAX_SCALE => Ok(Self::new(unscaled, scale)),
            Ok(_) => Err(DecimalError::Overflow),
            Err(_) => {
                let factor = power_of_ten(scale.unsigned_abs());
                let unscaled = factor.and_then(|factor| factor.checked_mul(unscaled));
                unscaled.map(|unscaled| Self::new(unscaled, 0)).ok_or(DecimalError::Overflow)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decimal(text: &str) -> Decimal {
        text.parse().unwrap()
    }

    #[test]
    fn parsing_checks_the_syntax_and_the_range() {
        for (text, expected) in [("+.5", "0.5"), ("-5.", "-5"), ("-0.00", "0.00"), ("1.e+1", "10")] {
            assert_eq!(decimal(text).to_string(), expected);
        }
        for text in ["9999999999999999999", "9999999999.9999999999", &i128::MAX.to_string()] {
            assert_eq!(decimal(text).to_string(), text);
        }
        for text in ["", "-", ".", "+-1", "1.2.3", "1.-2", "e5", "1e", "1e1.0", "1eé", " 1", "NaN"] {
            assert_eq!(text.parse::<Decimal>(), Err(DecimalError::Inexact), "{text}");
        }
        for text in [i128::MIN.unsigned_abs().to_string(), "9".repeat(40), "1e-39".to_owned()] {
            assert_eq!(text.parse::<Decimal>(), Err(DecimalError::Overflow), "{text}");
        }
    }

    #[test]
    fn parsing_preserves_digits() {
        let least = i128::MIN.to_string();
        for text in ["0", "-0.05", "1.50", "12345678901234567890123456789012345678", least.as_str()] {
            assert_eq!(decimal(text).to_string(), text);
        }
        assert_eq!(decimal("1.5E3").to_string(), "1500");
        assert_eq!(decimal("15e-3").to_string(), "0.015");
        assert!("1.2.3".parse::<Decimal>().is_err() && ".".parse::<Decimal>().is_err());
    }

    #[test]
    fn arithmetic_is_exact_or_fails() {
        assert_eq!(decimal("1.5").checked_add(decimal("0.25")).unwrap().to_string(), "1.75");
        assert_eq!(decimal("-1.5").checked_mul(decimal("0.5")).unwrap().to_string(), "-0.75");
        assert_eq!(decimal("2").checked_div(decimal("3"), 3).unwrap().to_string(), "0.667");
        assert_eq!(decimal("-7.5").checked_rem(decimal("2")).unwrap().to_string(), "-1.5");
        assert_eq!(decimal("1").checked_div(decimal("0.0"), 3), Err(DecimalError::DivisionByZero));
        assert_eq!(decimal("1.05").with_scale(1, Rounding::HalfUp).unwrap().to_string(), "1.1");
        assert_eq!(decimal("1.05").with_scale(1, Rounding::Unnecessary), Err(DecimalError::Inexact));
        assert_eq!(decimal("10").fit(2, 1, Rounding::Unnecessary), Err(DecimalError::Overflow));
        assert_eq!(decimal("-1.01").with_scale(0, Rounding::Floor).unwrap().to_string(), "-2");
    }

    #[test]
    fn decimals_do_not_enlarge_the_value_enum() {
        assert_eq!(size_of::<crate::value::Value>(), size_of::<&str>() + size_of::<usize>());
    }

    #[test]
    fn numbers_are_equal_whatever_their_scale() {
        assert_eq!(decimal("1.0"), decimal("1.00"));
        assert!(decimal("-2") < decimal("-1.99"));
    }
}
