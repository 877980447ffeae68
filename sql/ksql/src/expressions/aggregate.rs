//! Resolves aggregate function calls to overloads and compiles their arguments.

use std::collections::BTreeMap;

use smallvec::SmallVec;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_core::value::Value;

use super::compile::compile_part;
use super::scope::{AnalysisError, Compiled, Scope};
use crate::aggregates::{self, Aggregate, AggregateOverload};
use crate::ast::{Expression, ExpressionKind};
use crate::functions::{self, Argument, EvaluationError, ResolveError};

/// Planning-time properties of an aggregate call.
pub(crate) struct AggregateType {
    pub name: &'static str,
    pub result: SqlType,
    /// Whether the function supports retraction, which table aggregations require.
    pub(crate) can_undo: bool,
}

/// An aggregate function with its compiled arguments.
pub(crate) struct BoundAggregate {
    pub function: Box<dyn Aggregate>,
    columns: Vec<Compiled>,
}

impl BoundAggregate {
    /// Evaluates the arguments for `row` and reports failed function calls to `failures`.
    ///
    /// # Errors
    /// Returns the first evaluation error.
    pub(crate) fn arguments(
        &self,
        row: &[Value],
        failures: &dyn Fn(&EvaluationError),
    ) -> Result<SmallVec<Value, 2>, EvaluationError> {
        self.columns.iter().map(|column| column.evaluate_watched(row, failures)).collect()
    }
}

struct ResolvedAggregate {
    name: &'static str,
    overload: &'static AggregateOverload,
    arguments: Vec<Compiled>,
}

fn resolved(call: &Expression, columns: &[Column]) -> Result<ResolvedAggregate, AnalysisError> {
    let ExpressionKind::Call { function, arguments } = &call.kind else {
        return Err(AnalysisError::at(call.span, "expected an aggregate function call"));
    };
    let Some(found) = aggregates::find(function) else {
        return Err(AnalysisError::at(call.span, unknown_function(function)));
    };
    let scope = Scope::new(columns);
    let arguments: Vec<Compiled> =
        arguments.iter().map(|argument| compile_part(argument, &scope)).collect::<Result<_, _>>()?;
    let kinds: Vec<Argument<'_>> = arguments
        .iter()
        .map(|argument| argument.kind.clone().map_or(Argument::Null, Argument::Type))
        .collect();
    let overload = found.resolve(&kinds).map_err(|error| AnalysisError::at(call.span, error.to_string()))?;
    Ok(ResolvedAggregate { name: found.name, overload, arguments })
}

/// Returns the error message for an unknown function, with a suggestion.
pub fn unknown_function(name: &str) -> String {
    let known = functions::all().map(|(_, function)| function.name);
    let known = known.chain(aggregates::ALL.iter().map(|function| function.name));
    ResolveError::unknown(name, known).to_string()
}

/// Returns the number of trailing arguments that must be constants.
///
/// # Errors
/// Returns [`AnalysisError`] if the call does not resolve.
pub(crate) fn aggregate_constants(call: &Expression, columns: &[Column]) -> Result<usize, AnalysisError> {
    Ok(resolved(call, columns)?.overload.constants)
}

/// Returns the name, result type and retraction support of a call.
///
/// # Errors
/// Returns [`AnalysisError`] if the call does not resolve.
pub(crate) fn aggregate_type(call: &Expression, columns: &[Column]) -> Result<AggregateType, AnalysisError> {
    let name = resolved(call, columns)?.name;
    let function = bind_aggregate(call, columns, &BTreeMap::new())?.function;
    Ok(AggregateType { name, result: function.result_type(), can_undo: function.undo().is_some() })
}

/// Compiles an aggregate call for rows with these columns.
///
/// # Errors
/// Returns [`AnalysisError`] if the call does not resolve or a constant parameter is not a valid literal.
pub(crate) fn bind_aggregate(
    call: &Expression,
    columns: &[Column],
    properties: &BTreeMap<String, String>,
) -> Result<BoundAggregate, AnalysisError> {
    let ResolvedAggregate { name, overload, mut arguments } = resolved(call, columns)?;
    let constants = arguments.split_off(arguments.len().saturating_sub(overload.constants));
    let ExpressionKind::Call { arguments: written, .. } = &call.kind else {
        return Err(AnalysisError::at(call.span, "expected an aggregate function call"));
    };
    let mut values = Vec::with_capacity(constants.len());
    for (index, (constant, expression)) in constants.into_iter().zip(&written[arguments.len()..]).enumerate()
    {
        let position = arguments.len() + index + 1;
        values.push(constant.constant.ok_or_else(|| {
            AnalysisError::at(expression.span, format!(
                "Parameter {position} passed to function {name} must be a literal constant, but was expression: '{expression}'"
            ))
        })?);
    }
    let kinds: Vec<SqlType> =
        arguments.iter().map(|argument| argument.kind.clone().unwrap_or(SqlType::String)).collect();
    let function = (overload.make)(&kinds, &values, properties);
    let function = function.map_err(|error| AnalysisError::at(call.span, error.to_string()))?;
    Ok(BoundAggregate { function, columns: arguments })
}
