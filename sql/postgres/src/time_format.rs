//! The template patterns of `to_char`, `to_date` and `to_timestamp` (section 9.8 of the Postgres manual).

use tidemill_sql_core::exact::timestamp::{
    DAY, DateTime, FIRST_DAY, HOUR, MINUTE, MONTH_NAMES, SECOND, WEEKDAY_NAMES, offset_text,
};
use tidemill_sql_core::exact::{Interval, TimeZone, ValueError};

use crate::functions::calendar::{IsoWeek, century, day_of_year, weekday};
use crate::signature::Outcome;

/// Longer keywords come before their prefixes. Each is also recognized in lower case, and a name with a capital letter.
#[rustfmt::skip]
const KEYWORDS: [&str; 53] = [
    "A.D.", "A.M.", "AD", "AM", "B.C.", "BC", "CC", "DAY", "DDD", "DD", "DY", "D", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6",
    "FX", "HH24", "HH12", "HH", "IDDD", "ID", "IW", "IYYY", "IYY", "IY", "I", "J", "MI", "MM", "MONTH", "MON", "MS", "OF",
    "P.M.", "PM", "Q", "RM", "SSSSS", "SSSS", "SS", "TZH", "TZM", "TZ", "US", "WW", "W", "Y,YYY", "YYYY", "YYY", "YY",
];
const NAMES: [&str; 4] = ["Day", "Dy", "Month", "Mon"];
const ROMAN_MONTHS: [&str; 12] = ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

enum Part<'a> {
    Literal(char),
    Field(Field<'a>),
}

struct Field<'a> {
    keyword: &'static str,
    written: &'a str,
    /// `FM` suppresses padding.
    is_filled: bool,
    /// `TH` or `th`.
    ordinal: Option<&'a str>,
}

fn parts(mut template: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut is_quoted = false;
    while !template.is_empty() {
        let prefix =
            ["FM", "fm", "TM", "tm"].into_iter().find(|prefix| !is_quoted && template.starts_with(prefix));
        template = &template[prefix.map_or(0, str::len)..];
        let is_next = |keyword: &&str| {
            let is_spelling = |written: &str| {
                written == *keyword || written == keyword.to_lowercase() || NAMES.contains(&written)
            };
            template
                .get(..keyword.len())
                .is_some_and(|written| written.eq_ignore_ascii_case(keyword) && is_spelling(written))
        };
        if let Some(keyword) = KEYWORDS.into_iter().chain(["Y"]).find(is_next).filter(|_| !is_quoted) {
            let (written, rest) = template.split_at(keyword.len());
            let ordinal = rest.get(..2).filter(|suffix| ["TH", "th"].contains(suffix));
            parts.push(Part::Field(Field { keyword, written, is_filled: prefix.is_some(), ordinal }));
            template = &rest[ordinal.map_or(0, str::len)..];
            continue;
        }
        let mut symbols = template.chars();
        match symbols.next() {
            Some('"') => is_quoted = !is_quoted,
            Some('\\') if is_quoted || symbols.as_str().starts_with('"') => {
                parts.push(Part::Literal(symbols.next().unwrap_or('\\')))
            }
            symbol => parts.extend(symbol.map(Part::Literal)),
        }
        template = symbols.as_str();
    }
    parts
}

/// The value that `to_char` formats.
pub(crate) enum Formatted<'a> {
    /// A local time, with the zone and the instant of a `timestamptz`.
    Timestamp(DateTime, Option<(&'a TimeZone, i64)>),
    Interval(Interval),
}

pub(crate) fn ordinal_suffix(digits: &str) -> &'static str {
    match digits.as_bytes() {
        [.., b'1', _] => "TH",
        [.., b'1'] => "ST",
        [.., b'2'] => "ND",
        [.., b'3'] => "RD",
        _ => "TH",
    }
}

impl Field<'_> {
    /// Gives a word the case of the keyword, and pads it.
    fn word(&self, word: &str, width: usize) -> String {
        let word = match self.written {
            written if NAMES.contains(&written) => word.to_owned(),
            written if written == self.keyword => word.to_uppercase(),
            _ => word.to_lowercase(),
        };
        format!("{word:0$}", if self.is_filled { 0 } else { width })
    }

    fn number(&self, number: i64, width: usize) -> String {
        let keeps_zeros = ["MS", "US"].contains(&self.keyword) || self.keyword.starts_with("FF");
        let width = if self.is_filled && !keeps_zeros {
            0
        } else {
            width + usize::from(number < 0 && self.keyword != "DD")
        };
        let digits = format!("{number:0width$}");
        let suffix = self.ordinal.map(|written| {
            if written == "TH" {
                ordinal_suffix(&digits).to_owned()
            } else {
                ordinal_suffix(&digits).to_lowercase()
            }
        });
        digits + &suffix.unwrap_or_default()
    }

    /// Formats the fields that an interval has too.
    fn shared(&self, value: DateTime, year: i64) -> Option<String> {
        let hour = value.time / HOUR;
        let digits = |count: usize| 10_i64.pow(count as u32);
        Some(match self.keyword {
            "HH24" => self.number(hour, 2),
            "HH12" | "HH" => self.number(if hour % 12 == 0 { 12 } else { hour % 12 }, 2),
            "MI" => self.number(value.time % HOUR / MINUTE, 2),
            "SS" => self.number(value.time % MINUTE / SECOND, 2),
            "SSSSS" | "SSSS" => self.number(value.time / SECOND, 0),
            "MS" | "US" | "FF1" | "FF2" | "FF3" | "FF4" | "FF5" | "FF6" => {
                let count = self.keyword[2..].parse().unwrap_or(if self.keyword == "MS" { 3 } else { 6 });
                format!("{:0count$}", value.time % SECOND / digits(6 - count))
            }
            "AM" | "PM" => self.word(if hour % 24 < 12 { "AM" } else { "PM" }, 0),
            "A.M." | "P.M." => self.word(if hour % 24 < 12 { "A.M." } else { "P.M." }, 0),
            "YYYY" => self.number(year, 4),
            "YYY" | "YY" | "Y" => self.number(year % digits(self.keyword.len()), self.keyword.len()),
            "MM" => self.number(value.month, 2),
            "DD" => self.number(value.day, 2),
            "FX" => String::new(),
            _ => return None,
        })
    }

    fn of_timestamp(&self, value: DateTime, zoned: Option<(&TimeZone, i64)>) -> Outcome<String> {
        if let Some(text) = self.shared(value, value.year_of_era()) {
            return Ok(text);
        }
        let days = value.days()?;
        let month = (value.month - 1) as usize;
        let weekday_name = WEEKDAY_NAMES[weekday(days) as usize];
        let week = IsoWeek::of(days);
        let iso_year = DateTime { year: week.year, ..value }.year_of_era();
        let offset = zoned.map_or(0, |(zone, instant)| zone.offset_at(instant));
        Ok(match self.keyword {
            "AD" | "BC" => self.word(if value.year > 0 { "AD" } else { "BC" }, 0),
            "A.D." | "B.C." => self.word(if value.year > 0 { "A.D." } else { "B.C." }, 0),
            "MONTH" => self.word(MONTH_NAMES[month], 9),
            "MON" => self.word(&MONTH_NAMES[month][..3], 0),
            "RM" => self.word(ROMAN_MONTHS[month], 4),
            "DAY" => self.word(weekday_name, 9),
            "DY" => self.word(&weekday_name[..3], 0),
            "CC" => self.number(century(value.year), 2),
            "DDD" => self.number(day_of_year(days), 3),
            "D" => self.number(weekday(days) + 1, 0),
            "IDDD" => self.number(7 * (week.week - 1) + week.day, 3),
            "ID" => self.number(week.day, 0),
            "IW" => self.number(week.week, 2),
            "IYYY" => self.number(iso_year, 4),
            "IYY" | "IY" | "I" => {
                self.number(iso_year % 10_i64.pow(self.keyword.len() as u32), self.keyword.len())
            }
            "J" => self.number(days - FIRST_DAY, 0),
            "Q" => self.number((value.month + 2) / 3, 0),
            "WW" => self.number((day_of_year(days) + 6) / 7, 2),
            "W" => self.number((value.day + 6) / 7, 0),
            "Y,YYY" => format!("{},{:03}", value.year_of_era() / 1_000, value.year_of_era() % 1_000),
            "TZH" => offset_text(offset, false)[..3].to_owned(),
            "TZM" => offset_text(offset, true)[4..6].to_owned(),
            "OF" => offset_text(offset, false).chars().take(6).collect(),
            _ => {
                self.word(&zoned.map(|(zone, instant)| zone.abbreviation_at(instant)).unwrap_or_default(), 0)
            }
        })
    }
}

/// Formats a value by the template, which is the second argument.
pub(crate) fn format(value: &Formatted<'_>, template: &str) -> Outcome<String> {
    let part = |part: &Part<'_>| match (part, value) {
        (Part::Literal(symbol), _) => Ok(symbol.to_string()),
        (Part::Field(field), Formatted::Timestamp(value, zoned)) => field.of_timestamp(*value, *zoned),
        (Part::Field(field), Formatted::Interval(interval)) => {
            let year = i64::from(interval.months / 12);
            let fields = DateTime {
                year,
                month: (interval.months % 12).into(),
                day: interval.days.into(),
                time: interval.micros,
            };
            field.shared(fields, year).ok_or_else(|| {
                ValueError::argument(1, format!("{} is not supported for an interval", field.written))
            })
        }
    };
    parts(template).iter().map(part).collect()
}

/// The fields that `to_timestamp` has read.
#[derive(Default)]
struct ParsedFields {
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    hour: i64,
    /// The microseconds within the hour.
    time: i64,
    is_afternoon: Option<bool>,
    offset: Option<i64>,
}

/// Removes a word from the start of the text, and returns its position in a list.
fn take_word(text: &mut &str, words: &[&str], length: Option<usize>) -> Option<usize> {
    let spelled = |word: &str| word[..length.unwrap_or(word.len())].to_owned();
    let position = words.iter().position(|word| {
        text.get(..spelled(word).len()).is_some_and(|start| start.eq_ignore_ascii_case(&spelled(word)))
    })?;
    *text = &text[spelled(words[position]).len()..];
    Some(position)
}

impl ParsedFields {
    /// Reads one field. A number has the width of its keyword if another field follows directly.
    fn read(&mut self, field: &Field<'_>, text: &mut &str, has_fixed_width: bool) -> Option<()> {
        match field.keyword {
            "MONTH" | "MON" => {
                self.month =
                    Some(take_word(text, &MONTH_NAMES, (field.keyword == "MON").then_some(3))? as i64 + 1)
            }
            "DAY" | "DY" => drop(take_word(text, &WEEKDAY_NAMES, (field.keyword == "DY").then_some(3))?),
            "AM" | "PM" => self.is_afternoon = Some(take_word(text, &["AM", "PM"], None)? == 1),
            "TZH" => {
                let sign = if take_word(text, &["+", "-"], None) == Some(1) { -1 } else { 1 };
                self.read_number(field, text, has_fixed_width)?;
                // The sign of a zero hour must reach the minutes.
                self.offset = self.offset.map(|offset| sign * (offset + 1));
            }
            _ => self.read_number(field, text, has_fixed_width)?,
        }
        Some(())
    }

    fn read_number(&mut self, field: &Field<'_>, text: &mut &str, has_fixed_width: bool) -> Option<()> {
        let width = match field.keyword {
            _ if !has_fixed_width => 9,
            "YYYY" => 4,
            "DDD" | "MS" => 3,
            "US" => 6,
            _ => 2,
        };
        let (digits, rest) = text.split_at(text.bytes().take(width).take_while(u8::is_ascii_digit).count());
        let number: i64 = digits.parse().ok()?;
        *text = rest.get(field.ordinal.map_or(0, str::len)..).unwrap_or_default();
        let below = |limit: i64| Some(number).filter(|number| *number < limit);
        match field.keyword {
            "YY" if number < 100 && digits.len() < 4 => {
                self.year = Some(number + if number < 70 { 2000 } else { 1900 })
            }
            "YYYY" => self.year = Some(number),
            "MM" => self.month = Some(number).filter(|month| *month != 0),
            "DD" => self.day = Some(number).filter(|day| *day != 0),
            "DDD" => self.day_of_year = Some(below(367)?),
            "HH24" => self.hour = below(24)?,
            "HH12" | "HH" => {
                self.hour = number;
                self.is_afternoon.get_or_insert(false);
            }
            "MI" => self.time += below(60)? * MINUTE,
            "SS" => self.time += below(60)? * SECOND,
            "MS" | "US" => {
                let places = if field.keyword == "MS" { 3 } else { 6 };
                self.time +=
                    (digits.len() <= places).then(|| number * 10_i64.pow(6 - digits.len() as u32))?;
            }
            "TZH" => self.offset = Some(below(16)? * HOUR),
            "TZM" => self.offset = Some(self.offset? + self.offset?.signum() * below(60)? * MINUTE),
            _ => return None,
        }
        Some(())
    }

    fn local_time(&self) -> Option<i64> {
        let hour = match self.is_afternoon {
            Some(is_afternoon) => {
                (1..=12).contains(&self.hour).then(|| self.hour % 12 + 12 * i64::from(is_afternoon))?
            }
            None => self.hour,
        };
        let time = hour * HOUR + self.time;
        let start = DateTime {
            year: self.year.unwrap_or(0),
            month: self.month.unwrap_or(1),
            day: self.day.unwrap_or(1),
            time,
        };
        let local = start.micros().ok()? + self.day_of_year.map_or(0, |day| (day - 1) * DAY);
        (DateTime::of(local).year == start.year).then_some(local)
    }
}

/// Reads text by the template, which is the second argument. Returns the local time, and the offset if the text has one.
pub(crate) fn parse(text: &str, template: &str) -> Outcome<(i64, Option<i64>)> {
    #[rustfmt::skip]
    const READABLE: [&str; 20] = [
        "YYYY", "YY", "MM", "MONTH", "MON", "DD", "DDD", "DAY", "DY", "HH24", "HH12", "HH", "MI", "SS", "MS", "US", "AM", "PM", "TZH", "TZM",
    ];
    let parts = parts(template);
    let invalid =
        || ValueError::undefined(format!("\"{text}\" is not a valid time for the template \"{template}\""));
    let mut fields = ParsedFields::default();
    let mut rest = text;
    for (index, part) in parts.iter().enumerate() {
        let next = parts.get(index + 1);
        match part {
            Part::Field(field) if !READABLE.contains(&field.keyword) => {
                return Err(ValueError::argument(
                    1,
                    format!("{} is not supported in a template for input", field.written),
                ));
            }
            Part::Field(_) if rest.trim_ascii().is_empty() => {}
            Part::Field(field) => {
                rest = rest.trim_ascii_start();
                let is_number =
                    |next: &Field<'_>| !["MONTH", "MON", "DAY", "DY", "AM", "PM"].contains(&next.keyword);
                let has_fixed_width =
                    !field.is_filled && matches!(next, Some(Part::Field(next)) if is_number(next));
                fields.read(field, &mut rest, has_fixed_width).ok_or_else(invalid)?;
                rest = rest.trim_ascii_start();
            }
            // A separator matches any separator or none, and a letter any character.
            Part::Literal(symbol) => {
                let keeps_sign = matches!(next, Some(Part::Field(Field { keyword: "TZH", .. })));
                let is_skipped = |found: char| {
                    symbol.is_alphanumeric()
                        || !(found.is_alphanumeric() || (keeps_sign && "+-".contains(found)))
                };
                rest = rest.strip_prefix(is_skipped).unwrap_or(rest);
            }
        }
    }
    Ok((fields.local_time().ok_or_else(invalid)?, fields.offset.map(|offset| offset - offset.signum())))
}
