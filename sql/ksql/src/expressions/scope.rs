//! Core types of expression compilation: name scope, evaluation frame, compiled expression and analysis
//! error.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::collections::HashMap;
use std::sync::Arc;

use tidemill_sql_core::formats::SchemaError;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_core::value::{MAX_ROW_BYTES, Value};

use super::repeated::RepeatedCalls;
use crate::ast::{Expression, Span};
use crate::functions::{EvaluationError, Outcome};

/// The reason a statement is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct AnalysisError {
    pub message: String,
    /// Position in the statement's text.
    pub span: Option<Span>,
}

impl AnalysisError {
    /// Creates an error about the whole statement.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), span: None }
    }

    /// Creates an error about a span of the statement.
    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self::new(message).or_at(span)
    }

    /// Sets the span unless one is already set. The default span of generated expressions is ignored.
    pub fn or_at(self, span: Span) -> Self {
        Self { span: self.span.or(Some(span).filter(|span| *span != Span::default())), ..self }
    }
}

impl From<SchemaError> for AnalysisError {
    fn from(error: SchemaError) -> Self {
        Self::new(error.to_string())
    }
}

/// The names visible to an expression: row columns and the parameters of enclosing lambdas.
#[derive(Debug, Clone)]
pub struct Scope<'a> {
    pub(super) columns: &'a [Column],
    /// Index of each column by name; rows may have thousands of columns.
    pub(super) positions: Arc<HashMap<&'a str, usize>>,
    pub(super) parameters: Vec<(Arc<str>, Option<SqlType>)>,
    repeated: Option<&'a RepeatedCalls<'a>>,
    pub(super) reports_overflow: bool,
}

impl<'a> Scope<'a> {
    /// Creates a scope with the columns of a row.
    pub fn new(columns: &'a [Column]) -> Self {
        let mut positions = HashMap::with_capacity(columns.len());
        for (position, column) in columns.iter().enumerate() {
            positions.entry(&*column.name).or_insert(position);
        }
        Self {
            columns,
            positions: Arc::new(positions),
            parameters: Vec::new(),
            repeated: None,
            reports_overflow: false,
        }
    }

    /// Passes an error to the evaluation's `failures` when `BIGINT` arithmetic wraps around.
    #[must_use]
    pub fn with_overflow_reports(self) -> Self {
        Self { reports_overflow: true, ..self }
    }

    /// Evaluates these calls once per row, provided that the caller passes a cache at evaluation time.
    pub(crate) fn with_repeated(self, calls: &'a RepeatedCalls<'a>) -> Self {
        Self { repeated: Some(calls), ..self }
    }

    /// Returns the cache slot of a repeated call. Calls in lambdas are not cached, since their result varies
    /// within a row.
    pub(super) fn place(&self, call: &Expression) -> Option<usize> {
        self.repeated.filter(|_| !self.is_in_lambda())?.place(call)
    }

    /// Returns whether the scope is inside a lambda body.
    pub(super) fn is_in_lambda(&self) -> bool {
        // Synthetic parameters have an empty name: see `operand`.
        self.parameters.iter().any(|(name, _)| !name.is_empty())
    }
}

/// The evaluation context of an expression.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    pub row: &'a [Value],
    /// Arguments of the enclosing lambdas, outermost first.
    pub parameters: &'a [Value],
    /// Receives function errors. The failed call yields NULL and evaluation continues.
    pub failures: &'a dyn Fn(&EvaluationError),
    /// Cached results of repeated calls: see `repeated`.
    pub(super) known: &'a [OnceCell<Value>],
    /// Bytes held by live intermediate values.
    pub(super) held_bytes: &'a Cell<usize>,
}

impl Frame<'_> {
    /// Accounts for a result, which replaces the values that were computed since `before` bytes were held.
    pub(super) fn hold(&self, before: usize, outcome: Outcome) -> Outcome {
        let held = before + outcome.as_ref().map_or(0, |value| value.size_up_to(MAX_ROW_BYTES));
        self.held_bytes.set(held);
        if held > MAX_ROW_BYTES { Err(EvaluationError::too_large()) } else { outcome }
    }
}

pub(crate) type Evaluate = Box<dyn Fn(&Frame<'_>) -> Outcome + Send + Sync>;

/// Computes one array element by zero-based index without building the array; NULL if out of range.
pub(super) type FindElement = Box<dyn Fn(&Frame<'_>, usize) -> Outcome + Send + Sync>;

/// A type-checked, executable expression.
pub struct Compiled {
    /// `None` for an untyped `NULL`.
    pub kind: Option<SqlType>,
    /// The value, if it is the same for all rows.
    pub constant: Option<Value>,
    /// For a column or nested field: the column index, followed by the field indexes.
    pub(super) path: Option<Vec<usize>>,
    /// For a repeated call: its slot in the per-row cache.
    pub(super) place: Option<usize>,
    /// Fast path for a constant subscript into the resulting array.
    pub(super) element: Option<FindElement>,
    pub(super) evaluate: Evaluate,
}

impl Compiled {
    pub(super) fn new(
        kind: impl Into<Option<SqlType>>,
        evaluate: impl Fn(&Frame<'_>) -> Outcome + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind: kind.into(),
            constant: None,
            path: None,
            place: None,
            element: None,
            evaluate: Box::new(evaluate),
        }
    }

    /// Creates a reference to a column or nested field.
    pub(super) fn part(kind: SqlType, path: Vec<usize>) -> Self {
        let places = path.clone();
        let value = move |frame: &Frame<'_>| Ok(find(frame.row, &places).cloned().unwrap_or(Value::Null));
        Self { path: Some(path), ..Self::new(kind, value) }
    }

    pub(super) fn constant(kind: impl Into<Option<SqlType>>, value: Value) -> Self {
        let constant = value.clone();
        Self { constant: Some(constant), ..Self::new(kind, move |_| Ok(value.clone())) }
    }

    /// Returns whether this is a column or field reference, which allocates nothing.
    pub(crate) fn is_column(&self) -> bool {
        self.path.is_some()
    }

    /// Counts the result against the per-row memory limit.
    pub(super) fn limited(self) -> Self {
        if self.constant.is_some() {
            return self;
        }
        let inner = self.evaluate;
        let evaluate = move |frame: &Frame<'_>| frame.hold(frame.held_bytes.get(), inner(frame));
        Self { evaluate: Box::new(evaluate), ..self }
    }

    /// Applies constant folding if all operands are constants.
    pub(super) fn folded(self, are_constant: bool) -> Self {
        let value = are_constant.then(|| self.evaluate(&[]).ok()).flatten();
        Self { constant: value, ..self }
    }

    /// Evaluates the expression, borrowing constants, columns and cached results instead of cloning them.
    pub(super) fn look<'a>(&'a self, frame: &Frame<'a>) -> Result<Cow<'a, Value>, EvaluationError> {
        let found = match (&self.constant, &self.path, self.place) {
            (Some(constant), ..) => Some(constant),
            (None, Some(path), _) => find(frame.row, path),
            (None, None, place) => place.and_then(|place| frame.known.get(place)?.get()),
        };
        found.map_or_else(|| (self.evaluate)(frame).map(Cow::Owned), |value| Ok(Cow::Borrowed(value)))
    }

    /// Evaluates the expression for a row.
    ///
    /// # Errors
    /// Returns the evaluation error, for the processing log.
    pub fn evaluate(&self, row: &[Value]) -> Outcome {
        self.evaluate_watched(row, &|_| ())
    }

    /// Evaluates the expression and reports each failed function call, which yields NULL, to `failures`.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn evaluate_watched(&self, row: &[Value], failures: &dyn Fn(&EvaluationError)) -> Outcome {
        self.evaluate_cached(row, &[], failures)
    }

    /// Like `evaluate_watched`, but reads and fills the row's cache of repeated calls.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub(crate) fn evaluate_cached(
        &self,
        row: &[Value],
        known: &[OnceCell<Value>],
        failures: &dyn Fn(&EvaluationError),
    ) -> Outcome {
        (self.evaluate)(&Frame { row, parameters: &[], failures, known, held_bytes: &Cell::new(0) })
    }

    /// Returns the type's name, or `null` if untyped.
    pub(super) fn kind_text(&self) -> String {
        self.kind.as_ref().map_or_else(|| "null".to_owned(), ToString::to_string)
    }
}

/// Follows a column and field path into a row. Returns `None` if a struct on the path is NULL.
fn find<'a>(row: &'a [Value], path: &[usize]) -> Option<&'a Value> {
    let (column, fields) = path.split_first()?;
    fields.iter().try_fold(row.get(*column)?, |value, field| match value {
        Value::Struct(values) => values.get(*field),
        _ => None,
    })
}
