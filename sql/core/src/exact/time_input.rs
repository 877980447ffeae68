//! Reads dates, times and timestamps with the setting `DateStyle = 'ISO, MDY'`.
//!
//! ```text
//! 2026-03-01T20:30:00.5+01     20260301     3/1/2026 8:30 PM Europe/Berlin     Sun Mar 1 20:30:00 2026 PST
//! ```
//!
//! `now`, `today` and the like are not accepted, because a view would evaluate them again for each row.

use super::timestamp::{DAY, DateTime, HOUR, MINUTE, SECOND, checked_date};
use super::{TimeZone, ValueError};

#[rustfmt::skip]
pub const MONTH_NAMES: [&str; 12] = [
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
];
pub const WEEKDAY_NAMES: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// The fields of a text.
#[derive(Default)]
struct Fields<'a> {
    /// The numbers of the date, in their written order.
    numbers: Vec<&'a str>,
    /// The month, if it is written as a name.
    month: Option<i64>,
    time: Option<i64>,
    zone: Option<TimeZone>,
    is_before_christ: bool,
}

fn number(digits: &str) -> Option<i64> {
    digits.parse::<u32>().ok().filter(|_| !digits.starts_with('+')).map(i64::from)
}

/// Finds a name, or its first three letters.
fn position_of(word: &str, names: &[&str]) -> Option<usize> {
    names.iter().position(|name| word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(&name[..3]))
}

/// Reads `HH:MM[:SS[.fraction]]`, up to 24:00.
fn clock(text: &str) -> Option<i64> {
    let mut fields = text.splitn(3, ':');
    let hours = number(fields.next()?).filter(|hours| *hours <= 24)?;
    let minutes = number(fields.next()?).filter(|minutes| *minutes < 60)?;
    let seconds = fields.next().unwrap_or("0");
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let whole = number(whole).filter(|seconds| *seconds <= 60)?;
    let fraction: f64 = format!("0.{fraction}0").parse().ok().filter(|_| !fraction.contains(['e', 'E']))?;
    let time = hours * HOUR + minutes * MINUTE + whole * SECOND + (fraction * 1e6).round_ties_even() as i64;
    (time <= DAY).then_some(time)
}

/// Reads `+HH`, `-HHMM` or `+HH:MM[:SS]`.
fn offset(text: &str) -> Option<TimeZone> {
    let digits = text.strip_prefix(['+', '-'])?;
    let east = match digits.len() {
        _ if digits.contains(':') => clock(digits)?,
        ..=2 => number(digits)? * HOUR,
        3 | 4 => clock(&format!("{}:{}", number(digits)? / 100, number(digits)? % 100))?,
        _ => return None,
    };
    TimeZone::fixed(if text.starts_with('-') { -east } else { east }).filter(|_| east < 16 * HOUR)
}

impl<'a> Fields<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let mut fields = Self::default();
        let words = text.split(|symbol: char| symbol.is_ascii_whitespace() || symbol == ',');
        words.filter(|word| !word.is_empty()).try_for_each(|word| fields.add(word))?;
        Some(fields)
    }

    fn add(&mut self, word: &'a str) -> Option<()> {
        let is_digit = |symbol: char| symbol.is_ascii_digit();
        let is = |expected: &str| word.eq_ignore_ascii_case(expected);
        let names_month = word.split('-').any(|part| position_of(part, &MONTH_NAMES).is_some());
        if word.starts_with(is_digit) || names_month {
            return match word.split_once(['T', 't']).filter(|_| !names_month) {
                Some((date, time)) if !date.contains(':') => {
                    self.add_date(date).and_then(|()| self.add_time(time))
                }
                _ if word.contains(':') => self.add_time(word),
                _ => self.add_date(word),
            };
        }
        if is("am") || is("pm") {
            let time = self.time.filter(|time| *time < 13 * HOUR)? % (12 * HOUR);
            self.time = Some(if is("pm") { time + 12 * HOUR } else { time });
        } else if is("bc") {
            self.is_before_christ = true;
        } else if !is("ad") && !is("at") && position_of(word, &WEEKDAY_NAMES).is_none() {
            let zone = if word.starts_with(['+', '-']) { offset(word) } else { TimeZone::named(word) };
            return self.zone.replace(zone?).is_none().then_some(());
        }
        Some(())
    }

    fn add_date(&mut self, word: &'a str) -> Option<()> {
        if word.len() == 8 && self.numbers.is_empty() && number(word).is_some() {
            self.numbers.extend([&word[..4], &word[4..6], &word[6..]]);
            return Some(());
        }
        for part in word.split(['-', '/', '.']) {
            match position_of(part, &MONTH_NAMES) {
                Some(index) if self.month.is_none() => self.month = Some(i64::try_from(index).ok()? + 1),
                _ => self.numbers.push(part),
            }
        }
        Some(())
    }

    /// Adds a time, and the zone or `PM` that is attached to it.
    fn add_time(&mut self, word: &'a str) -> Option<()> {
        let end = word
            .find(|symbol: char| !symbol.is_ascii_digit() && !":.".contains(symbol))
            .unwrap_or(word.len());
        if self.time.replace(clock(&word[..end])?).is_some() {
            return None;
        }
        if end == word.len() { Some(()) } else { self.add(&word[end..]) }
    }

    /// A first number of more than two digits is the year. A year of up to two digits lies between 1970 and 2069.
    fn date_time(&self) -> Option<DateTime> {
        let (year, month, day) = match (self.month, &self.numbers[..]) {
            (None, [year, month, day]) if year.len() > 2 => (year, number(month)?, day),
            (None, [month, day, year]) => (year, number(month)?, day),
            (Some(month), [year, day]) if year.len() > 2 => (year, month, day),
            (Some(month), [day, year]) => (year, month, day),
            _ => return None,
        };
        let year = match number(year)? {
            0 if self.is_before_christ || year.len() > 2 => return None,
            written if self.is_before_christ => 1 - written,
            written if year.len() > 2 => written,
            written @ ..70 => written + 2000,
            written => written + 1900,
        };
        Some(DateTime { year, month, day: number(day)?, time: self.time.unwrap_or(0) })
    }
}

/// Returns `infinity`, `-infinity` or `epoch`.
fn special<N: Default>(text: &str, min: N, max: N) -> Option<N> {
    match text.trim_ascii().to_ascii_lowercase().as_str() {
        "infinity" => Some(max),
        "-infinity" => Some(min),
        "epoch" => Some(N::default()),
        _ => None,
    }
}

pub fn parse_date(text: &str) -> Result<i32, ValueError> {
    if let Some(days) = special(text, i32::MIN, i32::MAX) {
        return Ok(days);
    }
    let date = Fields::read(text).and_then(|fields| fields.date_time());
    checked_date(date.ok_or_else(|| ValueError::syntax("date", text))?.days()?)
}

pub fn parse_time(text: &str) -> Result<i64, ValueError> {
    let fields =
        Fields::read(text).filter(|fields| fields.numbers.is_empty() || fields.date_time().is_some());
    fields.and_then(|fields| fields.time).ok_or_else(|| ValueError::syntax("time", text))
}

/// Reads a `timestamp`, which ignores a zone in the text, or with a default `zone` a `timestamptz`.
pub fn parse_timestamp(text: &str, zone: Option<&TimeZone>) -> Result<i64, ValueError> {
    match (common_timestamp(text), zone) {
        (Some((local, "Z" | "+00")), _) | (Some((local, "")), None) => Ok(local),
        (Some((local, "")), Some(zone)) => zone.to_instant(local),
        _ => any_timestamp(text, zone),
    }
}

/// Reads a start of the form `2026-03-01 20:30:00`, which most files have, and returns the rest too.
fn common_timestamp(text: &str) -> Option<(i64, &str)> {
    let (start, rest) = text.split_at_checked(19)?;
    let [_, _, _, _, b'-', _, _, b'-', _, _, b' ' | b'T', _, _, b':', _, _, b':', _, _] = start.as_bytes()
    else {
        return None;
    };
    let field = |position: usize, range: std::ops::Range<i64>| {
        number(start.get(position..position + 2)?).filter(|field| range.contains(field))
    };
    let time = field(11, 0..24)? * HOUR + field(14, 0..60)? * MINUTE + field(17, 0..60)? * SECOND;
    let year = number(&start[..4]).filter(|year| *year > 0)?;
    Some((DateTime { year, month: field(5, 1..13)?, day: field(8, 1..32)?, time }.micros().ok()?, rest))
}

fn any_timestamp(text: &str, zone: Option<&TimeZone>) -> Result<i64, ValueError> {
    if let Some(micros) = special(text, i64::MIN, i64::MAX) {
        return Ok(micros);
    }
    let invalid =
        || ValueError::syntax(if zone.is_some() { "timestamp with time zone" } else { "timestamp" }, text);
    let fields = Fields::read(text).ok_or_else(invalid)?;
    let local = fields.date_time().ok_or_else(invalid)?.micros()?;
    zone.map_or(Ok(local), |default| fields.zone.as_ref().unwrap_or(default).to_instant(local))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_form_of_a_timestamp_is_read_like_the_others() {
        let zone = TimeZone::named("Europe/Berlin");
        for start in [
            "2024-02-29 02:30:00",
            "2023-02-29T00:00:00",
            "0000-01-01 24:00:00",
            "2026-03-29 02:30:60",
            "2024-+1-01 00:00:00",
        ] {
            for rest in ["", "Z", "+00", "+00:30", ".5", " BC"] {
                let text = format!("{start}{rest}");
                for zone in [None, zone.as_ref()] {
                    assert_eq!(parse_timestamp(&text, zone).ok(), any_timestamp(&text, zone).ok(), "{text}");
                }
            }
        }
    }
}
