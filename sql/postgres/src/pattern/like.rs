//! The patterns of `LIKE` and `SIMILAR TO`.

use crate::functions::text::lower_case;

/// Translates a pattern of `SIMILAR TO` to a regular expression.
pub(crate) fn similar_expression(pattern: &str, escape: Option<char>) -> String {
    let mut expression = String::from("^(?:");
    let mut is_in_brackets = false;
    let mut symbols = pattern.chars();
    while let Some(symbol) = symbols.next() {
        match symbol {
            _ if Some(symbol) == escape => expression.extend(symbols.next().map(|next| format!("\\{next}"))),
            '\\' => expression += "\\\\",
            _ if is_in_brackets || symbol == '[' => {
                is_in_brackets = symbol != ']';
                expression.push(symbol);
            }
            '%' => expression += ".*",
            '_' => expression.push('.'),
            '(' => expression += "(?:",
            '.' | '^' | '$' => expression.extend(['\\', symbol]),
            _ => expression.push(symbol),
        }
    }
    expression + ")$"
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LikePart {
    AnySequence,
    AnyCharacter,
    Character(char),
}

/// Matches a pattern of `LIKE`. Returns `None` if it ends with the escape character.
///
/// After a mismatch, only the last `%` needs to take one more character.
pub(crate) fn is_like(text: &str, pattern: &str, escape: Option<char>, ignores_case: bool) -> Option<bool> {
    let folded = |symbol| if ignores_case { lower_case(symbol) } else { symbol };
    let mut symbols = pattern.chars();
    let mut parts = Vec::new();
    while let Some(symbol) = symbols.next() {
        parts.push(match symbol {
            _ if Some(symbol) == escape => LikePart::Character(folded(symbols.next()?)),
            '%' => LikePart::AnySequence,
            '_' => LikePart::AnyCharacter,
            _ => LikePart::Character(folded(symbol)),
        });
    }
    let mut rest = &parts[..];
    let mut unread = text.chars();
    let mut retry = None;
    loop {
        if let [LikePart::AnySequence, after @ ..] = rest {
            rest = after;
            retry = Some((rest, unread.clone()));
            continue;
        }
        match (rest.split_first(), unread.next(), &mut retry) {
            (None, None, _) => return Some(true),
            (Some((part, after)), Some(symbol), _)
                if [LikePart::AnyCharacter, LikePart::Character(folded(symbol))].contains(part) =>
            {
                rest = after
            }
            (_, Some(_), Some((after_sequence, skipped))) => {
                skipped.next();
                rest = after_sequence;
                unread = skipped.clone();
            }
            _ => return Some(false),
        }
    }
}
