//! Converts a value to another type. `coercion` says which casts exist.

use bigdecimal::{RoundingMode, ToPrimitive};
use tidemill_sql_core::exact::jsonb::{self, Json};
use tidemill_sql_core::exact::opaque::{HSTORE, name_of};
use tidemill_sql_core::exact::timestamp::{self, DAY, micros_of};
use tidemill_sql_core::exact::{
    Interval, Numeric, TimeZone, ValueError, parse_assigned, parse_text, to_text, type_name,
};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::{Rounding, Value};

use crate::call::{integer_value, text_of};
use crate::coercion::{Category, category, widened};
use crate::json_text::{json_value, to_json};
use crate::signature::Outcome;

pub(crate) fn cast(value: &Value, from: &SqlType, to: &SqlType, zone: &TimeZone) -> Outcome {
    let output = || to_text(value, from, zone).unwrap_or_default();
    match (from, to) {
        _ if value.is_null() || from == to => Ok(value.clone()),
        (SqlType::Array(from), SqlType::Array(to)) => value
            .elements()
            .iter()
            .map(|element| cast(element, from, to, zone))
            .collect::<Outcome<_>>()
            .map(Value::array),
        (SqlType::Struct(from), SqlType::Struct(to)) => {
            let fields = value.elements().iter().zip(from.iter().zip(to));
            fields
                .map(|(value, (from, to))| cast(value, &from.kind, &to.kind, zone))
                .collect::<Outcome<_>>()
                .map(Value::structure)
        }
        (SqlType::Exact(ExactType::Char(_)), _) if to.is_text() => {
            Ok(Value::text(text_of(value).trim_end_matches(' ')))
        }
        // Unlike the output, the cast shows a mask that covers the whole address.
        _ if to.is_text() && name_of(from) == Some("inet") && !text_of(value).contains('/') => {
            Ok(Value::text(format!(
                "{}/{}",
                text_of(value),
                if text_of(value).contains(':') { 128 } else { 32 }
            )))
        }
        (_, &SqlType::JSON | &SqlType::JSONB) if name_of(from) == Some(HSTORE) => {
            json_value(to_json(value, from, zone)?, to)
        }
        (SqlType::Boolean, _) if category(to) == Category::String => {
            parse_text(if *value == Value::Boolean(true) { "true" } else { "false" }, to, zone)
        }
        _ if category(from) == Category::String || category(to) == Category::String => {
            parse_text(&output(), to, zone)
        }
        (&SqlType::JSON | &SqlType::JSONB, &SqlType::JSON | &SqlType::JSONB) => {
            parse_text(text_of(value), to, zone)
        }
        (&SqlType::JSONB, _) => match (jsonb::parse(text_of(value))?, to) {
            (Json::Boolean(value), SqlType::Boolean) => Ok(Value::Boolean(value)),
            (Json::Number(digits), _) if *to != SqlType::Boolean => {
                number(&Value::text(digits), &SqlType::NUMERIC, to)
            }
            (other, _) => Err(ValueError::undefined(format!(
                "cannot cast jsonb {} to type {}",
                other.type_name(),
                type_name(to)
            ))),
        },
        (SqlType::Boolean, _) => Ok(Value::Integer((*value == Value::Boolean(true)).into())),
        (_, SqlType::Boolean) => Ok(Value::Boolean(value.as_bigint() != Some(0))),
        _ if category(to) == Category::Number => number(value, from, to),
        _ => time(value, from, to, zone),
    }
}

/// Applies the length or the precision of a column to a value of its [`widened`] type. Only spaces are cut off.
pub fn assigned(value: &Value, column: &SqlType) -> Result<Value, ValueError> {
    match (value, column) {
        (Value::Array(elements), SqlType::Array(element)) => {
            elements.iter().map(|value| assigned(value, element)).collect::<Outcome<_>>().map(Value::array)
        }
        (Value::String(text), SqlType::Exact(ExactType::Char(_) | ExactType::Varchar(_))) => {
            parse_assigned(text, column, &TimeZone::UTC)
        }
        (Value::Bigint(micros), SqlType::Timestamp) => Ok(Value::Timestamp(timestamp::millis(*micros))),
        (Value::Bigint(micros), SqlType::Time) => Ok(Value::Time((micros / 1_000) as i32)),
        _ => cast(value, &widened(column), column, &TimeZone::UTC),
    }
}

/// A float is rounded to the nearest even integer, and a `numeric` away from zero.
fn number(value: &Value, from: &SqlType, to: &SqlType) -> Outcome {
    let numeric = || match (value, from) {
        (Value::Double(number), &SqlType::REAL) => Numeric::of_float(*number, 6),
        (Value::Double(number), _) => Numeric::of_float(*number, 15),
        _ => Numeric::of(value),
    };
    match (value, to) {
        (_, &SqlType::NUMERIC) => Ok(numeric()?.to_value()),
        (_, &SqlType::Decimal { precision, scale }) => {
            match value.as_decimal().map(|number| number.fit(precision, scale, Rounding::HalfUp)) {
                Some(Ok(fitted)) => Ok(Value::Decimal(fitted)),
                _ => numeric()?.fit(precision, scale.cast_signed())?.to_decimal(scale).map(Value::Decimal),
            }
        }
        (Value::Double(number), &SqlType::REAL) => {
            let narrow = f64::from(*number as f32);
            let is_lost = narrow.is_infinite() != number.is_infinite() || (narrow == 0.0) != (*number == 0.0);
            if is_lost { Err(ValueError::OutOfRange("real")) } else { Ok(Value::Double(narrow)) }
        }
        (Value::Double(_), SqlType::Double) => Ok(value.clone()),
        (Value::Integer(_) | Value::Bigint(_), SqlType::Double) => {
            Ok(value.as_double().map_or(Value::Null, Value::Double))
        }
        (_, SqlType::Double | &SqlType::REAL) => parse_text(&numeric()?.to_string(), to, &TimeZone::UTC),
        (Value::Double(number), _) => {
            integer_value(if number.is_nan() { i128::MAX } else { number.round_ties_even() as i128 }, to)
        }
        (Value::Integer(_) | Value::Bigint(_), _) => integer_value(value.as_bigint().unwrap_or(0).into(), to),
        _ => {
            let rounded = numeric()?.with_scale(0, RoundingMode::HalfUp)?;
            integer_value(rounded.finite().and_then(ToPrimitive::to_i128).unwrap_or(i128::MAX), to)
        }
    }
}

fn time(value: &Value, from: &SqlType, to: &SqlType, zone: &TimeZone) -> Outcome {
    let local = match widened(from) {
        SqlType::INTERVAL => Interval::of(value).unwrap_or_default().micros.rem_euclid(DAY),
        SqlType::TIMESTAMPTZ => zone.to_local(micros_of(value)?)?,
        _ => micros_of(value)?,
    };
    Ok(match *to {
        SqlType::Date => Value::Date(timestamp::date(local)),
        SqlType::TIMESTAMPTZ => Value::Bigint(zone.to_instant(local)?),
        SqlType::INTERVAL => Interval { micros: local, ..Interval::default() }.to_value(),
        SqlType::EXACT_TIME if !timestamp::is_finite(local) => Value::Null,
        SqlType::EXACT_TIME if *from != SqlType::Time => Value::Bigint(local.rem_euclid(DAY)),
        _ => Value::Bigint(local),
    })
}
