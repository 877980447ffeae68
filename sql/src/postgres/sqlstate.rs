//! The SQLSTATE codes of appendix A of the Postgres manual.
//!
//! The errors of a query cross DataFusion and other servers as text, so their code follows from their wording.

pub(super) const ACTIVE_TRANSACTION: &str = "25001";
pub(super) const CANCELED: &str = "57014";
pub(super) const CANNOT_CHANGE_SETTING: &str = "55P02";
pub(super) const DUPLICATE_CURSOR: &str = "42P03";
pub(super) const DUPLICATE_STATEMENT: &str = "42P05";
pub(super) const FAILED_TRANSACTION: &str = "25P02";
pub(super) const IDLE_IN_TRANSACTION: &str = "25P03";
pub(super) const INSUFFICIENT_PRIVILEGE: &str = "42501";
pub(super) const INSUFFICIENT_RESOURCES: &str = "53000";
pub(super) const INTERNAL: &str = "XX000";
pub(super) const INVALID_BYTES: &str = "22021";
pub(super) const INVALID_LOGIN: &str = "28000";
pub(super) const INVALID_PASSWORD: &str = "28P01";
pub(super) const INVALID_SAVEPOINT: &str = "3B001";
pub(super) const INVALID_SCHEMA: &str = "3F000";
pub(super) const INVALID_VALUE: &str = "22023";
pub(super) const LIMIT_EXCEEDED: &str = "54000";
pub(super) const NO_TRANSACTION: &str = "25P01";
pub(super) const PROTOCOL_VIOLATION: &str = "08P01";
pub(super) const READ_ONLY: &str = "25006";
pub(super) const SERIALIZATION_FAILURE: &str = "40001";
pub(super) const SYNTAX: &str = "42601";
pub(super) const TOO_MANY_CONNECTIONS: &str = "53300";
pub(super) const UNDEFINED_OBJECT: &str = "42704";
pub(super) const UNDEFINED_PARAMETER: &str = "42P02";
pub(super) const UNKNOWN_CURSOR: &str = "34000";
pub(super) const UNKNOWN_OUTCOME: &str = "40003";
pub(super) const UNKNOWN_STATEMENT: &str = "26000";
pub(super) const UNSUPPORTED: &str = "0A000";
pub(super) const WARNING: &str = "01000";
pub(super) const WRONG_STATE: &str = "55000";

/// The first pattern that matches decides. `*` stands for any text, and a message can continue after the pattern.
const PATTERNS: &[(&str, &str)] = &[
    ("invalid input syntax for type date", "22007"),
    ("invalid input syntax for type time", "22007"),
    ("invalid input syntax for type interval", "22007"),
    ("invalid input syntax", "22P02"),
    ("invalid byte sequence", INVALID_BYTES),
    ("incorrect binary data format", "22P03"),
    ("invalid COPY data", "22P04"),
    ("missing data for column", "22P04"),
    ("extra data after", "22P04"),
    ("duplicate key value", "23505"),
    ("null value in column", "23502"),
    ("value too long", "22001"),
    ("division by zero", "22012"),
    ("invalid regular expression", "2201B"),
    ("*subquery returned more than one row", "21000"),
    ("ON CONFLICT DO UPDATE command", "21000"),
    ("Syntax Error", SYNTAX),
    ("INSERT has more", SYNTAX),
    ("each * query must have the same number", SYNTAX),
    ("there is no parameter", UNDEFINED_PARAMETER),
    ("there is no unique constraint", "42P10"),
    ("position * is not in select list", "42P10"),
    ("column reference * is ambiguous", "42702"),
    ("column * specified more than once", "42701"),
    ("Duplicate column names", "42701"),
    ("column * is of type", "42804"),
    ("column * must appear in", "42803"),
    ("the aggregate function * is not allowed", "42803"),
    ("column * does not exist", "42703"),
    ("unknown column", "42703"),
    ("SELECT column * cannot be resolved", "42703"),
    ("Column name * does not exist", "42703"),
    ("relation * does not exist", "42P01"),
    ("missing FROM-clause entry", "42P01"),
    ("Cannot insert values into an unknown", "42P01"),
    ("table name * specified more than once", "42712"),
    ("function * is not unique", "42725"),
    ("operator is not unique", "42725"),
    ("function * does not exist", "42883"),
    ("operator does not exist", "42883"),
    ("type * does not exist", UNDEFINED_OBJECT),
    ("Cannot resolve unknown type", UNDEFINED_OBJECT),
    ("unrecognized configuration parameter", UNDEFINED_OBJECT),
    ("invalid value for parameter", INVALID_VALUE),
    ("cannot cast type", "42846"),
    ("argument of * must be type", "42804"),
    ("* types * cannot be matched", "42804"),
    ("multiple primary keys", "42P16"),
    ("cannot change", "42809"),
    ("* is a materialized view; use", "42809"),
    ("* is a plain view; use", "42809"),
    ("* is not a *; use DROP", "42809"),
    ("Cannot drop", "2BP01"),
    ("Cannot * the same name already exists", "42P07"),
    ("Topic * already exists", "42P07"),
    ("date* out of range", "22008"),
    ("time* out of range", "22008"),
    ("interval* out of range", "22008"),
    ("* out of range", "22003"),
    ("numeric field overflow", "22003"),
    ("* does not exist", "42P01"),
    ("*tidemill.batch.memory.bytes", "53200"),
    ("*tidemill.batch.timeout.ms", CANCELED),
    ("*raise tidemill.read.timeout.ms", CANCELED),
    ("*; retry the query", SERIALIZATION_FAILURE),
    ("*planning was canceled", CANCELED),
    ("the values take more", LIMIT_EXCEEDED),
    ("* not supported", UNSUPPORTED),
];

fn matches(message: &str, pattern: &str) -> bool {
    let mut parts = pattern.split('*');
    let start = message.strip_prefix(parts.next().unwrap_or_default());
    start.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

/// A place in a statement. Both numbers start at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) line: usize,
    pub(super) column: usize,
}

/// Splits off the position with which the errors of either grammar start.
pub(super) fn placed(message: &str) -> Option<(Place, &str)> {
    let (line, rest) = match message.strip_prefix("line ") {
        Some(rest) => rest.split_once(':')?,
        None => message.strip_prefix("Line: ")?.split_once(", Col: ")?,
    };
    let (column, text) = rest.split_once(": ")?;
    Some((Place { line: line.parse().ok()?, column: column.parse().ok()? }, text))
}

/// Returns the code for the wording of a message, if it has one.
pub(super) fn code_of(message: &str) -> Option<&'static str> {
    let text = placed(message).map_or(message, |(_, text)| text);
    let first_line = text.lines().next().unwrap_or_default();
    let known = PATTERNS.iter().find(|(pattern, _)| matches(first_line, pattern)).map(|(_, code)| *code);
    known.or_else(|| message.contains("Syntax Error").then_some(SYNTAX))
}
