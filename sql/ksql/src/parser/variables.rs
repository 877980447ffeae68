//! Substitutes `${name}` variables set with `DEFINE`.

use std::collections::HashMap;

use super::cursor::unquoted;
use super::error::{ParseError, line_and_column};
use super::lexer::{Token, TokenKind, tokens};
use super::statement::{MAX_TEXT_BYTES, too_long};

/// Substitutes `variables`, and those defined earlier in `text`. Unknown variables are left unchanged.
///
/// # Errors
/// Returns [`ParseError`] if a value used outside quotes is not a single identifier, number or string. This
/// prevents SQL injection. Also fails as soon as the result exceeds the size limit, because variables that are defined
/// by other variables can grow exponentially.
pub fn substitute(text: &str, variables: &HashMap<String, String>) -> Result<String, ParseError> {
    if !text.contains("${") {
        return Ok(text.to_owned());
    }
    let mut variables = variables.clone();
    let tokens = tokens(text);
    let text_of = |token: Token| &text[token.span.start..token.span.end];
    let mut result = String::with_capacity(text.len());
    let mut copied = 0;
    for (index, token) in tokens.iter().enumerate() {
        let written = text_of(*token);
        let value = match token.kind {
            TokenKind::Variable => match variables.get(&written[2..written.len() - 1]) {
                Some(value) if is_single(value) => value.clone(),
                Some(value) => {
                    let (line, column) = line_and_column(text, token.span.start);
                    let message = format!("Illegal argument at Line: {line}, Col: {column}. Got: '{value}'");
                    return Err(ParseError::invalid(text, token.span, message));
                }
                None => continue,
            },
            TokenKind::String => in_text(written, &variables)?,
            _ => continue,
        };
        if let Some([define, name, _]) = tokens[..index].last_chunk()
            && text_of(*define).eq_ignore_ascii_case("DEFINE")
        {
            variables.insert(text_of(*name).to_owned(), unquoted(&value));
        }
        result.push_str(&text[copied..token.span.start]);
        result.push_str(&value);
        copied = token.span.end;
        if result.len() > MAX_TEXT_BYTES {
            return Err(too_long());
        }
    }
    result.push_str(&text[copied..]);
    Ok(result)
}

/// Returns whether `value` is a single token or a negative number.
fn is_single(value: &str) -> bool {
    let is_number = |kind| matches!(kind, TokenKind::Integer | TokenKind::Decimal | TokenKind::Double);
    let unsigned =
        value.strip_prefix('-').filter(|number| is_number(tokens(number)[0].kind)).unwrap_or(value);
    let first = tokens(unsigned)[0];
    let is_whole = first.span.start == 0 && first.span.end == unsigned.len();
    is_whole && !matches!(first.kind, TokenKind::Symbol | TokenKind::End | TokenKind::Variable)
}

fn in_text(quoted: &str, variables: &HashMap<String, String>) -> Result<String, ParseError> {
    let mut parts = quoted.split("${");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part.split_once('}').and_then(|(name, rest)| Some((variables.get(name)?, rest)));
        match known {
            Some((value, rest)) => result.extend([&value.replace('\'', "''"), rest]),
            None => result.extend(["${", part]),
        }
        if result.len() > MAX_TEXT_BYTES {
            return Err(too_long());
        }
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replaced(text: &str) -> Result<String, String> {
        let variables = [("topic", "orders"), ("n", "-5"), ("quote", "it's"), ("evil", "a; DROP STREAM b")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        substitute(text, &variables.into()).map_err(|error| error.message)
    }

    #[test]
    fn variables_become_their_values() {
        let text =
            "SELECT * FROM ${topic} WHERE a = ${n} AND b = '${topic}: ${quote}' AND c = '${other}' -- ${n}";
        let expected = "SELECT * FROM orders WHERE a = -5 AND b = 'orders: it''s' AND c = '${other}' -- ${n}";
        assert_eq!(replaced(text).unwrap(), expected);
        assert_eq!(replaced("DEFINE a = 'x${n}'; PRINT ${a};").unwrap_err(), {
            "Failed to prepare statement: Illegal argument at Line: 1, Col: 27. Got: 'x-5'"
        });
        assert_eq!(replaced("DEFINE a = 'x'; PRINT ${a};").unwrap(), "DEFINE a = 'x'; PRINT x;");
    }

    #[test]
    fn a_value_cannot_be_another_statement() {
        assert!(replaced("DROP STREAM ${evil};").unwrap_err().contains("Got: 'a; DROP STREAM b'"));
        assert_eq!(replaced("PRINT '${evil}';").unwrap(), "PRINT 'a; DROP STREAM b';");
    }

    #[test]
    fn substitution_stops_at_the_size_limit() {
        let doubled = |count| format!("DEFINE a = 'x';{}", "DEFINE a = '${a}${a}';".repeat(count));
        assert!(replaced(&doubled(18)).is_ok());
        for text in [doubled(21), doubled(18) + &" ${a}".repeat(5), doubled(18) + "'${a}${a}${a}${a}${a}'"] {
            assert!(replaced(&text).is_err_and(|error| error.contains("longer than the limit")));
        }
    }
}
