//! Finds the common type of several expressions, such as array elements or an `IN` list. Literals are coerced
//! to the type of the other expressions, and numbers widen.

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{Decimal, Value};

use super::cast::caster;
use super::decimal_type::{decimal_of, digits, widened};
use super::scope::{AnalysisError, Compiled, Frame};
use crate::ast::Expression;

/// A compiled expression and its source. Only an error formats the source: doing so at every level of a nested expression
/// would take cubic time.
pub(super) struct Item<'a> {
    pub(super) compiled: Compiled,
    pub(super) source: &'a Expression,
}

/// Coerces expressions to their common type, which is `None` if all are `NULL`.
pub(super) fn coerce(items: Vec<Item<'_>>) -> Result<(Option<SqlType>, Vec<Compiled>), AnalysisError> {
    let mut common: Option<SqlType> = None;
    for item in &items {
        common = match (common, &item.compiled.kind) {
            (None, kind) => kind.clone(),
            (common, None) => common,
            (Some(common), Some(kind)) => Some(common_type(&common, kind, item)?),
        };
    }
    let Some(target) = common else {
        return Ok((None, items.into_iter().map(|item| item.compiled).collect()));
    };
    let converted = items.into_iter().map(|item| convert(item, &target)).collect::<Result<_, _>>()?;
    Ok((Some(target), converted))
}

fn convert(item: Item<'_>, target: &SqlType) -> Result<Compiled, AnalysisError> {
    let Item { compiled, source } = item;
    let Some(kind) = &compiled.kind else { return Ok(compiled) };
    if kind == target {
        return Ok(compiled);
    }
    let cast = caster(kind, target).map_err(|_| mismatch(target, kind, source))?;
    if let Some(constant) = compiled.constant {
        let value = cast(constant).map_err(|error| AnalysisError::new(error.to_string()))?;
        return Ok(Compiled::constant(target.clone(), value));
    }
    Ok(Compiled::new(target.clone(), move |frame: &Frame<'_>| cast((compiled.evaluate)(frame)?)))
}

fn mismatch(target: &SqlType, source: &SqlType, expression: &Expression) -> AnalysisError {
    AnalysisError::new(format!(
        "operator does not exist: {target} = {source} ({expression})\nHint: You might need to add explicit type casts."
    ))
}

/// Returns the common type of `target`, the type so far, and one more expression.
fn common_type(target: &SqlType, source: &SqlType, item: &Item<'_>) -> Result<SqlType, AnalysisError> {
    if let Some(Value::String(text)) = &item.compiled.constant {
        let invalid = || {
            let target = target.base_name();
            AnalysisError::new(format!("invalid input syntax for type {target}: \"{text}\"."))
        };
        if target.is_number() {
            return common_number(target, &number_type(text).ok_or_else(invalid)?).ok_or_else(invalid);
        }
        if *target == SqlType::Boolean {
            let is_boolean = caster(&SqlType::String, target).is_ok_and(|_| is_boolean(text));
            return if is_boolean { Ok(SqlType::Boolean) } else { Err(invalid()) };
        }
    }
    let is_literal = item.compiled.constant.is_some();
    common_of(target, source, is_literal).ok_or_else(|| mismatch(target, source, item.source))
}

/// Returns whether a literal is a prefix of `true`, `yes`, `false` or `no`.
fn is_boolean(text: &str) -> bool {
    let text = text.trim().to_ascii_lowercase();
    !text.is_empty() && ["true", "yes", "false", "no"].iter().any(|word| word.starts_with(&text))
}

/// Returns the numeric type that a string literal parses as.
fn number_type(text: &str) -> Option<SqlType> {
    let text = text.trim();
    if text.parse::<i32>().is_ok() {
        return Some(SqlType::Integer);
    }
    if text.parse::<i64>().is_ok() {
        return Some(SqlType::Bigint);
    }
    text.parse::<Decimal>().ok().map(decimal_of)
}

fn common_number(left: &SqlType, right: &SqlType) -> Option<SqlType> {
    let types = [left, right];
    if types.contains(&&SqlType::Double) {
        return Some(SqlType::Double);
    }
    if let [SqlType::Decimal { .. }, _] | [_, SqlType::Decimal { .. }] = types {
        return Some(widened(digits(left)?, digits(right)?));
    }
    Some(if types.contains(&&SqlType::Bigint) { SqlType::Bigint } else { SqlType::Integer })
}

fn common_of(left: &SqlType, right: &SqlType, is_literal: bool) -> Option<SqlType> {
    match (left, right) {
        _ if left == right => Some(left.clone()),
        _ if left.is_number() && right.is_number() => common_number(left, right),
        // A literal that follows strings is coerced to a string.
        (
            SqlType::String,
            SqlType::Boolean | SqlType::Integer | SqlType::Bigint | SqlType::Double | SqlType::Decimal { .. },
        ) if is_literal => Some(SqlType::String),
        // Within a literal, a string may be coerced to a number.
        (left, SqlType::String) if is_literal && left.is_number() => Some(left.clone()),
        (SqlType::Array(left), SqlType::Array(right)) => {
            Some(SqlType::Array(Box::new(common_of(left, right, is_literal)?)))
        }
        (SqlType::Map(left_key, left_value), SqlType::Map(right_key, right_value)) => Some(SqlType::Map(
            Box::new(common_of(left_key, right_key, is_literal)?),
            Box::new(common_of(left_value, right_value, is_literal)?),
        )),
        (SqlType::Struct(left), SqlType::Struct(right)) => common_struct(left, right, is_literal),
        _ => None,
    }
}

/// Returns a struct with the fields of both.
fn common_struct(left: &[StructField], right: &[StructField], is_literal: bool) -> Option<SqlType> {
    let mut fields = right.to_vec();
    for field in left {
        match fields.iter_mut().find(|known| known.name == field.name) {
            Some(known) => known.kind = common_of(&field.kind, &known.kind, is_literal)?,
            None => fields.push(field.clone()),
        }
    }
    Some(SqlType::Struct(fields))
}
