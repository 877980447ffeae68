//! The parser's token cursor, with primitives for keywords, identifiers, strings, numbers and errors.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use tidemill_sql_core::schema::SqlType;

use super::error::{ParseError, line_and_column};
use super::lexer::{Token, TokenKind, tokens};
use crate::ast::{Expression, ExpressionKind, Span, is_reserved};

pub(super) type Parsed<T> = Result<T, ParseError>;

/// Looks up a type registered with `CREATE TYPE`.
pub(super) type TypeLookup<'a> = &'a dyn Fn(&str) -> Option<SqlType>;

pub(super) struct Parser<'a> {
    pub(super) text: &'a str,
    tokens: Vec<Token>,
    position: usize,
    pub(super) types: TypeLookup<'a>,
    /// Types created or dropped (`None`) by earlier statements of the same input, which have not run yet.
    pub(super) changed_types: HashMap<Arc<str>, Option<SqlType>>,
    /// Parameters of the enclosing lambdas.
    pub(super) lambda_parameters: Vec<Arc<str>>,
    /// Names and aliases in `FROM` and `JOIN`.
    pub(super) sources: Vec<Arc<str>>,
    /// Qualifiers of column references, such as `a` in `a.b`.
    pub(super) qualifiers: Vec<(Arc<str>, Span)>,
    /// Span of the statement's first identifier or string.
    pub(super) subject: Option<Span>,
    /// The rows after the first of an `INSERT`.
    pub(super) further_rows: Vec<crate::ast::InsertValues>,
    /// `depth` counts the enclosing expressions; `height` is the tree height of the last parsed one.
    pub(super) depth: u32,
    pub(super) height: u32,
}

impl<'a> Parser<'a> {
    pub(super) fn new(text: &'a str, types: TypeLookup<'a>) -> Self {
        Self {
            text,
            tokens: tokens(text),
            position: 0,
            types,
            changed_types: HashMap::new(),
            lambda_parameters: Vec::new(),
            sources: Vec::new(),
            qualifiers: Vec::new(),
            subject: None,
            further_rows: Vec::new(),
            depth: 0,
            height: 0,
        }
    }

    /// Returns the token `offset` after the next one.
    pub(super) fn token_after(&self, offset: usize) -> Token {
        self.tokens[(self.position + offset).min(self.tokens.len() - 1)]
    }

    pub(super) fn token(&self) -> Token {
        self.token_after(0)
    }

    /// Consumes the next token, such as an identifier or string, and returns its text. For keywords, use
    /// `take`.
    pub(super) fn advance(&mut self) -> &'a str {
        let token = self.token();
        self.subject = self.subject.or(Some(token.span));
        self.position += 1;
        self.text_of(token)
    }

    pub(super) fn text_of(&self, token: Token) -> &'a str {
        &self.text[token.span.start..token.span.end]
    }

    /// Returns the span from `start` to the end of the last consumed token.
    pub(super) fn span_from(&self, start: usize) -> Span {
        let last = self.position.saturating_sub(1).min(self.tokens.len() - 1);
        Span { start, end: self.tokens[last].span.end }
    }

    /// Returns whether the token `offset` after the next one is this keyword or symbol, ignoring case.
    pub(super) fn is_after(&self, offset: usize, text: &str) -> bool {
        let token = self.token_after(offset);
        matches!(token.kind, TokenKind::Word | TokenKind::Symbol)
            && self.text_of(token).eq_ignore_ascii_case(text)
    }

    pub(super) fn is(&self, text: &str) -> bool {
        self.is_after(0, text)
    }

    /// Consumes `words` if all of them come next.
    pub(super) fn take_all(&mut self, words: &[&str]) -> bool {
        let are_next = words.iter().enumerate().all(|(offset, word)| self.is_after(offset, word));
        self.position += if are_next { words.len() } else { 0 };
        are_next
    }

    pub(super) fn take(&mut self, text: &str) -> bool {
        self.take_all(&[text])
    }

    pub(super) fn expect(&mut self, text: &str) -> Parsed<()> {
        if self.take(text) {
            return Ok(());
        }
        let message = format!("missing '{text}' at '{}'", self.next_text());
        Err(self.syntax_error(message, &[&format!("'{text}'")]))
    }

    /// Parses one or more comma-separated items.
    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses a possibly empty list and its closing bracket, `end`.
    pub(super) fn list_until<T>(
        &mut self,
        end: &str,
        item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let items = if self.is(end) { Vec::new() } else { self.list(item)? };
        self.expect(end)?;
        Ok(items)
    }

    fn next_text(&self) -> &'a str {
        let token = self.token();
        if token.kind == TokenKind::End { "<EOF>" } else { self.text_of(token) }
    }

    pub(super) fn syntax_error(&self, message: impl fmt::Display, expected: &[&str]) -> ParseError {
        let hint = match expected {
            [] => String::new(),
            [only] => format!("expected {only}"),
            [first @ .., last] => format!("expected {} or {last}", first.join(", ")),
        };
        ParseError::syntax(self.text, self.token().span, message, hint)
    }

    /// Builds an "Expecting" error. More than three alternatives appear only in the hint after the caret.
    pub(super) fn expected(&self, expected: &[&str]) -> ParseError {
        let message = match expected {
            [only] => format!("Expecting {only}"),
            [_, _] | [_, _, _] => format!("Expecting {{{}}}", expected.join(", ")),
            _ => String::new(),
        };
        self.syntax_error(message, expected)
    }

    /// Builds a "Syntax error at or near" error for a token that starts none of the alternatives.
    pub(super) fn unexpected(&self, expected: &[&str]) -> ParseError {
        let (line, column) = line_and_column(self.text, self.token().span.start);
        let message = format!("Syntax error at or near '{}' at line {line}:{column}", self.next_text());
        self.syntax_error(message, expected)
    }

    pub(super) fn invalid(&self, span: Span, message: impl fmt::Display) -> ParseError {
        ParseError::invalid(self.text, span, message)
    }

    /// Formats the line and column of a span for an error message.
    pub(super) fn location(&self, span: Span) -> String {
        let (line, column) = line_and_column(self.text, span.start);
        format!("Line: {line}, Col: {column}")
    }

    pub(super) fn is_name_after(&self, offset: usize) -> bool {
        let token = self.token_after(offset);
        match token.kind {
            TokenKind::Word => !is_reserved(self.text_of(token)),
            TokenKind::QuotedName => true,
            _ => false,
        }
    }

    /// Parses an identifier. Unquoted ones are converted to upper case.
    pub(super) fn name(&mut self) -> Parsed<Arc<str>> {
        let token = self.token();
        let text = self.text_of(token);
        if self.is_name_after(0) {
            self.advance();
            if token.kind == TokenKind::Word {
                return Ok(text.to_uppercase().into());
            }
            let name = unquoted(text);
            let is_trimmed = name.trim() == name && !name.is_empty();
            return if is_trimmed {
                Ok(name.into())
            } else {
                Err(self
                    .invalid(token.span, "a quoted name must not be empty, or begin or end with whitespace"))
            };
        }
        Err(match token.kind {
            TokenKind::Word => {
                let message = format!(
                    "\"{text}\" is a reserved keyword and it can't be used as an identifier. \
                     You can use it as an identifier by escaping it as `{text}`"
                );
                self.syntax_error(message, &["a name"])
            }
            TokenKind::Variable => self.unknown_variable(),
            _ => self.unexpected(&["a name"]),
        })
    }

    pub(super) fn unknown_variable(&self) -> ParseError {
        let token = self.token();
        let message =
            format!("Illegal argument at {}. Got: '{}'", self.location(token.span), self.text_of(token));
        self.invalid(token.span, message)
    }

    /// Parses a stream or table name. Its characters are restricted because it becomes part of topic names.
    pub(super) fn source_name(&mut self) -> Parsed<Arc<str>> {
        let span = self.token().span;
        let name = self.name()?;
        if name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-') {
            return Ok(name);
        }
        let message = format!(
            "Illegal argument at {}. Source names may only contain alphanumeric values, '_' or '-'. Got: '{name}'",
            self.location(span)
        );
        Err(self.invalid(span, message))
    }

    pub(super) fn string(&mut self) -> Parsed<Arc<str>> {
        let token = self.token();
        if token.kind != TokenKind::String {
            return Err(self.expected(&["STRING"]));
        }
        self.advance();
        Ok(unquoted(self.text_of(token)).into())
    }

    /// Parses a string, or an identifier without changing its case.
    pub(super) fn resource_name(&mut self) -> Parsed<Arc<str>> {
        let token = self.token();
        match token.kind {
            TokenKind::String => self.string(),
            TokenKind::Word if self.is_name_after(0) => Ok(self.advance().into()),
            _ => self.name(),
        }
    }

    /// Parses an optionally negative number, if one comes next.
    pub(super) fn number(&mut self) -> Parsed<Option<Expression>> {
        let is_negative = self.is("-");
        let token = self.token_after(usize::from(is_negative));
        if !matches!(token.kind, TokenKind::Integer | TokenKind::Decimal | TokenKind::Double) {
            return Ok(None);
        }
        let span = Span { start: self.token().span.start, end: token.span.end };
        self.position += 1 + usize::from(is_negative);
        let text = format!("{}{}", if is_negative { "-" } else { "" }, self.text_of(token));
        let kind = match token.kind {
            TokenKind::Integer => text.parse().map(ExpressionKind::Integer).ok(),
            TokenKind::Decimal => text.parse().map(ExpressionKind::Decimal).ok(),
            _ => text.parse().ok().filter(|value: &f64| value.is_finite()).map(ExpressionKind::Double),
        };
        let kind = kind.or_else(|| text.parse().map(ExpressionKind::Bigint).ok());
        let error = || self.invalid(span, format_args!("Invalid numeric literal: {text}"));
        Ok(Some(Expression { kind: kind.ok_or_else(error)?, span }))
    }

    /// Parses a non-negative integer. `clause` is used in the error message.
    pub(super) fn count(&mut self, clause: &str) -> Parsed<u32> {
        let span = self.token().span;
        let number = self.number()?.ok_or_else(|| self.expected(&["a number"]))?;
        match number.kind {
            ExpressionKind::Integer(value) if value >= 0 => Ok(value.unsigned_abs()),
            _ => Err(self.invalid(span, format_args!("Value must be integer for command: {clause}"))),
        }
    }
}

/// Strips the surrounding quotes and unescapes doubled ones.
pub(super) fn unquoted(text: &str) -> String {
    let quote = &text[..1];
    let inside = &text[1..text.len() - 1];
    inside.replace(&quote.repeat(2), quote)
}
