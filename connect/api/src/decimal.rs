//! Decimals as people write them: Kafka Connect keeps the digits as two's complement, and in the schema how many of them follow the
//! point.

use num_bigint::{BigInt, Sign};

use crate::Schema;

/// Nobody means a number with more zeros than that; a short record could ask for gigabytes of them.
const MAX_PLACES: u32 = 10_000;

/// Returns how many digits of a decimal follow the point.
pub fn decimal_scale(schema: &Schema) -> i32 {
    schema.parameters.get("scale").and_then(|scale| scale.trim().parse().ok()).unwrap_or(0)
}

/// Returns the bytes of a decimal whose digits, without the point, are `unscaled`.
#[must_use]
pub fn decimal_bytes(unscaled: i128) -> Vec<u8> {
    BigInt::from(unscaled).to_signed_bytes_be()
}

/// Writes a decimal with all its digits, `scale` of which follow the point; one with very many zeros as `digitsEexponent`.
pub fn decimal_text(bytes: &[u8], scale: i32) -> String {
    let number = BigInt::from_signed_bytes_be(bytes);
    if scale.unsigned_abs() > MAX_PLACES {
        return format!("{number}E{}", -i64::from(scale));
    }
    let places = scale.unsigned_abs() as usize;
    if scale <= 0 {
        return format!("{number}{}", "0".repeat(places));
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
