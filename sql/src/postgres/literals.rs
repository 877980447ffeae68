//! Writes the decoded parameters of a statement in ksqlDB's grammar as literals.
//!
//! Such a statement is stored or forwarded as text. Each literal is quoted or is a number, so none can change the statement.

use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::{TimeZone, in_ksqldb, iso_text, to_text, type_name};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::{Decimal, Value, time_text};
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::Parameter;

use super::error::{Error, Result};
use super::sqlstate::{LIMIT_EXCEEDED, UNDEFINED_PARAMETER};
use super::statement::Sql;
use crate::server::MAX_BODY_BYTES;

/// The literals that the grammar of a statement takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Notation {
    Ksqldb,
    /// That of `INSERT .. VALUES`: ksqlDB's, or a string where that would lose digits.
    Inserted,
    /// That of the query of a view in the `postgres` dialect.
    Postgres,
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn number_at(tokens: &[(usize, &str)]) -> Option<u16> {
    let [(start, "$"), (next, number), ..] = tokens else { return None };
    number.parse().ok().filter(|_| *next == start + 1)
}

/// Returns the highest number of a parameter.
pub(super) fn parameter_count(text: &str) -> usize {
    token_texts(text).windows(2).filter_map(number_at).max().unwrap_or(0).into()
}

/// `is_whole` says that the value is a whole operand of `=`, a count of rows or an inserted value. A lookup and `LIMIT` need a
/// plain constant there, and its type makes no difference.
fn literal(value: &Value, kind: &SqlType, notation: Notation, is_whole: bool) -> Result<String> {
    let Some(text) = to_text(value, kind, &TimeZone::UTC) else { return Ok("NULL".to_owned()) };
    let cast = |text: &str, kind: &dyn std::fmt::Display| format!("CAST({} AS {kind})", quoted(text));
    let is_plain = is_whole || notation == Notation::Inserted;
    Ok(match (value, kind) {
        _ if kind.is_text() => quoted(&text),
        (_, &SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint) if is_plain => text,
        _ if notation == Notation::Postgres => cast(&text, &type_name(kind)),
        (Value::Boolean(value), _) => value.to_string(),
        (Value::Integer(_), _) => format!("({text})"),
        (_, &SqlType::NUMERIC) => match text.parse::<Decimal>() {
            Ok(_) if is_plain => text,
            Ok(number) => cast(
                &text,
                &format_args!("DECIMAL({}, {})", number.precision().max(number.scale()), number.scale()),
            ),
            Err(_) => quoted(&text),
        },
        (Value::Bytes(bytes), SqlType::Bytes) => format!("TO_BYTES('{}', 'hex')", hex::encode(bytes)),
        (Value::Array(elements), SqlType::Array(element)) => {
            let literals = elements.iter().map(|value| literal(value, element, notation, false));
            format!("ARRAY[{}]", literals.collect::<Result<Vec<_>>>()?.join(", "))
        }
        (_, SqlType::Exact(exact @ (ExactType::Time | ExactType::Timestamp | ExactType::Timestamptz))) => {
            match notation {
                Notation::Inserted => quoted(&iso_text(value, exact).unwrap_or(text)),
                _ if *exact == ExactType::Time => cast(&text, &"TIME"),
                _ => cast(&time_text(&in_ksqldb(value, kind)?).unwrap_or(text), &"TIMESTAMP"),
            }
        }
        _ if kind.in_ksqldb() == SqlType::String => quoted(&text),
        _ => cast(&text, &kind.in_ksqldb()),
    })
}

/// Replaces each `$1` in a statement.
pub(super) fn with_literals(sql: &Sql, parameters: &[Parameter]) -> Result<String> {
    let tokens = token_texts(&sql.text);
    let is = |position: usize, words: &[&str]| {
        tokens
            .get(position)
            .is_some_and(|(_, token)| words.iter().any(|word| token.eq_ignore_ascii_case(word)))
    };
    let notation = if is(0, &["INSERT"]) && (0..tokens.len()).any(|position| is(position, &["VALUES"])) {
        Notation::Inserted
    } else if sql.dialect == Dialect::Postgres && (0..6).any(|position| is(position, &["VIEW"])) {
        Notation::Postgres
    } else {
        Notation::Ksqldb
    };
    let mut result = String::new();
    let mut copied = 0;
    for position in 0..tokens.len() {
        let Some(number) = number_at(&tokens[position..]) else { continue };
        let Some(Parameter { kind, value }) =
            usize::from(number).checked_sub(1).and_then(|index| parameters.get(index))
        else {
            return Err(Error::new(UNDEFINED_PARAMETER, format!("there is no parameter ${number}")));
        };
        let is_whole = is(position.wrapping_sub(1), &["=", "LIMIT", "OFFSET", "FIRST", "NEXT"])
            && is(position + 2, &[";", ")", ",", "AND", "EMIT", "LIMIT", "OFFSET", "ROW", "ROWS"]);
        let literal = literal(value, kind.as_ref().unwrap_or(&SqlType::String), notation, is_whole)?;
        // The spaces keep a minus sign from starting a comment, and a string from joining its neighbour.
        result.extend([&sql.text[copied..tokens[position].0], " ", &literal, " "]);
        copied = tokens[position + 1].0 + tokens[position + 1].1.len();
        if result.len() > MAX_BODY_BYTES {
            let message = format!("with its parameters, the statement is larger than {MAX_BODY_BYTES} bytes");
            return Err(Error::new(LIMIT_EXCEEDED, message));
        }
    }
    Ok(result + &sql.text[copied..])
}

/// Returns a value of a type, with which a statement in ksqlDB's grammar can be analyzed.
pub(super) fn sample(kind: &SqlType) -> Value {
    match kind {
        SqlType::Array(element) => Value::array(vec![sample(element)]),
        &SqlType::INTERVAL => tidemill_sql_core::exact::Interval::default().to_value(),
        _ => match kind.stored() {
            SqlType::Boolean => Value::Boolean(false),
            SqlType::Integer => Value::Integer(1),
            SqlType::Bigint => Value::Bigint(1),
            SqlType::Double => Value::Double(1.0),
            SqlType::Date => Value::Date(0),
            SqlType::Bytes => Value::Bytes([].into()),
            _ => Value::text("1"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_cannot_change_the_statement() {
        let sql = Sql::generated("SELECT 1-$1, $2, '$1' FROM t;".to_owned(), Dialect::Ksqldb);
        let parameters = [
            Parameter { kind: Some(SqlType::Integer), value: Value::Integer(-5) },
            Parameter { kind: Some(SqlType::String), value: Value::text("'; DROP TABLE t; --") },
        ];
        assert_eq!(
            with_literals(&sql, &parameters).unwrap(),
            "SELECT 1- (-5) ,  '''; DROP TABLE t; --' , '$1' FROM t;"
        );
    }
}
