//! Formats dates, times and decimals as strings, as Kafka Connect does.

use tidemill_connect_api::{
    DATE, DECIMAL, Datum, Schema, TIME, TIMESTAMP, Value, decimal_scale, decimal_text,
};
use tidemill_date_format::{DateFormat, Dialect, TimeZone};

/// Formats a value, using ISO 8601 for dates and times and decimal notation for decimals.
pub(crate) fn text(datum: &Datum) -> String {
    let logical = datum.schema.as_ref().and_then(|schema| logical_text(schema, &datum.value));
    logical.unwrap_or_else(|| datum.to_string())
}

/// Formats a date, time, timestamp or decimal; returns `None` for other values.
pub(crate) fn logical_text(schema: &Schema, value: &Value) -> Option<String> {
    const DAY_MS: i64 = 86_400_000;
    let (pattern, milliseconds) = match value {
        Value::Bytes(bytes) if schema.is_named(DECIMAL) => {
            return Some(decimal_text(bytes, decimal_scale(schema)));
        }
        Value::Int32(days) if schema.is_named(DATE) => ("yyyy-MM-dd", i64::from(*days) * DAY_MS),
        Value::Int32(milliseconds) if schema.is_named(TIME) => ("HH:mm:ss.SSS'Z'", (*milliseconds).into()),
        Value::Int64(milliseconds) if schema.is_named(TIMESTAMP) => {
            ("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", *milliseconds)
        }
        _ => return None,
    };
    DateFormat::new(pattern, Dialect::SimpleDateFormat).ok()?.format(milliseconds, &TimeZone::UTC)
}
