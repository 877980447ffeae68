//! Converts dates and timestamps to and from days or milliseconds since the Unix epoch.

use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_core::value::Value;

use super::{DATE, TIMESTAMP};
use crate::functions::overload::{bigint, integer, mismatch};
use crate::functions::signature::{Function, Overload, ParameterKind};

const DAY_MS: i64 = 86_400_000;

pub(super) const FROM_DAYS: Function = Function {
    name: "FROM_DAYS",
    description: "Converts a number of days since 1970-01-01 to a DATE.",
    overloads: &[Overload::strict(&[integer("days")], ParameterKind::Date, |arguments| match arguments {
        [Value::Integer(days)] => Ok(Value::Date(*days)),
        _ => mismatch(arguments),
    })],
};

pub(super) const FROM_UNIXTIME: Function = Function {
    name: "FROM_UNIXTIME",
    description: "Converts milliseconds since the Unix epoch to a TIMESTAMP.",
    overloads: &[Overload::strict(&[bigint("milliseconds")], ParameterKind::Timestamp, |arguments| {
        match arguments {
            [Value::Bigint(milliseconds)] => Ok(Value::Timestamp(*milliseconds)),
            _ => mismatch(arguments),
        }
    })],
};

pub(super) const UNIX_DATE: Function = Function {
    name: "UNIX_DATE",
    description: "Converts a DATE to days since 1970-01-01. Without an argument, uses the current date in \
                  UTC.",
    overloads: &[
        Overload::plain(&[], ParameterKind::Integer, |_| {
            Ok(Value::Integer(i32::try_from(now_ms().div_euclid(DAY_MS)).unwrap_or(i32::MAX)))
        }),
        Overload::strict(&[DATE], ParameterKind::Integer, |arguments| match arguments {
            [Value::Date(days)] => Ok(Value::Integer(*days)),
            _ => mismatch(arguments),
        }),
    ],
};

pub(super) const UNIX_TIMESTAMP: Function = Function {
    name: "UNIX_TIMESTAMP",
    description: "Converts a TIMESTAMP to milliseconds since the Unix epoch. Without an argument, uses the \
                  current time.",
    overloads: &[
        Overload::plain(&[], ParameterKind::Bigint, |_| Ok(Value::Bigint(now_ms()))),
        Overload::strict(&[TIMESTAMP], ParameterKind::Bigint, |arguments| match arguments {
            [Value::Timestamp(milliseconds)] => Ok(Value::Bigint(*milliseconds)),
            _ => mismatch(arguments),
        }),
    ],
};

fn now_ms() -> i64 {
    SystemClock::new().now().wall_ms
}
