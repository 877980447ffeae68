//! Mathematical functions and operators (section 9.3 of the Postgres manual). No result wraps around or becomes infinite.

use bigdecimal::{BigDecimal, RoundingMode};
use tidemill_sql_core::exact::{Numeric, ValueError};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, DecimalError, Value};

use crate::call::{Call, check_size, integer_value};
use crate::signature::{Definition, Outcome, strict};
use crate::{arithmetic, cast, number_format};

pub(super) const INTEGERS: &[Definition] = &[
    strict("+(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one + other))),
    strict("-(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one - other))),
    strict("*(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one * other))),
    strict("/(T, T) T; T = int2 int4 int8", |call| integer(call, i128::checked_div)),
    strict("% or mod(T, T) T; T = int2 int4 int8", |call| integer(call, i128::checked_rem)),
    strict("&(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one & other))),
    strict("|(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one | other))),
    strict("#(T, T) T; T = int2 int4 int8", |call| integer(call, |one, other| Some(one ^ other))),
    strict("<< or >>(T, int4) T; T = int2 int4 int8", shift),
    strict("~(T) T; T = int2 int4 int8", |call| integer(call, |number, _| Some(!number))),
    strict("-(T) T; T = int2 int4 int8", |call| integer(call, |number, _| Some(-number))),
    strict("+(T) T; T = int2 int4 int8 float4 float8 numeric", |call| Ok(call.value(0).clone())),
    strict("abs or @(T) T; T = int2 int4 int8", |call| integer(call, |number, _| Some(number.abs()))),
    strict("gcd(T, T) T; T = int4 int8", |call| integer(call, |one, other| Some(gcd(one, other)))),
    strict("lcm(T, T) T; T = int4 int8", |call| {
        integer(call, |one, other| Some((one * other).abs() / gcd(one, other).max(1)))
    }),
    strict("generate_series(T, T) setof T; T = int4 int8 numeric", series),
    strict("generate_series(T, T, T) setof T; T = int4 int8 numeric", series),
    strict("to_char(T, text) text; T = int4 int8 numeric", |call| {
        number_format::format(&call.numeric(0)?, call.text(1), None).map(Value::text)
    }),
];

pub(super) const FLOATS: &[Definition] = &[
    strict("+ or - or * or /(T, T) T; T = float4 float8", float_operator),
    strict("+ or - or * or /(float4, float8) float8", float_operator),
    strict("+ or - or * or /(float8, float4) float8", float_operator),
    strict("-(T) T; T = float4 float8", |call| float(call, |number| -number)),
    strict("abs or @(T) T; T = float4 float8", |call| float(call, f64::abs)),
    strict("ceil or ceiling(float8) float8", |call| float(call, f64::ceil)),
    strict("floor(float8) float8", |call| float(call, f64::floor)),
    strict("round(float8) float8", |call| float(call, f64::round_ties_even)),
    strict("trunc(float8) float8", |call| float(call, f64::trunc)),
    strict("sign(float8) float8", |call| {
        float(call, |number| f64::from(i8::from(number > 0.0) - i8::from(number < 0.0)))
    }),
    strict("sqrt or |/(float8) float8", |call| float(call, f64::sqrt)),
    strict("cbrt or ||/(float8) float8", |call| float(call, f64::cbrt)),
    strict("exp(float8) float8", |call| checked_float(call, call.float(0).exp(), call.float(0).is_finite())),
    strict("ln(float8) float8", |call| float(call, f64::ln)),
    strict("log or log10(float8) float8", |call| float(call, f64::log10)),
    strict("power or pow or ^(float8, float8) float8", float_power),
    strict("pi() float8", |_| Ok(Value::Double(std::f64::consts::PI))),
    strict("degrees(float8) float8", |call| float(call, |radians| radians / (std::f64::consts::PI / 180.0))),
    strict("radians(float8) float8", |call| float(call, f64::to_radians)),
    strict("sin(float8) float8", |call| float(call, f64::sin)),
    strict("cos(float8) float8", |call| float(call, f64::cos)),
    strict("tan(float8) float8", |call| float(call, f64::tan)),
    strict("cot(float8) float8", |call| {
        float(call, f64::tan).map(|_| Value::Double(1.0 / call.float(0).tan()))
    }),
    strict("asin(float8) float8", |call| float(call, f64::asin)),
    strict("acos(float8) float8", |call| float(call, f64::acos)),
    strict("atan(float8) float8", |call| float(call, f64::atan)),
    strict("atan2(float8, float8) float8", |call| Ok(Value::Double(call.float(0).atan2(call.float(1))))),
    strict("sinh(float8) float8", |call| Ok(Value::Double(call.float(0).sinh()))),
    strict("cosh(float8) float8", |call| Ok(Value::Double(call.float(0).cosh()))),
    strict("tanh(float8) float8", |call| float(call, f64::tanh)),
    strict("asinh(float8) float8", |call| float(call, |number| inverse_hyperbolic(number, f64::asinh))),
    strict("acosh(float8) float8", |call| float(call, |number| inverse_hyperbolic(number, f64::acosh))),
    strict("atanh(float8) float8", |call| {
        if call.float(0).abs() == 1.0 {
            Ok(Value::Double(call.float(0) * f64::INFINITY))
        } else {
            float(call, f64::atanh)
        }
    }),
    strict("width_bucket(T, T, T, int4) int4; T = float8 numeric", width_bucket),
    strict("to_char(T, text) text; T = float4 float8", |call| {
        let exact = BigDecimal::try_from(call.float(0)).map_or(Ok(Numeric::NaN), Numeric::new)?;
        let digits = if *call.kind(0) == SqlType::REAL { 6 } else { 15 };
        number_format::format(&exact, call.text(1), Some(digits)).map(Value::text)
    }),
];

pub(super) const NUMERICS: &[Definition] = &[
    strict("+(numeric, numeric) numeric", |call| {
        decimal(call, Decimal::checked_add).map_or_else(|| numeric(call, arithmetic::add), Ok)
    }),
    strict("-(numeric, numeric) numeric", |call| {
        let subtract = |one: &Numeric, other: &Numeric| arithmetic::add(one, &arithmetic::negate(other));
        decimal(call, Decimal::checked_sub).map_or_else(|| numeric(call, subtract), Ok)
    }),
    strict("*(numeric, numeric) numeric", |call| {
        decimal(call, Decimal::checked_mul).map_or_else(|| numeric(call, arithmetic::multiply), Ok)
    }),
    strict("/(numeric, numeric) numeric", |call| numeric(call, arithmetic::divide)),
    strict("% or mod(numeric, numeric) numeric", |call| numeric(call, arithmetic::remainder)),
    strict("div(numeric, numeric) numeric", |call| numeric(call, arithmetic::divide_whole)),
    strict("-(numeric) numeric", |call| Ok(arithmetic::negate(&call.numeric(0)?).to_value())),
    strict("abs or @(numeric) numeric", |call| {
        let number = call.numeric(0)?;
        Ok(arithmetic::negate(&number).max(number).to_value())
    }),
    strict("ceil or ceiling(numeric) numeric", |call| rounded(call, RoundingMode::Ceiling)),
    strict("floor(numeric) numeric", |call| rounded(call, RoundingMode::Floor)),
    strict("round(numeric) numeric", |call| rounded(call, RoundingMode::HalfUp)),
    strict("round(numeric, int4) numeric", |call| rounded(call, RoundingMode::HalfUp)),
    strict("trunc(numeric) numeric", |call| rounded(call, RoundingMode::Down)),
    strict("trunc(numeric, int4) numeric", |call| rounded(call, RoundingMode::Down)),
    strict("sign(numeric) numeric", |call| {
        let number = call.numeric(0)?;
        Ok(if number == Numeric::NaN { number } else { i64::from(number.sign()).into() }.to_value())
    }),
    strict("scale(numeric) int4", |call| Ok(scale(&call.numeric(0)?))),
    strict("min_scale(numeric) int4", |call| Ok(scale(&trimmed(call.numeric(0)?)?))),
    strict("trim_scale(numeric) numeric", |call| Ok(trimmed(call.numeric(0)?)?.to_value())),
    strict("sqrt(numeric) numeric", |call| Ok(arithmetic::sqrt(&call.numeric(0)?)?.to_value())),
    strict("exp(numeric) numeric", |call| Ok(arithmetic::exp(&call.numeric(0)?)?.to_value())),
    strict("ln(numeric) numeric", |call| Ok(arithmetic::ln(&call.numeric(0)?)?.to_value())),
    strict("log or log10(numeric) numeric", |call| {
        Ok(arithmetic::log(&10.into(), &call.numeric(0)?)?.to_value())
    }),
    strict("log(numeric, numeric) numeric", |call| numeric(call, arithmetic::log)),
    strict("power or pow or ^(numeric, numeric) numeric", |call| numeric(call, arithmetic::power)),
    strict("factorial(int8) numeric", |call| {
        let count = Some(call.integer(0)).filter(|count| (0..=5_000).contains(count));
        let count = count.ok_or_else(|| ValueError::undefined("factorial is supported from 0 to 5000"))?;
        Ok(Numeric::new((1..=count).fold(BigDecimal::from(1), |product, factor| product * factor))?
            .to_value())
    }),
];

/// Applies an operation that fails only for a divisor of zero.
fn integer(call: &Call<'_>, operation: fn(i128, i128) -> Option<i128>) -> Outcome {
    integer_value(
        operation(call.integer(0).into(), call.integer(1).into()).ok_or(ValueError::DivisionByZero)?,
        call.result(),
    )
}

fn gcd(one: i128, other: i128) -> i128 {
    if other == 0 { one.abs() } else { gcd(other, one % other) }
}

/// The distance is taken modulo the width, and bits that leave it are lost.
fn shift(call: &Call<'_>) -> Outcome {
    let distance = call.integer(1) as u32 % if *call.result() == SqlType::Bigint { 64 } else { 32 };
    let shifted = if call.name() == "<<" { call.integer(0) << distance } else { call.integer(0) >> distance };
    Ok(match *call.result() {
        SqlType::SMALLINT => Value::Integer((shifted as i16).into()),
        SqlType::Integer => Value::Integer(shifted as i32),
        _ => Value::Bigint(shifted),
    })
}

fn series(call: &Call<'_>) -> Outcome {
    let start = call.numeric(0)?;
    let step = if call.has(2) { call.numeric(2)? } else { 1.into() };
    if step.sign() == 0 || step.finite().is_none() {
        return Err(ValueError::argument(call.values.len() - 1, "the step must be finite and not zero"));
    }
    let distance = arithmetic::add(&call.numeric(1)?, &arithmetic::negate(&start))?;
    distance.finite().ok_or_else(|| ValueError::undefined("the bounds of a series must be finite"))?;
    let is_empty = distance.sign() * step.sign() < 0;
    let count =
        if is_empty { 0 } else { (arithmetic::divide_whole(&distance, &step)?.to_f64() + 1.0) as usize };
    check_size(count, size_of::<Value>() + call.text(0).len() + call.text(2).len())?;
    let mut values = Vec::with_capacity(count);
    let mut next = start;
    for index in 0..count {
        if *call.element_result() == SqlType::NUMERIC {
            values.push(next.to_value());
            next = arithmetic::add(&next, &step)?;
        } else {
            let number = i128::from(call.integer(0)) + index as i128 * i128::from(call.integer_or(2, 1));
            values.push(integer_value(number, call.element_result())?);
        }
    }
    Ok(Value::array(values))
}

/// Rejects a result that is infinite or NaN although the arguments are not, or that is zero although it `cannot_be_zero`.
fn checked_float(call: &Call<'_>, result: f64, cannot_be_zero: bool) -> Outcome {
    let result = if *call.result() == SqlType::REAL { f64::from(result as f32) } else { result };
    let are_finite = (0..call.values.len()).all(|position| call.float(position).is_finite());
    if (result.is_infinite() && are_finite) || (result == 0.0 && cannot_be_zero) {
        return Err(ValueError::OutOfRange("floating-point value"));
    }
    Ok(Value::Double(result))
}

fn float(call: &Call<'_>, function: fn(f64) -> f64) -> Outcome {
    let result = function(call.float(0));
    if result.is_nan() && !call.float(0).is_nan() {
        return Err(ValueError::undefined(format!("{} is undefined for {}", call.name(), call.float(0))));
    }
    checked_float(call, result, false)
}

fn float_operator(call: &Call<'_>) -> Outcome {
    let one = call.float(0);
    let other = call.float(1);
    match call.name() {
        "+" => checked_float(call, one + other, false),
        "-" => checked_float(call, one - other, false),
        "*" => checked_float(call, one * other, one != 0.0 && other != 0.0),
        _ if other == 0.0 && !one.is_nan() => Err(ValueError::DivisionByZero),
        _ => checked_float(call, one / other, one != 0.0 && other.is_finite()),
    }
}

fn float_power(call: &Call<'_>) -> Outcome {
    let base = call.float(0);
    let exponent = call.float(1);
    arithmetic::check_power(base, exponent, exponent.is_nan() || exponent.floor() == exponent)?;
    checked_float(call, base.powf(exponent), base != 0.0 && base.is_finite() && exponent.is_finite())
}

fn width_bucket(call: &Call<'_>) -> Outcome {
    let numeric = |position| {
        Numeric::of(&cast::cast(call.value(position), call.kind(position), &SqlType::NUMERIC, call.zone())?)
    };
    let is_float = *call.kind(0) == SqlType::Double;
    let exact = |position| match BigDecimal::try_from(call.float(position)) {
        Ok(number) if is_float => Numeric::new(number),
        _ => numeric(position),
    };
    let [number, low, high] = [exact(0)?, exact(1)?, exact(2)?];
    let count = call.integer(3);
    if count <= 0 {
        return Err(ValueError::argument(3, "count must be greater than zero"));
    }
    if number == Numeric::NaN || low.finite().is_none() || high.finite().is_none() || low == high {
        return Err(ValueError::undefined(
            "the bounds must be finite and different, and the operand cannot be NaN",
        ));
    }
    let distance = |to: &Numeric| arithmetic::add(to, &arithmetic::negate(&low));
    let bucket = if number != low && (number < low) == (low < high) {
        0.0
    } else if number == high || (number > high) == (low < high) {
        count as f64 + 1.0
    } else if is_float {
        count as f64 * (call.float(0) - call.float(1)) / (call.float(2) - call.float(1)) + 1.0
    } else {
        // The quotient is rounded to the scale of a division first.
        let quotient = arithmetic::divide(
            &arithmetic::multiply(&distance(&number)?, &count.into())?,
            &distance(&high)?,
        )?;
        arithmetic::divide_whole(&quotient, &1.into())?.to_f64() + 1.0
    };
    integer_value(bucket as i128, &SqlType::Integer)
}

/// Rust's functions overflow near the largest float, where both equal `ln(2x)`.
fn inverse_hyperbolic(number: f64, function: fn(f64) -> f64) -> f64 {
    let result = function(number);
    if result.is_infinite() { (number.abs().ln() + std::f64::consts::LN_2).copysign(number) } else { result }
}

/// Computes with 128 bits if the planner has found that the result fits.
fn decimal(
    call: &Call<'_>,
    operation: fn(Decimal, Decimal) -> Result<Decimal, DecimalError>,
) -> Option<Value> {
    let SqlType::Decimal { .. } = call.result() else { return None };
    operation(call.value(0).as_decimal()?, call.value(1).as_decimal()?).ok().map(Value::Decimal)
}

fn numeric(call: &Call<'_>, operation: fn(&Numeric, &Numeric) -> Outcome<Numeric>) -> Outcome {
    Ok(operation(&call.numeric(0)?, &call.numeric(1)?)?.to_value())
}

fn rounded(call: &Call<'_>, mode: RoundingMode) -> Outcome {
    Ok(call.numeric(0)?.with_scale(call.integer(1), mode)?.to_value())
}

fn scale(number: &Numeric) -> Value {
    number.finite().map_or(Value::Null, |_| Value::Integer(number.scale() as i32))
}

fn trimmed(number: Numeric) -> Outcome<Numeric> {
    number.finite().map(BigDecimal::normalized).map_or(Ok(number), Numeric::new)
}
