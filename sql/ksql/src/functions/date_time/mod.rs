//! Date and time functions, in `convert_tz`, `epoch`, `format`, `interval` and `parse`; `pattern` has shared
//! code. Patterns follow Java's `DateTimeFormatter` with an English locale. The default time zone is UTC.

mod convert_tz;
mod epoch;
mod format;
mod interval;
mod parse;
mod pattern;

#[cfg(test)]
mod tests;

pub(super) use pattern::{compile, find_zone};

use super::signature::{Function, Parameter, ParameterKind};

const DATE: Parameter = Parameter { name: "date", kind: ParameterKind::Date };
const TIME: Parameter = Parameter { name: "time", kind: ParameterKind::Time };
const TIMESTAMP: Parameter = Parameter { name: "timestamp", kind: ParameterKind::Timestamp };

pub(super) const FUNCTIONS: &[Function] = &[
    convert_tz::CONVERT_TZ,
    interval::DATEADD,
    interval::DATESUB,
    format::DATETOSTRING,
    format::FORMAT_DATE,
    format::FORMAT_TIME,
    format::FORMAT_TIMESTAMP,
    epoch::FROM_DAYS,
    epoch::FROM_UNIXTIME,
    parse::PARSE_DATE,
    parse::PARSE_TIME,
    parse::PARSE_TIMESTAMP,
    parse::STRINGTODATE,
    parse::STRINGTOTIMESTAMP,
    interval::TIMEADD,
    interval::TIMESTAMPADD,
    interval::TIMESTAMPSUB,
    format::TIMESTAMPTOSTRING,
    interval::TIMESUB,
    epoch::UNIX_DATE,
    epoch::UNIX_TIMESTAMP,
];
