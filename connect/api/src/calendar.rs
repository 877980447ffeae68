//! Dates and timestamps over the whole range of Postgres, including its infinities.
//!
//! `jiff` supports years up to 9999. The Gregorian calendar repeats every 400 years, so other years are
//! shifted into its range.

use std::fmt::{self, Write};

use jiff::SignedDuration;
use jiff::civil::Date;
use jiff::fmt::temporal::Pieces;

use crate::TimeUnit;

const SECOND: i128 = 1_000_000_000;
const DAY: i128 = 86_400 * SECOND;
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;
const CYCLE: i128 = CYCLE_DAYS as i128 * DAY;
const EPOCH: Date = Date::constant(1970, 1, 1);
/// The days from 1970 to the last date of Postgres. Debezium's infinities lie beyond it.
const MAX_DAYS: i128 = 2_145_042_905;
/// Debezium's infinities in milliseconds; in the other units they are the extremes of the type.
const INFINITE_MILLIS: [i64; 2] = [-9_223_372_036_832_400_000, 9_223_372_036_825_200_000];

/// A point in time in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Moment {
    /// Postgres' `-infinity`.
    NegativeInfinity,
    /// Nanoseconds since 1970.
    Finite(i128),
    /// Postgres' `infinity`.
    Infinity,
}

/// A finite point in time in the proleptic Gregorian calendar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct CalendarTime {
    /// The year; year 0 is 1 BC.
    pub year: i64,
    /// The month, from 1 to 12.
    pub month: i8,
    /// The day of the month, from 1.
    pub day: i8,
    /// Nanoseconds since midnight.
    pub nanos_of_day: i128,
}

impl Moment {
    /// Returns the start of the day that is `days` after 1970-01-01.
    #[must_use]
    pub fn of_days(days: i64) -> Self {
        Self::of_nanos(i128::from(days) * DAY)
    }

    /// Converts a number of `unit`s since the Unix epoch. Debezium's sentinel values become the infinities.
    #[must_use]
    pub fn of_timestamp(number: i64, unit: TimeUnit) -> Self {
        match number {
            _ if number <= INFINITE_MILLIS[0] => Self::NegativeInfinity,
            _ if number >= INFINITE_MILLIS[1] => Self::Infinity,
            _ => Self::of_nanos(unit.nanos(number)),
        }
    }

    fn of_nanos(nanos: i128) -> Self {
        match nanos.div_euclid(DAY) {
            days if days > MAX_DAYS => Self::Infinity,
            days if days < -MAX_DAYS => Self::NegativeInfinity,
            _ => Self::Finite(nanos),
        }
    }

    /// Parses a date or timestamp in ISO 8601, with a year of any length, or an infinity. Without an offset it is in UTC.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "infinity" => return Some(Self::Infinity),
            "-infinity" => return Some(Self::NegativeInfinity),
            _ => {}
        }
        let (year, rest) = text.split_at(text.get(1..)?.find('-').filter(|end| *end >= 3)? + 1);
        let year = i64::from(year.parse::<i32>().ok()?);
        let shifted_year = 2000 + year.rem_euclid(CYCLE_YEARS);
        // Debezium ends even a date with `Z`.
        let shifted = format!("{shifted_year}{}", rest.strip_suffix('Z').unwrap_or(rest));
        let pieces = Pieces::parse(&shifted).ok().filter(|pieces| pieces.time_zone_annotation().is_none())?;
        let local = pieces.date().to_datetime(pieces.time().unwrap_or_default());
        let nanos = local.duration_since(EPOCH.into()).as_nanos();
        let offset_seconds = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
        let cycles = i128::from((year - shifted_year) / CYCLE_YEARS);
        Some(Self::of_nanos(nanos - i128::from(offset_seconds) * SECOND + cycles * CYCLE))
    }

    /// Returns milliseconds since 1970, rounded down, with Debezium's numbers for the infinities.
    #[must_use]
    pub fn millis(self) -> i64 {
        match self {
            Self::NegativeInfinity => INFINITE_MILLIS[0],
            Self::Finite(nanos) => i64::try_from(nanos.div_euclid(1_000_000)).unwrap_or(INFINITE_MILLIS[1]),
            Self::Infinity => INFINITE_MILLIS[1],
        }
    }

    /// Returns days since 1970; the infinities are the extremes of the type.
    #[must_use]
    pub fn days(self) -> i32 {
        match self {
            Self::NegativeInfinity => i32::MIN,
            Self::Finite(nanos) => i32::try_from(nanos.div_euclid(DAY)).unwrap_or(i32::MAX),
            Self::Infinity => i32::MAX,
        }
    }

    /// Returns the calendar date and time of day.
    ///
    /// # Errors
    /// The string `infinity` or `-infinity` if the value is not finite.
    pub fn calendar(self) -> Result<CalendarTime, &'static str> {
        let nanos = match self {
            Self::NegativeInfinity => return Err("-infinity"),
            Self::Finite(nanos) => nanos,
            Self::Infinity => return Err("infinity"),
        };
        let (year, month, day) = date_of_days(i64::try_from(nanos.div_euclid(DAY)).map_err(|_| "infinity")?);
        Ok(CalendarTime { year, month, day, nanos_of_day: nanos.rem_euclid(DAY) })
    }

    /// Formats the value in ISO 8601, with the time of day if `has_time` is set, or as `infinity` or
    /// `-infinity`.
    #[must_use]
    pub fn iso_text(self, has_time: bool) -> String {
        let time = match self.calendar() {
            Ok(time) => time,
            Err(infinity) => return infinity.to_owned(),
        };
        let CalendarTime { year, month, day, .. } = time;
        let mut text = String::with_capacity("2000-01-01T00:00:00.000000000Z".len());
        if (0..=9999).contains(&year) {
            append(&mut text, format_args!("{year:04}-{month:02}-{day:02}"));
        } else {
            append(&mut text, format_args!("{year:+05}-{month:02}-{day:02}"));
        }
        if has_time {
            text.push('T');
            append_time(&mut text, time.nanos_of_day);
            text.push('Z');
        }
        text
    }
}

impl CalendarTime {
    /// Returns the time of day as `HH:MM:SS`, with a fraction if it has one.
    #[must_use]
    pub fn time_text(&self) -> String {
        time_text(self.nanos_of_day)
    }
}

/// Returns the days from 1970-01-01 to a date in the proleptic Gregorian calendar, or `None` if the date does not exist.
#[must_use]
pub fn days_of_date(year: i64, month: i64, day: i64) -> Option<i64> {
    let shifted_year = i16::try_from(year.rem_euclid(CYCLE_YEARS)).ok()?;
    let date = Date::new(shifted_year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    let days = date.duration_since(EPOCH).as_hours() / 24;
    year.div_euclid(CYCLE_YEARS).checked_mul(CYCLE_DAYS)?.checked_add(days)
}

/// Returns the year, month and day that lie `days` after 1970-01-01; the inverse of [`days_of_date`].
#[must_use]
pub fn date_of_days(days: i64) -> (i64, i8, i8) {
    let date = EPOCH.saturating_add(SignedDuration::from_hours(days.rem_euclid(CYCLE_DAYS) * 24));
    (i64::from(date.year()) + days.div_euclid(CYCLE_DAYS) * CYCLE_YEARS, date.month(), date.day())
}

pub(crate) fn time_text(nanos: i128) -> String {
    let mut text = String::new();
    append_time(&mut text, nanos);
    text
}

/// The fraction has the fewest groups of three digits that hold it.
fn append_time(text: &mut String, nanos: i128) {
    let seconds = (nanos / SECOND) as i64;
    append(text, format_args!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60));
    match (nanos % SECOND) as i32 {
        0 => {}
        fraction if fraction % 1_000_000 == 0 => append(text, format_args!(".{:03}", fraction / 1_000_000)),
        fraction if fraction % 1_000 == 0 => append(text, format_args!(".{:06}", fraction / 1_000)),
        fraction => append(text, format_args!(".{fraction:09}")),
    }
}

fn append(text: &mut String, formatted: fmt::Arguments<'_>) {
    text.write_fmt(formatted).expect("writing to a String cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_of_any_year_round_trip() {
        for (text, expected) in [
            ("2024-05-06 07:08:09.000123+02", "2024-05-06T05:08:09.000123Z"),
            ("2024-05-06T07:08:09.12Z", "2024-05-06T07:08:09.120Z"),
            ("1969-12-31T23:59:59.00000001Z", "1969-12-31T23:59:59.000000010Z"),
            ("2024-02-29Z", "2024-02-29T00:00:00Z"),
            ("9999-12-31T23:59:59.999999Z", "9999-12-31T23:59:59.999999Z"),
            ("+20245-01-01T00:00:00Z", "+20245-01-01T00:00:00Z"),
            ("-0043-03-15T12:00:00.000000Z", "-0043-03-15T12:00:00Z"),
            ("+292278994-08-16T23:00:00Z", "infinity"),
        ] {
            assert_eq!(Moment::parse(text).unwrap().iso_text(true), expected);
        }
        assert_eq!(Moment::parse("1970-01-02").unwrap().days(), 1);
        for text in ["", "20240506", "2023-02-29", "1-2-3", "24-05-06", "2024-05-06T07:08[Europe/Berlin]"] {
            assert_eq!(Moment::parse(text), None, "{text}");
        }
    }
}
