//! What functions look like.

use crate::expressions::AnalysisError;
use crate::schema::SqlType;
use crate::value::Value;

/// Why a value has no result: the column becomes null, or the row is dropped, and the processing log says so.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct EvaluationError(pub(crate) String);

pub(crate) type Outcome = Result<Value, EvaluationError>;

/// The body of `(x, y) => ..`, called with the values of its parameters.
pub(crate) type Lambda<'a> = &'a dyn Fn(&[Value]) -> Outcome;

/// A function: its name in upper case, what it is for, and its overloads.
pub(crate) struct Function {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    pub(crate) overloads: &'static [Overload],
}

/// One way to call a function.
pub(crate) struct Overload {
    pub(crate) parameters: &'static [Parameter],
    /// Whether the last parameter may be repeated, or left out.
    pub(crate) is_variadic: bool,
    pub(crate) returned: Returned,
    /// What differs from the description of the function, if anything does.
    pub(crate) description: &'static str,
    pub(crate) body: Body,
}

pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    pub(crate) kind: ParameterKind,
}

/// The types that a parameter takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ParameterKind {
    Boolean,
    Integer,
    Bigint,
    Double,
    /// Of any precision and scale.
    Decimal,
    String,
    Bytes,
    Time,
    Date,
    Timestamp,
    /// `SECONDS` and the like; a text to the body.
    IntervalUnit,
    /// Whatever it is.
    Any,
    /// Whatever it is, but the same for all parameters of this letter.
    Generic(char),
    Array(&'static ParameterKind),
    Map(&'static ParameterKind, &'static ParameterKind),
    /// A lambda with these parameters and this result.
    Lambda(&'static [ParameterKind], &'static ParameterKind),
}

/// The type of a result.
pub(crate) enum Returned {
    /// Made of the letters of the parameters.
    Kind(ParameterKind),
    /// Depends on the arguments, for example on the scale of a decimal.
    Of(fn(&[SqlType]) -> Result<SqlType, AnalysisError>),
}

/// What a call is resolved to, known before the first row.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct CallTypes {
    /// Of lambdas, the types of their results.
    pub(crate) arguments: Vec<SqlType>,
    pub(crate) returned: SqlType,
}

pub(crate) type Made = Box<dyn Fn(&[Value]) -> Outcome + Send + Sync>;

/// How a function is calculated. Arguments have the types of the parameters: whoever calls has cast them.
pub(crate) enum Body {
    /// Its arguments are never null: with a null among them, the result is null.
    Strict(fn(&[Value]) -> Outcome),
    /// The same for an array that is made of two arguments. The second one only looks at them, and finds a single element, by its
    /// position or null, without making the others.
    Elements(fn(&[Value]) -> Outcome, fn([&Value; 2], usize) -> Outcome),
    /// Takes nulls as they come.
    Plain(fn(&[Value]) -> Outcome),
    /// Made once for a call in a query: it knows the types, and may remember what it compiled, such as a pattern. Takes nulls as
    /// they come.
    Made(fn(&CallTypes) -> Made),
    /// Takes lambdas, which are not among the values.
    HigherOrder(fn(&[Value], &[Lambda<'_>]) -> Outcome),
}
