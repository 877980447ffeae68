//! Looks up time zones by Java zone id, offset or abbreviation.

use jiff::tz::{Offset, TimeZone};

/// An unknown time zone id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Unknown time-zone ID: {0}")]
pub struct UnknownZone(String);

/// Looks up a time zone by an id that `java.time.ZoneId` accepts, such as `Europe/London`, `UTC`, `Z`,
/// `+02:00`, `-0330` or `GMT+2`.
///
/// # Errors
/// [`UnknownZone`] if `name` is neither a known zone nor a valid offset.
pub fn zone(name: &str) -> Result<TimeZone, UnknownZone> {
    let offset = ["UTC", "GMT", "UT", ""].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
    let zone = match offset {
        "" | "Z" if !name.is_empty() => Some(TimeZone::UTC),
        _ if offset.starts_with(['+', '-']) => {
            read_offset(offset).and_then(|(zone, rest)| rest.is_empty().then_some(zone))
        }
        _ => TimeZone::get(name).ok(),
    };
    zone.ok_or_else(|| UnknownZone(name.to_owned()))
}

/// Parses `+2`, `+02`, `+0200` or `+02:00`, and returns the zone with the remaining input.
pub(crate) fn read_offset(text: &str) -> Option<(TimeZone, &str)> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let (hours, rest) = read_number(text.strip_prefix(['+', '-'])?)?;
    let (minutes, rest) = read_number(rest.strip_prefix(':').unwrap_or(rest)).unwrap_or((0, rest));
    let offset = Offset::from_seconds(sign * (hours * 3_600 + minutes * 60)).ok()?;
    Some((offset.to_time_zone(), rest))
}

/// Parses one or two digits.
fn read_number(text: &str) -> Option<(i32, &str)> {
    let length = text.bytes().take(2).take_while(u8::is_ascii_digit).count();
    Some((text[..length].parse().ok()?, &text[length..]))
}

/// Parses a zone id, abbreviation or offset inside a timestamp, and returns the zone with the remaining
/// input.
pub(crate) fn read_zone(text: &str) -> Option<(TimeZone, &str)> {
    if text.starts_with(['+', '-']) {
        return read_offset(text);
    }
    let belongs = |letter: char| letter.is_ascii_alphanumeric() || "/_+-:".contains(letter);
    let (name, rest) = text.split_at(text.find(|letter| !belongs(letter)).unwrap_or(text.len()));
    let is_short = |(short, _): &&(&str, &str)| short.eq_ignore_ascii_case(name);
    let long = SHORT_NAMES.iter().find(is_short).map_or(name, |(_, long)| long);
    Some((zone(long).ok()?, rest))
}

/// Ambiguous abbreviations and the zone that Java picks for each. The date, not the abbreviation, determines
/// daylight saving time.
const SHORT_NAMES: [(&str, &str); 14] = [
    ("z", "Z"),
    ("EST", "America/New_York"),
    ("EDT", "America/New_York"),
    ("CST", "America/Chicago"),
    ("CDT", "America/Chicago"),
    ("MST", "America/Denver"),
    ("MDT", "America/Denver"),
    ("PST", "America/Los_Angeles"),
    ("PDT", "America/Los_Angeles"),
    ("BST", "Europe/London"),
    ("CET", "Europe/Paris"),
    ("CEST", "Europe/Paris"),
    ("IST", "Asia/Kolkata"),
    ("JST", "Asia/Tokyo"),
];
