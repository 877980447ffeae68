//! The type `interval`. Its three parts are independent, because the length of a month or a day depends on the calendar.

use std::fmt;

use super::ValueError;
use super::timestamp::{DAY, HOUR, MINUTE, SECOND, clock_text, seconds_text};
use crate::value::Value;

/// The days of a month, wherever no date is given.
const MONTH_DAYS: i32 = 30;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub micros: i64,
}

impl Interval {
    pub const OVERFLOW: ValueError = ValueError::OutOfRange("interval");

    /// Checks the range of each part.
    pub fn new(months: i128, days: i128, micros: i128) -> Result<Self, ValueError> {
        let checked = || {
            Some(Self {
                months: months.try_into().ok()?,
                days: days.try_into().ok()?,
                micros: micros.try_into().ok()?,
            })
        };
        checked().ok_or(Self::OVERFLOW)
    }

    /// Reads the stored form: the parts in order, big-endian.
    pub fn of(value: &Value) -> Option<Self> {
        let Value::Bytes(bytes) = value else { return None };
        let (months, rest) = bytes.split_first_chunk()?;
        let (days, micros) = rest.split_first_chunk()?;
        Some(Self {
            months: i32::from_be_bytes(*months),
            days: i32::from_be_bytes(*days),
            micros: i64::from_be_bytes(micros.try_into().ok()?),
        })
    }

    pub fn to_value(self) -> Value {
        let parts: [&[u8]; 3] =
            [&self.months.to_be_bytes(), &self.days.to_be_bytes(), &self.micros.to_be_bytes()];
        Value::Bytes(parts.concat().into())
    }

    /// Returns the microseconds by which intervals are compared.
    pub fn span(self) -> i128 {
        let days = i128::from(self.months) * i128::from(MONTH_DAYS) + i128::from(self.days);
        days * i128::from(DAY) + i128::from(self.micros)
    }

    /// Adds `other`, multiplied by `sign`.
    pub fn plus(self, other: Self, sign: i8) -> Result<Self, ValueError> {
        let sum = |one: i64, other: i64| i128::from(one) + i128::from(sign) * i128::from(other);
        Self::new(
            sum(self.months.into(), other.months.into()),
            sum(self.days.into(), other.days.into()),
            sum(self.micros, other.micros),
        )
    }

    /// Multiplies or divides each part. A fraction of a month becomes days, and a fraction of a day becomes time.
    pub fn scaled(self, scale: impl Fn(f64) -> f64) -> Result<Self, ValueError> {
        let to_micros = |number: f64| (number * 1e6).round_ties_even() / 1e6;
        let months = scale(self.months.into());
        let days = scale(self.days.into());
        let carried_days = to_micros(months.fract() * f64::from(MONTH_DAYS));
        let carried_seconds = to_micros((days.fract() + carried_days.fract()) * 86_400.0);
        let whole_days = (carried_seconds / 86_400.0).trunc();
        let micros = scale(self.micros as f64) + (carried_seconds - whole_days * 86_400.0) * 1e6;
        if !(months.is_finite() && days.is_finite() && micros.is_finite()) {
            return Err(Self::OVERFLOW);
        }
        Self::new(
            months as i128,
            (days.trunc() + carried_days.trunc() + whole_days) as i128,
            micros.round_ties_even() as i128,
        )
    }

    /// Formats the interval as Debezium does, in ISO 8601 with all fields.
    pub fn iso_text(self) -> String {
        let Self { months, days, micros } = self;
        let sign = if micros % MINUTE < 0 { "-" } else { "" };
        let seconds = (micros % MINUTE).abs();
        let seconds = &seconds_text(seconds)[usize::from(seconds < 10 * SECOND)..];
        format!(
            "P{}Y{}M{days}DT{}H{}M{sign}{seconds}S",
            months / 12,
            months % 12,
            micros / HOUR,
            micros % HOUR / MINUTE
        )
    }
}

/// The `postgres` output style. A positive field that follows a negative one has a plus sign.
impl fmt::Display for Interval {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = Vec::new();
        let mut plus = "";
        for (count, unit) in [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")] {
            if count != 0 {
                let sign = if count > 0 { plus } else { "" };
                fields.push(format!("{sign}{count} {unit}{}", if count == 1 { "" } else { "s" }));
                plus = if count < 0 { "+" } else { "" };
            }
        }
        if self.micros != 0 || fields.is_empty() {
            let sign = if self.micros < 0 { "-" } else { plus };
            fields.push(format!("{sign}{}", clock_text(self.micros)));
        }
        formatter.write_str(&fields.join(" "))
    }
}
