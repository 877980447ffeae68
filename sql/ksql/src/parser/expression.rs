//! Parses operator expressions by precedence climbing.

use super::cursor::{Parsed, Parser};
use super::error::ParseError;
use crate::ast::{ArithmeticOperator, ComparisonOperator, Expression, ExpressionKind, LogicalOperator, Span};

/// Maximum height of an expression tree. Later passes recurse once per level.
const MAX_DEPTH: u32 = 400;
/// Maximum parser recursion. Lower than `MAX_DEPTH`, because nested calls use more stack than `a + b + c`.
const MAX_NESTING: u32 = 200;

// Operator precedence, lowest first: `a OR b AND NOT c = d || e + f * -g`.
const OR: u8 = 1;
const AND: u8 = 2;
const NOT: u8 = 3;
const PREDICATE: u8 = 4;
const CONCAT: u8 = 5;
const SUM: u8 = 6;
const PRODUCT: u8 = 7;
const SIGN: u8 = 8;

/// A binary infix operator.
#[derive(Clone, Copy)]
enum Operator {
    Logical(LogicalOperator),
    Comparison(ComparisonOperator),
    Arithmetic(ArithmeticOperator),
    Concat,
}

const OPERATORS: [(&str, u8, Operator); 15] = [
    ("OR", OR, Operator::Logical(LogicalOperator::Or)),
    ("AND", AND, Operator::Logical(LogicalOperator::And)),
    ("=", PREDICATE, Operator::Comparison(ComparisonOperator::Equal)),
    ("<>", PREDICATE, Operator::Comparison(ComparisonOperator::NotEqual)),
    ("!=", PREDICATE, Operator::Comparison(ComparisonOperator::NotEqual)),
    ("<", PREDICATE, Operator::Comparison(ComparisonOperator::Less)),
    ("<=", PREDICATE, Operator::Comparison(ComparisonOperator::LessOrEqual)),
    (">", PREDICATE, Operator::Comparison(ComparisonOperator::Greater)),
    (">=", PREDICATE, Operator::Comparison(ComparisonOperator::GreaterOrEqual)),
    ("||", CONCAT, Operator::Concat),
    ("+", SUM, Operator::Arithmetic(ArithmeticOperator::Add)),
    ("-", SUM, Operator::Arithmetic(ArithmeticOperator::Subtract)),
    ("*", PRODUCT, Operator::Arithmetic(ArithmeticOperator::Multiply)),
    ("/", PRODUCT, Operator::Arithmetic(ArithmeticOperator::Divide)),
    ("%", PRODUCT, Operator::Arithmetic(ArithmeticOperator::Modulus)),
];

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Parsed<Expression> {
        self.operators(OR)
    }

    /// Parses an expression that allows `AND`, `OR`, `NOT` and comparisons only inside parentheses.
    pub(super) fn value_expression(&mut self) -> Parsed<Expression> {
        self.operators(CONCAT)
    }

    /// Parses operands joined by operators of at least `minimum` precedence.
    fn operators(&mut self, minimum: u8) -> Parsed<Expression> {
        let before = std::mem::take(&mut self.height);
        self.depth += 1;
        if self.depth > MAX_NESTING {
            return Err(self.too_large());
        }
        let start = self.token().span.start;
        let (mut left, mut maximum) = self.operand(minimum)?;
        loop {
            let next = OPERATORS.into_iter().find(|(symbol, ..)| self.is(symbol));
            if let Some((_, strength, operator)) = next {
                if !(minimum..=maximum).contains(&strength) {
                    break;
                }
                self.advance();
                let right = self.operators(strength + 1)?;
                left = Expression { kind: operator.between(left, right), span: self.span_from(start) };
                maximum = if strength == PREDICATE { AND } else { strength };
            } else if (minimum..=maximum).contains(&PREDICATE) && self.is_predicate() {
                left = self.predicate(left, start)?;
                // Predicates are non-associative: `a IS NULL = b` is an error.
                maximum = AND;
            } else {
                break;
            }
            self.grow()?;
        }
        self.depth -= 1;
        self.grow()?;
        self.height = self.height.max(before);
        Ok(left)
    }

    /// Adds one level to the height of the current expression and checks the limit.
    pub(super) fn grow(&mut self) -> Parsed<()> {
        self.height += 1;
        if self.height > MAX_DEPTH { Err(self.too_large()) } else { Ok(()) }
    }

    pub(super) fn too_large(&self) -> ParseError {
        let message = "Error processing statement: Statement is too large to parse. \
                       This may be caused by having too many nested expressions in the statement.";
        self.invalid(self.token().span, message)
    }

    /// Parses an operand with its prefix operators. Also returns the highest precedence allowed after it.
    fn operand(&mut self, minimum: u8) -> Parsed<(Expression, u8)> {
        let start = self.token().span.start;
        if minimum <= NOT && self.take("NOT") {
            let kind = ExpressionKind::Not(Box::new(self.operators(NOT)?));
            return Ok((Expression { kind, span: self.span_from(start) }, AND));
        }
        let is_negative = self.is("-");
        let number = self.number()?;
        if number.is_none() && (is_negative || self.is("+")) {
            self.advance();
            let operand = Box::new(self.operators(SIGN)?);
            let kind = ExpressionKind::Signed { is_negative, operand };
            return Ok((Expression { kind, span: self.span_from(start) }, PRODUCT));
        }
        let primary = match number {
            Some(number) => number,
            None => self.primary()?,
        };
        Ok((self.parts_of(primary)?, PRODUCT))
    }

    fn is_predicate(&self) -> bool {
        let offset = usize::from(self.is("NOT"));
        self.is("IS") || ["BETWEEN", "IN", "LIKE"].iter().any(|word| self.is_after(offset, word))
    }

    /// Parses a keyword predicate after its operand: `IS`, `BETWEEN`, `IN` or `LIKE`.
    fn predicate(&mut self, operand: Expression, start: usize) -> Parsed<Expression> {
        let operand = Box::new(operand);
        if self.take("IS") {
            let is_negated = self.take("NOT");
            let kind = if self.take("NULL") {
                ExpressionKind::IsNull { operand, is_negated }
            } else if self.take_all(&["DISTINCT", "FROM"]) {
                let operator = if is_negated {
                    ComparisonOperator::IsNotDistinctFrom
                } else {
                    ComparisonOperator::IsDistinctFrom
                };
                let right = Box::new(self.value_expression()?);
                ExpressionKind::Comparison { operator, left: operand, right }
            } else {
                return Err(self.expected(&["'NULL'", "'DISTINCT'"]));
            };
            return Ok(Expression { kind, span: self.span_from(start) });
        }
        let is_negated = self.take("NOT");
        let kind = if self.take("BETWEEN") {
            let lower = Box::new(self.value_expression()?);
            self.expect("AND")?;
            ExpressionKind::Between { operand, lower, upper: Box::new(self.value_expression()?) }
        } else if self.take("IN") {
            self.expect("(")?;
            let list = self.list(Self::expression)?;
            self.expect(")")?;
            ExpressionKind::In { operand, list }
        } else {
            self.expect("LIKE")?;
            let pattern = Box::new(self.value_expression()?);
            ExpressionKind::Like { operand, pattern, escape: self.escape()? }
        };
        let span = self.span_from(start);
        let predicate = Expression { kind, span };
        if !is_negated {
            return Ok(predicate);
        }
        self.grow()?;
        Ok(Expression { kind: ExpressionKind::Not(Box::new(predicate)), span })
    }

    fn escape(&mut self) -> Parsed<Option<char>> {
        if !self.take("ESCAPE") {
            return Ok(None);
        }
        let span = self.token().span;
        let text = self.string()?;
        let mut characters = text.chars();
        match (characters.next(), characters.next()) {
            (Some(escape), None) => Ok(Some(escape)),
            _ => Err(self.escape_error(span, &text)),
        }
    }

    fn escape_error(&self, span: Span, text: &str) -> ParseError {
        let location = self.location(span);
        self.invalid(span, format_args!("{location}: Expected single character escape but got: {text}"))
    }
}

impl Operator {
    fn between(self, left: Expression, right: Expression) -> ExpressionKind {
        let operands = (Box::new(left), Box::new(right));
        match (self, operands) {
            (Self::Logical(operator), (left, right)) => ExpressionKind::Logical { operator, left, right },
            (Self::Comparison(operator), (left, right)) => {
                ExpressionKind::Comparison { operator, left, right }
            }
            (Self::Arithmetic(operator), (left, right)) => {
                ExpressionKind::Arithmetic { operator, left, right }
            }
            (Self::Concat, (left, right)) => {
                ExpressionKind::Call { function: "CONCAT".into(), arguments: vec![*left, *right] }
            }
        }
    }
}

#[cfg(test)]
mod tests;
