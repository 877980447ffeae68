//! The parts of decimal conversion that are specific to Postgres: unconstrained `numeric`, and `money`.

/// Returns the number of fractional digits.
pub(super) fn scale(text: &str, counts_trailing_zeros: bool) -> i32 {
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
    let fraction = if counts_trailing_zeros { fraction } else { fraction.trim_end_matches('0') };
    i32::try_from(fraction.len()).unwrap_or(i32::MAX)
}

/// Parses a `money` value with `scale` fractional digits in any locale. Returns the unscaled amount at
/// `new_scale`, rounded half up.
pub(crate) fn money(text: &str, scale: u32, new_scale: u32) -> Option<i128> {
    let mut digits = text.chars().filter_map(|letter| letter.to_digit(10));
    let amount =
        digits.try_fold(0_i128, |amount, digit| amount.checked_mul(10)?.checked_add(digit.into()))?;
    let amount = match new_scale.checked_sub(scale) {
        Some(more) => amount.checked_mul(10_i128.checked_pow(more)?)?,
        None => {
            let unit = 10_i128.checked_pow(scale - new_scale)?;
            amount.checked_add(unit / 2)? / unit
        }
    };
    Some(if text.contains(['-', '(']) { -amount } else { amount })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_is_parsed_in_any_locale() {
        assert_eq!(money("$1,234.11", 2, 2), Some(123_411));
        assert_eq!(money("-$1,234.11", 2, 2), Some(-123_411));
        assert_eq!(money("1.234,15 €", 2, 1), Some(12_342));
        assert_eq!(money("¥1,234", 0, 2), Some(123_400));
    }

    #[test]
    fn money_that_overflows_when_rounded_is_rejected() {
        assert_eq!(money(&i128::MAX.to_string(), 2, 0), None);
    }
}
