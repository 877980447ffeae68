//! Compiles comparisons. They use two-valued logic: a comparison with NULL is false, except for `IS [NOT]
//! DISTINCT FROM`.

use std::cmp::Ordering;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::cast::caster;
use super::coercion::Item;
use super::scope::{AnalysisError, Compiled, Frame};
use crate::ast::ComparisonOperator;
use crate::functions::Outcome;

/// Returns the operator's name in ksqlDB's error messages.
fn name(operator: ComparisonOperator) -> &'static str {
    match operator {
        ComparisonOperator::Equal => "EQUAL",
        ComparisonOperator::NotEqual => "NOT_EQUAL",
        ComparisonOperator::Less => "LESS_THAN",
        ComparisonOperator::LessOrEqual => "LESS_THAN_OR_EQUAL",
        ComparisonOperator::Greater => "GREATER_THAN",
        ComparisonOperator::GreaterOrEqual => "GREATER_THAN_OR_EQUAL",
        ComparisonOperator::IsDistinctFrom => "IS_DISTINCT_FROM",
        ComparisonOperator::IsNotDistinctFrom => "IS_NOT_DISTINCT_FROM",
    }
}

fn is_of_time(kind: &SqlType) -> bool {
    matches!(kind, SqlType::Time | SqlType::Date | SqlType::Timestamp)
}

fn can_compare(left: &SqlType, operator: ComparisonOperator, right: &SqlType) -> bool {
    let is_equality = !matches!(
        operator,
        ComparisonOperator::Less
            | ComparisonOperator::LessOrEqual
            | ComparisonOperator::Greater
            | ComparisonOperator::GreaterOrEqual
    );
    match left {
        _ if left.is_number() => right.is_number(),
        SqlType::String => *right == SqlType::String || is_of_time(right),
        SqlType::Time => matches!(right, SqlType::Time | SqlType::String),
        SqlType::Date | SqlType::Timestamp => {
            matches!(right, SqlType::Date | SqlType::Timestamp | SqlType::String)
        }
        SqlType::Bytes => *right == SqlType::Bytes,
        _ => left.base_name() == right.base_name() && is_equality,
    }
}

/// Compiles a comparison of two expressions.
pub(super) fn comparison(
    operator: ComparisonOperator,
    left: Item<'_>,
    right: Item<'_>,
) -> Result<Compiled, AnalysisError> {
    let Item { compiled: left, source: left_source } = left;
    let Item { compiled: right, source: right_source } = right;
    let (Some(left_type), Some(right_type)) = (left.kind.clone(), right.kind.clone()) else {
        let base = |side: &Compiled| side.kind.as_ref().map_or("NULL", SqlType::base_name);
        return Err(AnalysisError::new(format!(
            "Comparison with NULL not supported: {} {} {}\nUse 'IS NULL' or 'IS NOT NULL' instead.",
            base(&left),
            operator.text(),
            base(&right),
        )));
    };
    if !can_compare(&left_type, operator, &right_type) {
        let operator = name(operator);
        let left = left_type;
        let right = right_type;
        return Err(AnalysisError::new(format!(
            "Cannot compare {left_source} ({left}) to {right_source} ({right}) with {operator}."
        )));
    }
    let left = converted(left, &right_type)?;
    let right = converted(right, &left_type)?;
    Ok(Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| {
        let left = left.look(frame)?;
        let right = right.look(frame)?;
        Ok(Value::Boolean(holds(operator, &left, &right)))
    }))
}

/// Casts a string to the temporal type it is compared with, or a date to a timestamp. Constants are cast at
/// compile time.
fn converted(side: Compiled, other: &SqlType) -> Result<Compiled, AnalysisError> {
    let kind = side.kind.clone().unwrap_or(SqlType::String);
    let is_converted =
        kind == SqlType::String && is_of_time(other) || kind == SqlType::Date && *other == SqlType::Timestamp;
    if !is_converted {
        return Ok(side);
    }
    let cast = caster(&kind, other)?;
    if let Some(constant) = side.constant {
        let value = cast(constant).map_err(|error| AnalysisError::new(error.to_string()))?;
        return Ok(Compiled::constant(other.clone(), value));
    }
    Ok(Compiled::new(other.clone(), move |frame: &Frame<'_>| cast((side.evaluate)(frame)?)))
}

fn holds(operator: ComparisonOperator, left: &Value, right: &Value) -> bool {
    let is_distinct = || match (left.is_null(), right.is_null()) {
        (false, false) => !equal(left, right),
        (left, right) => left != right,
    };
    match operator {
        ComparisonOperator::IsDistinctFrom => return is_distinct(),
        ComparisonOperator::IsNotDistinctFrom => return !is_distinct(),
        _ if left.is_null() || right.is_null() => return false,
        ComparisonOperator::Equal => return equal(left, right),
        ComparisonOperator::NotEqual => return !equal(left, right),
        _ => {}
    }
    let Some(order) = left.compare(right) else { return false };
    match operator {
        ComparisonOperator::Less => order == Ordering::Less,
        ComparisonOperator::LessOrEqual => order != Ordering::Greater,
        ComparisonOperator::Greater => order == Ordering::Greater,
        _ => order != Ordering::Less,
    }
}

/// Compares for equality: numbers by value across types, containers element by element.
pub(super) fn equal(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Null, Value::Null) => true,
        // Faster than ordering: strings of different lengths are not scanned.
        (Value::String(left), Value::String(right)) => left == right,
        (Value::Array(_), Value::Array(_)) | (Value::Struct(_), Value::Struct(_)) => {
            let left = left.elements();
            let right = right.elements();
            left.len() == right.len() && left.iter().zip(right).all(|(left, right)| equal(left, right))
        }
        (Value::Map(left), Value::Map(right)) => {
            let has = |(key, value): &(Value, Value)| {
                right.iter().any(|(other, found)| equal(key, other) && equal(value, found))
            };
            left.len() == right.len() && left.iter().all(has)
        }
        _ => left.compare(right) == Some(Ordering::Equal),
    }
}

/// Compiles `operand BETWEEN lower AND upper`.
pub(super) fn between(lower: Compiled, upper: Compiled) -> Compiled {
    Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| both(&lower, &upper, frame))
}

fn both(first: &Compiled, second: &Compiled, frame: &Frame<'_>) -> Outcome {
    match (first.evaluate)(frame)? {
        Value::Boolean(true) => (second.evaluate)(frame),
        other => Ok(other),
    }
}
