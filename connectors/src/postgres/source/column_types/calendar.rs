//! Parses Postgres dates and times (`DateStyle` ISO) and formats them in ISO 8601 as Java does.
//!
//! ```text
//! 2016-11-04 13:51:30.5       21016-11-04 00:00:00       0044-03-15 12:00:00 BC       13:51:30+02
//! 2016-11-04T13:51:30.5Z      +21016-11-04T00:00:00Z     -0043-03-15T12:00:00Z        11:51:30Z
//! ```

use std::fmt::Write as _;
use std::sync::Arc;

use tidemill_connect_api::{date_of_days, days_of_date};

pub(super) const MICROS_PER_SECOND: i64 = 1_000_000;
pub(super) const MICROS_PER_DAY: i64 = 86_400 * MICROS_PER_SECOND;
/// The exclusive end of a time of day. Postgres allows hour 24.
const END_MICROS: i64 = 25 * 3600 * MICROS_PER_SECOND;

/// A parsed date, time or timestamp.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ParsedTime {
    /// Days since 1970-01-01.
    pub(crate) days: i64,
    /// Microseconds since midnight; a whole day for `24:00:00`.
    pub(super) micros: i64,
    /// Offset east of UTC; 0 if the text has no time zone.
    pub(super) offset_seconds: i64,
}

/// The number of fractional second digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fraction {
    /// As many as needed.
    Needed,
    /// A fixed number, at most 6.
    Fixed(u32),
}

impl ParsedTime {
    /// Parses `YEAR-MM-DD`, optionally followed by ` BC`.
    pub(crate) fn date(text: &str) -> Option<Self> {
        let (text, is_before_christ) = without_era(text);
        Some(Self { days: days_of(text, is_before_christ)?, ..Self::default() })
    }

    /// Parses `HH:MM:SS`, with an optional fraction and offset.
    pub(crate) fn time(text: &str) -> Option<Self> {
        let zone = text.find(['+', '-']).unwrap_or(text.len());
        let (time, zone) = text.split_at(zone);
        let micros = i64::try_from(clock_micros(time)?).ok().filter(|micros| *micros < END_MICROS)?;
        Some(Self { micros, offset_seconds: offset(zone)?, ..Self::default() })
    }

    /// Parses a timestamp.
    pub(crate) fn moment(text: &str) -> Option<Self> {
        let (text, is_before_christ) = without_era(text);
        let (date, time) = text.split_once(' ')?;
        Some(Self { days: days_of(date, is_before_christ)?, ..Self::time(time)? })
    }

    /// Returns the microseconds since the Unix epoch.
    pub(super) fn epoch_micros(self) -> Option<i64> {
        let micros = self.micros - self.offset_seconds * MICROS_PER_SECOND;
        self.days.checked_mul(MICROS_PER_DAY)?.checked_add(micros)
    }

    /// Returns the microseconds since midnight UTC.
    pub(super) fn micros_in_utc(self) -> i64 {
        (self.micros - self.offset_seconds * MICROS_PER_SECOND).rem_euclid(MICROS_PER_DAY)
    }
}

/// Parses `HH:MM:SS` with an optional fraction. The hours may exceed a day, as in an interval.
pub(super) fn clock_micros(text: &str) -> Option<i128> {
    let mut parts = text.split(':');
    let mut next = || parts.next();
    let hours: u32 = next()?.parse().ok()?;
    let minutes: u8 = next()?.parse().ok()?;
    let seconds: &str = next()?;
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let mut micros =
        (i128::from(hours) * 60 + i128::from(minutes)) * 60 + i128::from(whole.parse::<u8>().ok()?);
    for place in 0..6 {
        let digit = fraction.as_bytes().get(place).copied().unwrap_or(b'0');
        micros = micros * 10 + i128::from(char::from(digit).to_digit(10)?);
    }
    Some(micros)
}

fn without_era(text: &str) -> (&str, bool) {
    text.strip_suffix(" BC").map_or((text, false), |text| (text, true))
}

fn days_of(date: &str, is_before_christ: bool) -> Option<i64> {
    let mut parts = date.split('-');
    let mut next = || parts.next()?.parse::<i64>().ok();
    let year = next()?;
    let month = next()?;
    let day = next()?;
    // Postgres has no year 0: 1 BC precedes 1 AD.
    days_of_date(if is_before_christ { 1 - year } else { year }, month, day).filter(|_| year <= 6_000_000)
}

/// Parses `+HH`, `+HH:MM` or `+HH:MM:SS`. An empty string is 0.
fn offset(zone: &str) -> Option<i64> {
    if zone.is_empty() {
        return Some(0);
    }
    let (sign, parts) = zone.split_at(1);
    let mut seconds = 0;
    for (part, unit) in parts.split(':').zip([3600, 60, 1]) {
        seconds += i64::from(part.parse::<u8>().ok()?) * unit;
    }
    Some(if sign == "-" { -seconds } else { seconds })
}

/// Writes a date.
pub(super) fn write_date(text: &mut String, days: i64) {
    let (year, month, day) = date_of_days(days);
    let written = match year {
        10_000.. => write!(text, "+{year}-{month:02}-{day:02}"),
        0.. => write!(text, "{year:04}-{month:02}-{day:02}"),
        _ => write!(text, "-{:04}-{month:02}-{day:02}", -year),
    };
    written.expect("writing to a String cannot fail");
}

/// Writes a time.
pub(super) fn write_time(text: &mut String, micros: i64, fraction: Fraction) {
    let seconds = micros / MICROS_PER_SECOND;
    let micros = micros % MICROS_PER_SECOND;
    let hours = seconds / 3600;
    let minutes = seconds / 60 % 60;
    let seconds = seconds % 60;
    write!(text, "{hours:02}:{minutes:02}:{seconds:02}").expect("writing to a String cannot fail");
    let digits = format!("{micros:06}");
    let digits = match fraction {
        Fraction::Needed => digits.trim_end_matches('0'),
        Fraction::Fixed(count) => &digits[..digits.len().min(count as usize)],
    };
    if !digits.is_empty() {
        text.push('.');
        text.push_str(digits);
    }
}

/// Formats a timestamp in UTC.
pub(super) fn timestamp_text(epoch_micros: i64, fraction: Fraction) -> String {
    let mut text = String::with_capacity(27);
    write_date(&mut text, epoch_micros.div_euclid(MICROS_PER_DAY));
    text.push('T');
    write_time(&mut text, epoch_micros.rem_euclid(MICROS_PER_DAY), fraction);
    text.push('Z');
    text
}

/// Fast path that reformats a `+00` timestamp without date arithmetic, with `digits` (at most 6) fractional
/// digits. Returns `None` if the text has another form.
pub(super) fn utc_text(text: &str, digits: u32) -> Option<Arc<str>> {
    const WHOLE: usize = "0000-00-00T00:00:00".len();
    let mut written = *b"0000-00-00T00:00:00.000000Z";
    let moment = text.strip_suffix("+00").filter(|text| (WHOLE..written.len()).contains(&text.len()))?;
    for (place, byte) in written.iter_mut().zip(moment.bytes()) {
        let expected = if *place == b'T' { b' ' } else { *place };
        if *place == b'0' && byte.is_ascii_digit() {
            *place = byte;
        } else if byte != expected {
            return None;
        }
    }
    let end = if digits == 0 { WHOLE } else { WHOLE + 1 + digits.min(6) as usize };
    written[end] = b'Z';
    std::str::from_utf8(&written[..=end]).ok().map(Arc::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_round_trip_in_all_centuries() {
        assert_eq!(days_of_date(1970, 1, 1).unwrap(), 0);
        assert_eq!(days_of_date(2000, 3, 1).unwrap(), 11_017);
        for days in (-4_000_000..4_000_000).step_by(97) {
            let (year, month, day) = date_of_days(days);
            assert_eq!(days_of_date(year, month.into(), day.into()).unwrap(), days, "{year}-{month}-{day}");
        }
    }

    #[test]
    fn timestamps_are_formatted_like_java() {
        let text = |moment, fraction| {
            timestamp_text(ParsedTime::moment(moment).unwrap().epoch_micros().unwrap(), fraction)
        };
        let fixed = Fraction::Fixed(6);
        assert_eq!(text("2016-11-04 13:51:30.1234+02", fixed), "2016-11-04T11:51:30.123400Z");
        assert_eq!(text("2016-11-04 13:51:30.1234", Fraction::Needed), "2016-11-04T13:51:30.1234Z");
        assert_eq!(text("2016-11-04 13:51:30", Fraction::Needed), "2016-11-04T13:51:30Z");
        assert_eq!(text("21016-11-04 06:51:30+00", fixed), "+21016-11-04T06:51:30.000000Z");
        assert_eq!(text("4714-12-31 23:59:59.999999+00 BC", fixed), "-4713-12-31T23:59:59.999999Z");
        assert_eq!(text("2016-11-04 13:51:30.25-00:19:32", Fraction::Fixed(2)), "2016-11-04T14:11:02.25Z");
    }

    #[test]
    fn the_utc_fast_path_matches_the_general_one() {
        for text in ["2016-11-04 13:51:30+00", "2016-11-04 13:51:30.1234+00", "0001-01-01 00:00:00.0001+00"] {
            let micros = ParsedTime::moment(text).unwrap().epoch_micros().unwrap();
            for digits in 0..=6 {
                let expected = timestamp_text(micros, Fraction::Fixed(digits));
                assert_eq!(utc_text(text, digits).as_deref(), Some(&*expected));
            }
        }
        for text in ["2016-11-04 13:51:30+02", "21016-11-04 13:51:30+00", "0044-03-15 12:00:00+00 BC"] {
            assert_eq!(utc_text(text, 6), None, "{text}");
        }
    }

    #[test]
    fn a_time_with_a_zone_wraps_around_midnight() {
        let greenwich = |text| ParsedTime::time(text).unwrap().micros_in_utc() / MICROS_PER_SECOND;
        assert_eq!(greenwich("01:00:00+02"), 23 * 3600);
        assert_eq!(greenwich("23:00:00-05:30"), 4 * 3600 + 1800);
        assert_eq!(ParsedTime::time("24:00:00").unwrap().micros, MICROS_PER_DAY);
    }

    #[test]
    fn invalid_dates_and_times_are_rejected() {
        for text in ["", "2016", "2016-13-01", "x-01-01", "99999999999999999999-01-01", "infinity"] {
            assert_eq!(ParsedTime::date(text), None, "{text}");
        }
        for text in ["", "1:2", "1:2:x", "1:2:3.x", "1:2:3+x"] {
            assert_eq!(ParsedTime::time(text), None, "{text}");
        }
    }

    #[test]
    fn oversized_time_fields_are_rejected() {
        for text in
            ["9999999999999:0:0", "0:9999999999999:0", "0:0:9999999999999", "0:0:0+9999999999999", "25:00:00"]
        {
            assert_eq!(ParsedTime::time(text), None, "{text}");
        }
    }
}
