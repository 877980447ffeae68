//! Converts timestamps, dates and times to and from strings, for `CAST` and comparisons.
//!
//! Trailing fields may be omitted: `2020-05` is 1 May, and `2020-05-26T23` is 23:00.

use std::sync::LazyLock;

use tidemill_connect_api::{Moment, TimeUnit};
use tidemill_date_format::{DateFormat, Dialect, TimeZone, zone};

use super::Value;
use crate::schema::SqlType;

const TIME: &str = "HH:mm:ss.SSS";

static TIMESTAMP_FORMAT: LazyLock<DateFormat> = LazyLock::new(|| compiled("yyyy-MM-dd'T'HH:mm:ss.SSS"));
static DATE_FORMAT: LazyLock<DateFormat> = LazyLock::new(|| compiled("yyyy-MM-dd"));
static TIME_FORMAT: LazyLock<DateFormat> =
    LazyLock::new(|| compiled("HH:mm[:ss[.SSSSSSSSS][.SSSSSS][.SSS][.SS][.S]]"));

fn compiled(pattern: &str) -> DateFormat {
    DateFormat::new(pattern, Dialect::DateTimeFormatter).expect("built-in patterns are valid")
}

/// A string is not a valid timestamp, date or time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Failed to parse {kind} '{text}'. Expected a value like '{example}'; trailing fields are optional")]
pub struct TimeTextError {
    kind: &'static str,
    text: String,
    example: &'static str,
}

/// From the start of year 1 to the start of the last day of 9999. The pattern library cannot format
/// timestamps outside this range.
const USUAL_MS: std::ops::Range<i64> = -62_135_596_800_000..253_402_128_000_000;

fn distant_timestamp(milliseconds: i64) -> String {
    let moment = Moment::of_timestamp(milliseconds, TimeUnit::Millis);
    let Ok(time) = moment.calendar() else { return moment.iso_text(true) };
    format!("{}T{}.{:03}", moment.iso_text(false), &time.time_text()[..8], milliseconds.rem_euclid(1_000))
}

/// Formats a timestamp, date or time; `None` for other values. Times omit milliseconds, and seconds if zero.
pub fn time_text(value: &Value) -> Option<String> {
    match value {
        Value::Timestamp(milliseconds) if !USUAL_MS.contains(milliseconds) => {
            Some(distant_timestamp(*milliseconds))
        }
        Value::Timestamp(milliseconds) => TIMESTAMP_FORMAT.format(*milliseconds, &TimeZone::UTC),
        Value::Date(days) => Some(Moment::of_days((*days).into()).iso_text(false)),
        Value::Time(milliseconds) => {
            let minutes = milliseconds / 60_000;
            let seconds = milliseconds / 1_000 % 60;
            let text = format!("{:02}:{:02}", minutes / 60, minutes % 60);
            Some(if seconds == 0 { text } else { format!("{text}:{seconds:02}") })
        }
        _ => None,
    }
}

/// Parses a string as a `TIMESTAMP`, `DATE` or `TIME`.
///
/// # Errors
/// Returns [`TimeTextError`] if the string is invalid.
pub fn parse_time_text(text: &str, kind: &SqlType) -> Result<Value, TimeTextError> {
    let (value, kind, example) = match kind {
        SqlType::Date => {
            let date = DATE_FORMAT.parse(&complete_date(text)).and_then(|date| date.days());
            (date.map(Value::Date), "date", "2020-05-26")
        }
        SqlType::Time => {
            let time = TIME_FORMAT.parse(text).and_then(|time| time.milliseconds_of_day());
            (time.map(Value::Time), "time", "23:59:58.123")
        }
        _ => (
            parse_timestamp(text).or_else(|| Moment::parse(text).map(Moment::millis)).map(Value::Timestamp),
            "timestamp",
            "2020-05-26T23:59:58.123+0200",
        ),
    };
    value.ok_or_else(|| TimeTextError { kind, text: text.to_owned(), example })
}

fn parse_timestamp(text: &str) -> Option<i64> {
    let Some((date, time)) = text.split_once('T') else {
        return TIMESTAMP_FORMAT
            .parse(&format!("{}T00:00:00.000", complete_date(text)))?
            .milliseconds(&TimeZone::UTC);
    };
    let (time, offset) = time.split_at(time.find(['+', '-']).unwrap_or(time.len()));
    let time = time.strip_suffix('Z').unwrap_or(time);
    let missing =
        TIME.get(time.len()..).unwrap_or("").replace(|letter: char| letter.is_ascii_alphabetic(), "0");
    let zone = if offset.is_empty() { TimeZone::UTC } else { zone(offset).ok()? };
    TIMESTAMP_FORMAT.parse(&format!("{date}T{time}{missing}"))?.milliseconds(&zone)
}

fn complete_date(text: &str) -> String {
    match text.split('-').count() {
        1 => format!("{text}-01-01"),
        2 => format!("{text}-01"),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_format_as_in_ksqldb() {
        let cases = [
            (Value::Timestamp(1_577_934_245_678), "2020-01-02T03:04:05.678"),
            (Value::Timestamp(-1), "1969-12-31T23:59:59.999"),
            (Value::Date(18_408), "2020-05-26"),
            (Value::Time(3_600_999), "01:00"),
            (Value::Time(3_601_999), "01:00:01"),
        ];
        for (value, expected) in cases {
            assert_eq!(time_text(&value).as_deref(), Some(expected));
        }
        assert_eq!(time_text(&Value::Integer(1)), None);
    }

    #[test]
    fn trailing_fields_are_optional() {
        let cases = [
            ("2020-01-02T03:04:05.678", Value::Timestamp(1_577_934_245_678)),
            ("2020-01-02T03:04:05.678Z", Value::Timestamp(1_577_934_245_678)),
            ("2020-01-02T05:04:05.678+0200", Value::Timestamp(1_577_934_245_678)),
            ("2020-01-02T00:04:05.678-03:00", Value::Timestamp(1_577_934_245_678)),
            ("2020-01-02T03", Value::Timestamp(1_577_934_000_000)),
            ("2020-01-02T03:1", Value::Timestamp(1_577_934_600_000)),
            ("2020-01-02", Value::Timestamp(1_577_923_200_000)),
            ("2020", Value::Timestamp(1_577_836_800_000)),
            ("2020-05-26", Value::Date(18_408)),
            ("9999-12-31", Value::Date(2_932_896)),
            ("9999-12-31", Value::Timestamp(253_402_214_400_000)),
            ("2020-05", Value::Date(18_383)),
            ("2020", Value::Date(18_262)),
            ("01:34", Value::Time(5_640_000)),
            ("01:34:20.123", Value::Time(5_660_123)),
            ("01:34:20.123456", Value::Time(5_660_123)),
        ];
        for (text, expected) in cases {
            let kind = match expected {
                Value::Date(_) => SqlType::Date,
                Value::Time(_) => SqlType::Time,
                _ => SqlType::Timestamp,
            };
            assert_eq!(parse_time_text(text, &kind), Ok(expected), "{text}");
        }
    }

    #[test]
    fn parse_errors_show_an_example() {
        for text in
            ["", "yesterday", "2020-13", "2020-01-02T25", "2020-01-02T03+99", "2020-01-02 25:04", "2020T€"]
        {
            assert!(parse_time_text(text, &SqlType::Timestamp).is_err(), "{text}");
        }
        let error = parse_time_text("1 o'clock", &SqlType::Time).unwrap_err().to_string();
        let expected = "Failed to parse time '1 o'clock'. Expected a value like '23:59:58.123'; trailing fields are optional";
        assert_eq!(error, expected);
    }
}
