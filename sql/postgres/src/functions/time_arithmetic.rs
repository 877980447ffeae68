//! Adds and subtracts dates, times and intervals (section 9.9 of the Postgres manual).

use tidemill_sql_core::exact::timestamp::{DAY, DateTime, checked, checked_date, is_finite, is_finite_date};
use tidemill_sql_core::exact::{Interval, TimeZone, ValueError};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::call::{Call, check_size};
use crate::signature::{Definition, Outcome, strict};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("+ or -(date, int4) date", |call| {
        date_plus(call.days(0), i64::from(sign(call)) * call.integer(1))
    }),
    strict("+(int4, date) date", |call| date_plus(call.days(1), call.integer(0))),
    strict("-(date, date) int4", |call| match (call.days(0), call.days(1)) {
        (one, other) if is_finite_date(one) && is_finite_date(other) => Ok(Value::Integer(one - other)),
        _ => Err(infinite_difference()),
    }),
    strict("+(date, time) timestamp", date_plus_time),
    strict("+(time, date) timestamp", date_plus_time),
    strict("+ or -(date, interval) timestamp", |call| shifted(call, 0, 1)),
    strict("+ or -(T, interval) T; T = timestamp timestamptz", |call| shifted(call, 0, 1)),
    strict("+(interval, date) timestamp", |call| shifted(call, 1, 0)),
    strict("+(interval, T) T; T = timestamp timestamptz", |call| shifted(call, 1, 0)),
    strict("+ or -(time, interval) time", |call| {
        time_plus(call.micros(0)?, call.interval(1).micros % DAY * i64::from(sign(call)))
    }),
    strict("+(interval, time) time", |call| time_plus(call.micros(1)?, call.interval(0).micros % DAY)),
    strict("-(time, time) interval", |call| {
        Ok(Interval::new(0, 0, (call.micros(0)? - call.micros(1)?).into())?.to_value())
    }),
    strict("-(T, T) interval; T = timestamp timestamptz", |call| {
        let [one, other] = finite_pair(call)?;
        let micros = one.checked_sub(other).ok_or(Interval::OVERFLOW)?;
        Ok(Interval::new(0, (micros / DAY).into(), (micros % DAY).into())?.to_value())
    }),
    strict("+ or -(interval, interval) interval", |call| {
        Ok(call.interval(0).plus(call.interval(1), sign(call))?.to_value())
    }),
    strict("-(interval) interval", |call| Ok(Interval::default().plus(call.interval(0), -1)?.to_value())),
    strict("*(interval, float8) interval", |call| {
        Ok(call.interval(0).scaled(|part| part * call.float(1))?.to_value())
    }),
    strict("*(float8, interval) interval", |call| {
        Ok(call.interval(1).scaled(|part| part * call.float(0))?.to_value())
    }),
    strict("/(interval, float8) interval", |call| match call.float(1) {
        0.0 => Err(ValueError::DivisionByZero),
        divisor => Ok(call.interval(0).scaled(|part| part / divisor)?.to_value()),
    }),
    strict("age(T, T) interval; T = timestamp timestamptz", age),
    strict("justify_days or justify_hours or justify_interval(interval) interval", justify),
    strict("date_bin(interval, T, T) T; T = timestamp timestamptz", date_bin),
    strict("generate_series(T, T, interval) setof T; T = timestamp timestamptz", series),
];

fn sign(call: &Call<'_>) -> i8 {
    if call.name() == "-" { -1 } else { 1 }
}

/// Returns the zone whose calendar applies to an argument.
pub(super) fn zone_of<'a>(call: &Call<'a>, position: usize) -> &'a TimeZone {
    static UTC: TimeZone = TimeZone::UTC;
    if *call.kind(position) == SqlType::TIMESTAMPTZ { call.zone() } else { &UTC }
}

fn infinite_difference() -> ValueError {
    ValueError::undefined("cannot subtract infinite dates or timestamps")
}

fn finite_pair(call: &Call<'_>) -> Outcome<[i64; 2]> {
    Some([call.micros(0)?, call.micros(1)?])
        .filter(|pair| pair.iter().copied().all(is_finite))
        .ok_or_else(infinite_difference)
}

fn date_plus(date: i32, days: i64) -> Outcome {
    if is_finite_date(date) { checked_date(i64::from(date) + days) } else { Ok(date) }.map(Value::Date)
}

fn date_plus_time(call: &Call<'_>) -> Outcome {
    let parts = [call.micros(0)?, call.micros(1)?];
    let infinity = parts.into_iter().find(|part| !is_finite(*part));
    infinity.map_or_else(|| checked(parts.into_iter().map(i128::from).sum()), Ok).map(Value::Bigint)
}

fn time_plus(time: i64, micros: i64) -> Outcome {
    Ok(Value::Bigint((time + micros).rem_euclid(DAY)))
}

/// Adds the months, then the days, both in the local calendar, and then the time. A day beyond the end of a month becomes
/// its last.
fn plus(mut micros: i64, interval: Interval, zone: &TimeZone) -> Outcome<i64> {
    if !is_finite(micros) {
        return Ok(micros);
    }
    if interval.months != 0 {
        let local = DateTime::of(zone.to_local(micros)?);
        let months = local.year * 12 + local.month - 1 + i64::from(interval.months);
        let moved = DateTime { year: months.div_euclid(12), month: months.rem_euclid(12) + 1, ..local };
        micros =
            zone.to_instant(DateTime { day: moved.day.min(moved.days_in_month()), ..moved }.micros()?)?;
    }
    if interval.days != 0 {
        micros = zone.to_instant(checked(
            i128::from(zone.to_local(micros)?) + i128::from(interval.days) * i128::from(DAY),
        )?)?;
    }
    checked(i128::from(micros) + i128::from(interval.micros))
}

fn shifted(call: &Call<'_>, time: usize, interval: usize) -> Outcome {
    let interval = Interval::default().plus(call.interval(interval), sign(call))?;
    plus(call.micros(time)?, interval, zone_of(call, time)).map(Value::Bigint)
}

/// Subtracts field by field. A borrowed month has the days of the month of the earlier time.
fn age(call: &Call<'_>) -> Outcome {
    let [one, other] = finite_pair(call)?;
    let local = |micros| zone_of(call, 0).to_local(micros).map(DateTime::of);
    let later = local(one.max(other))?;
    let earlier = local(one.min(other))?;
    let time = later.time - earlier.time;
    let mut days = later.day - earlier.day + time.div_euclid(DAY);
    let mut months = (later.year - earlier.year) * 12 + later.month - earlier.month;
    while days < 0 {
        days += earlier.days_in_month();
        months -= 1;
    }
    let difference = Interval::new(months.into(), days.into(), time.rem_euclid(DAY).into())?;
    Ok(Interval::default().plus(difference, if one < other { -1 } else { 1 })?.to_value())
}

/// Carries whole days and 30-day months, so that the affected parts have one sign.
fn justify(call: &Call<'_>) -> Outcome {
    let interval = call.interval(0);
    let day = i128::from(DAY);
    let justified = match call.name() {
        "justify_days" => {
            let days = i128::from(interval.months) * 30 + i128::from(interval.days);
            Interval::new(days / 30, days % 30, interval.micros.into())
        }
        "justify_hours" => {
            let micros = Interval { months: 0, ..interval }.span();
            Interval::new(interval.months.into(), micros / day, micros % day)
        }
        _ => Interval::new(interval.span() / day / 30, interval.span() / day % 30, interval.span() % day),
    };
    Ok(justified?.to_value())
}

fn date_bin(call: &Call<'_>) -> Outcome {
    let stride = call.interval(0);
    let micros = call.micros(1)?;
    if !is_finite(micros) {
        return Ok(Value::Bigint(micros));
    }
    if stride.months != 0 || stride.span() <= 0 {
        return Err(ValueError::argument(
            0,
            "the stride must be greater than zero, and cannot have months or years",
        ));
    }
    let distance = micros.checked_sub(checked(call.micros(2)?.into())?).ok_or(Interval::OVERFLOW)?;
    checked(i128::from(micros) - i128::from(distance).rem_euclid(stride.span())).map(Value::Bigint)
}

fn series(call: &Call<'_>) -> Outcome {
    let step = call.interval(2);
    let end = call.micros(1)?;
    if step.span() == 0 {
        return Err(ValueError::argument(2, "step size cannot equal zero"));
    }
    let mut values = Vec::new();
    let mut next = call.micros(0)?;
    while next == end || (next < end) == (step.span() > 0) {
        values.push(Value::Bigint(next));
        check_size(values.len(), size_of::<Value>())?;
        next = plus(next, step, zone_of(call, 0))?;
    }
    Ok(Value::array(values))
}
