//! Formats and parses dates and times with the patterns of Java's `SimpleDateFormat` and `DateTimeFormatter`,
//! in the English locale.
//!
//! ```text
//! y u year   M L month   d day   D day of the year   E weekday   'text' literal
//! H hour     k from 1 to 24   h from 1 to 12   K from 0 to 11   a AM or PM   m minute   s second   S fraction
//! z V zone   Z X x zone offset      [optional section], in DateTimeFormatter only
//! ```
//!
//! Patterns with Java's other letters (era, weeks, quarters) are rejected.

mod fields;
mod pattern;
mod read;
mod write;
mod zone;

pub use fields::Fields;
pub use jiff::tz::TimeZone;
pub use pattern::{DateFormat, Dialect, PatternError};
pub use zone::{UnknownZone, zone};

#[cfg(test)]
mod tests;

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
