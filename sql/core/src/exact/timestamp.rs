//! Dates, times and timestamps as numbers: days since 1970, microseconds since midnight, and microseconds since 1970. The
//! extremes of a number's type are `-infinity` and `infinity`.

use tidemill_connect_api::{Moment, TimeUnit, date_of_days, days_of_date};

pub use super::time_input::{MONTH_NAMES, WEEKDAY_NAMES, parse_date, parse_time, parse_timestamp};
use super::{TimeZone, ValueError};
use crate::value::Value;

pub const SECOND: i64 = 1_000_000;
pub const MINUTE: i64 = 60 * SECOND;
pub const HOUR: i64 = 60 * MINUTE;
pub const DAY: i64 = 24 * HOUR;
pub const OVERFLOW: ValueError = ValueError::OutOfRange("timestamp");

/// 4714-11-24 BC, the first day in Postgres.
pub const FIRST_DAY: i64 = -2_440_588;
/// 5874897-12-31.
const LAST_DAY: i64 = 2_145_042_905;
/// 294247-01-01. Postgres counts from the year 2000, and so reaches 30 years further.
const END_MICROS: i64 = 106_751_982 * DAY;

/// A finite timestamp in the proleptic Gregorian calendar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DateTime {
    /// Year 0 is 1 BC.
    pub year: i64,
    pub month: i64,
    pub day: i64,
    /// Microseconds since midnight.
    pub time: i64,
}

impl DateTime {
    pub fn of_days(days: i64) -> Self {
        let (year, month, day) = date_of_days(days);
        Self { year, month: month.into(), day: day.into(), time: 0 }
    }

    pub fn of(micros: i64) -> Self {
        Self { time: micros.rem_euclid(DAY), ..Self::of_days(micros.div_euclid(DAY)) }
    }

    /// Returns the days since 1970, or an error if the date does not exist.
    pub fn days(self) -> Result<i64, ValueError> {
        days_of_date(self.year, self.month, self.day).ok_or(ValueError::OutOfRange("date/time field value"))
    }

    pub fn micros(self) -> Result<i64, ValueError> {
        checked(i128::from(self.days()?) * i128::from(DAY) + i128::from(self.time))
    }

    pub fn days_in_month(self) -> i64 {
        (29..=31).rev().find(|day| Self { day: *day, ..self }.days().is_ok()).unwrap_or(28)
    }

    /// Returns the year as it is written, without a year 0.
    pub fn year_of_era(self) -> i64 {
        if self.year > 0 { self.year } else { 1 - self.year }
    }

    fn date_text(self) -> String {
        format!("{:04}-{:02}-{:02}", self.year_of_era(), self.month, self.day)
    }

    fn era(self) -> &'static str {
        if self.year > 0 { "" } else { " BC" }
    }
}

pub fn is_finite(micros: i64) -> bool {
    micros != i64::MIN && micros != i64::MAX
}

pub fn is_finite_date(days: i32) -> bool {
    days != i32::MIN && days != i32::MAX
}

/// Checks the range of a finite timestamp.
pub fn checked(micros: i128) -> Result<i64, ValueError> {
    i64::try_from(micros).ok().filter(|micros| (FIRST_DAY * DAY..END_MICROS).contains(micros)).ok_or(OVERFLOW)
}

/// Checks the range of a finite date.
pub fn checked_date(days: i64) -> Result<i32, ValueError> {
    let days = i32::try_from(days).ok().filter(|_| (FIRST_DAY..=LAST_DAY).contains(&days));
    days.ok_or(ValueError::OutOfRange("date"))
}

/// Returns the microseconds of a date, time or timestamp, also if its column has milliseconds.
pub fn micros_of(value: &Value) -> Result<i64, ValueError> {
    let of_moment = |moment| match moment {
        Moment::Finite(nanos) => checked(nanos / 1_000),
        Moment::NegativeInfinity => Ok(i64::MIN),
        _ => Ok(i64::MAX),
    };
    match value {
        Value::Bigint(micros) => Ok(*micros),
        Value::Time(millis) => Ok(i64::from(*millis) * 1_000),
        Value::Date(days) => of_moment(Moment::of_days((*days).into())),
        Value::Timestamp(millis) => of_moment(Moment::of_timestamp(*millis, TimeUnit::Millis)),
        _ => Err(OVERFLOW),
    }
}

/// Returns a timestamp in the milliseconds of ksqlDB's `TIMESTAMP`, rounded down.
pub fn millis(micros: i64) -> i64 {
    Moment::of_timestamp(micros, TimeUnit::Micros).millis()
}

/// Returns the date of a timestamp.
pub fn date(micros: i64) -> i32 {
    Moment::of_timestamp(micros, TimeUnit::Micros).days()
}

/// Formats less than a minute as `SS`, with a fraction if it has one.
pub(super) fn seconds_text(micros: i64) -> String {
    let text = format!("{:02}.{:06}", micros / SECOND, micros % SECOND);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats the magnitude of a duration as `HH:MM:SS`.
pub fn clock_text(micros: i64) -> String {
    let seconds = seconds_text((micros % MINUTE).abs());
    format!("{:02}:{:02}:{seconds}", (micros / HOUR).abs(), (micros % HOUR / MINUTE).abs())
}

/// Formats an offset from UTC. Fields that are zero are omitted, but the minutes only unless `has_minutes`.
pub fn offset_text(offset: i64, has_minutes: bool) -> String {
    let clock = clock_text(offset);
    let short = clock.strip_suffix(":00").unwrap_or(&clock);
    let short = short.strip_suffix(":00").filter(|_| !has_minutes && offset % HOUR == 0).unwrap_or(short);
    format!("{}{short}", if offset < 0 { '-' } else { '+' })
}

fn infinity_text(is_negative: bool) -> String {
    if is_negative { "-infinity" } else { "infinity" }.to_owned()
}

pub fn date_text(days: i32) -> String {
    if !is_finite_date(days) {
        return infinity_text(days < 0);
    }
    let date = DateTime::of_days(days.into());
    format!("{}{}", date.date_text(), date.era())
}

/// Formats a timestamp, or with `zone` a `timestamptz`. In JSON, it has a `T` and the minutes of its offset.
pub fn timestamp_text(micros: i64, zone: Option<&TimeZone>, is_json: bool) -> String {
    if !is_finite(micros) {
        return infinity_text(micros < 0);
    }
    let offset = zone.map(|zone| zone.offset_at(micros));
    let local = DateTime::of(micros.saturating_add(offset.unwrap_or(0)));
    let offset = offset.map(|offset| offset_text(offset, is_json)).unwrap_or_default();
    let separator = if is_json { 'T' } else { ' ' };
    format!("{}{separator}{}{offset}{}", local.date_text(), clock_text(local.time), local.era())
}
