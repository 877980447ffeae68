//! Defines equality and order. A value's key is a byte string that compares as the value does in Postgres.
//!
//! Views and DataFusion compare stored values. That is wrong for some types: `1.0` equals `1.00`, `'1 day'` equals
//! `'24 hours'`, and an enum is in the order of its declaration. The planner compares their keys instead.

use bigdecimal::BigDecimal;
use tidemill_sql_core::exact::jsonb::{self, Json};
use tidemill_sql_core::exact::opaque::{self, CITEXT};
use tidemill_sql_core::exact::timestamp::micros_of;
use tidemill_sql_core::exact::{Interval, Numeric, ValueError};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::Value;

use crate::call::text_of;
use crate::functions::text::lower_case;
use crate::signature::Outcome;

/// For what the values of a type need their keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyNeed {
    Never,
    /// Equal values are stored alike.
    Order,
    OrderAndEquality,
    /// The type has no equality.
    NoKey,
}

pub fn key_need(kind: &SqlType) -> KeyNeed {
    match kind {
        _ if opaque::name_of(kind) == Some(CITEXT) => KeyNeed::OrderAndEquality,
        SqlType::Exact(ExactType::Json | ExactType::Opaque(_)) => KeyNeed::NoKey,
        SqlType::Exact(
            ExactType::Numeric | ExactType::Char(None) | ExactType::Jsonb | ExactType::Interval,
        ) => KeyNeed::OrderAndEquality,
        SqlType::Exact(ExactType::Enum(_) | ExactType::Char(_)) => KeyNeed::Order,
        // NULL elements sort last.
        SqlType::Array(element) | SqlType::Map(_, element) => key_need(element).max(KeyNeed::Order),
        SqlType::Struct(fields) => {
            fields.iter().map(|field| key_need(&field.kind)).fold(KeyNeed::Order, Ord::max)
        }
        _ => KeyNeed::Never,
    }
}

/// Returns the key of a value. That of NULL is the greatest.
pub(crate) fn sort_key(value: &Value, kind: &SqlType) -> Outcome<Vec<u8>> {
    let mut key = Vec::new();
    write(value, kind, &mut key).map(|()| key)
}

fn write_integer(number: impl Into<i128>, key: &mut Vec<u8>) {
    key.extend((number.into() ^ i128::MIN).to_be_bytes());
}

/// Ends the bytes with a mark that sorts before any continuation.
fn write_bytes(bytes: &[u8], key: &mut Vec<u8>) {
    for byte in bytes {
        key.push(*byte);
        if *byte == 0 {
            key.push(0xFF);
        }
    }
    key.extend([0, 0]);
}

fn write(value: &Value, kind: &SqlType, key: &mut Vec<u8>) -> Outcome<()> {
    key.push(if value.is_null() { 2 } else { 1 });
    match (value, kind) {
        (Value::Null, _) => {}
        (_, &SqlType::NUMERIC | SqlType::Decimal { .. }) => write_numeric(&Numeric::of(value)?, key),
        (_, &SqlType::INTERVAL) => write_integer(Interval::of(value).unwrap_or_default().span(), key),
        (_, &SqlType::JSONB) => write_jsonb(&jsonb::parse(text_of(value))?, key)?,
        (Value::String(text), SqlType::Exact(ExactType::Char(_))) => {
            write_bytes(text.trim_end_matches(' ').as_bytes(), key)
        }
        (Value::String(label), SqlType::Exact(ExactType::Enum(declared))) => {
            let position = declared.labels.iter().position(|known| known == label).ok_or_else(|| {
                ValueError::undefined(format!(
                    "the enum {} has no label '{label}'; run ALTER TABLE .. REFRESH",
                    declared.name
                ))
            })?;
            write_integer(position as u64, key);
        }
        (Value::String(text), _) if opaque::name_of(kind) == Some(CITEXT) => {
            write_bytes(text.chars().map(lower_case).collect::<String>().as_bytes(), key)
        }
        (_, SqlType::Exact(ExactType::Json | ExactType::Opaque(_))) => {
            return Err(ValueError::undefined(format!("values of type {kind} cannot be compared")));
        }
        (Value::String(text), _) => write_bytes(text.as_bytes(), key),
        (Value::Bytes(bytes), _) => write_bytes(bytes, key),
        (Value::Boolean(value), _) => key.push((*value).into()),
        (Value::Integer(number) | Value::Date(number), _) => write_integer(*number, key),
        (Value::Double(number), _) => {
            // Zero has no sign, and every NaN is the greatest number.
            let bits = if number.is_nan() { i64::MAX } else { (number + 0.0).to_bits().cast_signed() };
            write_integer(if bits < 0 { bits ^ i64::MAX } else { bits }, key);
        }
        (Value::Array(elements), SqlType::Array(element)) => {
            elements.iter().try_for_each(|value| write(value, element, key))?;
            key.push(0);
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            values.iter().zip(fields).try_for_each(|(value, field)| write(value, &field.kind, key))?;
        }
        (Value::Map(entries), SqlType::Map(key_kind, value_kind)) => {
            let entry = |(name, value): &(Value, Value)| {
                Ok([sort_key(name, key_kind)?, sort_key(value, value_kind)?].concat())
            };
            let mut entries = entries.iter().map(entry).collect::<Outcome<Vec<_>>>()?;
            entries.sort();
            key.extend(entries.concat().into_iter().chain([0]));
        }
        _ => write_integer(micros_of(value)?, key),
    }
    Ok(())
}

/// A finite number is its sign, the position of its first digit, and its digits without trailing zeros.
fn write_numeric(number: &Numeric, key: &mut Vec<u8>) {
    let magnitude = number.finite().filter(|_| number.sign() != 0).map(BigDecimal::abs);
    key.push(match number {
        Numeric::NegativeInfinity => 0,
        Numeric::Finite(_) => (2 + number.sign()).cast_unsigned(),
        Numeric::Infinity => 4,
        Numeric::NaN => 5,
    });
    let Some(magnitude) = magnitude else { return };
    let start = key.len();
    let (unscaled, scale) = magnitude.into_bigint_and_scale();
    let digits = unscaled.to_string();
    key.extend((((digits.len() as i64 - scale) as i32) ^ i32::MIN).to_be_bytes());
    key.extend(digits.trim_end_matches('0').bytes().chain([0]));
    if number.sign() < 0 {
        key[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

/// Section 8.14.4 of the manual has the order. Its exception is that an empty array sorts before a scalar.
fn write_jsonb(json: &Json, key: &mut Vec<u8>) -> Outcome<()> {
    key.push(u8::from(!matches!(json, Json::Array(elements) if elements.is_empty())));
    write_json_value(json, key)
}

fn write_json_value(json: &Json, key: &mut Vec<u8>) -> Outcome<()> {
    match json {
        Json::Null => key.push(0),
        Json::String(text) => {
            key.push(1);
            write_bytes(text.as_bytes(), key);
        }
        Json::Number(digits) => {
            key.push(2);
            write_numeric(&digits.parse()?, key);
        }
        Json::Boolean(value) => key.extend([3, (*value).into()]),
        Json::Array(elements) => {
            key.push(4);
            write_integer(elements.len() as u64, key);
            elements.iter().try_for_each(|element| write_json_value(element, key))?;
        }
        Json::Object(members) => {
            key.push(5);
            write_integer(members.len() as u64, key);
            for (name, member) in members {
                write_bytes(name.as_bytes(), key);
                write_json_value(member, key)?;
            }
        }
    }
    Ok(())
}
