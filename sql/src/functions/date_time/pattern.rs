//! What functions with a pattern share: it is compiled once for a call in a query, as long as it is the same.

use std::sync::Arc;

use tidemill_date_format::{DateFormat, Dialect, TimeZone, zone};

use crate::functions::overload::string;
use crate::functions::remembered::Remembered;
use crate::functions::signature::{EvaluationError, Made, Parameter};
use crate::value::{Value, simple_text, time_text};

pub(super) const PATTERN: Parameter = string("pattern");
pub(super) const ZONE: Parameter = string("timeZone");
/// Letters of patterns that dates have no values for, and those that times have none for.
pub(super) const TIME_LETTERS: &str = "HkKhamsSzVZXx";
pub(super) const DATE_LETTERS: &str = "yuMLdDEzVZXx";

/// Makes the body of a function whose arguments are a value, a pattern and perhaps a time zone. `call` returns nothing if the value
/// does not go with the pattern.
pub(super) fn with_pattern(call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>) -> Made {
    with_dialect(|pattern| compile(pattern, Dialect::DateTimeFormatter), call)
}

/// Does the same for patterns of `SimpleDateFormat`.
pub(super) fn with_simple_pattern(call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>) -> Made {
    with_dialect(|pattern| compile(pattern, Dialect::SimpleDateFormat), call)
}

pub(in crate::functions) fn compile(pattern: &str, dialect: Dialect) -> Result<DateFormat, EvaluationError> {
    DateFormat::new(pattern, dialect).map_err(|error| EvaluationError(error.to_string()))
}

/// Finds a time zone.
pub(in crate::functions) fn find_zone(name: &str) -> Result<TimeZone, EvaluationError> {
    zone(name).map_err(|error| EvaluationError(format!("Invalid time zone: {error}")))
}

fn with_dialect(
    compile: fn(&str) -> Result<DateFormat, EvaluationError>,
    call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>,
) -> Made {
    let (patterns, zones) = (Remembered::new(compile), Remembered::new(find_zone));
    let utc = Arc::from("UTC");
    Box::new(move |arguments| {
        let (value, pattern, zone) = match arguments {
            [Value::Null, ..] => return Ok(Value::Null),
            [value, Value::String(pattern)] => (value, pattern, &utc),
            [value, Value::String(pattern), Value::String(zone)] => (value, pattern, zone),
            _ => return Ok(Value::Null),
        };
        let error = || {
            let text = simple_text(value).or_else(|| time_text(value)).unwrap_or_default();
            EvaluationError(format!("'{text}' does not go with the pattern '{pattern}'"))
        };
        patterns
            .with(pattern, |pattern| zones.with(zone, |zone| call(value, pattern, zone).ok_or_else(error)))
    })
}
