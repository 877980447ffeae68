//! Kafka Connect's `Decimal`: the unscaled value in big-endian two's complement, with the scale in the schema.

use bigdecimal::num_bigint::{BigInt, Sign};
use bigdecimal::{BigDecimal, Zero};
use bytes::Bytes;

use crate::Schema;

/// The maximum number of padding zeros. Without a limit, a short record could expand to gigabytes.
const MAX_PLACES: u32 = 10_000;

/// Returns the `scale` parameter of a decimal schema, or 0 if it is missing or invalid.
pub fn decimal_scale(schema: &Schema) -> i32 {
    schema.parameters.get("scale").and_then(|scale| scale.trim().parse().ok()).unwrap_or(0)
}

/// Encodes an unscaled value as big-endian two's complement.
#[must_use]
pub fn decimal_bytes(unscaled: i128) -> Vec<u8> {
    BigInt::from(unscaled).to_signed_bytes_be()
}

/// Returns the shortest two's complement form of `unscaled`; like [`decimal_bytes`], with one allocation.
#[must_use]
pub fn decimal_from_unscaled(unscaled: i128) -> Bytes {
    let sign_bits = if unscaled < 0 { unscaled.leading_ones() } else { unscaled.leading_zeros() };
    Bytes::copy_from_slice(&unscaled.to_be_bytes()[(sign_bits as usize - 1) / 8..])
}

/// Parses a number, with or without an exponent, into a decimal of the given scale.
///
/// Returns `None` if the text is not a finite number or would have to be rounded.
#[must_use]
pub fn decimal_from_text(text: &str, scale: i32) -> Option<Bytes> {
    if let Some(unscaled) = short_unscaled(text, scale) {
        return Some(decimal_from_unscaled(unscaled.into()));
    }
    let number: BigDecimal = text.parse().ok()?;
    if number.is_zero() {
        return Some(decimal_from_unscaled(0));
    }
    let added_zeros = i64::from(scale).checked_sub(number.fractional_digit_count())?;
    if added_zeros > i64::from(MAX_PLACES) || added_zeros < -i64::try_from(text.len()).ok()? {
        return None;
    }
    let rescaled = number.with_scale(scale.into());
    (rescaled == number).then(|| rescaled.into_bigint_and_scale().0.to_signed_bytes_be().into())
}

/// The fast path for most column values: at most 18 digits, exactly `scale` of them after the point.
fn short_unscaled(text: &str, scale: i32) -> Option<i64> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if integer.is_empty() || digits.len() > 18 || usize::try_from(scale) != Ok(fraction.len()) {
        return None;
    }
    let magnitude = integer.bytes().chain(fraction.bytes()).try_fold(0_i64, |number, digit| {
        digit.is_ascii_digit().then(|| number * 10 + i64::from(digit - b'0'))
    })?;
    Some(sign * magnitude)
}

/// Formats a decimal in plain notation, or as `digitsEexponent` if the magnitude of `scale` exceeds 10,000.
pub fn decimal_text(bytes: &[u8], scale: i32) -> String {
    let number = BigInt::from_signed_bytes_be(bytes);
    if scale.unsigned_abs() > MAX_PLACES {
        return format!("{number}E{}", -i64::from(scale));
    }
    let places = scale.unsigned_abs() as usize;
    if scale <= 0 {
        // JSON has no number 000.
        let zeros = if number.sign() == Sign::NoSign { 0 } else { places };
        return format!("{number}{}", "0".repeat(zeros));
    }
    let sign = if number.sign() == Sign::Minus { "-" } else { "" };
    let digits = format!("{:0>width$}", number.magnitude().to_string(), width = places + 1);
    let (whole, fraction) = digits.split_at(digits.len() - places);
    format!("{sign}{whole}.{fraction}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parsed_decimals_keep_all_digits() {
        for (number, scale) in
            [("123.45", 2), ("-0.001", 3), ("0.00", 2), ("7", 0), ("123456789012345678901234567890.1", 1)]
        {
            assert_eq!(decimal_text(&decimal_from_text(number, scale).unwrap(), scale), number);
        }
        assert_eq!(decimal_text(&decimal_from_text("1.5e3", 2).unwrap(), 2), "1500.00");
        assert_eq!(decimal_from_text("1.55", 1), None);
        assert_eq!(decimal_from_text("1e999999999", 1), None);
        assert_eq!(decimal_from_text("many", 1), None);
    }

    #[test]
    fn decimals_use_the_shortest_twos_complement() {
        let bytes = |text, scale| decimal_from_text(text, scale).map(|bytes| bytes.to_vec());
        assert_eq!(bytes("1.10", 2), Some(vec![110]));
        assert_eq!(bytes("-1.28", 2), Some(vec![0x80]));
        assert_eq!(bytes("1.28", 2), Some(vec![0, 0x80]));
        assert_eq!(bytes("0", 0), Some(vec![0]));
        assert_eq!(bytes("22.2", 4), Some(vec![0x03, 0x63, 0x30]));
        assert_eq!(bytes("22.2000", 4), Some(vec![0x03, 0x63, 0x30]));
        assert_eq!((bytes("1.2.3", 3), bytes("1a", 0)), (None, None));
        assert_eq!((bytes("12300", -2), bytes("0", -2)), (Some(vec![123]), Some(vec![0])));
        assert_eq!(bytes("1.23", 1), None);
        assert_eq!(bytes("NaN", 1), None);
        let long = "9".repeat(60);
        let expected = long.parse::<BigInt>().unwrap().to_signed_bytes_be();
        assert_eq!(bytes(&long, 0), Some(expected));
    }

    #[test]
    fn both_encoders_agree_at_every_byte_boundary() {
        for number in (0..127).flat_map(|bit| [(1 << bit) - 1, 1 << bit, -(1 << bit), -(1_i128 << bit) - 1]) {
            assert_eq!(decimal_from_unscaled(number), decimal_bytes(number), "{number}");
        }
    }

    #[test]
    fn decimals_keep_all_digits() {
        for (number, scale, expected) in [
            (12_345, 2, "123.45"),
            (-1, 3, "-0.001"),
            (0, 2, "0.00"),
            (7, 0, "7"),
            (7, -2, "700"),
            (7, i32::MIN, "7E2147483648"),
            (-7, i32::MAX, "-7E-2147483647"),
        ] {
            assert_eq!(decimal_text(&BigInt::from(number).to_signed_bytes_be(), scale), expected);
        }
        assert_eq!(decimal_text(&[], 2), "0.00");
    }
}
