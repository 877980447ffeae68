//! Splits SQL text into tokens. Case folding, reserved words and unquoting are left to the parser.

use crate::ast::Span;

/// The kind of a token. Whitespace and comments produce no tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// An unquoted identifier or a keyword.
    Word,
    /// A name in backquotes or double quotes.
    QuotedName,
    /// A string literal in single quotes.
    String,
    Integer,
    /// A number with a decimal point.
    Decimal,
    /// A number with an exponent.
    Double,
    /// `${name}`
    Variable,
    /// An operator, a bracket or any other character.
    Symbol,
    /// End of input.
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: TokenKind,
    pub(super) span: Span,
}

/// Operators of two characters.
const LONG_SYMBOLS: [&str; 8] = ["<>", "!=", "<=", ">=", "||", ":=", "->", "=>"];

/// Returns the tokens of a text; the last one is [`TokenKind::End`].
pub(super) fn tokens(text: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut start = 0;
    // Computed once; otherwise every unterminated comment would scan to the end of the input.
    let last_comment_end = text.rfind("*/");
    while let Some(rest) = text.get(start..).filter(|rest| !rest.is_empty()) {
        let (kind, length) = scan(rest, last_comment_end.is_some_and(|end| end >= start + 2));
        let end = start + length;
        tokens.extend(kind.map(|kind| Token { kind, span: Span { start, end } }));
        start = end;
    }
    tokens.push(Token { kind: TokenKind::End, span: Span { start, end: start } });
    tokens
}

/// Returns the kind and length of the first token of non-empty `text`; the kind is `None` for whitespace and
/// comments. `ends_comment` is true if a block comment starting here is terminated.
pub(super) fn scan(text: &str, ends_comment: bool) -> (Option<TokenKind>, usize) {
    let first = text.as_bytes()[0];
    let comment = match text.get(..2) {
        Some("--") => Some(text.find('\n').unwrap_or(text.len())),
        Some("/*") if ends_comment => text[2..].find("*/").map(|end| end + 4),
        _ => None,
    };
    if let Some(length) = comment {
        return (None, length);
    }
    match first {
        b' ' | b'\t' | b'\r' | b'\n' => (None, 1),
        b'\'' | b'"' | b'`' => {
            let kind = if first == b'\'' { TokenKind::String } else { TokenKind::QuotedName };
            // An unterminated quote becomes a symbol, which the parser rejects.
            quoted_length(text, first).map_or((Some(TokenKind::Symbol), 1), |length| (Some(kind), length))
        }
        b'$' | b'e' | b'E' if let Some(length) = postgres_string_length(text) => {
            (Some(TokenKind::Symbol), length)
        }
        b'$' => variable_length(text)
            .map_or((Some(TokenKind::Symbol), 1), |length| (Some(TokenKind::Variable), length)),
        b'0'..=b'9' | b'.' => number(text),
        b'a'..=b'z' | b'A'..=b'Z' | b'_' => (Some(TokenKind::Word), word_length(text)),
        _ if LONG_SYMBOLS.iter().any(|symbol| text.starts_with(symbol)) => (Some(TokenKind::Symbol), 2),
        _ => (Some(TokenKind::Symbol), text.chars().next().map_or(1, char::len_utf8)),
    }
}

fn count(text: &str, matches: impl Fn(u8) -> bool) -> usize {
    text.bytes().take_while(|byte| matches(*byte)).count()
}

fn word_length(text: &str) -> usize {
    count(text, |byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'@')
}

/// Returns the length of a quoted token, in which a doubled quote is an escape.
fn quoted_length(text: &str, quote: u8) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut end = 1;
    loop {
        end += bytes.get(end..)?.iter().position(|byte| *byte == quote)? + 1;
        if bytes.get(end) != Some(&quote) {
            return Some(end);
        }
        end += 1;
    }
}

/// Measures `E'..'` or `$tag$..$tag$`, whose quotes and semicolons must not end the query of a view. One that is not closed
/// takes the rest of the text.
fn postgres_string_length(text: &str) -> Option<usize> {
    if let Some(rest) = text.strip_prefix('$') {
        let name = count(rest, |byte| byte.is_ascii_alphabetic() || byte == b'_');
        let tag = text.get(..name + 2).filter(|tag| tag.ends_with('$'))?;
        return Some(text[tag.len()..].find(tag).map_or(text.len(), |end| end + 2 * tag.len()));
    }
    let mut rest = text.as_bytes()[1..].strip_prefix(b"'")?;
    loop {
        rest = match rest {
            [b'\\', _, after @ ..] | [b'\'', b'\'', after @ ..] => after,
            [b'\'', after @ ..] => return Some(text.len() - after.len()),
            [_, after @ ..] => after,
            [] => return Some(text.len()),
        };
    }
}

fn variable_length(text: &str) -> Option<usize> {
    let name = text.strip_prefix("${")?;
    let length = word_length(name);
    (length > 0 && name[length..].starts_with('}')).then_some(length + 3)
}

/// Scans the longest token that starts with a digit or a point. Identifiers may also start with a digit.
fn number(text: &str) -> (Option<TokenKind>, usize) {
    let digits = |text: &str| count(text, |byte| byte.is_ascii_digit());
    let whole = digits(text);
    let fraction = text[whole..].strip_prefix('.').map(digits);
    if whole + fraction.unwrap_or(0) == 0 {
        return (Some(TokenKind::Symbol), 1);
    }
    let mantissa = whole + fraction.map_or(0, |fraction| fraction + 1);
    let exponent = text[mantissa..].strip_prefix(['e', 'E']).map(|exponent| {
        let sign = usize::from(exponent.starts_with(['+', '-']));
        (digits(&exponent[sign..]), sign)
    });
    let (kind, length) = match exponent {
        Some((digits, sign)) if digits > 0 => (TokenKind::Double, mantissa + 1 + sign + digits),
        _ if fraction.is_some() => (TokenKind::Decimal, mantissa),
        _ => (TokenKind::Integer, whole),
    };
    let word = word_length(text);
    if word > length { (Some(TokenKind::Word), word) } else { (Some(kind), length) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(text: &str) -> Vec<(TokenKind, &str)> {
        let texts =
            tokens(text).into_iter().map(|token| (token.kind, &text[token.span.start..token.span.end]));
        texts.take_while(|(kind, _)| *kind != TokenKind::End).collect()
    }

    #[test]
    fn the_longest_token_wins() {
        use TokenKind::{Decimal, Double, Integer, Symbol, Word};
        let text = "1 1. .5 1e5 1.5E-3 1e 1e5x 2nd a.b 1->2<=3";
        let expected = [
            (Integer, "1"),
            (Decimal, "1."),
            (Decimal, ".5"),
            (Double, "1e5"),
            (Double, "1.5E-3"),
            (Word, "1e"),
            (Word, "1e5x"),
            (Word, "2nd"),
            (Word, "a"),
            (Symbol, "."),
            (Word, "b"),
            (Integer, "1"),
            (Symbol, "->"),
            (Integer, "2"),
            (Symbol, "<="),
            (Integer, "3"),
        ];
        assert_eq!(texts(text), expected);
    }

    #[test]
    fn quotes_comments_and_variables_are_single_tokens() {
        use TokenKind::{QuotedName, String, Symbol, Variable, Word};
        let text = "'it''s' -- no 'text'\n`a``b` /* \" */ \"c\" ${x} é 'open";
        let expected = [
            (String, "'it''s'"),
            (QuotedName, "`a``b`"),
            (QuotedName, "\"c\""),
            (Variable, "${x}"),
            (Symbol, "é"),
            (Symbol, "'"),
            (Word, "open"),
        ];
        assert_eq!(texts(text), expected);
        assert_eq!(texts("/* open"), [(Symbol, "/"), (Symbol, "*"), (Word, "open")]);
    }
}
