//! Test harness that evaluates function calls in SQL-like syntax: `("LPAD('7', 3, '0')", "'007'")`.
//!
//! A literal's form gives its type: `1` is INTEGER, `1L` BIGINT, `1.0` DECIMAL, `1E0` DOUBLE and `X'00'`
//! BYTES.

use std::sync::Arc;

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{Decimal, Rounding, Value};

use super::{Argument, Body, EvaluationError, Outcome, find, resolve};

/// Checks the results of calls.
pub(super) fn check(cases: &[(&str, &str)]) {
    for (call, expected) in cases {
        assert_eq!(evaluate(call), *expected, "{call}");
    }
}

/// Returns the result of a call as a literal, or its error message.
pub(super) fn evaluate(call: &str) -> String {
    let mut reader = LiteralParser { rest: call };
    match reader.expression() {
        Ok((_, value)) if reader.rest.is_empty() => literal(&value),
        Ok(_) => panic!("unexpected {:?} at the end of {call}", reader.rest),
        Err(EvaluationError(error)) => format!("error: {error}"),
    }
}

/// Parses a call into its function name and arguments.
pub(crate) fn arguments(call: &str) -> (&str, Vec<Typed>) {
    let (name, arguments) = call.split_once('(').expect("arguments are in brackets");
    let (types, values) = LiteralParser { rest: arguments }.list(")").expect("arguments have values");
    (name, types.into_iter().zip(values).collect())
}

/// A value and its type; a plain `NULL` and the unit of an interval have none.
pub(crate) type Typed = (Option<SqlType>, Value);

struct LiteralParser<'a> {
    rest: &'a str,
}

impl<'a> LiteralParser<'a> {
    fn take(&mut self, token: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn take_while(&mut self, belongs: fn(char) -> bool) -> &'a str {
        let rest = self.rest.trim_start();
        let (taken, rest) = rest.split_at(rest.find(|character| !belongs(character)).unwrap_or(rest.len()));
        self.rest = rest;
        taken
    }

    fn expression(&mut self) -> Result<Typed, EvaluationError> {
        if self.take("'") {
            return Ok((Some(SqlType::String), Value::text(self.quoted())));
        }
        let word =
            self.take_while(|character| character.is_ascii_alphanumeric() || "_.-+".contains(character));
        if word.starts_with(|first: char| first.is_ascii_digit() || first == '-') {
            return Ok(number(word));
        }
        match word {
            "NULL" => Ok((None, Value::Null)),
            "MILLISECONDS" | "SECONDS" | "MINUTES" | "HOURS" | "DAYS" => Ok((None, Value::text(word))),
            "TRUE" | "FALSE" => Ok((Some(SqlType::Boolean), Value::Boolean(word == "TRUE"))),
            "X" if self.take("'") => {
                let hex = self.quoted();
                let byte = |index| u8::from_str_radix(&hex[index..index + 2], 16).unwrap();
                Ok((Some(SqlType::Bytes), Value::Bytes((0..hex.len()).step_by(2).map(byte).collect())))
            }
            "CAST" if self.take("(") => {
                let (_, value) = self.expression()?;
                assert!(self.take("AS"));
                let kind = self.kind();
                assert!(self.take(")"));
                let value = cast(value, &kind);
                Ok((Some(kind), value))
            }
            "ARRAY" if self.take("[") => {
                let (types, values) = self.list("]")?;
                let element = types.into_iter().flatten().next().unwrap_or(SqlType::String);
                Ok((Some(SqlType::Array(Box::new(element))), Value::Array(Arc::new(values))))
            }
            "MAP" | "STRUCT" if self.take("(") => self.container(word == "MAP"),
            _ if self.take("(") => {
                let (types, values) = self.list(")")?;
                call(word, types, values)
            }
            _ => panic!("invalid expression {word} before {:?}", self.rest),
        }
    }

    fn quoted(&mut self) -> String {
        let mut text = String::new();
        loop {
            let (part, rest) = self.rest.split_once('\'').expect("the string is terminated");
            text.push_str(part);
            self.rest = rest;
            match rest.strip_prefix('\'') {
                Some(rest) => self.rest = rest,
                None => return text,
            }
            text.push('\'');
        }
    }

    fn list(&mut self, end: &str) -> Result<(Vec<Option<SqlType>>, Vec<Value>), EvaluationError> {
        let mut items = Vec::new();
        while !self.take(end) {
            items.push(self.expression()?);
            self.take(",");
        }
        Ok(items.into_iter().unzip())
    }

    fn container(&mut self, is_map: bool) -> Result<Typed, EvaluationError> {
        let mut fields = Vec::new();
        let mut entries = Vec::new();
        while !self.take(")") {
            let (_, name) = self.expression()?;
            assert!(self.take(":="));
            let (kind, value) = self.expression()?;
            let Value::String(text) = &name else { panic!("{name:?} is not a string") };
            fields.push(StructField { name: Arc::clone(text), kind: kind.unwrap_or(SqlType::String) });
            entries.push((name, value));
            self.take(",");
        }
        if is_map {
            let value = fields.first().map_or(SqlType::String, |field| field.kind.clone());
            return Ok((
                Some(SqlType::Map(Box::new(SqlType::String), Box::new(value))),
                Value::Map(Arc::new(entries)),
            ));
        }
        let values = entries.into_iter().map(|(_, value)| value).collect();
        Ok((Some(SqlType::Struct(fields)), Value::Struct(values)))
    }

    fn kind(&mut self) -> SqlType {
        match self.take_while(|character| character.is_ascii_alphabetic()) {
            "BOOLEAN" => SqlType::Boolean,
            "INTEGER" => SqlType::Integer,
            "BIGINT" => SqlType::Bigint,
            "DOUBLE" => SqlType::Double,
            "STRING" => SqlType::String,
            "BYTES" => SqlType::Bytes,
            "TIME" => SqlType::Time,
            "DATE" => SqlType::Date,
            "TIMESTAMP" => SqlType::Timestamp,
            "DECIMAL" => {
                assert!(self.take("("));
                let precision = self.take_while(|digit| digit.is_ascii_digit()).parse().unwrap();
                assert!(self.take(","));
                let scale = self.take_while(|digit| digit.is_ascii_digit()).parse().unwrap();
                assert!(self.take(")"));
                SqlType::Decimal { precision, scale }
            }
            other => panic!("unknown type {other}"),
        }
    }
}

fn number(text: &str) -> Typed {
    if let Some(digits) = text.strip_suffix('L') {
        return (Some(SqlType::Bigint), Value::Bigint(digits.parse().unwrap()));
    }
    if text.contains('E') {
        return (Some(SqlType::Double), Value::Double(text.parse().unwrap()));
    }
    match text.parse() {
        Ok(number) => (Some(SqlType::Integer), Value::Integer(number)),
        Err(_) => {
            let number: Decimal = text.parse().unwrap();
            let kind =
                SqlType::Decimal { precision: number.precision().max(number.scale()), scale: number.scale() };
            (Some(kind), Value::Decimal(number))
        }
    }
}

/// Calls a function as a query does: resolves it, casts the arguments and short-circuits strict bodies on
/// NULL.
fn call(name: &str, types: Vec<Option<SqlType>>, values: Vec<Value>) -> Result<Typed, EvaluationError> {
    let function = find(name).unwrap_or_else(|| panic!("unknown function {name}"));
    let arguments: Vec<Argument<'_>> =
        types.into_iter().map(|kind| kind.map_or(Argument::Null, Argument::Type)).collect();
    let (overload, types) = resolve(function, &arguments)
        .map_err(|error| EvaluationError(error.to_string().lines().next().unwrap().into()))?;
    let values: Vec<Value> =
        values.into_iter().zip(&types.arguments).map(|(value, kind)| cast(value, kind)).collect();
    let outcome: Outcome = match &overload.body {
        Body::Strict(_) | Body::Elements(..) if values.iter().any(Value::is_null) => Ok(Value::Null),
        Body::Strict(body) | Body::Elements(body, _) | Body::Plain(body) => body(&values),
        Body::Made(make) => make(&types)(&values),
        Body::HigherOrder(_) => panic!("{name} takes lambdas"),
    };
    Ok((Some(types.returned), outcome?))
}

fn cast(value: Value, kind: &SqlType) -> Value {
    match (kind, &value) {
        (SqlType::Bigint, Value::Integer(number)) => Value::Bigint(i64::from(*number)),
        (SqlType::Date, Value::Integer(days)) => Value::Date(*days),
        (SqlType::Time, Value::Integer(milliseconds)) => Value::Time(*milliseconds),
        (SqlType::Timestamp, Value::Bigint(milliseconds)) => Value::Timestamp(*milliseconds),
        (SqlType::Double, _) => value.as_double().map_or(value, Value::Double),
        (SqlType::Decimal { scale, .. }, _) => match value.as_decimal() {
            Some(number) => Value::Decimal(number.with_scale(*scale, Rounding::HalfUp).unwrap()),
            None => value,
        },
        _ => value,
    }
}

pub(crate) fn literal(value: &Value) -> String {
    let list = |values: &[Value]| values.iter().map(literal).collect::<Vec<_>>().join(", ");
    match value {
        Value::Null => "NULL".to_owned(),
        Value::Boolean(value) => value.to_string().to_uppercase(),
        Value::Integer(value) => value.to_string(),
        Value::Bigint(value) => format!("{value}L"),
        Value::Double(value) => format!("{value:E}"),
        Value::Decimal(value) => value.to_string(),
        Value::String(value) => format!("'{}'", value.replace('\'', "''")),
        Value::Bytes(value) => {
            format!("X'{}'", value.iter().map(|byte| format!("{byte:02X}")).collect::<String>())
        }
        Value::Time(value) | Value::Date(value) => value.to_string(),
        Value::Timestamp(value) => format!("{value}L"),
        Value::Array(values) => format!("ARRAY[{}]", list(values)),
        Value::Map(entries) => {
            let entries =
                entries.iter().map(|(key, value)| format!("{} := {}", literal(key), literal(value)));
            format!("MAP({})", entries.collect::<Vec<_>>().join(", "))
        }
        Value::Struct(values) => format!("STRUCT({})", list(values)),
    }
}
