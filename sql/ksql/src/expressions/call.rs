//! Compiles scalar function calls, including lambda arguments.

use std::cell::RefCell;
use std::slice;
use std::sync::Arc;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::aggregate::unknown_function;
use super::arithmetic::with_checked_magnitude;
use super::cast::caster;
use super::compile::compile_part;
use super::decimal_type::common_decimal;
use super::scope::{AnalysisError, Compiled, FindElement, Frame, Scope};
use crate::ast::{Expression, ExpressionKind};
use crate::functions::{self, Argument, Body, CallTypes, Function, Lambda, Outcome, Overload, resolve};

/// Compiles a call and resolves its overload from the argument types. Each argument is compiled once, so
/// compile time stays linear for nested calls.
pub(super) fn call(
    name: &str,
    arguments: &[Expression],
    scope: &Scope<'_>,
) -> Result<Compiled, AnalysisError> {
    let function = functions::find(name).ok_or_else(|| AnalysisError::new(unknown_function(name)))?;
    let mut values = Vec::with_capacity(arguments.len());
    for argument in arguments {
        values.push(value(argument, scope)?);
    }
    if ["COALESCE", "IFNULL", "NULLIF"].contains(&function.name)
        && let Some(common) = common_decimal(values.iter().flatten())
    {
        let widened =
            values.into_iter().map(|value| value.map(|value| converted(value, &common)).transpose());
        values = widened.collect::<Result<_, _>>()?;
    }
    // Lambda parameter types depend on the other arguments, so resolution compiles the bodies on demand.
    let bodies: Vec<RefCell<Option<Compiled>>> = arguments.iter().map(|_| RefCell::default()).collect();
    let (overload, types) = resolve_call(function, arguments, &values, scope, &bodies)?;
    let lambdas = bodies.into_iter().filter_map(RefCell::into_inner).collect();
    let values = values.into_iter().zip(&types.arguments);
    let values = values.filter_map(|(value, kind)| Some(converted(value?, kind)));
    let values = values.collect::<Result<Vec<Compiled>, _>>()?;
    let call = evaluated(overload, types, values, lambdas);
    Ok(if function.name == "ABS" && scope.reports_overflow { with_checked_magnitude(call) } else { call })
}

/// Compiles an argument; returns `None` for a lambda.
fn value(argument: &Expression, scope: &Scope<'_>) -> Result<Option<Compiled>, AnalysisError> {
    match &argument.kind {
        ExpressionKind::Lambda { .. } => Ok(None),
        ExpressionKind::IntervalUnit(unit) => {
            Ok(Some(Compiled::constant(SqlType::String, Value::text(unit.text()))))
        }
        _ => compile_part(argument, scope).map(Some),
    }
}

fn resolve_call(
    function: &'static Function,
    arguments: &[Expression],
    values: &[Option<Compiled>],
    scope: &Scope<'_>,
    bodies: &[RefCell<Option<Compiled>>],
) -> Result<(&'static Overload, CallTypes), AnalysisError> {
    let results: Vec<_> =
        arguments.iter().zip(bodies).map(|(argument, body)| lambda_type(argument, scope, body)).collect();
    let mut known = Vec::with_capacity(arguments.len());
    for ((argument, value), result) in arguments.iter().zip(values).zip(&results) {
        let kind = value.as_ref().and_then(|value| value.kind.clone());
        known.push(match &argument.kind {
            ExpressionKind::Lambda { parameters, .. } => {
                Argument::Lambda { parameters: parameters.len(), result }
            }
            ExpressionKind::IntervalUnit(_) => Argument::IntervalUnit,
            _ => kind.map_or(Argument::Null, Argument::Type),
        });
    }
    resolve(function, &known).map_err(|error| AnalysisError::new(error.to_string()))
}

/// Returns a callback that infers a lambda's result type and stores the compiled body in `found`.
fn lambda_type<'a>(
    argument: &'a Expression,
    scope: &'a Scope<'_>,
    found: &'a RefCell<Option<Compiled>>,
) -> impl Fn(&[SqlType]) -> Result<SqlType, AnalysisError> + 'a {
    move |kinds| {
        let ExpressionKind::Lambda { parameters, body } = &argument.kind else { return Ok(SqlType::String) };
        let mut inner = scope.clone();
        let kinds = kinds.iter().cloned().map(Some);
        inner.parameters.extend(parameters.iter().map(Arc::clone).zip(kinds));
        let compiled = compile_part(body, &inner)?;
        let kind = compiled.kind.clone();
        found.replace(Some(compiled));
        kind.ok_or_else(|| {
            AnalysisError::new("cannot infer the result type of a lambda; use CAST(NULL AS type)")
        })
    }
}

/// Casts an argument to the parameter type.
pub(super) fn converted(argument: Compiled, kind: &SqlType) -> Result<Compiled, AnalysisError> {
    let Some(own) = argument.kind.as_ref().filter(|own| *own != kind) else { return Ok(argument) };
    let cast = caster(own, kind)?;
    Ok(Compiled::new(kind.clone(), move |frame: &Frame<'_>| cast((argument.evaluate)(frame)?)))
}

/// A function that fails is null and the expression around it continues, unless it ran out of memory.
fn or_null(frame: &Frame<'_>, outcome: Outcome) -> Outcome {
    match outcome {
        Err(error) if !error.is_too_large() => {
            (frame.failures)(&error);
            Ok(Value::Null)
        }
        outcome => outcome,
    }
}

/// Calls a strict function: the result is NULL if any argument is NULL.
fn strictly(frame: &Frame<'_>, values: &[Value], body: impl FnOnce(&[Value]) -> Outcome) -> Outcome {
    if values.iter().any(Value::is_null) { Ok(Value::Null) } else { or_null(frame, body(values)) }
}

/// Calls `body` with the evaluated arguments. A single argument is borrowed, and up to three stay on the
/// stack, which covers nearly all functions.
fn called(arguments: &[Compiled], frame: &Frame<'_>, body: impl FnOnce(&[Value]) -> Outcome) -> Outcome {
    let value = |argument: &Compiled| (argument.evaluate)(frame);
    match arguments {
        [one] => body(slice::from_ref(&*one.look(frame)?)),
        [one, two] => body(&[value(one)?, value(two)?]),
        [one, two, three] => body(&[value(one)?, value(two)?, value(three)?]),
        _ => body(&arguments.iter().map(value).collect::<Result<Vec<Value>, _>>()?),
    }
}

fn evaluated(
    overload: &'static Overload,
    types: CallTypes,
    arguments: Vec<Compiled>,
    lambdas: Vec<Compiled>,
) -> Compiled {
    let returned = types.returned.clone();
    match &overload.body {
        Body::Strict(body) => Compiled::new(returned, move |frame: &Frame<'_>| {
            called(&arguments, frame, |values| strictly(frame, values, body))
        }),
        Body::Elements(all, one) => {
            let arguments = Arc::new(arguments);
            let same_arguments = Arc::clone(&arguments);
            let element: FindElement = Box::new(move |frame: &Frame<'_>, position: usize| {
                let first = same_arguments[0].look(frame)?;
                let second = same_arguments[1].look(frame)?;
                if first.is_null() || second.is_null() {
                    return Ok(Value::Null);
                }
                or_null(frame, one([&first, &second], position))
            });
            let array =
                move |frame: &Frame<'_>| called(&arguments, frame, |values| strictly(frame, values, all));
            Compiled { element: Some(element), ..Compiled::new(returned, array) }
        }
        Body::Plain(body) => Compiled::new(returned, move |frame: &Frame<'_>| {
            called(&arguments, frame, |values| or_null(frame, body(values)))
        }),
        Body::Made(make) => {
            let body = make(&types);
            Compiled::new(returned, move |frame: &Frame<'_>| {
                called(&arguments, frame, |values| or_null(frame, body(values)))
            })
        }
        Body::HigherOrder(body) => Compiled::new(returned, move |frame: &Frame<'_>| {
            // Each result of a reduction replaces the one before; other results accumulate.
            let reduces = overload.parameters.iter().any(|parameter| parameter.name == "initial");
            let start = frame.held_bytes.get();
            let call = |lambda: &Compiled, parameters: &[Value]| {
                let before = if reduces { start } else { frame.held_bytes.get() };
                let parameters = [frame.parameters, parameters].concat();
                frame.hold(before, (lambda.evaluate)(&Frame { parameters: &parameters, ..*frame }))
            };
            let bodies: Vec<_> =
                lambdas.iter().map(|lambda| move |parameters: &[Value]| call(lambda, parameters)).collect();
            let bodies: Vec<Lambda<'_>> = bodies.iter().map(|body| body as Lambda<'_>).collect();
            called(&arguments, frame, |values| or_null(frame, body(values, &bodies)))
        }),
    }
}
