//! Type-checks an expression tree bottom-up and compiles it into closures.

use std::sync::Arc;

use tidemill_sql_core::exact;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::case::{Branch, case};
use super::coercion::Item;
use super::operand::compared;
use super::scope::{AnalysisError, Compiled, Frame, Scope};
use super::{arithmetic, call, cast, comparison, containers, decimal_type, membership};
use crate::ast::{ComparisonOperator, Expression, ExpressionKind, LogicalOperator, WhenClause};
use crate::functions::EvaluationError;

/// Type-checks and compiles an expression. A column alone keeps its exact type.
///
/// # Errors
/// Returns [`AnalysisError`] with ksqlDB's message text.
pub fn compile(expression: &Expression, scope: &Scope<'_>) -> Result<Compiled, AnalysisError> {
    match &expression.kind {
        ExpressionKind::Column { name, .. } if let Some(column) = column(name, scope) => Ok(column),
        _ => compile_part(expression, scope),
    }
}

/// Compiles an operand, which has one of ksqlDB's types.
pub(super) fn compile_part(expression: &Expression, scope: &Scope<'_>) -> Result<Compiled, AnalysisError> {
    let compiled = kind(expression, scope).map_err(|error| error.or_at(expression.span))?;
    let allocates = match expression.kind {
        ExpressionKind::Call { .. }
        | ExpressionKind::Array(_)
        | ExpressionKind::Map(_)
        | ExpressionKind::Struct(_) => true,
        ExpressionKind::Cast { .. } | ExpressionKind::Arithmetic { .. } => {
            compiled.kind.as_ref().is_some_and(|kind| !kind.is_number())
        }
        _ => false,
    };
    Ok(if allocates { compiled.limited() } else { compiled })
}

/// Compiles an expression and keeps its source for error messages.
fn item<'a>(source: &'a Expression, scope: &Scope<'_>) -> Result<Item<'a>, AnalysisError> {
    Ok(Item { compiled: compile_part(source, scope)?, source })
}

fn items<'a>(
    sources: impl IntoIterator<Item = &'a Expression>,
    scope: &Scope<'_>,
) -> Result<Vec<Item<'a>>, AnalysisError> {
    sources.into_iter().map(|source| item(source, scope)).collect()
}

fn kind(expression: &Expression, scope: &Scope<'_>) -> Result<Compiled, AnalysisError> {
    let part = |part: &Expression| compile_part(part, scope);
    Ok(match &expression.kind {
        ExpressionKind::Arithmetic { operator, left, right } => {
            arithmetic::binary(*operator, part(left)?, part(right)?, scope).map_err(|error| {
                AnalysisError::new(format!("Error processing expression: {expression}. {}", error.message))
            })?
        }
        ExpressionKind::Signed { is_negative, operand } => arithmetic::signed(*is_negative, part(operand)?),
        ExpressionKind::Comparison { operator, left, right } => {
            comparison::comparison(*operator, item(left, scope)?, item(right, scope)?)?
        }
        ExpressionKind::Logical { operator, left, right } => logical(*operator, part(left)?, part(right)?),
        ExpressionKind::Not(operand) => not(part(operand)?),
        ExpressionKind::IsNull { operand, is_negated } => is_null(part(operand)?, *is_negated),
        ExpressionKind::Between { operand, lower, upper } => between(operand, lower, upper, scope)?,
        ExpressionKind::In { operand, list } => {
            membership::in_list(item(operand, scope)?, items(list, scope)?)?
        }
        ExpressionKind::Like { operand, pattern, escape } => {
            membership::like(part(operand)?, part(pattern)?, *escape)
        }
        ExpressionKind::Case { operand, whens, default } => {
            let default = default.as_deref();
            match operand.as_deref() {
                None => branches(whens, default, scope, part)?,
                Some(operand) => compared(operand, scope, |compiled, scope| {
                    branches(whens, default, scope, |condition| {
                        let operand = Item { compiled: compiled()?, source: operand };
                        comparison::comparison(ComparisonOperator::Equal, operand, item(condition, scope)?)
                    })
                })?,
            }
        }
        ExpressionKind::Cast { operand, target } => cast::cast(part(operand)?, target)?,
        ExpressionKind::Call { function, arguments } => {
            let call = call::call(function, arguments, scope)?;
            if let Some(place) = scope.place(expression) { call.repeated(place) } else { call }
        }
        ExpressionKind::Subscript { base, index } => {
            containers::subscript(expression, item(base, scope)?, item(index, scope)?)?
        }
        ExpressionKind::Dereference { base, field } => containers::dereference(item(base, scope)?, field)?,
        ExpressionKind::Array(elements) => containers::array(items(elements, scope)?)?,
        ExpressionKind::Map(entries) => {
            let keys = items(entries.iter().map(|(key, _)| key), scope)?;
            let values = items(entries.iter().map(|(_, value)| value), scope)?;
            containers::map(keys, values)?
        }
        ExpressionKind::Struct(fields) => {
            let field = |(name, value): &(Arc<str>, Expression)| Ok((Arc::clone(name), part(value)?));
            containers::structure(fields.iter().map(field).collect::<Result<_, AnalysisError>>()?)?
        }
        ExpressionKind::Lambda { body, .. } => part(body)?,
        _ => leaf(expression, scope)?,
    })
}

fn leaf(expression: &Expression, scope: &Scope<'_>) -> Result<Compiled, AnalysisError> {
    Ok(match &expression.kind {
        ExpressionKind::Boolean(value) => Compiled::constant(SqlType::Boolean, Value::Boolean(*value)),
        ExpressionKind::Integer(value) => Compiled::constant(SqlType::Integer, Value::Integer(*value)),
        ExpressionKind::Bigint(value) => Compiled::constant(SqlType::Bigint, Value::Bigint(*value)),
        ExpressionKind::Double(value) => Compiled::constant(SqlType::Double, Value::Double(*value)),
        ExpressionKind::Decimal(value) => {
            Compiled::constant(decimal_type::decimal_of(*value), Value::Decimal(*value))
        }
        ExpressionKind::String(value) => {
            Compiled::constant(SqlType::String, Value::String(Arc::clone(value)))
        }
        ExpressionKind::Column { name, .. } => {
            let unknown = || AnalysisError::new(format!("Unknown column {expression}."));
            in_ksqldb(column(name, scope).ok_or_else(unknown)?)
        }
        ExpressionKind::LambdaParameter(name) => parameter(name, scope)
            .ok_or_else(|| AnalysisError::new(format!("Unknown lambda variable {name}.")))?,
        _ => Compiled::constant(None, Value::Null),
    })
}

fn column(name: &str, scope: &Scope<'_>) -> Option<Compiled> {
    let position = *scope.positions.get(name)?;
    Some(Compiled::part(scope.columns[position].kind.clone(), vec![position]))
}

fn in_ksqldb(column: Compiled) -> Compiled {
    let Some(kind) = column.kind.clone().filter(SqlType::has_exact_type) else { return column };
    Compiled::new(kind.in_ksqldb(), move |frame: &Frame<'_>| {
        exact::in_ksqldb(&*column.look(frame)?, &kind).map_err(|error| EvaluationError(error.to_string()))
    })
}

fn parameter(name: &str, scope: &Scope<'_>) -> Option<Compiled> {
    let position = scope.parameters.iter().rposition(|(known, _)| &**known == name)?;
    let kind = scope.parameters[position].1.clone();
    Some(Compiled::new(kind, move |frame: &Frame<'_>| {
        Ok(frame.parameters.get(position).cloned().unwrap_or(Value::Null))
    }))
}

/// Compiles short-circuiting `AND` and `OR`. A NULL left operand yields NULL.
fn logical(operator: LogicalOperator, left: Compiled, right: Compiled) -> Compiled {
    let decides = operator == LogicalOperator::Or;
    Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| match (left.evaluate)(frame)? {
        Value::Boolean(left) if left == decides => Ok(Value::Boolean(decides)),
        Value::Boolean(_) => (right.evaluate)(frame),
        _ => Ok(Value::Null),
    })
}

fn not(operand: Compiled) -> Compiled {
    Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| {
        Ok(match (operand.evaluate)(frame)? {
            Value::Boolean(value) => Value::Boolean(!value),
            _ => Value::Null,
        })
    })
}

fn is_null(operand: Compiled, is_negated: bool) -> Compiled {
    Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| {
        Ok(Value::Boolean(operand.look(frame)?.is_null() != is_negated))
    })
}

/// Compiles `operand BETWEEN lower AND upper`.
fn between(
    operand: &Expression,
    lower: &Expression,
    upper: &Expression,
    scope: &Scope<'_>,
) -> Result<Compiled, AnalysisError> {
    compared(operand, scope, |compiled, scope| {
        let bound = |operator, bound: &Expression| {
            let operand = Item { compiled: compiled()?, source: operand };
            let bound = comparison::comparison(operator, operand, item(bound, scope)?);
            bound.map_err(|error| AnalysisError {
                message: format!("Invalid expression: {}", error.message),
                ..error
            })
        };
        let lower = bound(ComparisonOperator::GreaterOrEqual, lower)?;
        Ok(comparison::between(lower, bound(ComparisonOperator::LessOrEqual, upper)?))
    })
}

/// Compiles the branches of a `CASE`, using `condition` for each `WHEN` expression.
fn branches(
    whens: &[WhenClause],
    default: Option<&Expression>,
    scope: &Scope<'_>,
    condition: impl Fn(&Expression) -> Result<Compiled, AnalysisError>,
) -> Result<Compiled, AnalysisError> {
    let branches = whens.iter().map(|source| {
        Ok(Branch {
            condition: condition(&source.condition)?,
            result: compile_part(&source.result, scope)?,
            source,
        })
    });
    let branches = branches.collect::<Result<_, AnalysisError>>()?;
    case(branches, default.map(|default| compile_part(default, scope)).transpose()?)
}
