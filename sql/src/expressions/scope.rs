//! What expressions are compiled in, and what they become.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::collections::HashMap;
use std::sync::Arc;

use super::repeated::RepeatedCalls;
use crate::ast::{Expression, Span};
use crate::functions::{EvaluationError, Outcome};
use crate::schema::{Column, SqlType};
use crate::value::{MAX_ROW_BYTES, Value};

/// Why a statement is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct AnalysisError {
    pub(crate) message: String,
    /// Where, in the text of the statement.
    pub(crate) span: Option<Span>,
}

impl AnalysisError {
    /// Says what is wrong with a statement as a whole.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), span: None }
    }

    /// Says what is wrong with a part of a statement.
    pub(crate) fn at(span: Span, message: impl Into<String>) -> Self {
        Self::new(message).or_at(span)
    }

    /// Names the part of the statement, unless a smaller one is named already. What nobody has written stands nowhere.
    pub(crate) fn or_at(self, span: Span) -> Self {
        Self { span: self.span.or(Some(span).filter(|span| *span != Span::default())), ..self }
    }
}

/// What names mean: columns of the row, and the parameters of the lambdas around an expression.
#[derive(Debug, Clone)]
pub(crate) struct Scope<'a> {
    pub(super) columns: &'a [Column],
    /// Where each of them is: rows may have thousands.
    pub(super) positions: Arc<HashMap<&'a str, usize>>,
    pub(super) parameters: Vec<(Arc<str>, Option<SqlType>)>,
    repeated: Option<&'a RepeatedCalls<'a>>,
}

impl<'a> Scope<'a> {
    /// Begins with the columns of a row.
    pub(crate) fn new(columns: &'a [Column]) -> Self {
        let mut positions = HashMap::with_capacity(columns.len());
        for (position, column) in columns.iter().enumerate() {
            positions.entry(&*column.name).or_insert(position);
        }
        Self { columns, positions: Arc::new(positions), parameters: Vec::new(), repeated: None }
    }

    /// Has these calls evaluated once for each row, if whoever evaluates says what is known of it.
    pub(crate) fn with_repeated(self, calls: &'a RepeatedCalls<'a>) -> Self {
        Self { repeated: Some(calls), ..self }
    }

    /// Returns the place of a call among those known of a row. In a lambda, the same call has many values.
    pub(super) fn place(&self, call: &Expression) -> Option<usize> {
        self.repeated.filter(|_| !self.is_in_lambda())?.place(call)
    }

    /// Says whether an expression belongs to the body of a lambda.
    pub(super) fn is_in_lambda(&self) -> bool {
        // Parameters that nobody wrote have no name: see `operand`.
        self.parameters.iter().any(|(name, _)| !name.is_empty())
    }
}

/// What an expression is evaluated on.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    pub(crate) row: &'a [Value],
    /// Of the lambdas around the expression, the outermost first.
    pub(crate) parameters: &'a [Value],
    /// Is told why a function has no value; what the function is an argument of goes on with a null.
    pub(crate) failures: &'a dyn Fn(&EvaluationError),
    /// The values of calls that stand in several places: see `repeated`.
    pub(super) known: &'a [OnceCell<Value>],
    /// The bytes of the intermediate values that are alive.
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

/// Finds an element of an array, by its position or null, without making the others.
pub(super) type FindElement = Box<dyn Fn(&Frame<'_>, usize) -> Outcome + Send + Sync>;

/// An expression that can be evaluated.
pub(crate) struct Compiled {
    /// Nothing is the type of `NULL`.
    pub(crate) kind: Option<SqlType>,
    /// The value, if it is the same for all rows.
    pub(crate) constant: Option<Value>,
    /// Where the value is in a row, if it is a column or a field of one: their positions, the outermost first.
    pub(super) path: Option<Vec<usize>>,
    /// Where its value is among those known of a row, if it is a call that stands in several places.
    pub(super) place: Option<usize>,
    /// For whoever needs a single element of it, if that is less work.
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

    /// Makes a column, or a field of one.
    pub(super) fn part(kind: SqlType, path: Vec<usize>) -> Self {
        let places = path.clone();
        let value = move |frame: &Frame<'_>| Ok(find(frame.row, &places).cloned().unwrap_or(Value::Null));
        Self { path: Some(path), ..Self::new(kind, value) }
    }

    pub(super) fn constant(kind: impl Into<Option<SqlType>>, value: Value) -> Self {
        let constant = value.clone();
        Self { constant: Some(constant), ..Self::new(kind, move |_| Ok(value.clone())) }
    }

    /// Says whether it is a column or a field of one, which allocates nothing.
    pub(crate) fn is_column(&self) -> bool {
        self.path.is_some()
    }

    /// Counts its result against the memory limit of the row.
    pub(super) fn limited(self) -> Self {
        if self.constant.is_some() {
            return self;
        }
        let inner = self.evaluate;
        let evaluate = move |frame: &Frame<'_>| frame.hold(frame.held_bytes.get(), inner(frame));
        Self { evaluate: Box::new(evaluate), ..self }
    }

    /// Evaluates it now, if what it is made of is the same for all rows.
    pub(super) fn folded(self, are_constant: bool) -> Self {
        let value = are_constant.then(|| self.evaluate(&[]).ok()).flatten();
        Self { constant: value, ..self }
    }

    /// Evaluates it for somebody who only looks at the value: a constant, a part of the row, and what is known are not copied.
    pub(super) fn look<'a>(&'a self, frame: &Frame<'a>) -> Result<Cow<'a, Value>, EvaluationError> {
        let found = match (&self.constant, &self.path, self.place) {
            (Some(constant), ..) => Some(constant),
            (None, Some(path), _) => find(frame.row, path),
            (None, None, place) => place.and_then(|place| frame.known.get(place)?.get()),
        };
        found.map_or_else(|| (self.evaluate)(frame).map(Cow::Owned), |value| Ok(Cow::Borrowed(value)))
    }

    /// Evaluates it on a row.
    ///
    /// # Errors
    /// What went wrong with the values, for the processing log.
    pub(crate) fn evaluate(&self, row: &[Value]) -> Outcome {
        self.evaluate_watched(row, &|_| ())
    }

    /// Does the same, and tells `failures` of each function in it that fails: it is null there.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub(crate) fn evaluate_watched(&self, row: &[Value], failures: &dyn Fn(&EvaluationError)) -> Outcome {
        self.evaluate_knowing((row, &[]), failures)
    }

    /// Does the same with what is known of the row from other expressions, and adds to it.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub(crate) fn evaluate_knowing(
        &self,
        (row, known): (&[Value], &[OnceCell<Value>]),
        failures: &dyn Fn(&EvaluationError),
    ) -> Outcome {
        (self.evaluate)(&Frame { row, parameters: &[], failures, known, held_bytes: &Cell::new(0) })
    }

    /// Returns its type as a text, `null` if it has none.
    pub(super) fn kind_text(&self) -> String {
        self.kind.as_ref().map_or_else(|| "null".to_owned(), ToString::to_string)
    }
}

/// Follows positions into a row; a null has no fields.
fn find<'a>(row: &'a [Value], path: &[usize]) -> Option<&'a Value> {
    let (column, fields) = path.split_first()?;
    fields.iter().try_fold(row.get(*column)?, |value, field| match value {
        Value::Struct(values) => values.get(*field),
        _ => None,
    })
}
