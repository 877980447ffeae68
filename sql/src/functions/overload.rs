//! Short forms for the tables of functions, and what their bodies share.

use super::signature::{
    Body, CallTypes, EvaluationError, Made, Outcome, Overload, Parameter, ParameterKind, Returned,
};
use crate::expressions::AnalysisError;
use crate::schema::SqlType;
use crate::value::{DecimalError, Value};

impl Overload {
    /// Makes an overload whose result is null if an argument is.
    pub(super) const fn strict(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&[Value]) -> Outcome,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Strict(body))
    }

    /// Makes an overload that takes nulls as they come.
    pub(super) const fn plain(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&[Value]) -> Outcome,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Plain(body))
    }

    /// Makes an overload that is made for each call in a query.
    pub(super) const fn made(
        parameters: &'static [Parameter],
        returned: ParameterKind,
        body: fn(&CallTypes) -> Made,
    ) -> Self {
        Self::new(parameters, Returned::Kind(returned), Body::Made(body))
    }

    pub(super) const fn new(parameters: &'static [Parameter], returned: Returned, body: Body) -> Self {
        Self { parameters, is_variadic: false, returned, description: "", body }
    }

    /// Lets the last parameter be repeated, or left out.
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

/// Makes a parameter of any type, the same for all parameters of this form.
pub(super) const fn generic(name: &'static str) -> Parameter {
    Parameter { name, kind: ParameterKind::Generic('T') }
}

/// `Returned::Of` of functions that return what they are given.
pub(super) fn type_of_first(arguments: &[SqlType]) -> Result<SqlType, AnalysisError> {
    arguments.first().cloned().ok_or_else(|| AnalysisError::new("An argument is missing"))
}

pub(super) fn failure(reason: impl Into<String>) -> Outcome {
    Err(EvaluationError(reason.into()))
}

/// The outcome for arguments of other types than the parameters have, which is a mistake of the caller.
pub(super) fn mismatch(values: &[Value]) -> Outcome {
    failure(format!("Unexpected arguments: {values:?}"))
}

impl From<DecimalError> for EvaluationError {
    fn from(error: DecimalError) -> Self {
        Self(error.to_string())
    }
}
