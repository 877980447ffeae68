//! Formats a zoned timestamp with a compiled date pattern.

use jiff::Zoned;

use crate::pattern::{Dialect, PatternElement};
use crate::{MONTHS, WEEKDAYS};

pub(crate) fn write(elements: &[PatternElement], dialect: Dialect, time: &Zoned, text: &mut String) {
    for element in elements {
        match element {
            PatternElement::Text(literal) => text.push_str(literal),
            PatternElement::Field('S', width) if dialect == Dialect::DateTimeFormatter => {
                text.extend(format!("{:09}", time.subsec_nanosecond()).chars().take(*width));
            }
            PatternElement::Field(letter, width) => text.push_str(&field(time, *letter, *width)),
            PatternElement::Optional(part) => write(part, dialect, time, text),
        }
    }
}

fn field(time: &Zoned, letter: char, width: usize) -> String {
    let hour = i32::from(time.hour());
    let number = match letter {
        'y' | 'u' if width == 2 => i32::from(time.year()).rem_euclid(100),
        'y' | 'u' => time.year().into(),
        'Y' if width == 2 => week_based_year(time).rem_euclid(100),
        'Y' => week_based_year(time),
        'M' | 'L' if width > 2 => return name(&MONTHS, time.month(), width),
        'M' | 'L' => time.month().into(),
        'd' => time.day().into(),
        'D' => time.day_of_year().into(),
        'E' => return name(&WEEKDAYS, time.weekday().to_monday_one_offset(), width),
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time.minute().into(),
        's' => time.second().into(),
        'S' => time.millisecond().into(),
        'a' => return if hour < 12 { "AM" } else { "PM" }.to_owned(),
        'z' => return time.time_zone().to_offset_info(time.timestamp()).abbreviation().to_owned(),
        'V' => return time.time_zone().iana_name().map_or_else(|| offset(time, 'X', 3), str::to_owned),
        _ => return offset(time, letter, width),
    };
    format!("{number:0width$}")
}

/// Java's week-based year in the US locale: weeks begin on Sunday, and the week of 1 January belongs to the new year.
fn week_based_year(time: &Zoned) -> i32 {
    let saturday = time.day() + 6 - time.weekday().to_sunday_zero_offset();
    i32::from(time.year()) + i32::from(time.month() == 12 && saturday > 31)
}

fn name(names: &[&str], number: i8, width: usize) -> String {
    let name =
        usize::try_from(number - 1).ok().and_then(|index| names.get(index)).copied().unwrap_or_default();
    if width > 3 { name.to_owned() } else { name.chars().take(3).collect() }
}

/// Formats the UTC offset as `+01`, `+0130` or `+01:30`.
fn offset(time: &Zoned, letter: char, width: usize) -> String {
    let seconds = time.offset().seconds();
    if seconds == 0 && (letter == 'X' || width == 5) {
        return "Z".to_owned();
    }
    let sign = if seconds < 0 { '-' } else { '+' };
    let hours = seconds.abs() / 3_600;
    let minutes = seconds.abs() / 60 % 60;
    match (letter, width) {
        ('X' | 'x', 1) if minutes == 0 => format!("{sign}{hours:02}"),
        ('X' | 'x', 3..) | (_, 5) => format!("{sign}{hours:02}:{minutes:02}"),
        _ => format!("{sign}{hours:02}{minutes:02}"),
    }
}
