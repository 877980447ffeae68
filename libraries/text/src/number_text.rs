//! Formats floating-point numbers as Java does: `1.0`, `1.0E10`, `NaN`.

use std::fmt::{self, LowerExp};

/// Displays a number like `Double.toString` or `Float.toString` in Java 19 and later.
///
/// The output has the fewest digits that round-trip, and at least one fractional digit. Magnitudes below
/// 0.001 or from 10,000,000 use scientific notation.
#[derive(Debug, Clone, Copy)]
pub struct NumberText<T>(pub T);

impl<T: LowerExp + Into<f64> + Copy> fmt::Display for NumberText<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value: f64 = self.0.into();
        if value.is_nan() {
            return formatter.write_str("NaN");
        }
        let sign = if value.is_sign_negative() { "-" } else { "" };
        if value.is_infinite() {
            return write!(formatter, "{sign}Infinity");
        }
        let scientific = format!("{:e}", self.0);
        let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
        let digits: String = digits.chars().filter(char::is_ascii_digit).collect();
        let exponent: i32 = exponent.parse().unwrap_or(0);
        let or_zero = |digits: &str| if digits.is_empty() { "0".to_owned() } else { digits.to_owned() };
        if value != 0.0 && !(-3..7).contains(&exponent) {
            return write!(formatter, "{sign}{}.{}E{exponent}", &digits[..1], or_zero(&digits[1..]));
        }
        let Ok(exponent) = usize::try_from(exponent) else {
            let zeros = "0".repeat(exponent.unsigned_abs() as usize - 1);
            return write!(formatter, "{sign}0.{zeros}{digits}");
        };
        let whole: String = digits.chars().chain(std::iter::repeat('0')).take(exponent + 1).collect();
        write!(formatter, "{sign}{whole}.{}", or_zero(digits.get(exponent + 1..).unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_print_as_in_java() {
        let texts = [
            (0.0, "0.0"),
            (-0.0, "-0.0"),
            (1.0, "1.0"),
            (-12.5, "-12.5"),
            (0.001, "0.001"),
            (0.000_5, "5.0E-4"),
            (1_234_567.0, "1234567.0"),
            (12_345_678.0, "1.2345678E7"),
            (1e100, "1.0E100"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Infinity"),
        ];
        for (number, text) in texts {
            assert_eq!(NumberText(number).to_string(), text);
        }
        assert_eq!(NumberText(0.1_f32).to_string(), "0.1");
    }
}
