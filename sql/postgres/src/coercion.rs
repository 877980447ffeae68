//! Says which types convert to which, and finds the type that several have in common (chapter 10 of the Postgres manual).
//!
//! ksqlDB's `DECIMAL(p, s)`, `TIME` and `TIMESTAMP` are Postgres's `numeric`, `time` and `timestamp` with a modifier. The
//! rules apply to the [`widened`] types, and keep a modifier where all values have it.

use tidemill_sql_core::exact::opaque::{CITEXT, HSTORE, MONEY, name_of};
use tidemill_sql_core::schema::{ExactType, SqlType, StructField};

/// The most digits of a `DECIMAL`.
pub(crate) const MAX_DIGITS: u32 = 38;

/// Where a cast is applied without being written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CastContext {
    Implicit,
    Explicit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Category {
    Number,
    String,
    DateTime,
    Other,
}

/// Returns a type without its modifier.
pub fn widened(kind: &SqlType) -> SqlType {
    match kind {
        SqlType::Decimal { .. } => SqlType::NUMERIC,
        SqlType::Time => SqlType::EXACT_TIME,
        SqlType::Timestamp => SqlType::EXACT_TIMESTAMP,
        SqlType::Exact(ExactType::Char(_)) => SqlType::BPCHAR,
        SqlType::Exact(ExactType::Varchar(_)) => SqlType::VARCHAR,
        SqlType::Array(element) => SqlType::Array(Box::new(widened(element))),
        other => other.clone(),
    }
}

/// Returns the category of a type, and its rank in it. A type converts implicitly to those of a higher rank.
fn ranked(kind: &SqlType) -> (Category, u8) {
    match widened(kind) {
        SqlType::SMALLINT => (Category::Number, 0),
        SqlType::Integer => (Category::Number, 1),
        SqlType::Bigint => (Category::Number, 2),
        SqlType::NUMERIC => (Category::Number, 3),
        SqlType::REAL => (Category::Number, 4),
        SqlType::Double => (Category::Number, 5),
        SqlType::BPCHAR => (Category::String, 0),
        SqlType::VARCHAR => (Category::String, 1),
        SqlType::String => (Category::String, 2),
        SqlType::Date => (Category::DateTime, 0),
        SqlType::EXACT_TIMESTAMP => (Category::DateTime, 1),
        SqlType::TIMESTAMPTZ => (Category::DateTime, 2),
        _ => (Category::Other, 0),
    }
}

pub(crate) fn category(kind: &SqlType) -> Category {
    if *kind == SqlType::EXACT_TIME { Category::DateTime } else { ranked(kind).0 }
}

pub(crate) fn is_preferred(kind: &SqlType) -> bool {
    matches!(
        *kind,
        SqlType::Double | SqlType::String | SqlType::TIMESTAMPTZ | SqlType::INTERVAL | SqlType::Boolean
    )
}

/// Returns `None` if there is no cast. It ignores modifiers, which only an explicit cast applies.
pub fn cast_context(from: &SqlType, to: &SqlType) -> Option<CastContext> {
    let (from_category, from_rank) = ranked(from);
    let (to_category, to_rank) = ranked(to);
    match (widened(from), widened(to)) {
        (from, to) if from == to => Some(CastContext::Implicit),
        (SqlType::Array(from), SqlType::Array(to)) => cast_context(&from, &to),
        (SqlType::Struct(from), SqlType::Struct(to)) if from.len() == to.len() => {
            let is_implicit = |(from, to): (&StructField, &StructField)| {
                cast_context(&from.kind, &to.kind) == Some(CastContext::Implicit)
            };
            from.iter().zip(&to).all(is_implicit).then_some(CastContext::Implicit)
        }
        (_, SqlType::String | SqlType::VARCHAR) if name_of(from) == Some(CITEXT) => {
            Some(CastContext::Implicit)
        }
        (_, SqlType::NUMERIC) if name_of(from) == Some(MONEY) => Some(CastContext::Explicit),
        (_, SqlType::JSON | SqlType::JSONB) if name_of(from) == Some(HSTORE) => Some(CastContext::Explicit),
        (SqlType::EXACT_TIME, SqlType::INTERVAL) => Some(CastContext::Implicit),
        _ if from_category == to_category && from_category != Category::Other => {
            Some(if from_rank < to_rank { CastContext::Implicit } else { CastContext::Explicit })
        }
        (_, SqlType::Map(..) | SqlType::Struct(_)) => None,
        _ if from_category == Category::String || to_category == Category::String => {
            Some(CastContext::Explicit)
        }
        (SqlType::JSONB, _) if to_category == Category::Number => Some(CastContext::Explicit),
        (SqlType::Integer, SqlType::Boolean)
        | (SqlType::Boolean, SqlType::Integer)
        | (SqlType::EXACT_TIMESTAMP | SqlType::TIMESTAMPTZ | SqlType::INTERVAL, SqlType::EXACT_TIME)
        | (SqlType::JSON, SqlType::JSONB)
        | (SqlType::JSONB, SqlType::JSON | SqlType::Boolean) => Some(CastContext::Explicit),
        _ => None,
    }
}

/// Returns whether `INSERT` and `UPDATE` convert a value for a column without a written cast.
pub fn is_assignable(from: &SqlType, to: &SqlType) -> bool {
    let is_json = |kind: &SqlType| matches!(*kind, SqlType::JSON | SqlType::JSONB);
    match (from, to, cast_context(from, to)) {
        (_, _, None) => false,
        (_, _, Some(CastContext::Implicit)) => true,
        (SqlType::Array(from), SqlType::Array(to), _) => is_assignable(from, to),
        _ if category(to) == Category::String || (is_json(from) && is_json(to)) => true,
        _ => category(from) == category(to) && category(to) != Category::Other,
    }
}

/// The digits of an integer or decimal type.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Digits {
    pub(crate) whole: u32,
    pub(crate) scale: u32,
}

impl Digits {
    pub(crate) fn of(kind: &SqlType) -> Option<Self> {
        let integer = |whole| Some(Self { whole, scale: 0 });
        match *kind {
            SqlType::SMALLINT => integer(5),
            SqlType::Integer => integer(10),
            SqlType::Bigint => integer(19),
            SqlType::Decimal { precision, scale } => {
                Some(Self { whole: precision.saturating_sub(scale), scale })
            }
            _ => None,
        }
    }

    pub(crate) fn max(self, other: Self) -> Self {
        Self { whole: self.whole.max(other.whole), scale: self.scale.max(other.scale) }
    }

    /// Returns the decimal that has these digits, or `numeric` if they are too many.
    pub(crate) fn to_type(self) -> SqlType {
        match self.whole.saturating_add(self.scale) {
            precision @ ..=MAX_DIGITS => SqlType::Decimal { precision: precision.max(1), scale: self.scale },
            _ => SqlType::NUMERIC,
        }
    }
}

/// Returns the type of a `CASE`, `UNION` or array that has values of both types. Each keeps the scale that it has.
pub fn common_type(one: &SqlType, other: &SqlType) -> Option<SqlType> {
    match (one, other) {
        _ if one == other => return Some(one.clone()),
        (SqlType::Array(one), SqlType::Array(other)) => {
            return Some(SqlType::Array(Box::new(common_type(one, other)?)));
        }
        (SqlType::Struct(fields), SqlType::Struct(others)) if fields.len() == others.len() => {
            let field = |(field, other): (&StructField, &StructField)| {
                Some(StructField { name: field.name.clone(), kind: common_type(&field.kind, &other.kind)? })
            };
            return fields.iter().zip(others).map(field).collect::<Option<_>>().map(SqlType::Struct);
        }
        // Each string type converts to the others implicitly, so the first is kept.
        _ if category(one) == Category::String && category(other) == Category::String => {
            return Some(widened(one));
        }
        (text, kind) | (kind, text) if text.is_text() && name_of(kind) == Some(CITEXT) => {
            return Some(widened(text));
        }
        _ => {}
    }
    let converts =
        |from, to| cast_context(from, to) == Some(CastContext::Implicit) && ranked(from).0 == ranked(to).0;
    let common = widened(if converts(one, other) { other } else { converts(other, one).then_some(one)? });
    Some(match Digits::of(one).zip(Digits::of(other)) {
        Some((one, other)) if common == SqlType::NUMERIC && one.scale == other.scale => {
            one.max(other).to_type()
        }
        _ => common,
    })
}

/// Returns the type in which two values are compared.
pub fn comparison_type(one: &SqlType, other: &SqlType) -> Option<SqlType> {
    let common = common_type(one, other)?;
    Some(match (common, Digits::of(one).zip(Digits::of(other))) {
        (SqlType::NUMERIC, Some((one, other))) => one.max(other).to_type(),
        (SqlType::REAL, _) if one != other => SqlType::Double,
        // `varchar` has no operators of its own. It takes those of a `char(n)` beside it, and otherwise those of `text`.
        (SqlType::BPCHAR, _) if *other == SqlType::String => SqlType::String,
        (SqlType::VARCHAR, _) if widened(other) == SqlType::BPCHAR => SqlType::BPCHAR,
        (kind, _) if kind.is_text() => SqlType::String,
        (common, _) => common,
    })
}
