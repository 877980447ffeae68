//! Types that declare a built-in function: overloads, parameters, result types and bodies.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::expressions::AnalysisError;

/// An evaluation failure. The column becomes NULL or the row is dropped, and the processing log records the
/// error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EvaluationError(pub(crate) String);

pub type Outcome = Result<Value, EvaluationError>;

/// The body of `(x, y) => ..`, called with the values of its parameters.
pub(crate) type Lambda<'a> = &'a dyn Fn(&[Value]) -> Outcome;

/// A function: its upper-case name, user documentation and overloads.
pub struct Function {
    pub name: &'static str,
    pub description: &'static str,
    pub overloads: &'static [Overload],
}

/// One signature of a function, with its implementation.
pub struct Overload {
    pub parameters: &'static [Parameter],
    /// Whether the last parameter may occur zero or more times.
    pub is_variadic: bool,
    pub returned: Returned,
    /// Overrides the function's description, unless empty.
    pub description: &'static str,
    pub body: Body,
}

pub struct Parameter {
    pub name: &'static str,
    pub kind: ParameterKind,
}

/// The types that a parameter accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParameterKind {
    Boolean,
    Integer,
    Bigint,
    Double,
    /// Any precision and scale.
    Decimal,
    String,
    Bytes,
    Time,
    Date,
    Timestamp,
    /// A unit such as `SECONDS`, passed to the body as a string.
    IntervalUnit,
    /// Any type.
    Any,
    /// A type variable: any type, but the same one wherever this letter occurs.
    Generic(char),
    Array(&'static ParameterKind),
    Map(&'static ParameterKind, &'static ParameterKind),
    /// A lambda with these parameters and this result.
    Lambda(&'static [ParameterKind], &'static ParameterKind),
}

/// The type of a result.
pub enum Returned {
    /// A fixed type, which may use the parameters' type variables.
    Kind(ParameterKind),
    /// Depends on the arguments, for example on the scale of a decimal.
    Of(fn(&[SqlType]) -> Result<SqlType, AnalysisError>),
}

/// The argument and result types of a resolved call.
#[derive(Debug, Clone, PartialEq)]
pub struct CallTypes {
    /// For a lambda, the type of its result.
    pub arguments: Vec<SqlType>,
    pub returned: SqlType,
}

pub(crate) type BoundFunction = Box<dyn Fn(&[Value]) -> Outcome + Send + Sync>;

/// A function's implementation. The caller has already cast the arguments to the parameter types.
pub enum Body {
    /// Never receives NULL: a NULL argument makes the result NULL.
    Strict(fn(&[Value]) -> Outcome),
    /// A strict function of two arguments that returns an array. The second callback borrows the arguments
    /// and computes one element by index, or NULL, without building the array.
    Elements(fn(&[Value]) -> Outcome, fn([&Value; 2], usize) -> Outcome),
    /// Handles NULL arguments itself.
    Plain(fn(&[Value]) -> Outcome),
    /// Instantiated once per call site, with the resolved types. May cache compiled arguments such as
    /// patterns. Handles NULL arguments itself.
    Made(fn(&CallTypes) -> BoundFunction),
    /// Receives its lambda arguments separately from the values.
    HigherOrder(fn(&[Value], &[Lambda<'_>]) -> Outcome),
}
