//! Arithmetic on `numeric`, with the scales that Postgres 15 gives to its results.
//!
//! A sum or product is exact. Any other result has about 16 significant digits, and no smaller scale than its arguments.
//! Postgres estimates those digits from *weights*, the positions of the first digit in base 10,000.

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, One, RoundingMode, Signed, ToPrimitive, Zero};
use tidemill_sql_core::exact::{Numeric, ValueError};

use crate::signature::Outcome;

const SIGNIFICANT_DIGITS: i64 = 16;
const MAX_RESULT_SCALE: i64 = 1_000;
/// The digits beyond the scale of a result with which a series is summed.
const GUARD_DIGITS: i64 = 24;
/// The greatest argument of `exp`.
const MAX_EXPONENT: f64 = 6_000.0;
const OVERFLOW: ValueError = ValueError::OutOfRange("numeric");

/// Applies an operation to finite operands. If one is special, the result is that of floats with the same signs.
fn binary(
    one: &Numeric,
    other: &Numeric,
    on_floats: fn(f64, f64) -> f64,
    exact: impl Fn(&BigDecimal, &BigDecimal) -> Outcome<Numeric>,
) -> Outcome<Numeric> {
    let float = |number: &Numeric| number.finite().map_or_else(|| number.to_f64(), |_| number.sign().into());
    match one.finite().zip(other.finite()) {
        Some((one, other)) => exact(one, other),
        None => Numeric::of_float(on_floats(float(one), float(other)), 1),
    }
}

fn scale(number: &BigDecimal) -> i64 {
    number.fractional_digit_count()
}

fn power_of_ten(exponent: i64) -> BigInt {
    BigInt::from(10).pow(exponent.try_into().unwrap_or(0))
}

/// Returns `number * 10^scale`, truncated.
fn fixed(number: &BigDecimal, scale: i64) -> BigInt {
    number.with_scale(scale).into_bigint_and_scale().0
}

fn rounded(number: &BigDecimal, scale: i64) -> Outcome<Numeric> {
    Numeric::new(number.with_scale_round(scale, RoundingMode::HalfUp))
}

fn result_scale(leading_digits: i64, arguments: &[&BigDecimal]) -> i64 {
    arguments
        .iter()
        .map(|argument| scale(argument))
        .fold(SIGNIFICANT_DIGITS - leading_digits, i64::max)
        .clamp(0, MAX_RESULT_SCALE)
}

fn weight(number: &BigDecimal) -> i64 {
    if number.is_zero() { 0 } else { number.order_of_magnitude().div_euclid(4) }
}

pub(crate) fn add(one: &Numeric, other: &Numeric) -> Outcome<Numeric> {
    binary(
        one,
        other,
        |one, other| one + other,
        |one, other| Numeric::new((one + other).with_scale(scale(one).max(scale(other)))),
    )
}

pub(crate) fn negate(number: &Numeric) -> Numeric {
    match number {
        Numeric::Finite(number) => Numeric::Finite(-number),
        Numeric::Infinity => Numeric::NegativeInfinity,
        Numeric::NegativeInfinity => Numeric::Infinity,
        Numeric::NaN => Numeric::NaN,
    }
}

pub(crate) fn multiply(one: &Numeric, other: &Numeric) -> Outcome<Numeric> {
    binary(
        one,
        other,
        |one, other| one * other,
        |one, other| Numeric::new((one * other).with_scale(scale(one) + scale(other))),
    )
}

fn check_divisor(dividend: &Numeric, divisor: &Numeric) -> Outcome<()> {
    if *dividend != Numeric::NaN && divisor.finite().is_some_and(Zero::is_zero) {
        Err(ValueError::DivisionByZero)
    } else {
        Ok(())
    }
}

/// Divides, and truncates to a scale.
fn quotient(dividend: &BigDecimal, divisor: &BigDecimal, result_scale: i64) -> BigDecimal {
    let common = scale(dividend).max(scale(divisor));
    BigDecimal::new(fixed(dividend, common + result_scale) / fixed(divisor, common), result_scale)
}

fn quotient_scale(dividend: &BigDecimal, divisor: &BigDecimal) -> i64 {
    let first_digit = |number: &BigDecimal| fixed(&number.abs(), -4 * weight(number));
    let weight =
        weight(dividend) - weight(divisor) - i64::from(first_digit(dividend) <= first_digit(divisor));
    result_scale(4 * weight, &[dividend, divisor])
}

pub(crate) fn divide(dividend: &Numeric, divisor: &Numeric) -> Outcome<Numeric> {
    check_divisor(dividend, divisor)?;
    binary(
        dividend,
        divisor,
        |one, other| one / other,
        |dividend, divisor| {
            let scale = quotient_scale(dividend, divisor);
            rounded(&quotient(dividend, divisor, scale + 1), scale)
        },
    )
}

pub(crate) fn divide_whole(dividend: &Numeric, divisor: &Numeric) -> Outcome<Numeric> {
    check_divisor(dividend, divisor)?;
    binary(
        dividend,
        divisor,
        |one, other| one / other,
        |dividend, divisor| Numeric::new(quotient(dividend, divisor, 0)),
    )
}

pub(crate) fn remainder(dividend: &Numeric, divisor: &Numeric) -> Outcome<Numeric> {
    check_divisor(dividend, divisor)?;
    match (dividend.finite(), divisor) {
        (Some(dividend), Numeric::Finite(divisor)) => {
            let common = scale(dividend).max(scale(divisor));
            Numeric::new(BigDecimal::new(fixed(dividend, common) % fixed(divisor, common), common))
        }
        (Some(_), Numeric::Infinity | Numeric::NegativeInfinity) => Ok(dividend.clone()),
        _ => Ok(Numeric::NaN),
    }
}

fn root(number: &BigDecimal, scale: i64) -> Outcome<Numeric> {
    rounded(&BigDecimal::new(fixed(number, 2 * (scale + 1)).sqrt(), scale + 1), scale)
}

pub(crate) fn sqrt(number: &Numeric) -> Outcome<Numeric> {
    match number {
        _ if number.sign() < 0 => Err(ValueError::undefined("cannot take square root of a negative number")),
        Numeric::Finite(number) => root(number, result_scale(2 * weight(number) + 1, &[number])),
        special => Ok(special.clone()),
    }
}

/// Returns the variance of `count` values from their sum and the sum of their squares, or with `is_root` its square root.
pub(crate) fn variance(
    count: i64,
    sum: &Numeric,
    squares: &Numeric,
    is_sample: bool,
    is_root: bool,
) -> Outcome<Numeric> {
    let spread = add(&multiply(&count.into(), squares)?, &negate(&multiply(sum, sum)?))?;
    let divisor = multiply(&count.into(), &(count - i64::from(is_sample)).into())?;
    match divide(&spread, &divisor)? {
        Numeric::Finite(_) if spread.sign() <= 0 => Ok(0.into()),
        Numeric::Finite(variance) if is_root => root(&variance, scale(&variance)),
        variance => Ok(variance),
    }
}

/// Returns `e^exponent` to `digits` places. The exponent is halved until Taylor's series converges quickly.
fn exponential(exponent: &BigDecimal, digits: i64) -> BigDecimal {
    const HALVINGS: u32 = 16;
    let whole_digits = (exponent.to_f64().unwrap_or(0.0).abs() * std::f64::consts::LOG10_E) as i64;
    let digits = digits + whole_digits + GUARD_DIGITS;
    let one = power_of_ten(digits);
    let small = fixed(exponent, digits) / BigInt::from(1 << HALVINGS);
    let mut sum = one.clone();
    let mut term = one.clone();
    for index in 1_u32.. {
        term = term * &small / &one / index;
        if term.is_zero() {
            break;
        }
        sum += &term;
    }
    BigDecimal::new((0..HALVINGS).fold(sum, |power, _| &power * &power / &one), digits)
}

/// Returns the natural logarithm to `digits` places. Square roots bring the number near 1, where the series of
/// `2 artanh((x - 1) / (x + 1))` converges quickly.
fn logarithm(number: &BigDecimal, digits: i64) -> BigDecimal {
    let magnitude = number.order_of_magnitude();
    if magnitude.abs() > 1 {
        let (unscaled, scale) = number.as_bigint_and_exponent();
        let mantissa = BigDecimal::new(unscaled, scale + magnitude);
        return logarithm(&mantissa, digits) + logarithm(&10.into(), digits) * BigDecimal::from(magnitude);
    }
    const ROOTS: u32 = 8;
    let digits = digits + GUARD_DIGITS;
    let one = power_of_ten(digits);
    let near_one = (0..ROOTS).fold(fixed(number, digits), |root, _| (root * &one).sqrt());
    let ratio = (&near_one - &one) * &one / (&near_one + &one);
    let mut power = ratio.clone();
    let mut sum = BigInt::ZERO;
    for divisor in (1_u32..).step_by(2) {
        if power.is_zero() {
            break;
        }
        sum += &power / divisor;
        power = power * &ratio / &one * &ratio / &one;
    }
    BigDecimal::new(sum * BigInt::from(2 << ROOTS), digits)
}

/// Estimates the position of the first digit of a logarithm.
fn logarithm_magnitude(number: &BigDecimal) -> i64 {
    let distance = (number - BigDecimal::one()).abs();
    if distance <= BigDecimal::new(1.into(), 1) {
        return if distance.is_zero() { 0 } else { distance.order_of_magnitude() };
    }
    logarithm(number, 0).to_f64().unwrap_or(1.0).abs().log10() as i64
}

fn check_positive(number: &Numeric) -> Outcome<()> {
    match number.sign() {
        -1 => Err(ValueError::undefined("cannot take logarithm of a negative number")),
        0 if *number != Numeric::NaN => Err(ValueError::undefined("cannot take logarithm of zero")),
        _ => Ok(()),
    }
}

pub(crate) fn ln(number: &Numeric) -> Outcome<Numeric> {
    check_positive(number)?;
    let Some(number) = number.finite() else { return Ok(number.clone()) };
    let scale = result_scale(logarithm_magnitude(number), &[number]);
    rounded(&logarithm(number, scale), scale)
}

pub(crate) fn log(base: &Numeric, number: &Numeric) -> Outcome<Numeric> {
    if *base == Numeric::NaN || *number == Numeric::NaN {
        return Ok(Numeric::NaN);
    }
    check_positive(base).and(check_positive(number))?;
    binary(
        base,
        number,
        |base, number| number / base,
        |base, number| {
            if base.is_one() {
                return Err(ValueError::DivisionByZero);
            }
            let magnitude = logarithm_magnitude(number) - logarithm_magnitude(base);
            let scale = result_scale(magnitude, &[base, number]);
            let digits = scale + 2 * logarithm_magnitude(base).abs();
            rounded(&quotient(&logarithm(number, digits), &logarithm(base, digits), scale + 8), scale)
        },
    )
}

/// Returns `e^exponent`, which is zero if it is too small for any scale.
fn checked_exponential(exponent: &BigDecimal, scale: impl Fn(i64) -> i64) -> Outcome<Numeric> {
    let estimate = exponent.to_f64().unwrap_or(f64::INFINITY);
    let scale = scale((estimate * std::f64::consts::LOG10_E).clamp(-2_000.0, 2_000.0) as i64);
    match estimate {
        _ if estimate.abs() < MAX_EXPONENT => rounded(&exponential(exponent, scale), scale),
        _ if exponent.is_negative() => rounded(&BigDecimal::zero(), scale),
        _ => Err(OVERFLOW),
    }
}

pub(crate) fn exp(number: &Numeric) -> Outcome<Numeric> {
    match number {
        Numeric::Finite(number) => {
            checked_exponential(number, |magnitude| result_scale(magnitude, &[number]))
        }
        Numeric::NegativeInfinity => Ok(0.into()),
        special => Ok(special.clone()),
    }
}

/// Rejects the powers that have no real value.
pub(crate) fn check_power(base_sign: f64, exponent: f64, is_whole: bool) -> Outcome<()> {
    if base_sign == 0.0 && exponent < 0.0 {
        return Err(ValueError::undefined("zero raised to a negative power is undefined"));
    }
    if base_sign < 0.0 && !is_whole {
        return Err(ValueError::undefined(
            "a negative number raised to a non-integer power yields a complex result",
        ));
    }
    Ok(())
}

pub(crate) fn power(base: &Numeric, exponent: &Numeric) -> Outcome<Numeric> {
    /// The greatest exponent for which the power is computed by multiplication.
    const MAX_EXACT: i64 = 64;
    let is_whole = exponent.finite().is_none_or(BigDecimal::is_integer);
    if *base != Numeric::NaN {
        check_power(base.sign().into(), exponent.sign().into(), is_whole)?;
    }
    let Some((base, exponent)) = base.finite().zip(exponent.finite()) else {
        return Numeric::of_float(base.to_f64().powf(exponent.to_f64()), 1);
    };
    let whole = exponent.to_i32().filter(|_| is_whole).map(i64::from);
    let scale = |magnitude| {
        if whole.is_some() { result_scale(0, &[base]) } else { result_scale(magnitude, &[base, exponent]) }
    };
    if let Some(whole) = whole.filter(|whole| whole.abs() <= MAX_EXACT && base.digits() <= 2_000) {
        let power = (0..whole.abs()).fold(BigDecimal::one(), |power, _| power * base);
        return rounded(
            &if whole < 0 { quotient(&BigDecimal::one(), &power, scale(0) + 1) } else { power },
            scale(0),
        );
    }
    if base.is_zero() {
        return rounded(base, SIGNIFICANT_DIGITS);
    }
    let exponent_digits = exponent.order_of_magnitude().clamp(0, MAX_RESULT_SCALE);
    let estimate = (logarithm(&base.abs(), exponent_digits) * exponent)
        .to_f64()
        .unwrap_or(0.0)
        .clamp(-MAX_EXPONENT, MAX_EXPONENT);
    let magnitude = (estimate * std::f64::consts::LOG10_E) as i64;
    let digits = scale(magnitude) + magnitude.max(0) + exponent_digits;
    let result = checked_exponential(&(logarithm(&base.abs(), digits) * exponent), scale)?;
    let is_odd = is_whole && fixed(exponent, 0).bit(0);
    Ok(if base.is_negative() && is_odd { negate(&result) } else { result })
}
