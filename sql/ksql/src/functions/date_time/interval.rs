//! Functions that add or subtract intervals, such as `DATEADD(DAYS, 3, date)`.

use tidemill_sql_core::value::Value;

use super::{DATE, TIME, TIMESTAMP};
use crate::functions::overload::{failure, integer, mismatch};
use crate::functions::signature::{Function, Outcome, Overload, Parameter, ParameterKind};

const UNIT: Parameter = Parameter { name: "unit", kind: ParameterKind::IntervalUnit };
const INTERVAL: Parameter = integer("interval");
const DAY_MS: i64 = 86_400_000;

pub(super) const DATEADD: Function = Function {
    name: "DATEADD",
    description: "Adds an interval to a date.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, DATE], ParameterKind::Date, |arguments| {
        add(arguments, 1)
    })],
};

pub(super) const DATESUB: Function = Function {
    name: "DATESUB",
    description: "Subtracts an interval from a date.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, DATE], ParameterKind::Date, |arguments| {
        add(arguments, -1)
    })],
};

pub(super) const TIMEADD: Function = Function {
    name: "TIMEADD",
    description: "Adds an interval to a time, wrapping around at midnight.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, TIME], ParameterKind::Time, |arguments| {
        add(arguments, 1)
    })],
};

pub(super) const TIMESUB: Function = Function {
    name: "TIMESUB",
    description: "Subtracts an interval from a time, wrapping around at midnight.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, TIME], ParameterKind::Time, |arguments| {
        add(arguments, -1)
    })],
};

pub(super) const TIMESTAMPADD: Function = Function {
    name: "TIMESTAMPADD",
    description: "Adds an interval to a timestamp.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, TIMESTAMP], ParameterKind::Timestamp, |arguments| {
        add(arguments, 1)
    })],
};

pub(super) const TIMESTAMPSUB: Function = Function {
    name: "TIMESTAMPSUB",
    description: "Subtracts an interval from a timestamp.",
    overloads: &[Overload::strict(&[UNIT, INTERVAL, TIMESTAMP], ParameterKind::Timestamp, |arguments| {
        add(arguments, -1)
    })],
};

fn add(arguments: &[Value], sign: i64) -> Outcome {
    let [Value::String(unit), Value::Integer(interval), value] = arguments else {
        return mismatch(arguments);
    };
    let unit_ms = match unit.to_uppercase().trim_end_matches('S') {
        "DAY" => DAY_MS,
        "HOUR" => 3_600_000,
        "MINUTE" => 60_000,
        "SECOND" => 1_000,
        "MILLISECOND" => 1,
        _ => return failure(format!("{unit} is not a valid interval unit")),
    };
    let change = sign * i64::from(*interval) * unit_ms;
    Ok(match value {
        // Partial days are truncated towards the epoch, also before 1970.
        Value::Date(days) => Value::Date(((i64::from(*days) * DAY_MS + change) / DAY_MS) as i32),
        Value::Time(time) => Value::Time((i64::from(*time) + change).rem_euclid(DAY_MS) as i32),
        Value::Timestamp(time) => Value::Timestamp(time.saturating_add(change)),
        _ => return mismatch(arguments),
    })
}
