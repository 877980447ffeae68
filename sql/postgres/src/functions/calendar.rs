//! Builds, truncates and formats dates and times, extracts their fields, and converts between time zones (sections 9.8 and
//! 9.9 of the Postgres manual).

use bigdecimal::BigDecimal;
use tidemill_sql_core::exact::timestamp::{
    self, DAY, DateTime, FIRST_DAY, HOUR, MINUTE, SECOND, checked, is_finite,
};
use tidemill_sql_core::exact::{Interval, IntervalUnit, Numeric, TimeZone, ValueError, type_name};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::time_arithmetic::zone_of;
use crate::call::Call;
use crate::coercion::widened;
use crate::signature::{Definition, Outcome, strict};
use crate::time_format::{self, Formatted};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("extract(text, T) numeric; T = date time timestamp timestamptz interval", |call| {
        Ok(field(call)?.map_or(Value::Null, |number| number.to_value()))
    }),
    strict("date_part(text, T) float8; T = date time timestamp timestamptz interval", |call| {
        Ok(field(call)?.map_or(Value::Null, |number| Value::Double(number.to_f64())))
    }),
    strict("date_trunc(text, T) T; T = timestamp timestamptz", |call| truncate(call, zone_of(call, 1))),
    strict("date_trunc(text, timestamptz, text) timestamptz", |call| truncate(call, &named_zone(call, 2)?)),
    strict("date_trunc(text, interval) interval", |call| match IntervalUnit::named(call.text(0)) {
        None | Some(IntervalUnit::Week) => Err(unknown_unit(call)),
        Some(unit) => Ok(call.interval(1).truncated(unit).to_value()),
    }),
    strict("timezone(T, timestamptz) timestamp; T = text interval", |call| {
        named_zone(call, 0)?.to_local(call.micros(1)?).map(Value::Bigint)
    }),
    strict("timezone(T, timestamp) timestamptz; T = text interval", |call| {
        named_zone(call, 0)?.to_instant(call.micros(1)?).map(Value::Bigint)
    }),
    strict("isfinite(date) bool", |call| Ok(Value::Boolean(timestamp::is_finite_date(call.days(0))))),
    strict("isfinite(T) bool; T = timestamp timestamptz", |call| {
        Ok(Value::Boolean(is_finite(call.micros(0)?)))
    }),
    strict("make_date(int4, int4, int4) date", |call| {
        timestamp::checked_date(made_date(call)?.days()?).map(Value::Date)
    }),
    strict("make_time(int4, int4, float8) time", |call| made_time(call, 0).map(Value::Bigint)),
    strict("make_timestamp(int4, int4, int4, int4, int4, float8) timestamp", |call| {
        made_timestamp(call, &TimeZone::UTC)
    }),
    strict("make_timestamptz(int4, int4, int4, int4, int4, float8) timestamptz", |call| {
        made_timestamp(call, call.zone())
    }),
    strict("make_timestamptz(int4, int4, int4, int4, int4, float8, text) timestamptz", |call| {
        // An offset has the sign of ISO 8601 here.
        let offset =
            timestamp::parse_timestamp(&format!("1970-01-01 00:00 {}", call.text(6)), Some(&TimeZone::UTC));
        let fixed = offset
            .ok()
            .filter(|_| call.text(6).starts_with(['+', '-']))
            .and_then(|instant| TimeZone::fixed(-instant));
        made_timestamp(call, &fixed.map_or_else(|| named_zone(call, 6), Ok)?)
    }),
    strict("make_interval(int4, int4, int4, int4, int4, int4, float8) interval", |call| {
        let part = |position, unit: i64| i128::from(call.integer(position)) * i128::from(unit);
        let seconds = Some(call.float(6)).filter(|seconds| seconds.abs() < 1e13).ok_or(Interval::OVERFLOW)?;
        let micros = part(4, HOUR) + part(5, MINUTE) + (seconds * 1e6).round_ties_even() as i128;
        Ok(Interval::new(part(0, 12) + part(1, 1), part(2, 7) + part(3, 1), micros)?.to_value())
    }),
    strict("to_timestamp(float8) timestamptz", |call| {
        // Postgres rounds after it has moved to its own epoch, the year 2000.
        const EPOCH_SECONDS: i64 = 946_684_800;
        match call.float(0) {
            seconds if seconds.is_infinite() => Ok(seconds as i64),
            seconds if seconds.abs() < 1e13 => checked(
                ((seconds - EPOCH_SECONDS as f64) * 1e6).round_ties_even() as i128
                    + i128::from(EPOCH_SECONDS * SECOND),
            ),
            _ => Err(timestamp::OVERFLOW),
        }
        .map(Value::Bigint)
    }),
    strict("to_timestamp(text, text) timestamptz", |call| {
        let (local, offset) = time_format::parse(call.text(0), call.text(1))?;
        offset.and_then(TimeZone::fixed).as_ref().unwrap_or(call.zone()).to_instant(local).map(Value::Bigint)
    }),
    strict("to_date(text, text) date", |call| {
        Ok(Value::Date(timestamp::date(time_format::parse(call.text(0), call.text(1))?.0)))
    }),
    strict("to_char(T, text) text; T = timestamp timestamptz interval", to_char),
];

/// Returns 0 for Sunday to 6 for Saturday.
pub(crate) fn weekday(days: i64) -> i64 {
    (days + 4).rem_euclid(7)
}

pub(crate) fn day_of_year(days: i64) -> i64 {
    days - DateTime { month: 1, day: 1, ..DateTime::of_days(days) }.days().unwrap_or(days) + 1
}

/// Returns the number of the period of `length` years that has a year. There is no period 0.
fn period(year: i64, length: i64) -> i64 {
    if year > 0 { (year + length - 1) / length } else { -((length - year) / length) }
}

pub(crate) fn century(year: i64) -> i64 {
    period(year, 100)
}

/// A date in ISO 8601's calendar, where a week starts on Monday and belongs to the year of its Thursday.
pub(crate) struct IsoWeek {
    pub(crate) year: i64,
    pub(crate) week: i64,
    pub(crate) day: i64,
}

impl IsoWeek {
    pub(crate) fn of(days: i64) -> Self {
        let day = (weekday(days) + 6) % 7 + 1;
        let thursday = days - day + 4;
        Self { year: DateTime::of_days(thursday).year, week: (day_of_year(thursday) + 6) / 7, day }
    }
}

fn unknown_unit(call: &Call<'_>) -> ValueError {
    ValueError::argument(
        0,
        format!("unit \"{}\" not supported for type {}", call.text(0), type_name(call.kind(1))),
    )
}

fn named_zone(call: &Call<'_>, position: usize) -> Outcome<TimeZone> {
    let zone = match Interval::of(call.value(position)) {
        Some(offset) => TimeZone::fixed(offset.micros).filter(|_| offset.months == 0 && offset.days == 0),
        None => TimeZone::named(call.text(position)),
    };
    zone.ok_or_else(|| {
        ValueError::argument(
            position,
            format!("time zone \"{}\" not recognized", call.output(position).unwrap_or_default()),
        )
    })
}

fn scaled(number: impl Into<i128>, scale: i64) -> Numeric {
    Numeric::Finite(BigDecimal::new(number.into().into(), scale))
}

/// Returns a field of the time of day, or of the time part of an interval.
fn time_field(unit: Option<IntervalUnit>, micros: i64) -> Option<Numeric> {
    Some(match unit? {
        IntervalUnit::Microsecond => scaled(micros % MINUTE, 0),
        IntervalUnit::Millisecond => scaled(micros % MINUTE, 3),
        IntervalUnit::Second => scaled(micros % MINUTE, 6),
        IntervalUnit::Minute => scaled(micros % HOUR / MINUTE, 0),
        IntervalUnit::Hour => scaled(micros / HOUR, 0),
        _ => return None,
    })
}

fn date_field(name: &str, days: i64) -> Option<Numeric> {
    let date = DateTime::of_days(days);
    let without_zero = |year: i64| if year > 0 { year } else { year - 1 };
    Some(Numeric::from(match (name, IntervalUnit::named(name)) {
        ("dow", _) => weekday(days),
        ("isodow", _) => IsoWeek::of(days).day,
        ("doy", _) => day_of_year(days),
        ("isoyear", _) => without_zero(IsoWeek::of(days).year),
        (_, Some(IntervalUnit::Day)) => date.day,
        (_, Some(IntervalUnit::Week)) => IsoWeek::of(days).week,
        (_, Some(IntervalUnit::Month)) => date.month,
        (_, Some(IntervalUnit::Quarter)) => (date.month + 2) / 3,
        (_, Some(IntervalUnit::Year)) => without_zero(date.year),
        (_, Some(IntervalUnit::Decade)) => date.year.div_euclid(10),
        (_, Some(IntervalUnit::Century)) => century(date.year),
        (_, Some(IntervalUnit::Millennium)) => period(date.year, 1_000),
        _ => return None,
    }))
}

/// In the epoch of an interval, a year has 365.25 days.
fn interval_field(name: &str, interval: Interval) -> Option<Numeric> {
    let years = interval.months / 12;
    let unit = IntervalUnit::named(name);
    Some(match unit {
        None if name == "epoch" => {
            let rest = Interval { months: interval.months % 12, ..interval };
            scaled(i128::from(years) * i128::from(36_525 * DAY / 100) + rest.span(), 6)
        }
        Some(IntervalUnit::Day) => scaled(interval.days, 0),
        Some(IntervalUnit::Month) => scaled(interval.months % 12, 0),
        Some(IntervalUnit::Quarter) => scaled(interval.months % 12 / 3 + 1, 0),
        Some(
            unit @ (IntervalUnit::Year
            | IntervalUnit::Decade
            | IntervalUnit::Century
            | IntervalUnit::Millennium),
        ) => scaled(interval.months / unit.length().months, 0),
        _ => time_field(unit, interval.micros)?,
    })
}

fn timestamp_field(call: &Call<'_>, name: &str, micros: i64) -> Outcome<Option<Numeric>> {
    let zone = zone_of(call, 1);
    let local = zone.to_local(micros)?;
    let offset = (*call.kind(1) == SqlType::TIMESTAMPTZ).then(|| zone.offset_at(micros));
    Ok(match name {
        "epoch" => Some(scaled(micros, 6)),
        "timezone" => offset.map(|offset| (offset / SECOND).into()),
        "timezone_hour" => offset.map(|offset| (offset / HOUR).into()),
        "timezone_minute" => offset.map(|offset| (offset % HOUR / MINUTE).into()),
        _ => time_field(IntervalUnit::named(name), local.rem_euclid(DAY))
            .or_else(|| date_field(name, local.div_euclid(DAY))),
    })
}

/// A field of an infinite time is infinite if it only grows with the time, and otherwise NULL.
fn field(call: &Call<'_>) -> Outcome<Option<Numeric>> {
    let name = call.text(0).to_ascii_lowercase();
    let unit = IntervalUnit::named(&name);
    let mut infinity = None;
    let field = match widened(call.kind(1)) {
        SqlType::INTERVAL => interval_field(&name, call.interval(1)),
        SqlType::EXACT_TIME if name == "epoch" => Some(scaled(call.micros(1)?, 6)),
        SqlType::EXACT_TIME => time_field(unit, call.micros(1)?),
        SqlType::Date if call.name() == "extract" => {
            let days = i64::from(call.days(1));
            infinity = (!timestamp::is_finite_date(call.days(1))).then_some(days);
            match name.as_str() {
                "epoch" => Some((days * (DAY / SECOND)).into()),
                "julian" => Some((days - FIRST_DAY).into()),
                _ => date_field(&name, days),
            }
        }
        _ => {
            infinity = Some(call.micros(1)?).filter(|micros| !is_finite(*micros));
            timestamp_field(call, &name, if infinity.is_some() { 0 } else { call.micros(1)? })?
        }
    };
    let field = field.ok_or_else(|| unknown_unit(call))?;
    let grows = unit >= Some(IntervalUnit::Year) || ["epoch", "isoyear", "julian"].contains(&name.as_str());
    Ok(match infinity {
        None => Some(field),
        Some(sign) => grows.then_some(if sign < 0 { Numeric::NegativeInfinity } else { Numeric::Infinity }),
    })
}

/// A unit below a day keeps the offset of the time, so that the two hours of a repeated local time stay apart.
fn truncate(call: &Call<'_>, zone: &TimeZone) -> Outcome {
    let micros = call.micros(1)?;
    if !is_finite(micros) {
        return Ok(Value::Bigint(micros));
    }
    let unit = IntervalUnit::named(call.text(0)).ok_or_else(|| unknown_unit(call))?;
    let local = zone.to_local(micros)?;
    let days = local.div_euclid(DAY);
    let date = DateTime::of_days(days);
    let years = i64::from(unit.length().months / 12);
    let start = match unit {
        IntervalUnit::Day => date,
        IntervalUnit::Week => DateTime::of_days(days + 1 - IsoWeek::of(days).day),
        IntervalUnit::Month => DateTime { day: 1, ..date },
        IntervalUnit::Quarter => DateTime { month: (date.month - 1) / 3 * 3 + 1, day: 1, ..date },
        IntervalUnit::Year | IntervalUnit::Decade => {
            DateTime { year: date.year - date.year.rem_euclid(years), month: 1, day: 1, time: 0 }
        }
        IntervalUnit::Century | IntervalUnit::Millennium => {
            DateTime { year: date.year - (date.year - 1).rem_euclid(years), month: 1, day: 1, time: 0 }
        }
        _ => return Ok(Value::Bigint(micros - local.rem_euclid(unit.length().micros))),
    };
    zone.to_instant(start.micros()?).map(Value::Bigint)
}

/// A negative year is before Christ.
fn made_date(call: &Call<'_>) -> Outcome<DateTime> {
    let year =
        Some(call.integer(0)).filter(|year| *year != 0).ok_or(ValueError::OutOfRange("date field value"))?;
    Ok(DateTime { year: year + i64::from(year < 0), month: call.integer(1), day: call.integer(2), time: 0 })
}

/// Reads the hour, the minute and the seconds from the arguments that start at `first`.
fn made_time(call: &Call<'_>, first: usize) -> Outcome<i64> {
    let hour = call.integer(first);
    let minute = call.integer(first + 1);
    let micros = (call.float(first + 2) * 1e6).round_ties_even();
    let is_valid = (0..=24).contains(&hour) && (0..60).contains(&minute) && (0.0..=60e6).contains(&micros);
    let time = is_valid.then(|| hour * HOUR + minute * MINUTE + micros as i64);
    time.filter(|time| *time <= DAY).ok_or(ValueError::OutOfRange("time field value"))
}

fn made_timestamp(call: &Call<'_>, zone: &TimeZone) -> Outcome {
    zone.to_instant(DateTime { time: made_time(call, 3)?, ..made_date(call)? }.micros()?).map(Value::Bigint)
}

fn to_char(call: &Call<'_>) -> Outcome {
    let value = match *call.kind(0) {
        _ if call.text(1).is_empty() => return Ok(Value::Null),
        SqlType::INTERVAL => Formatted::Interval(call.interval(0)),
        _ if !is_finite(call.micros(0)?) => return Ok(Value::Null),
        SqlType::TIMESTAMPTZ => Formatted::Timestamp(
            DateTime::of(call.zone().to_local(call.micros(0)?)?),
            Some((call.zone(), call.micros(0)?)),
        ),
        _ => Formatted::Timestamp(DateTime::of(call.micros(0)?), None),
    };
    time_format::format(&value, call.text(1)).map(Value::text)
}
