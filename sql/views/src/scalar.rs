//! The stored form of expressions, which does not depend on the version of DataFusion. `functions` converts it back.

use std::collections::BTreeSet;
use std::io::Cursor;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::DataType;
use datafusion::arrow::ipc::reader::StreamReader;
use datafusion::arrow::ipc::writer::StreamWriter;
use datafusion::common::{Result, ScalarValue, internal_datafusion_err};
use serde::{Deserialize, Serialize};
use tidemill_sql_postgres::ResolvedCall;
use tidemill_sql_standard::Template;

/// An expression over the columns of one row.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scalar {
    Column(usize),
    /// A column of the enclosing query. The planner replaces all of them.
    #[serde(skip)]
    Outer(usize),
    Literal(Literal),
    Call(Function, Vec<Scalar>),
}

/// An operator or function. Types are in Arrow's notation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Function {
    /// By its SQL symbol.
    Binary(String),
    Not,
    Negative,
    IsNull,
    IsTrue,
    IsFalse,
    Like {
        is_similar: bool,
        ignores_case: bool,
        escape: Option<char>,
    },
    /// The arguments are the pairs of a condition and its result, then any default.
    Case,
    Cast(String),
    TryCast(String),
    /// The first argument is compared with the others.
    In,
    /// A function of DataFusion, or one that the user has registered.
    Named(String),
    /// An expression of the function registry.
    Template(Template),
    /// A function, operator or cast of the `postgres` dialect.
    Postgres(ResolvedCall),
}

/// A constant. It has text if that identifies the value, and otherwise an Arrow IPC stream.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Literal {
    kind: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    arrow: Option<String>,
}

impl Literal {
    pub(crate) fn of(value: &ScalarValue) -> Result<Self> {
        let text = value.cast_to(&DataType::Utf8).ok().and_then(|text| Some(text.try_as_str()??.to_owned()));
        let literal = Self { kind: value.data_type().to_string(), text, arrow: None };
        if literal.value().is_ok_and(|parsed| parsed == *value) {
            return Ok(literal);
        }
        let batch = RecordBatch::try_from_iter([("value", value.to_array()?)])?;
        let mut writer = StreamWriter::try_new(Vec::new(), &batch.schema())?;
        writer.write(&batch)?;
        Ok(Self { text: None, arrow: Some(BASE64_STANDARD.encode(writer.into_inner()?)), ..literal })
    }

    pub(crate) fn value(&self) -> Result<ScalarValue> {
        let corrupt = || internal_datafusion_err!("a stored constant is corrupt");
        match (&self.text, &self.arrow) {
            (_, Some(arrow)) => {
                let bytes = BASE64_STANDARD.decode(arrow).map_err(|_| corrupt())?;
                let batch = StreamReader::try_new(Cursor::new(bytes), None)?.next().ok_or_else(corrupt)??;
                ScalarValue::try_from_array(batch.columns().first().ok_or_else(corrupt)?, 0)
            }
            (Some(text), None) => ScalarValue::try_from_string(text.clone(), &self.kind.parse()?),
            (None, None) => ScalarValue::try_from(&self.kind.parse::<DataType>()?),
        }
    }
}

impl Scalar {
    pub(crate) const AND: &str = "AND";
    pub(crate) const EQUAL: &str = "=";
    pub(crate) const NOT_DISTINCT: &str = "IS NOT DISTINCT FROM";

    pub(crate) fn literal(value: impl Into<ScalarValue>) -> Result<Self> {
        Literal::of(&value.into()).map(Self::Literal)
    }

    pub(crate) fn columns(positions: impl IntoIterator<Item = usize>) -> Vec<Self> {
        positions.into_iter().map(Self::Column).collect()
    }

    pub(crate) fn binary(self, symbol: &str, right: Self) -> Self {
        Self::Call(Function::Binary(symbol.to_owned()), vec![self, right])
    }

    pub(crate) fn passed_to(self, function: Function) -> Self {
        Self::Call(function, vec![self])
    }

    /// Returns the operands if this is a binary operator.
    pub(crate) fn as_binary(&self) -> Option<(&Self, &str, &Self)> {
        let Self::Call(Function::Binary(symbol), operands) = self else { return None };
        Some((operands.first()?, symbol, operands.get(1)?))
    }

    pub(crate) fn as_column(&self) -> Option<usize> {
        if let Self::Column(position) = self { Some(*position) } else { None }
    }

    pub(crate) fn as_constant(&self) -> Option<ScalarValue> {
        if let Self::Literal(literal) = self { literal.value().ok() } else { None }
    }

    /// Joins conditions with AND.
    pub(crate) fn all(conditions: impl IntoIterator<Item = Self>) -> Option<Self> {
        conditions.into_iter().reduce(|left, right| left.binary(Self::AND, right))
    }

    /// Splits a condition at its ANDs.
    pub(crate) fn conjuncts(self) -> Vec<Self> {
        match self {
            Self::Call(Function::Binary(symbol), operands) if symbol == Self::AND => {
                operands.into_iter().flat_map(Self::conjuncts).collect()
            }
            other => vec![other],
        }
    }

    /// Returns whether any part of the expression is a call of `function`.
    pub(crate) fn calls(&self, function: &Function) -> bool {
        let Self::Call(called, arguments) = self else { return false };
        called == function || arguments.iter().any(|argument| argument.calls(function))
    }

    /// Returns whether it has a function from the allow list of the `postgres` dialect.
    pub(crate) fn calls_postgres(&self) -> bool {
        let Self::Call(called, arguments) = self else { return false };
        matches!(called, Function::Postgres(_)) || arguments.iter().any(Self::calls_postgres)
    }

    fn leaves(&self) -> Vec<&Self> {
        match self {
            Self::Call(_, arguments) => arguments.iter().flat_map(Self::leaves).collect(),
            leaf => vec![leaf],
        }
    }

    pub(crate) fn used_columns(&self) -> BTreeSet<usize> {
        self.leaves().into_iter().filter_map(Self::as_column).collect()
    }

    pub(crate) fn is_correlated(&self) -> bool {
        self.leaves().iter().any(|leaf| matches!(leaf, Self::Outer(_)))
    }

    /// Replaces the leaves for which `replace` has a result.
    pub(crate) fn replacing(&self, replace: &dyn Fn(&Self) -> Option<Self>) -> Self {
        match self {
            Self::Call(function, arguments) => Self::Call(
                function.clone(),
                arguments.iter().map(|argument| argument.replacing(replace)).collect(),
            ),
            leaf => replace(leaf).unwrap_or_else(|| leaf.clone()),
        }
    }

    /// Moves the columns to other positions.
    pub(crate) fn moving(&self, position: impl Fn(usize) -> usize) -> Self {
        self.replacing(&|leaf| leaf.as_column().map(|column| Self::Column(position(column))))
    }
}
