//! Functions that parse dates, times and timestamps from strings.

use tidemill_date_format::{DateFormat, Fields, TimeZone};
use tidemill_sql_core::value::Value;

use super::pattern::{DATE_LETTERS, PATTERN, ZONE, with_pattern, with_simple_pattern};
use crate::functions::overload::string;
use crate::functions::signature::{Function, Overload, Parameter, ParameterKind};

const TEXT: Parameter = string("text");
const DAY_MS: i64 = 86_400_000;

pub(super) const PARSE_DATE: Function = Function {
    name: "PARSE_DATE",
    description: "Parses a string as a DATE with a Java SimpleDateFormat pattern.",
    overloads: &[Overload::made(&[TEXT, PATTERN], ParameterKind::Date, |_| {
        with_simple_pattern(|text, format, zone| {
            let milliseconds = read(text, format)?.milliseconds(zone)?;
            let days = i32::try_from(milliseconds / DAY_MS).ok()?;
            (milliseconds % DAY_MS == 0).then_some(Value::Date(days))
        })
    })],
};

pub(super) const PARSE_TIME: Function = Function {
    name: "PARSE_TIME",
    description: "Parses a string as a TIME with a Java DateTimeFormatter pattern.",
    overloads: &[Overload::made(&[TEXT, PATTERN], ParameterKind::Time, |_| {
        with_pattern(|text, format, _| {
            let time = read(text, format)?.milliseconds_of_day().filter(|_| !format.uses_any(DATE_LETTERS));
            time.map(Value::Time)
        })
    })],
};

pub(super) const PARSE_TIMESTAMP: Function = Function {
    name: "PARSE_TIMESTAMP",
    description: "Parses a string as a TIMESTAMP with a Java DateTimeFormatter pattern. If the string has no \
                  time zone, timeZone applies (UTC by default).",
    overloads: &[
        Overload::made(&[TEXT, PATTERN], ParameterKind::Timestamp, |_| with_pattern(timestamp)),
        Overload::made(&[TEXT, PATTERN, ZONE], ParameterKind::Timestamp, |_| with_pattern(timestamp)),
    ],
};

pub(super) const STRINGTODATE: Function = Function {
    name: "STRINGTODATE",
    description: "Parses a date with a Java DateTimeFormatter pattern and returns the days since 1970-01-01.",
    overloads: &[Overload::made(&[TEXT, PATTERN], ParameterKind::Integer, |_| {
        with_pattern(|text, format, _| read(text, format)?.days().map(Value::Integer))
    })],
};

pub(super) const STRINGTOTIMESTAMP: Function = Function {
    name: "STRINGTOTIMESTAMP",
    description: "Parses a timestamp with a Java DateTimeFormatter pattern and returns the milliseconds \
                  since the Unix epoch. If the string has no time zone, timeZone applies (UTC by default).",
    overloads: &[
        Overload::made(&[TEXT, PATTERN], ParameterKind::Bigint, |_| with_pattern(milliseconds)),
        Overload::made(&[TEXT, PATTERN, ZONE], ParameterKind::Bigint, |_| with_pattern(milliseconds)),
    ],
};

fn read(text: &Value, format: &DateFormat) -> Option<Fields> {
    let Value::String(text) = text else { return None };
    format.parse(text)
}

fn timestamp(text: &Value, format: &DateFormat, zone: &TimeZone) -> Option<Value> {
    read(text, format)?.milliseconds(zone).map(Value::Timestamp)
}

fn milliseconds(text: &Value, format: &DateFormat, zone: &TimeZone) -> Option<Value> {
    read(text, format)?.milliseconds(zone).map(Value::Bigint)
}
