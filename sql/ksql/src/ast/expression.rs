//! Syntax tree of SQL expressions.

use std::sync::Arc;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Decimal;

/// A byte range in the SQL text.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Span {
    pub start: usize,
    pub end: usize,
}

/// An expression and its source span. Equality ignores the span.
#[derive(Debug, Clone)]
pub struct Expression {
    pub kind: ExpressionKind,
    pub span: Span,
}

impl Expression {
    /// Creates an expression that stands in no SQL text.
    pub fn new(kind: ExpressionKind) -> Self {
        Self { kind, span: Span::default() }
    }

    pub fn column(name: impl Into<Arc<str>>) -> Self {
        Self::new(ExpressionKind::Column { source: None, name: name.into() })
    }

    /// Returns a literal with the type that the parser gives to its digits.
    pub fn integer(number: i64) -> Self {
        Self::new(i32::try_from(number).map_or(ExpressionKind::Bigint(number), ExpressionKind::Integer))
    }

    #[must_use]
    pub fn and(self, right: Self) -> Self {
        let operator = LogicalOperator::And;
        Self::new(ExpressionKind::Logical { operator, left: Box::new(self), right: Box::new(right) })
    }

    #[must_use]
    pub fn cast(self, target: SqlType) -> Self {
        Self::new(ExpressionKind::Cast { operand: Box::new(self), target })
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        match (&self.kind, &other.kind) {
            // As numbers, 1.0 and 1.00 are equal, but their types and texts are not.
            (ExpressionKind::Decimal(left), ExpressionKind::Decimal(right)) => {
                left == right && left.scale() == right.scale()
            }
            (left, right) => left == right,
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum ExpressionKind {
    Null,
    Boolean(bool),
    /// An integer literal that fits in 32 bits.
    Integer(i32),
    Bigint(i64),
    /// A literal with an exponent.
    Double(f64),
    /// A literal with a decimal point.
    Decimal(Decimal),
    String(Arc<str>),
    /// `SECONDS` and the like, as an argument of a function.
    IntervalUnit(IntervalUnit),
    /// `name` or `source.name`.
    Column {
        source: Option<Arc<str>>,
        name: Arc<str>,
    },
    /// A reference to a lambda parameter in the lambda's body.
    LambdaParameter(Arc<str>),
    Arithmetic {
        operator: ArithmeticOperator,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    /// `-x`, or `+x` if not negative.
    Signed {
        is_negative: bool,
        operand: Box<Expression>,
    },
    Comparison {
        operator: ComparisonOperator,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    Logical {
        operator: LogicalOperator,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    Not(Box<Expression>),
    IsNull {
        operand: Box<Expression>,
        is_negated: bool,
    },
    /// `NOT BETWEEN`, `NOT IN` and `NOT LIKE` are a `Not` around these.
    Between {
        operand: Box<Expression>,
        lower: Box<Expression>,
        upper: Box<Expression>,
    },
    In {
        operand: Box<Expression>,
        list: Vec<Expression>,
    },
    Like {
        operand: Box<Expression>,
        pattern: Box<Expression>,
        escape: Option<char>,
    },
    /// With an operand (simple `CASE`), each condition is a value to compare with the operand.
    Case {
        operand: Option<Box<Expression>>,
        whens: Vec<WhenClause>,
        default: Option<Box<Expression>>,
    },
    Cast {
        operand: Box<Expression>,
        target: SqlType,
    },
    Call {
        function: Arc<str>,
        arguments: Vec<Expression>,
    },
    Lambda {
        parameters: Vec<Arc<str>>,
        body: Box<Expression>,
    },
    /// `base[index]`
    Subscript {
        base: Box<Expression>,
        index: Box<Expression>,
    },
    /// `base->field`
    Dereference {
        base: Box<Expression>,
        field: Arc<str>,
    },
    Array(Vec<Expression>),
    Map(Vec<(Expression, Expression)>),
    Struct(Vec<(Arc<str>, Expression)>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IntervalUnit {
    Milliseconds,
    Seconds,
    Minutes,
    Hours,
    Days,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArithmeticOperator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulus,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ComparisonOperator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    IsDistinctFrom,
    IsNotDistinctFrom,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogicalOperator {
    And,
    Or,
}

#[derive(Debug, Clone, PartialEq)]
pub struct WhenClause {
    pub condition: Expression,
    pub result: Expression,
}
