//! Converts the values of exact types for ksqlDB's functions, and to the text that topics and REST responses have.

use tidemill_connect_api::{Moment, TimeUnit};

use super::timestamp::{self, clock_text};
use super::{Interval, Numeric, ValueError};
use crate::formats::debezium::is_unavailable;
use crate::schema::{ExactType, SqlType, UNBOUNDED_DECIMAL};
use crate::value::Value;

/// Replaces each value of an exact type within `value`, except NULL.
pub fn map_exact<E>(
    value: &Value,
    kind: &SqlType,
    convert: &dyn Fn(&Value, &ExactType) -> Result<Value, E>,
) -> Result<Value, E> {
    let inner = |value, kind| map_exact(value, kind, convert);
    Ok(match (value, kind) {
        _ if value.is_null() || is_unavailable(value) || !kind.has_exact_type() => value.clone(),
        (_, SqlType::Exact(exact)) => convert(value, exact)?,
        (Value::Array(elements), SqlType::Array(element)) => {
            Value::array(elements.iter().map(|value| inner(value, element)).collect::<Result<_, E>>()?)
        }
        (Value::Map(entries), SqlType::Map(key_kind, value_kind)) => {
            let entries =
                entries.iter().map(|(key, value)| Ok((inner(key, key_kind)?, inner(value, value_kind)?)));
            Value::map(entries.collect::<Result<_, E>>()?)
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let values = values.iter().zip(fields).map(|(value, field)| inner(value, &field.kind));
            Value::structure(values.collect::<Result<_, E>>()?)
        }
        _ => value.clone(),
    })
}

/// Converts a value to [`SqlType::in_ksqldb`], which keeps milliseconds and ten decimal places.
pub fn in_ksqldb(value: &Value, kind: &SqlType) -> Result<Value, ValueError> {
    map_exact(value, kind, &|value, exact| {
        Ok(match (exact, UNBOUNDED_DECIMAL) {
            (ExactType::Numeric, SqlType::Decimal { precision, scale }) => {
                Value::Decimal(Numeric::of(value)?.fit(precision, scale.cast_signed())?.to_decimal(scale)?)
            }
            (ExactType::Real, _) => shortest_double(value),
            (ExactType::Interval, _) => iso_text(value, exact).map_or(Value::Null, Value::text),
            (ExactType::Time, _) => Value::Time((timestamp::micros_of(value)? / 1_000) as i32),
            (ExactType::Timestamp | ExactType::Timestamptz, _) => {
                Value::Timestamp(timestamp::millis(timestamp::micros_of(value)?))
            }
            _ => value.clone(),
        })
    })
}

/// Formats a time, timestamp or interval in ISO 8601. Returns `None` for other types.
pub fn iso_text(value: &Value, exact: &ExactType) -> Option<String> {
    let in_utc = || Some(Moment::of_timestamp(value.as_bigint()?, TimeUnit::Micros).iso_text(true));
    match exact {
        ExactType::Interval => Interval::of(value).map(Interval::iso_text),
        ExactType::Time => value.as_bigint().map(clock_text),
        ExactType::Timestamp => Some(in_utc()?.trim_end_matches('Z').to_owned()),
        ExactType::Timestamptz => in_utc(),
        _ => None,
    }
}

/// Returns the double that has the digits of a `real`, without those that widening has added.
pub(crate) fn shortest_double(real: &Value) -> Value {
    let digits = real.as_double().map(|number| (number as f32).to_string());
    digits.and_then(|digits| digits.parse().ok()).map_or(Value::Null, Value::Double)
}

/// Applies [`in_ksqldb`] to each value of a row.
pub fn row_in_ksqldb(row: &[Value], kinds: &[SqlType]) -> Result<crate::value::Row, ValueError> {
    row.iter().zip(kinds).map(|(value, kind)| in_ksqldb(value, kind)).collect()
}
