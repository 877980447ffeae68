//! Parses primary expressions: literals, column references, calls, `CASE`, `CAST`, constructors and
//! subscripts.

use std::sync::Arc;

use super::cursor::{Parsed, Parser, unquoted};
use super::lexer::TokenKind;
use crate::ast::{Expression, ExpressionKind, IntervalUnit, WhenClause, is_reserved};

impl Parser<'_> {
    pub(super) fn primary(&mut self) -> Parsed<Expression> {
        let token = self.token();
        let kind = match token.kind {
            TokenKind::String => ExpressionKind::String(unquoted(self.advance()).into()),
            TokenKind::Variable => return Err(self.unknown_variable()),
            TokenKind::Symbol if self.take("(") => {
                let inside = self.expression()?;
                self.expect(")")?;
                return Ok(inside);
            }
            TokenKind::Word => self.word()?,
            TokenKind::QuotedName => self.named()?,
            _ => return Err(self.unexpected(&["an expression"])),
        };
        Ok(Expression { kind, span: self.span_from(token.span.start) })
    }

    /// Parses any number of `[index]` and `->field` suffixes.
    pub(super) fn parts_of(&mut self, mut base: Expression) -> Parsed<Expression> {
        let start = base.span.start;
        loop {
            let kind = if self.take("[") {
                let index = Box::new(self.value_expression()?);
                self.expect("]")?;
                ExpressionKind::Subscript { base: Box::new(base), index }
            } else if self.is("->") && !self.is_after(1, "*") {
                self.advance();
                ExpressionKind::Dereference { base: Box::new(base), field: self.name()? }
            } else {
                return Ok(base);
            };
            base = Expression { kind, span: self.span_from(start) };
            self.grow()?;
        }
    }

    fn word(&mut self) -> Parsed<ExpressionKind> {
        if self.take("NULL") {
            Ok(ExpressionKind::Null)
        } else if self.is("TRUE") || self.is("FALSE") {
            Ok(ExpressionKind::Boolean(self.advance().eq_ignore_ascii_case("TRUE")))
        } else if self.take("CASE") {
            self.case()
        } else if self.take("CAST") {
            self.expect("(")?;
            let operand = Box::new(self.expression()?);
            self.expect("AS")?;
            let target = self.sql_type()?;
            self.expect(")")?;
            Ok(ExpressionKind::Cast { operand, target })
        } else if self.take_all(&["ARRAY", "["]) {
            Ok(ExpressionKind::Array(self.list_until("]", Self::expression)?))
        } else if self.take_all(&["MAP", "("]) {
            let entry = |parser: &mut Self| {
                let key = parser.expression()?;
                parser.expect(":=")?;
                Ok((key, parser.expression()?))
            };
            Ok(ExpressionKind::Map(self.list_until(")", entry)?))
        } else if self.take_all(&["STRUCT", "("]) {
            let field = |parser: &mut Self| {
                let name = parser.name()?;
                parser.expect(":=")?;
                Ok((name, parser.expression()?))
            };
            Ok(ExpressionKind::Struct(self.list_until(")", field)?))
        } else if self.is_name_after(0) {
            self.named()
        } else {
            Err(self.unexpected(&["an expression"]))
        }
    }

    fn case(&mut self) -> Parsed<ExpressionKind> {
        let operand = if self.is("WHEN") { None } else { Some(Box::new(self.value_expression()?)) };
        self.expect("WHEN")?;
        let mut whens = Vec::new();
        loop {
            let condition = self.expression()?;
            self.expect("THEN")?;
            whens.push(WhenClause { condition, result: self.expression()? });
            if !self.take("WHEN") {
                break;
            }
        }
        let default = if self.take("ELSE") { Some(Box::new(self.expression()?)) } else { None };
        if self.take("END") {
            return Ok(ExpressionKind::Case { operand, whens, default });
        }
        Err(if default.is_some() {
            self.expected(&["'END'"])
        } else {
            self.expected(&["'WHEN'", "'ELSE'", "'END'"])
        })
    }

    /// Parses a column reference or a function call.
    fn named(&mut self) -> Parsed<ExpressionKind> {
        let span = self.token().span;
        let name = self.name()?;
        if self.take("(") {
            // `COUNT(*)` is `COUNT()`.
            let arguments =
                if self.take_all(&["*", ")"]) { Vec::new() } else { self.list_until(")", Self::argument)? };
            return Ok(ExpressionKind::Call { function: name, arguments });
        }
        if self.is(".") && !self.is_after(1, "*") {
            self.advance();
            self.qualifiers.push((Arc::clone(&name), span));
            return Ok(ExpressionKind::Column { source: Some(name), name: self.name()? });
        }
        if self.lambda_parameters.contains(&name) {
            return Ok(ExpressionKind::LambdaParameter(name));
        }
        Ok(ExpressionKind::Column { source: None, name })
    }

    fn argument(&mut self) -> Parsed<Expression> {
        let token = self.token();
        let word = self.text_of(token);
        // Non-reserved units, such as `DAY`, parse as column names.
        let unit = interval_unit(word).filter(|_| token.kind == TokenKind::Word && is_reserved(word));
        if let Some(unit) = unit {
            self.advance();
            return Ok(Expression { kind: ExpressionKind::IntervalUnit(unit), span: token.span });
        }
        if self.is_lambda() { self.lambda() } else { self.expression() }
    }

    /// Returns whether `name =>` or `(name, ..) =>` comes next.
    fn is_lambda(&self) -> bool {
        let mut offset = 1;
        if self.is("(") {
            while self.is_name_after(offset) && self.is_after(offset + 1, ",") {
                offset += 2;
            }
            offset += 2;
        }
        self.is_after(offset, "=>")
    }

    fn lambda(&mut self) -> Parsed<Expression> {
        let start = self.token().span.start;
        let parameters = if self.take("(") { self.list_until(")", Self::name)? } else { vec![self.name()?] };
        self.expect("=>")?;
        let outer = self.lambda_parameters.len();
        self.lambda_parameters.extend(parameters.iter().cloned());
        let body = Box::new(self.expression()?);
        self.lambda_parameters.truncate(outer);
        Ok(Expression { kind: ExpressionKind::Lambda { parameters, body }, span: self.span_from(start) })
    }
}

/// Parses an interval unit in singular or plural, such as `DAY` or `DAYS`.
pub fn interval_unit(word: &str) -> Option<IntervalUnit> {
    let word = word.to_ascii_uppercase();
    match word.strip_suffix('S').unwrap_or(&word) {
        "MILLISECOND" => Some(IntervalUnit::Milliseconds),
        "SECOND" => Some(IntervalUnit::Seconds),
        "MINUTE" => Some(IntervalUnit::Minutes),
        "HOUR" => Some(IntervalUnit::Hours),
        "DAY" => Some(IntervalUnit::Days),
        _ => None,
    }
}
