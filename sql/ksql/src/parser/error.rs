//! Parse errors with line, column and a caret under the offending token.

use std::fmt;

use crate::ast::Span;

/// A parse error. Displays as ksqlDB's message, followed by the source line and a caret:
///
/// ```text
/// line 1:7: Syntax Error
/// Expecting FROM
/// Statement: SELECT;
///                  ^ expected FROM
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseError {
    pub message: String,
    pub span: Span,
    /// The source line in which the span starts.
    line: String,
    /// Number of characters in the line before the span.
    column: usize,
    /// Printed after the caret.
    hint: String,
}

impl ParseError {
    /// Creates an error for a statement that is syntactically correct but invalid.
    pub(super) fn invalid(text: &str, span: Span, message: impl fmt::Display) -> Self {
        let (_, column) = line_and_column(text, span.start);
        let before = text.get(..span.start).unwrap_or(text);
        let start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let line = text[start..].lines().next().unwrap_or_default().to_owned();
        let message = format!("Failed to prepare statement: {message}");
        Self { message, span, line, column: column - 1, hint: String::new() }
    }

    /// Creates a syntax error. `hint` lists the expected tokens.
    pub(super) fn syntax(text: &str, span: Span, message: impl fmt::Display, hint: String) -> Self {
        let (line, column) = line_and_column(text, span.start);
        let message = format!("line {line}:{column}: Syntax Error\n{message}");
        Self { message, hint, ..Self::invalid(text, span, "") }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const LABEL: &str = "Statement: ";
        let Self { message, line, hint, .. } = self;
        // Not a format width, which panics above 65,535.
        let caret = format!("{}^ {hint}", " ".repeat(LABEL.len() + self.column));
        write!(formatter, "{message}\n{LABEL}{line}\n{}", caret.trim_end())
    }
}

impl std::error::Error for ParseError {}

/// Converts a byte offset to a line and character column, both 1-based.
pub(crate) fn line_and_column(text: &str, position: usize) -> (usize, usize) {
    let before = text.get(..position).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}
