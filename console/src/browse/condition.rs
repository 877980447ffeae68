//! A SQL condition on a record, which is evaluated here so that it needs neither a SQL server nor a declared stream.
//!
//! It has comparisons, `AND`, `OR`, `NOT`, `IN`, `BETWEEN`, `LIKE`, `ILIKE` and `IS NULL`, with three-valued logic. It has no functions
//! and no loops, so its cost is linear in the size of the record.

use std::borrow::Cow;
use std::cmp::Ordering;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use regex::{Regex, RegexBuilder};
use sqlparser::ast::{BinaryOperator, Expr, Ident, UnaryOperator, Value};
use sqlparser::dialect::Dialect;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use tidemill_schemas::Json;

const MAX_BYTES: usize = 2_000;
/// Any other name is a field of the value.
const COLUMNS: [&str; 6] = ["key", "value", "headers", "partition", "offset", "timestamp"];

/// A dialect without niladic functions, so that `user` is a name.
#[derive(Debug)]
struct FilterDialect;

impl Dialect for FilterDialect {
    fn is_identifier_start(&self, symbol: char) -> bool {
        symbol.is_alphabetic() || "_@".contains(symbol)
    }

    fn is_identifier_part(&self, symbol: char) -> bool {
        symbol.is_alphanumeric() || "_@$".contains(symbol)
    }
}

pub(super) enum Condition {
    Literal(Json),
    Field(Vec<Ident>),
    Compare(Box<[Condition; 2]>, fn(Ordering) -> bool),
    Like(Box<Condition>, Regex),
    IsNull(Box<Condition>),
    Not(Box<Condition>),
    Any(Vec<Condition>),
}

fn unsupported<T>(expression: &Expr) -> Result<T, String> {
    Err(format!(
        "{expression} is not supported in a search; use comparisons, AND, OR, NOT, IN, BETWEEN, LIKE and IS NULL"
    ))
}

fn like(pattern: &str, ignores_case: bool) -> Result<Regex, String> {
    let mut regex = r"\A".to_owned();
    let mut symbols = pattern.chars();
    while let Some(symbol) = symbols.next() {
        regex.push_str(&match symbol {
            '%' => ".*".to_owned(),
            '_' => ".".to_owned(),
            '\\' => regex::escape(&symbols.next().unwrap_or(symbol).to_string()),
            _ => regex::escape(&symbol.to_string()),
        });
    }
    let regex =
        RegexBuilder::new(&(regex + r"\z")).dot_matches_new_line(true).case_insensitive(ignores_case).build();
    regex.map_err(|error| error.to_string())
}

impl Condition {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > MAX_BYTES {
            return Err(format!("the condition is longer than {MAX_BYTES} bytes"));
        }
        let parsed = Parser::new(&FilterDialect).try_with_sql(text).and_then(|mut parser| {
            let expression = parser.parse_expr()?;
            parser.expect_token(&Token::EOF).map(|_| expression)
        });
        Self::of(&parsed.map_err(|error| error.to_string().replace("sql parser error", "invalid condition"))?)
    }

    fn not_if(self, is_negated: bool) -> Self {
        if is_negated { Self::Not(Box::new(self)) } else { self }
    }

    fn all(parts: [Self; 2]) -> Self {
        Self::Any(parts.map(|part| part.not_if(true)).into()).not_if(true)
    }

    fn compare(left: &Expr, right: &Expr, test: fn(Ordering) -> bool) -> Result<Self, String> {
        let left = Self::of(left)?;
        let right = Self::of(right)?;
        let right = right.compared_with(&left)?;
        Ok(Self::Compare(Box::new([left.compared_with(&right)?, right]), test))
    }

    /// Converts a string literal to epoch milliseconds if it is compared with the column `timestamp`.
    fn compared_with(self, other: &Self) -> Result<Self, String> {
        match (&self, other) {
            (Self::Literal(Json::String(text)), Self::Field(path))
                if path[0].value.eq_ignore_ascii_case("timestamp") && text.parse::<i64>().is_err() =>
            {
                let in_utc = |_| TimeZone::UTC.to_timestamp(text.parse()?);
                let time = text.parse::<Timestamp>().or_else(in_utc);
                let invalid = |_| format!("'{text}' is not a time such as '2026-01-31 08:00:00'");
                Ok(Self::Literal(Json::number(time.map_err(invalid)?.as_millisecond())))
            }
            _ => Ok(self),
        }
    }

    /// Accepts only a name, because `IN` and `BETWEEN` repeat their operand, and nesting them would take exponential space.
    fn operand(expression: &Expr) -> Result<&Expr, String> {
        if matches!(expression, Expr::Identifier(_) | Expr::CompoundIdentifier(_)) {
            Ok(expression)
        } else {
            unsupported(expression)
        }
    }

    fn field(names: &[Ident]) -> Self {
        let is_column = names[0].quote_style.is_none() && COLUMNS.contains(&&*names[0].value.to_lowercase());
        Self::Field(
            (!is_column).then(|| Ident::new("value")).into_iter().chain(names.iter().cloned()).collect(),
        )
    }

    fn of(expression: &Expr) -> Result<Self, String> {
        Ok(match expression {
            Expr::Identifier(name) => Self::field(std::slice::from_ref(name)),
            Expr::CompoundIdentifier(names) => Self::field(names),
            Expr::Nested(inner) => Self::of(inner)?,
            Expr::Value(literal) => Self::Literal(match &literal.value {
                Value::Number(number, _) => Json::Number(number.clone()),
                Value::SingleQuotedString(text) => Json::String(text.clone()),
                Value::Boolean(value) => Json::Boolean(*value),
                Value::Null => Json::Null,
                _ => return unsupported(expression),
            }),
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } if matches!(**expr, Expr::Value(_)) => {
                Self::Literal(Json::Number(format!("-{expr}")))
            }
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => Self::of(expr)?.not_if(true),
            Expr::IsNull(operand) => Self::IsNull(Box::new(Self::of(operand)?)),
            Expr::IsNotNull(operand) => Self::IsNull(Box::new(Self::of(operand)?)).not_if(true),
            Expr::InList { expr, list, negated } => {
                let equals =
                    list.iter().map(|element| Self::compare(Self::operand(expr)?, element, Ordering::is_eq));
                Self::Any(equals.collect::<Result<_, _>>()?).not_if(*negated)
            }
            Expr::Between { expr, negated, low, high } => {
                let operand = Self::operand(expr)?;
                Self::all([
                    Self::compare(operand, low, Ordering::is_ge)?,
                    Self::compare(operand, high, Ordering::is_le)?,
                ])
                .not_if(*negated)
            }
            Expr::Like { expr, pattern, negated, any: false, escape_char: None }
            | Expr::ILike { expr, pattern, negated, any: false, escape_char: None } => {
                let Self::Literal(Json::String(pattern)) = Self::of(pattern)? else {
                    return unsupported(expression);
                };
                Self::Like(
                    Box::new(Self::of(expr)?),
                    like(&pattern, matches!(expression, Expr::ILike { .. }))?,
                )
                .not_if(*negated)
            }
            Expr::BinaryOp { left, op, right } => match op {
                BinaryOperator::And => Self::all([Self::of(left)?, Self::of(right)?]),
                BinaryOperator::Or => Self::Any(vec![Self::of(left)?, Self::of(right)?]),
                BinaryOperator::Eq => Self::compare(left, right, Ordering::is_eq)?,
                BinaryOperator::NotEq => Self::compare(left, right, Ordering::is_ne)?,
                BinaryOperator::Lt => Self::compare(left, right, Ordering::is_lt)?,
                BinaryOperator::LtEq => Self::compare(left, right, Ordering::is_le)?,
                BinaryOperator::Gt => Self::compare(left, right, Ordering::is_gt)?,
                BinaryOperator::GtEq => Self::compare(left, right, Ordering::is_ge)?,
                _ => return unsupported(expression),
            },
            _ => return unsupported(expression),
        })
    }

    /// `record` is an object with the [`COLUMNS`].
    pub(super) fn holds(&self, record: &Json) -> bool {
        self.truth(record) == Some(true)
    }

    fn truth(&self, record: &Json) -> Option<bool> {
        match self {
            Self::Literal(_) | Self::Field(_) => {
                if let Json::Boolean(value) = *self.value(record) {
                    Some(value)
                } else {
                    None
                }
            }
            Self::Compare(operands, test) => {
                order(&operands[0].value(record), &operands[1].value(record)).map(test)
            }
            Self::Like(operand, regex) => match &*operand.value(record) {
                Json::Null => None,
                Json::String(text) => Some(regex.is_match(text)),
                other => Some(regex.is_match(&other.to_string())),
            },
            Self::IsNull(operand) => Some(*operand.value(record) == Json::Null),
            Self::Not(operand) => operand.truth(record).map(|truth| !truth),
            Self::Any(parts) => {
                let mut result = Some(false);
                for part in parts {
                    match part.truth(record) {
                        Some(true) => return Some(true),
                        Some(false) => {}
                        None => result = None,
                    }
                }
                result
            }
        }
    }

    fn value<'a>(&'a self, record: &'a Json) -> Cow<'a, Json> {
        match self {
            Self::Literal(value) => Cow::Borrowed(value),
            Self::Field(path) => {
                path.iter().try_fold(record, member).map_or(Cow::Owned(Json::Null), Cow::Borrowed)
            }
            _ => Cow::Owned(self.truth(record).map_or(Json::Null, Json::Boolean)),
        }
    }
}

/// An unquoted name also matches in another case, if no member has its exact spelling.
fn member<'a>(object: &'a Json, name: &Ident) -> Option<&'a Json> {
    let Json::Object(members) = object else { return None };
    let in_any_case = || {
        members.iter().find(|(key, _)| name.quote_style.is_none() && key.eq_ignore_ascii_case(&name.value))
    };
    members.iter().find(|(key, _)| *key == name.value).or_else(in_any_case).map(|(_, value)| value)
}

/// A string is compared with a number as a number, and with any other value as its JSON text. Integers are compared exactly.
fn order(left: &Json, right: &Json) -> Option<Ordering> {
    match (left, right) {
        (Json::String(left), Json::String(right)) => Some(left.cmp(right)),
        (Json::Boolean(left), Json::Boolean(right)) => Some(left.cmp(right)),
        (Json::Number(left) | Json::String(left), Json::Number(right) | Json::String(right)) => {
            match (left.parse::<i128>(), right.parse::<i128>()) {
                (Ok(left), Ok(right)) => Some(left.cmp(&right)),
                _ => left.parse::<f64>().ok()?.partial_cmp(&right.parse().ok()?),
            }
        }
        (Json::Null, _) | (_, Json::Null) => None,
        (Json::String(left), right) => Some(left.cmp(&right.to_string())),
        (left, Json::String(right)) => Some(left.to_string().cmp(right)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_follow_the_three_valued_logic_of_sql() {
        let record = br#"{"key": "a_1", "headers": {"trace-id": "x"}, "partition": 2, "offset": 7, "timestamp": 5,
            "value": {"id": 9007199254740993, "Price": -1.5, "paid": true, "user": "bob", "note": null, "to": {"city": "Oslo"}}}"#;
        let record = Json::parse(record).unwrap();
        for (text, expected) in [
            ("id = 9007199254740993 AND id <> 9007199254740992", Some(true)),
            ("price BETWEEN -2 AND 0 AND paid", Some(true)),
            ("value.to.city IN ('Oslo', NULL) AND key LIKE 'a\\__'", Some(true)),
            ("partition = 2 AND offset >= 7 AND timestamp < 6 AND headers.\"trace-id\" = 'x'", Some(true)),
            ("value ILIKE '%oslo%' AND value NOT LIKE '%oslo%'", Some(true)),
            ("note IS NULL AND missing.field IS NULL AND \"price\" IS NULL", Some(true)),
            ("user = 'bob' AND paid = 'true' AND to = '{\"city\":\"Oslo\"}'", Some(true)),
            (
                "timestamp BETWEEN '1970-01-01' AND '1970-01-01 00:00:01' AND '1970-01-01T01:00+01:00' < timestamp",
                Some(true),
            ),
            ("note = 1 AND NOT paid", Some(false)),
            ("note = 1 OR NOT paid", None),
            ("id NOT IN (1, NULL)", None),
            ("key > 3", None),
        ] {
            assert_eq!(Condition::parse(text).unwrap().truth(&record), expected, "{text}");
        }
    }

    #[test]
    fn an_error_names_the_unsupported_part() {
        let error = |text| Condition::parse(text).err().unwrap();
        assert!(error("id = 1 AND upper(key) = 'A'").starts_with("upper(key) is not supported"));
        assert!(error("timestamp > 'today'").starts_with("'today' is not a time"));
        assert!(error("id = 1; DROP TABLE t").contains("Column: 7"));
    }
}
