//! Functions that format dates, times and timestamps as strings.

use tidemill_date_format::{DateFormat, TimeZone};
use tidemill_sql_core::value::Value;

use super::pattern::{DATE_LETTERS, PATTERN, TIME_LETTERS, ZONE, with_pattern};
use super::{DATE, TIME, TIMESTAMP};
use crate::functions::overload::{bigint, integer};
use crate::functions::signature::{Function, Overload, ParameterKind};

const DAY_MS: i64 = 86_400_000;

pub(super) const DATETOSTRING: Function = Function {
    name: "DATETOSTRING",
    description: "Formats a number of days since 1970-01-01 with a Java DateTimeFormatter pattern.",
    overloads: &[Overload::made(&[integer("days"), PATTERN], ParameterKind::String, |_| with_pattern(date))],
};

pub(super) const FORMAT_DATE: Function = Function {
    name: "FORMAT_DATE",
    description: "Formats a DATE with a Java DateTimeFormatter pattern.",
    overloads: &[Overload::made(&[DATE, PATTERN], ParameterKind::String, |_| with_pattern(date))],
};

pub(super) const FORMAT_TIME: Function = Function {
    name: "FORMAT_TIME",
    description: "Formats a TIME with a Java DateTimeFormatter pattern.",
    overloads: &[Overload::made(&[TIME, PATTERN], ParameterKind::String, |_| with_pattern(time))],
};

pub(super) const FORMAT_TIMESTAMP: Function = Function {
    name: "FORMAT_TIMESTAMP",
    description: "Formats a TIMESTAMP with a Java DateTimeFormatter pattern. The default time zone is UTC.",
    overloads: &[
        Overload::made(&[TIMESTAMP, PATTERN], ParameterKind::String, |_| with_pattern(timestamp)),
        Overload::made(&[TIMESTAMP, PATTERN, ZONE], ParameterKind::String, |_| with_pattern(timestamp)),
    ],
};

pub(super) const TIMESTAMPTOSTRING: Function = Function {
    name: "TIMESTAMPTOSTRING",
    description: "Formats milliseconds since the Unix epoch with a Java DateTimeFormatter pattern. The \
                  default time zone is UTC.",
    overloads: &[
        Overload::made(&[bigint("milliseconds"), PATTERN], ParameterKind::String, |_| {
            with_pattern(timestamp)
        }),
        Overload::made(&[bigint("milliseconds"), PATTERN, ZONE], ParameterKind::String, |_| {
            with_pattern(timestamp)
        }),
    ],
};

fn date(value: &Value, format: &DateFormat, zone: &TimeZone) -> Option<Value> {
    let (Value::Integer(days) | Value::Date(days)) = value else { return None };
    let text = format.format(i64::from(*days) * DAY_MS, zone).filter(|_| !format.uses_any(TIME_LETTERS));
    text.map(Value::text)
}

fn time(value: &Value, format: &DateFormat, zone: &TimeZone) -> Option<Value> {
    let Value::Time(milliseconds) = value else { return None };
    let text = format.format(i64::from(*milliseconds), zone).filter(|_| !format.uses_any(DATE_LETTERS));
    text.map(Value::text)
}

fn timestamp(value: &Value, format: &DateFormat, zone: &TimeZone) -> Option<Value> {
    let (Value::Bigint(milliseconds) | Value::Timestamp(milliseconds)) = value else { return None };
    format.format(*milliseconds, zone).map(Value::text)
}
