//! Finds the constructs that both dialects accept with different results.

use std::collections::BTreeSet;

use tidemill_sql_ksql::parser::token_texts;

/// The functions that differ for ordinary arguments. `docs/materialized-views.md` has examples.
const FUNCTIONS: [&str; 11] = [
    "ARRAY_LENGTH",
    "AVG",
    "DATE_PART",
    "EXTRACT",
    "GENERATE_SERIES",
    "INITCAP",
    "LOG",
    "REGEXP_REPLACE",
    "REPLACE",
    "ROUND",
    "SUBSTRING",
];

/// Returns the names of those constructs in a query. It reads tokens, not types, so a listed one may make no difference.
pub fn differing_constructs(query: &str) -> BTreeSet<&'static str> {
    let upper: Vec<String> =
        token_texts(query).into_iter().map(|(_, token)| token.to_ascii_uppercase()).collect();
    let words: Vec<&str> = upper.iter().map(String::as_str).collect();
    let has_star = words.windows(2).any(|pair| matches!(pair, ["*", "FROM" | ","]));
    let construct = |start: usize| match words[start..] {
        ["CAST", "(", ..] | [":", ":", ..] | ["::", ..] => Some("CAST"),
        ["AT", "TIME", "ZONE", ..] => Some("AT TIME ZONE"),
        ["NATURAL", ..] | ["USING", "(", ..] if has_star => Some("the order of merged columns"),
        ["^", ..] => Some("^"),
        ["/", ..] => Some("a division of decimals"),
        [literal, ..] if is_time_with_offset(literal) => Some("a timestamp with an offset"),
        ["[", "-", ..] => Some("a negative subscript"),
        ["LIKE", pattern, ..] if pattern.contains('\\') => Some("a backslash in LIKE"),
        [name, "(", ..] => FUNCTIONS.into_iter().find(|known| *known == name),
        _ => None,
    };
    (0..words.len()).filter_map(construct).collect()
}

/// Returns whether a token is a string such as `'2026-03-01 10:00+02'`.
fn is_time_with_offset(token: &str) -> bool {
    let Some((date, time)) = token.strip_prefix('\'').and_then(|text| text.split_once(':')) else {
        return false;
    };
    date.starts_with(|first: char| first.is_ascii_digit()) && date.contains('-') && time.contains(['+', '-'])
}
