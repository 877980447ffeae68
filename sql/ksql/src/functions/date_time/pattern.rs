//! Compiles date patterns and resolves time zones, caching both per call site.

use std::sync::Arc;

use tidemill_date_format::{DateFormat, Dialect, TimeZone, zone};
use tidemill_sql_core::value::{Value, simple_text, time_text};

use crate::functions::argument_cache::ArgumentCache;
use crate::functions::overload::string;
use crate::functions::signature::{BoundFunction, EvaluationError, Parameter};

pub(super) const PATTERN: Parameter = string("pattern");
pub(super) const ZONE: Parameter = string("timeZone");
/// Pattern letters that are invalid for a date. `DATE_LETTERS` are invalid for a time.
pub(super) const TIME_LETTERS: &str = "HkKhamsSzVZXx";
pub(super) const DATE_LETTERS: &str = "yuMLdDEzVZXx";

/// Builds the body of a function that takes a value, a pattern and an optional time zone. `call` returns
/// `None` if the value does not match the pattern.
pub(super) fn with_pattern(call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>) -> BoundFunction {
    with_dialect(|pattern| compile(pattern, Dialect::DateTimeFormatter), call)
}

/// Like `with_pattern`, for `SimpleDateFormat` patterns.
pub(super) fn with_simple_pattern(
    call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>,
) -> BoundFunction {
    with_dialect(|pattern| compile(pattern, Dialect::SimpleDateFormat), call)
}

pub(in crate::functions) fn compile(pattern: &str, dialect: Dialect) -> Result<DateFormat, EvaluationError> {
    DateFormat::new(pattern, dialect).map_err(|error| EvaluationError(error.to_string()))
}

/// Looks up a time zone by name or offset.
pub(in crate::functions) fn find_zone(name: &str) -> Result<TimeZone, EvaluationError> {
    zone(name).map_err(|error| EvaluationError(format!("Invalid time zone: {error}")))
}

fn with_dialect(
    compile: fn(&str) -> Result<DateFormat, EvaluationError>,
    call: fn(&Value, &DateFormat, &TimeZone) -> Option<Value>,
) -> BoundFunction {
    let patterns = ArgumentCache::new(compile);
    let zones = ArgumentCache::new(find_zone);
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
            EvaluationError(format!("'{text}' does not match the pattern '{pattern}'"))
        };
        patterns
            .with(pattern, |pattern| zones.with(zone, |zone| call(value, pattern, zone).ok_or_else(error)))
    })
}
