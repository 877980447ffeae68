//! Finds statements and words in SQL text without parsing it.

use super::cursor::unquoted;
use super::lexer::{Token, TokenKind, scan, tokens};

fn text_of<'a>(text: &'a str, token: &Token) -> &'a str {
    &text[token.span.start..token.span.end]
}

/// Returns the offset of the first occurrence of a name or keyword.
pub fn find_word(text: &str, word: &str) -> Option<usize> {
    let is_meant = |token: &Token| match token.kind {
        TokenKind::Word => text_of(text, token).eq_ignore_ascii_case(word),
        TokenKind::QuotedName => unquoted(text_of(text, token)) == word,
        _ => false,
    };
    tokens(text).into_iter().find(is_meant).map(|token| token.span.start)
}

/// Returns the offset and the text of each token.
pub fn token_texts(text: &str) -> Vec<(usize, &str)> {
    tokens(text)
        .iter()
        .filter(|token| token.kind != TokenKind::End)
        .map(|token| (token.span.start, text_of(text, token)))
        .collect()
}

/// Replaces each comment that contains another by spaces. Postgres nests comments, and ksqlDB ends one at the first `*/`.
pub fn without_nested_comments(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let comment = rest.starts_with("/*").then(|| nested_comment_length(rest));
        let length = match comment {
            Some(Some(length)) => length,
            Some(None) => return result + rest,
            None => scan(rest, false).1,
        };
        let (part, after) = rest.split_at(length);
        if comment.is_some() && part[2..].contains("/*") {
            result.extend(part.chars().map(|symbol| if symbol == '\n' { symbol } else { ' ' }));
        } else {
            result.push_str(part);
        }
        rest = after;
    }
    result
}

/// Returns `None` if the comment at the start of `text` has no end.
fn nested_comment_length(text: &str) -> Option<usize> {
    let mut depth = 0;
    let mut rest = text.as_bytes();
    loop {
        rest = match rest {
            [b'/', b'*', after @ ..] => {
                depth += 1;
                after
            }
            [b'*', b'/', after @ ..] if depth == 1 => return Some(text.len() - after.len()),
            [b'*', b'/', after @ ..] => {
                depth -= 1;
                after
            }
            [_, after @ ..] => after,
            [] => return None,
        };
    }
}

/// Splits a script at its semicolons. A statement includes its semicolon, if it has one.
pub fn split_statements(text: &str) -> Vec<&str> {
    let tokens = tokens(text);
    let statements = tokens[..tokens.len() - 1].split_inclusive(|token| text_of(text, token) == ";");
    statements
        .map(|tokens| &text[tokens[0].span.start..tokens[tokens.len() - 1].span.end])
        .filter(|statement| *statement != ";")
        .collect()
}

/// Returns each `CREATE STREAM` or `TABLE .. AS` and each push query of a script, and its query without `EMIT CHANGES`.
pub fn continuous_queries(text: &str) -> Vec<(&str, &str)> {
    let query_of = |statement: &'_ str| {
        let tokens = tokens(statement);
        let find =
            |word: &str| tokens.iter().position(|token| text_of(statement, token).eq_ignore_ascii_case(word));
        let emit = find("EMIT");
        let first = if find("CREATE") == Some(0) && find("VIEW").is_none_or(|view| find("AS") < Some(view)) {
            find("AS")? + 1
        } else {
            emit.filter(|_| find("INSERT") != Some(0)).map(|_| 0)?
        };
        Some(tokens[first].span.start..tokens[emit.or(find(";"))?].span.start)
    };
    split_statements(text)
        .into_iter()
        .filter_map(|statement| Some((statement, statement.get(query_of(statement)?)?)))
        .collect()
}
