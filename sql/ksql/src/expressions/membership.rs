//! Compiles the `IN` and `LIKE` predicates.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::coercion::{Item, coerce};
use super::comparison::equal;
use super::scope::{AnalysisError, Compiled, Frame};
use crate::functions::EvaluationError;

/// Compiles `operand IN (list)`. NULL never matches.
pub(super) fn in_list(operand: Item<'_>, list: Vec<Item<'_>>) -> Result<Compiled, AnalysisError> {
    let list = list.into_iter().filter(|item| item.compiled.kind.is_some());
    let (_, mut items) = coerce(std::iter::once(operand).chain(list).collect()).map_err(|error| {
        AnalysisError { message: format!("Invalid Predicate: {}", error.message), ..error }
    })?;
    let list = items.split_off(1);
    let operand = items.swap_remove(0);
    Ok(Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| {
        let value = operand.look(frame)?;
        if value.is_null() {
            return Ok(Value::Boolean(false));
        }
        for item in &list {
            let item = item.look(frame)?;
            if !item.is_null() && equal(&value, &item) {
                return Ok(Value::Boolean(true));
            }
        }
        Ok(Value::Boolean(false))
    }))
}

/// Compiles `operand LIKE pattern ESCAPE escape`.
pub(super) fn like(operand: Compiled, pattern: Compiled, escape: Option<char>) -> Compiled {
    Compiled::new(SqlType::Boolean, move |frame: &Frame<'_>| {
        let text = operand.look(frame)?;
        let pattern = pattern.look(frame)?;
        let (Value::String(text), Value::String(pattern)) = (&*text, &*pattern) else {
            return Ok(Value::Boolean(false));
        };
        let parts = parts(pattern, escape)?;
        let text: Vec<char> = text.chars().collect();
        Ok(Value::Boolean(matches(&parts, &text)))
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LikeToken {
    One(char),
    Any,
    Rest,
}

fn parts(pattern: &str, escape: Option<char>) -> Result<Vec<LikeToken>, EvaluationError> {
    let mut parts = Vec::new();
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        parts.push(match character {
            _ if Some(character) == escape => match characters.next() {
                Some(escaped) => LikeToken::One(escaped),
                None => {
                    return Err(EvaluationError(
                        "LIKE pattern must not end with escape character!".to_owned(),
                    ));
                }
            },
            '%' => LikeToken::Rest,
            '_' => LikeToken::Any,
            character => LikeToken::One(character),
        });
    }
    Ok(parts)
}

/// Matches in time proportional to the product of the lengths, whatever the pattern.
fn matches(parts: &[LikeToken], text: &[char]) -> bool {
    let mut part = 0;
    let mut position = 0;
    let mut retry = None;
    while position < text.len() {
        match parts.get(part) {
            Some(LikeToken::Rest) => {
                retry = Some((part, position));
                part += 1;
            }
            Some(LikeToken::Any) if text[position] != '\n' => {
                part += 1;
                position += 1;
            }
            Some(LikeToken::One(character)) if *character == text[position] => {
                part += 1;
                position += 1;
            }
            _ => match &mut retry {
                // Backtrack: the last % consumes one more character.
                Some((rest, from)) => {
                    *from += 1;
                    part = *rest + 1;
                    position = *from;
                }
                None => return false,
            },
        }
    }
    parts[part..].iter().all(|part| *part == LikeToken::Rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_sql() {
        let like = |text: &str, pattern: &str| {
            matches(&parts(pattern, Some('!')).unwrap(), &text.chars().collect::<Vec<_>>())
        };
        assert!(like("abcabd", "%ab_") && like("", "%%") && like("a", "_") && like("50%", "50!%"));
        assert!(!like("abc", "ab") && !like("500", "50!%") && !like("", "_") && !like("ABC", "abc"));
        assert!(parts("a!", Some('!')).is_err());
    }
}
