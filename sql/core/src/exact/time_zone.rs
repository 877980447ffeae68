//! Time zones, as section 8.5.3 of the Postgres manual names them. Offsets are in microseconds east of UTC.

use jiff::Timestamp;
use jiff::tz::{self, AmbiguousOffset, Offset};

use super::ValueError;
use super::timestamp::{DAY, HOUR, MINUTE, SECOND, checked, is_finite};

/// The Gregorian calendar repeats after 400 years, and so do the rules of a zone beyond its last change.
const CYCLE_SECONDS: i64 = 146_097 * (DAY / SECOND);
/// A time within the years that `jiff` supports, and after the last change of any zone.
const LATE_SECONDS: i64 = 15 * CYCLE_SECONDS;

/// Abbreviations have a fixed offset in minutes, even where a zone has the same name.
#[rustfmt::skip]
const ABBREVIATIONS: [(&str, i32); 35] = [
    ("UTC", 0), ("GMT", 0), ("Z", 0), ("ZULU", 0), ("WET", 0), ("BST", 60), ("CET", 60), ("MET", 60), ("CEST", 120),
    ("EET", 120), ("EEST", 180), ("IST", 120), ("HKT", 480), ("AWST", 480), ("JST", 540), ("KST", 540), ("ACST", 570),
    ("AEST", 600), ("AEDT", 660), ("NZST", 720), ("NZDT", 780), ("NST", -210), ("ADT", -180), ("AST", -240),
    ("EDT", -240), ("EST", -300), ("CDT", -300), ("CST", -360), ("MDT", -360), ("MST", -420), ("PDT", -420),
    ("PST", -480), ("AKDT", -480), ("AKST", -540), ("HST", -600),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimeZone(tz::TimeZone);

impl TimeZone {
    pub const UTC: Self = Self(tz::TimeZone::UTC);

    pub fn fixed(offset: i64) -> Option<Self> {
        let offset = Offset::from_seconds((offset / SECOND).try_into().ok()?).ok()?;
        Some(Self(tz::TimeZone::fixed(offset)))
    }

    /// Finds the zone of a value or of `AT TIME ZONE`, where an abbreviation takes precedence.
    pub fn named(name: &str) -> Option<Self> {
        match ABBREVIATIONS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            Some((_, minutes)) => Self::fixed(i64::from(*minutes) * MINUTE),
            None => Self::of_setting(name),
        }
    }

    /// Finds the zone of the setting `TimeZone`: a name of the IANA database, or a POSIX offset such as `UTC+3`, which is
    /// west of UTC.
    pub fn of_setting(name: &str) -> Option<Self> {
        if let Ok(zone) = tz::TimeZone::get(name) {
            return Some(Self(zone)).filter(|zone| !zone.0.is_unknown());
        }
        let offset = name.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
        let mut west = 0;
        let mut fields = offset.strip_prefix(['+', '-']).unwrap_or(offset).split(':');
        for (unit, field) in [HOUR, MINUTE, SECOND].into_iter().zip(&mut fields) {
            west += unit * i64::from(field.parse::<u8>().ok().filter(|count| *count < 60)?);
        }
        Self::fixed(if offset.starts_with('-') { west } else { -west }).filter(|_| fields.next().is_none())
    }

    /// Returns the name as the IANA database spells it, if the zone is from there.
    pub fn iana_name(&self) -> Option<&str> {
        self.0.iana_name()
    }

    /// Returns an instant that has the same offsets as `micros`.
    fn equivalent(micros: i64) -> Timestamp {
        let seconds = micros.div_euclid(SECOND);
        let seconds = if seconds > LATE_SECONDS { LATE_SECONDS + seconds % CYCLE_SECONDS } else { seconds };
        Timestamp::from_second(seconds).unwrap_or(Timestamp::MIN)
    }

    pub fn offset_at(&self, micros: i64) -> i64 {
        i64::from(self.0.to_offset(Self::equivalent(micros)).seconds()) * SECOND
    }

    pub fn abbreviation_at(&self, micros: i64) -> String {
        self.0.to_offset_info(Self::equivalent(micros)).abbreviation().to_owned()
    }

    /// Converts a `timestamptz` to the local `timestamp`.
    pub fn to_local(&self, micros: i64) -> Result<i64, ValueError> {
        if is_finite(micros) {
            checked(i128::from(micros) + i128::from(self.offset_at(micros)))
        } else {
            Ok(micros)
        }
    }

    /// Converts a local `timestamp`. A time that the clock skips has the offset before the change, and one that it repeats
    /// the offset after it.
    pub fn to_instant(&self, local: i64) -> Result<i64, ValueError> {
        if !is_finite(local) {
            return Ok(local);
        }
        let offset =
            match self.0.to_ambiguous_timestamp(Offset::UTC.to_datetime(Self::equivalent(local))).offset() {
                AmbiguousOffset::Unambiguous { offset } => offset,
                AmbiguousOffset::Gap { before, .. } => before,
                AmbiguousOffset::Fold { after, .. } => after,
            };
        checked(i128::from(local) - i128::from(offset.seconds()) * i128::from(SECOND))
    }
}
