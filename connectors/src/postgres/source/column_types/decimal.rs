//! Decimals: the digits of Postgres, and the bytes of `org.apache.kafka.connect.data.Decimal`.

use bytes::Bytes;
use num_bigint::BigInt;

/// So many digits fit 64 bits for certain.
const FEW_DIGITS: usize = 18;
/// So many digits fit 128 bits for certain.
const FAST_DIGITS: usize = 38;

/// Reads a decimal and returns its digits as one number, `scale` of which stand behind the point: as two's complement, the
/// highest byte first and none too many. Nothing if it is no finite decimal or has more digits behind the point.
pub(super) fn unscaled(text: &str, scale: i32) -> Option<Bytes> {
    let (sign, digits) = text.strip_prefix('-').map_or(("", text), |digits| ("-", digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    // As most columns have them: few digits, as many behind the point as their type says.
    if digits.len() <= FEW_DIGITS
        && usize::try_from(scale) == Ok(fraction.len())
        && let Some(number) = small(whole.bytes().chain(fraction.bytes()))
    {
        return Some(shortest(if sign.is_empty() { number } else { -number }));
    }
    let mut number = format!("{sign}{whole}{fraction}");
    let missing = scale.checked_sub(i32::try_from(fraction.len()).ok()?)?;
    match usize::try_from(missing) {
        Ok(missing) => number.extend(std::iter::repeat_n('0', missing)),
        Err(_) => {
            let kept = number.len().saturating_sub(missing.unsigned_abs() as usize);
            if number.split_off(kept).bytes().any(|digit| digit != b'0') {
                return None;
            }
        }
    }
    if number.len() > FAST_DIGITS {
        return Some(number.parse::<BigInt>().ok()?.to_signed_bytes_be().into());
    }
    let number: i128 = if number.is_empty() || number == "-" { 0 } else { number.parse().ok()? };
    Some(shortest(number))
}

/// Reads a number of few digits; nothing if something else is among them.
fn small(mut digits: impl Iterator<Item = u8>) -> Option<i128> {
    let number = digits.try_fold(0_i64, |number, digit| {
        let digit = digit.wrapping_sub(b'0');
        (digit < 10).then(|| number * 10 + i64::from(digit))
    });
    number.map(i128::from)
}

/// Returns a number without the bytes that only repeat its sign.
pub(super) fn shortest(number: i128) -> Bytes {
    let bytes = number.to_be_bytes();
    let sign = if number < 0 { 0xff } else { 0 };
    let repeats = |pair: &[u8]| pair[0] == sign && (pair[1] ^ sign) < 0x80;
    let unneeded = bytes.windows(2).take_while(|pair| repeats(pair)).count();
    Bytes::copy_from_slice(&bytes[unneeded..])
}

/// Returns the digits behind the point, the zeros at the end left out.
pub(super) fn shortest_scale(text: &str) -> i32 {
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction.trim_end_matches('0'));
    i32::try_from(fraction.len()).unwrap_or(i32::MAX)
}

/// Reads an amount of money, whatever the signs of its currency: all its digits, `scale` of which stand behind the point, and
/// returns them with `new_scale`, rounded half up.
pub(crate) fn money(text: &str, scale: u32, new_scale: u32) -> Option<i128> {
    let mut digits = text.chars().filter_map(|letter| letter.to_digit(10));
    let amount =
        digits.try_fold(0_i128, |amount, digit| amount.checked_mul(10)?.checked_add(digit.into()))?;
    let amount = match new_scale.checked_sub(scale) {
        Some(more) => amount.checked_mul(10_i128.checked_pow(more)?)?,
        None => {
            let unit = 10_i128.checked_pow(scale - new_scale)?;
            (amount + unit / 2) / unit
        }
    };
    Some(if text.contains(['-', '(']) { -amount } else { amount })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_twos_complement_without_bytes_that_say_nothing() {
        let bytes = |text, scale| unscaled(text, scale).map(|bytes| bytes.to_vec());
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
    fn money_has_the_signs_of_its_country() {
        assert_eq!(money("$1,234.11", 2, 2), Some(123_411));
        assert_eq!(money("-$1,234.11", 2, 2), Some(-123_411));
        assert_eq!(money("1.234,15 €", 2, 1), Some(12_342));
        assert_eq!(money("¥1,234", 0, 2), Some(123_400));
    }
}
