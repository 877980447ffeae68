//! Constructors for declaring overloads and parameters, and error helpers for function bodies.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{DecimalError, Value};

use super::signature::{
    Body, BoundFunction, CallTypes, EvaluationError, Outcome, Overload, Parameter, ParameterKind, Returned,
};
use crate::expressions::AnalysisError;

impl Overload {
    /// Creates an overload that returns NULL if any argument is NULL.
    pub(super) const fn strict(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&[Value]) -> Outcome,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Strict(body))
    }

    /// Creates an overload whose body handles NULL arguments itself.
    pub(super) const fn plain(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&[Value]) -> Outcome,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Plain(body))
    }

    /// Creates an overload whose body is instantiated once per call site.
    pub(super) const fn made(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&CallTypes) -> BoundFunction,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Made(body))
    }

    pub(super) const fn new(parameters: &'static [Parameter], returned: Returned, body: Body) -> Self {
        Self { parameters, is_variadic: false, returned, description: "", body }
    }

    /// Lets the last parameter occur zero or more times.
    pub(super) const fn variadic(mut self) -> Self {
        self.is_variadic = true;
        self
    }
}

pub(super) const fn integer(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Integer }
}

pub(super) const fn bigint(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Bigint }
}

pub(super) const fn double(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Double }
}

pub(super) const fn string(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::String }
}

pub(super) const fn bytes(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Bytes }
}

/// Creates a parameter of the generic type `T`.
pub(super) const fn generic(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Generic('T') }
}

/// A `Returned::Of` rule: the result has the type of the first argument.
pub(super) fn type_of_first(arguments: &[SqlType]) -> Result<SqlType, AnalysisError> {
    arguments.first().cloned().ok_or_else(|| AnalysisError::new("expected at least one argument"))
}

pub(super) fn failure(reason: impl Into<String>) -> Outcome {
    Err(EvaluationError(reason.into()))
}

/// Returns the error for arguments that do not match the resolved parameter types, which is a bug in the
/// caller.
pub(super) fn mismatch(values: &[Value]) -> Outcome {
    failure(format!("Unexpected arguments: {values:?}"))
}

impl From<DecimalError> for EvaluationError {
    fn from(error: DecimalError) -> Self {
        Self(error.to_string())
    }
}
