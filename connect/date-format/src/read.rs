//! Parses a string against a compiled date pattern.

use crate::fields::Fields;
use crate::pattern::{Dialect, PatternElement};
use crate::zone::read_zone;
use crate::{MONTHS, WEEKDAYS};

/// Pattern letters whose values are names or zones rather than numbers.
const NAMES: &str = "aEzVZXx";

/// Parses `elements` into `fields`, and returns the remaining input.
pub(crate) fn read<'a>(
    elements: &[PatternElement],
    dialect: Dialect,
    text: &'a str,
    fields: &mut Fields,
) -> Option<&'a str> {
    let mut rest = text;
    for (index, element) in elements.iter().enumerate() {
        rest = match element {
            PatternElement::Text(literal) => strip(rest, literal)?,
            PatternElement::Optional(part) => {
                let mut attempt = fields.clone();
                let after = read(part, dialect, rest, &mut attempt);
                if after.is_some() {
                    *fields = attempt;
                }
                after.unwrap_or(rest)
            }
            PatternElement::Field(letter, width) if is_name(*letter, *width) => {
                read_name(fields, dialect, *letter, *width, rest)?
            }
            PatternElement::Field(letter, width) => {
                let length = digits(&elements[index..], dialect, rest)?;
                let (digits, after) = rest.split_at(length);
                set(fields, dialect, *letter, *width, digits)?;
                after
            }
        };
    }
    Some(rest)
}

fn is_name(letter: char, width: usize) -> bool {
    NAMES.contains(letter) || "ML".contains(letter) && width > 2
}

/// Returns how many digits belong to the first element.
fn digits(elements: &[PatternElement], dialect: Dialect, text: &str) -> Option<usize> {
    let widths = elements.iter().map_while(|element| match element {
        PatternElement::Field(letter, width) if !is_name(*letter, *width) => Some(*width),
        _ => None,
    });
    let width = widths.clone().next()?;
    let following = widths.skip(1).sum::<usize>();
    let available = text.bytes().take_while(u8::is_ascii_digit).count();
    let is_year = matches!(elements.first(), Some(PatternElement::Field('y' | 'Y' | 'u', _)));
    let (min, max) = match dialect {
        Dialect::SimpleDateFormat => (1, if following > 0 { width } else { available }),
        // Reserve digits for the numeric fields that follow without a separator.
        Dialect::DateTimeFormatter if width == 1 || is_year && width != 2 => {
            (width, available.checked_sub(following)?)
        }
        Dialect::DateTimeFormatter => (width, width),
    };
    let length = available.min(max);
    (length >= min).then_some(length)
}

fn set(fields: &mut Fields, dialect: Dialect, letter: char, width: usize, digits: &str) -> Option<()> {
    if letter == 'S' && dialect == Dialect::DateTimeFormatter {
        fields.nanosecond = Some(format!("{digits:0<9}").get(..9)?.parse().ok()?);
        return Some(());
    }
    let number: i16 = digits.parse().ok()?;
    let small = i8::try_from(number);
    match letter {
        'y' | 'Y' | 'u' if width <= 2 && digits.len() == 2 => {
            // A two-digit year is in the 2000s, except that `SimpleDateFormat` maps 69 to 99 to the 1900s, as
            // POSIX does.
            let is_last = dialect == Dialect::SimpleDateFormat && number >= 69;
            fields.year = Some(number + if is_last { 1_900 } else { 2_000 });
        }
        // No pattern has weeks, so the week-based year is read as the calendar year.
        'y' | 'Y' | 'u' => fields.year = Some(number),
        'M' | 'L' => fields.month = Some(small.ok()?),
        'd' => fields.day = Some(small.ok()?),
        'D' => fields.day_of_year = Some(number),
        'h' | 'K' => fields.hour = Some(small.ok()? % 12),
        'k' => fields.hour = Some(small.ok()? % 24),
        'H' => fields.hour = Some(small.ok()?),
        'm' => fields.minute = Some(small.ok()?),
        's' => fields.second = Some(small.ok()?),
        _ => fields.nanosecond = Some(i32::from(number) * 1_000_000),
    }
    Some(())
}

fn read_name<'a>(
    fields: &mut Fields,
    dialect: Dialect,
    letter: char,
    width: usize,
    text: &'a str,
) -> Option<&'a str> {
    Some(match letter {
        'a' => {
            let (index, rest) = named(text, &["AM", "PM"], None)?;
            fields.is_afternoon = index == 1;
            rest
        }
        'E' | 'M' | 'L' => {
            let is_exact = dialect == Dialect::DateTimeFormatter;
            let names = if letter == 'E' { &WEEKDAYS[..] } else { &MONTHS };
            let (index, rest) = named(text, names, is_exact.then_some(width > 3))?;
            if letter != 'E' {
                fields.month = i8::try_from(index + 1).ok();
            }
            rest
        }
        _ => {
            let (zone, rest) = read_zone(text)?;
            fields.zone = Some(zone);
            rest
        }
    })
}

/// Finds the name at the start of `text`. `is_whole` selects full names or three-letter abbreviations; `None`
/// accepts both.
fn named<'a>(text: &'a str, names: &[&str], is_whole: Option<bool>) -> Option<(usize, &'a str)> {
    let find = |is_whole: bool| {
        names.iter().enumerate().find_map(|(index, name)| {
            let name = if is_whole { name } else { name.get(..3).unwrap_or(name) };
            Some((index, strip(text, name)?))
        })
    };
    match is_whole {
        Some(is_whole) => find(is_whole),
        None => find(true).or_else(|| find(false)),
    }
}

/// Strips the prefix `start`, ignoring ASCII case.
fn strip<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    let (found, rest) = text.split_at_checked(start.len())?;
    found.eq_ignore_ascii_case(start).then_some(rest)
}
