//! Parsed date and time fields, and their conversion to a timestamp, date or time of day.

use jiff::Span;
use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

const DAY_MS: i64 = 86_400_000;

/// The date and time fields parsed from a string; any of them may be missing.
#[derive(Debug, Clone, Default)]
pub struct Fields {
    pub(crate) year: Option<i16>,
    pub(crate) month: Option<i8>,
    pub(crate) day: Option<i8>,
    pub(crate) day_of_year: Option<i16>,
    pub(crate) hour: Option<i8>,
    /// Whether PM was parsed, which adds 12 to an hour below 12.
    pub(crate) is_afternoon: bool,
    pub(crate) minute: Option<i8>,
    pub(crate) second: Option<i8>,
    pub(crate) nanosecond: Option<i32>,
    pub(crate) zone: Option<TimeZone>,
}

impl Fields {
    /// Returns milliseconds since the Unix epoch, or `None` if the date is invalid. Missing fields default to
    /// 1970-01-01T00:00 in `zone`.
    #[must_use]
    pub fn milliseconds(&self, zone: &TimeZone) -> Option<i64> {
        let zone = self.zone.as_ref().unwrap_or(zone);
        let local = self.date_time()?;
        let ambiguous = zone.to_ambiguous_timestamp(local);
        match (ambiguous.compatible(), ambiguous.offset()) {
            (Ok(timestamp), _) => Some(timestamp.as_millisecond()),
            // jiff's timestamps end before 9999-12-31, which applications use for "never".
            (Err(_), AmbiguousOffset::Unambiguous { offset }) => {
                let since_epoch = local.duration_since(DateTime::constant(1970, 1, 1, 0, 0, 0, 0));
                i64::try_from((since_epoch - offset.duration_since(Offset::UTC)).as_millis()).ok()
            }
            (Err(_), _) => None,
        }
    }

    /// Returns days since 1970-01-01, or `None` if the date is incomplete or invalid.
    #[must_use]
    pub fn days(&self) -> Option<i32> {
        let is_whole =
            self.year.is_some() && (self.month.is_some() && self.day.is_some() || self.day_of_year.is_some());
        let milliseconds = Self { zone: None, ..self.clone() }.milliseconds(&TimeZone::UTC)?;
        is_whole.then(|| i32::try_from(milliseconds.div_euclid(DAY_MS)).ok())?
    }

    /// Returns milliseconds since midnight, or `None` if the hour is missing or a field is invalid.
    #[must_use]
    pub fn milliseconds_of_day(&self) -> Option<i32> {
        self.hour?;
        let milliseconds = Self { zone: None, ..self.clone() }.milliseconds(&TimeZone::UTC)?;
        i32::try_from(milliseconds.rem_euclid(DAY_MS)).ok()
    }

    fn date_time(&self) -> Option<DateTime> {
        let year = self.year.unwrap_or(1970);
        let date = match self.day_of_year {
            Some(day) => {
                let first = Date::new(year, 1, 1).ok()?;
                let date = first.checked_add(Span::new().try_days(day - 1).ok()?).ok()?;
                (date.year() == year).then_some(date)?
            }
            None => Date::new(year, self.month.unwrap_or(1), self.day.unwrap_or(1)).ok()?,
        };
        let hour = self.hour.unwrap_or(0);
        let hour = if self.is_afternoon && hour < 12 { hour + 12 } else { hour };
        let minute = self.minute.unwrap_or(0);
        let second = self.second.unwrap_or(0);
        let nanosecond = self.nanosecond.unwrap_or(0);
        DateTime::new(date.year(), date.month(), date.day(), hour, minute, second, nanosecond).ok()
    }
}
