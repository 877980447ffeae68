//! Validates constant arguments at planning time: patterns, time zones, byte orders, encodings and JSON
//! paths. An invalid one would fail on every row.

use tidemill_date_format::Dialect;

use super::signature::EvaluationError;
use super::{conversion, date_time, json, regex, string};

/// Validates a string constant passed to `function` at `position`.
///
/// # Errors
/// Returns the error that evaluation would raise for every row.
pub(crate) fn check_constant(function: &str, position: usize, text: &str) -> Result<(), EvaluationError> {
    let is_of = |family: &[super::Function]| family.iter().any(|known| known.name == function);
    let parameters = super::find(function)
        .into_iter()
        .flat_map(|found| found.overloads)
        .filter_map(|overload| overload.parameters.get(position));
    for parameter in parameters {
        match (function, parameter.name) {
            (_, "pattern" | "regexp") if is_of(regex::FUNCTIONS) => regex::Pattern::compile(text).map(drop),
            ("PARSE_DATE", "pattern") => date_time::compile(text, Dialect::SimpleDateFormat).map(drop),
            (_, "pattern") if is_of(date_time::FUNCTIONS) => {
                date_time::compile(text, Dialect::DateTimeFormatter).map(drop)
            }
            (_, "timeZone" | "fromTimeZone" | "toTimeZone") => date_time::find_zone(text).map(drop),
            (_, "byteOrder") => conversion::is_little_endian(text).map(drop),
            ("EXTRACTJSONFIELD", "path") => json::path(text).map(drop),
            ("ENCODE" | "TO_BYTES" | "FROM_BYTES", _) if position > 0 => string::check_encoding(text),
            _ => Ok(()),
        }?;
    }
    Ok(())
}
