//! Reads an `interval` in the forms of section 8.5.4 of the Postgres manual.
//!
//! ```text
//! 1 year 2 mons -3 days 04:05:06.5     @ 90 minutes ago     1-2 3 4:05     P1Y2M3DT4H5M6S
//! ```

use super::timestamp::{DAY, HOUR, MINUTE, SECOND};
use super::{Interval, ValueError};

/// A unit of an interval, from small to large. `date_trunc` and `extract` know the same names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IntervalUnit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
}

impl IntervalUnit {
    /// Finds a unit by any of its names, in any case.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "us" | "usec" | "usecs" | "usecond" | "useconds" | "microsecond" | "microseconds" => {
                Self::Microsecond
            }
            "ms" | "msec" | "msecs" | "msecond" | "mseconds" | "millisecond" | "milliseconds" => {
                Self::Millisecond
            }
            "s" | "sec" | "secs" | "second" | "seconds" => Self::Second,
            "m" | "min" | "mins" | "minute" | "minutes" => Self::Minute,
            "h" | "hr" | "hrs" | "hour" | "hours" => Self::Hour,
            "d" | "day" | "days" => Self::Day,
            "w" | "week" | "weeks" => Self::Week,
            "mon" | "mons" | "month" | "months" => Self::Month,
            "qtr" | "quarter" => Self::Quarter,
            "y" | "yr" | "yrs" | "year" | "years" => Self::Year,
            "dec" | "decs" | "decade" | "decades" => Self::Decade,
            "c" | "cent" | "century" | "centuries" => Self::Century,
            "mil" | "mils" | "millennium" | "millennia" | "millenniums" => Self::Millennium,
            _ => return None,
        })
    }

    /// Returns one such unit.
    pub fn length(self) -> Interval {
        let time = |micros| Interval { micros, ..Interval::default() };
        let days = |days| Interval { days, ..Interval::default() };
        let months = |months| Interval { months, ..Interval::default() };
        match self {
            Self::Microsecond => time(1),
            Self::Millisecond => time(1_000),
            Self::Second => time(SECOND),
            Self::Minute => time(MINUTE),
            Self::Hour => time(HOUR),
            Self::Day => days(1),
            Self::Week => days(7),
            Self::Month => months(1),
            Self::Quarter => months(3),
            Self::Year => months(12),
            Self::Decade => months(120),
            Self::Century => months(1_200),
            Self::Millennium => months(12_000),
        }
    }
}

/// The sum of the fields that have been read.
#[derive(Default)]
struct FieldSum {
    months: i128,
    days: i128,
    micros: i128,
    units: Vec<IntervalUnit>,
}

impl FieldSum {
    /// Adds a number such as `-1.5`. The fraction of a year is rounded to months; that of a month or week becomes days
    /// and time. Returns `None` if the number is invalid or the unit is repeated.
    fn add(&mut self, number: &str, unit: IntervalUnit) -> Option<()> {
        let unsigned = number.strip_prefix(['+', '-']).unwrap_or(number);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let has_digits = unsigned.len() > usize::from(unsigned.contains('.'));
        if !has_digits || !whole.bytes().chain(fraction.bytes()).all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        if self.units.contains(&unit) {
            return None;
        }
        self.units.push(unit);
        let sign: i8 = if number.starts_with('-') { -1 } else { 1 };
        let whole = i128::from(sign) * i128::from(format!("0{whole}").parse::<u64>().ok()?);
        let fraction = f64::from(sign) * format!("0.{fraction}0").parse::<f64>().ok()?;
        let length = unit.length();
        self.months += whole * i128::from(length.months);
        self.days += whole * i128::from(length.days);
        self.micros += whole * i128::from(length.micros);
        if unit > IntervalUnit::Month {
            self.months += (fraction * f64::from(length.months)).round_ties_even() as i128;
            return Some(());
        }
        let days = fraction * f64::from(length.months * 30 + length.days);
        self.days += days as i128;
        self.micros +=
            (days.fract() * DAY as f64 + fraction * length.micros as f64).round_ties_even() as i128;
        Some(())
    }

    /// Adds `[-]hours:minutes[:seconds]`, or `[-]minutes:seconds.fraction`.
    fn add_clock(&mut self, clock: &str) -> Option<()> {
        use IntervalUnit::{Hour, Minute, Second};
        let sign = if clock.starts_with('-') { "-" } else { "" };
        let fields: Vec<&str> = clock.strip_prefix(['+', '-']).unwrap_or(clock).split(':').collect();
        let units: &[IntervalUnit] = match fields[..] {
            [_, seconds] if seconds.contains('.') => &[Minute, Second],
            [_, _] => &[Hour, Minute],
            [_, _, _] => &[Hour, Minute, Second],
            _ => return None,
        };
        for (field, unit) in fields.iter().zip(units) {
            let limit = if *unit == Minute { 60.0 } else { 61.0 };
            if *unit != Hour && !(0.0..limit).contains(&field.parse::<f64>().ok()?) {
                return None;
            }
            self.add(&format!("{sign}{field}"), *unit)?;
        }
        Some(())
    }

    fn add_iso(&mut self, text: &str) -> Option<()> {
        use IntervalUnit::{Day, Hour, Minute, Month, Second, Week, Year};
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        let date_units: &[_] = &[('Y', Year), ('M', Month), ('W', Week), ('D', Day)];
        for (part, units) in [(date, date_units), (time, &[('H', Hour), ('M', Minute), ('S', Second)])] {
            for field in part.split_inclusive(|letter: char| letter.is_ascii_alphabetic()) {
                let (letter, unit) = units.iter().find(|(letter, _)| field.ends_with(*letter))?;
                self.add(field.strip_suffix(*letter)?, *unit)?;
            }
        }
        (!self.units.is_empty()).then_some(())
    }

    /// A number without a unit counts days if a time follows it, and otherwise has `last_unit`.
    fn add_words(&mut self, words: &[String], last_unit: IntervalUnit) -> Option<()> {
        let mut words = words.iter().peekable();
        while let Some(word) = words.next() {
            let unsigned = word.strip_prefix(['+', '-']).unwrap_or(word);
            if word.contains(':') {
                self.add_clock(word)?;
            } else if let Some((years, months)) = unsigned.split_once('-') {
                let sign = &word[..word.len() - unsigned.len()];
                months.parse::<u8>().ok().filter(|months| *months < 12)?;
                self.add(&format!("{sign}{years}"), IntervalUnit::Year)?;
                self.add(&format!("{sign}{months}"), IntervalUnit::Month)?;
            } else {
                let unit = match words.peek() {
                    None => last_unit,
                    Some(next) if next.contains(':') => IntervalUnit::Day,
                    Some(_) => {
                        IntervalUnit::named(words.next()?).filter(|unit| *unit != IntervalUnit::Quarter)?
                    }
                };
                self.add(word, unit)?;
            }
        }
        (!self.units.is_empty()).then_some(())
    }
}

/// Splits text into numbers and names. A sign is joined to the number after it.
fn words(text: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut previous = ' ';
    for symbol in text.chars() {
        let is_separator = |symbol: char| symbol.is_ascii_whitespace() || symbol == ',';
        let continues =
            !is_separator(previous) && previous.is_ascii_alphabetic() == symbol.is_ascii_alphabetic();
        match words.last_mut() {
            _ if is_separator(symbol) => {}
            Some(word) if continues || word == "+" || word == "-" => word.push(symbol),
            _ => words.push(symbol.to_string()),
        }
        previous = symbol;
    }
    words
}

impl Interval {
    /// Reads an interval. `last_unit` is the unit of a number that ends the text: seconds, unless a literal names one.
    pub fn parse(text: &str, last_unit: IntervalUnit) -> Result<Self, ValueError> {
        let trimmed = text.trim_ascii();
        let mut words = words(trimmed.strip_prefix('@').unwrap_or(trimmed));
        let sign = if words.pop_if(|word| word.eq_ignore_ascii_case("ago")).is_some() { -1 } else { 1 };
        let mut sum = FieldSum::default();
        let read = match trimmed.strip_prefix('P') {
            Some(fields) => sum.add_iso(fields),
            None => sum.add_words(&words, last_unit),
        };
        read.ok_or_else(|| ValueError::syntax("interval", text))?;
        Self::new(sign * sum.months, sign * sum.days, sign * sum.micros)
    }

    /// Drops the fields that are smaller than `unit`, towards zero.
    pub fn truncated(self, unit: IntervalUnit) -> Self {
        let length = unit.length();
        match unit {
            IntervalUnit::Day | IntervalUnit::Week => Self { micros: 0, ..self },
            _ if length.months > 0 => {
                Self { months: self.months - self.months % length.months, ..Self::default() }
            }
            _ => Self { micros: self.micros - self.micros % length.micros, ..self },
        }
    }
}
