//! Mutates statements: it deletes, duplicates and swaps tokens and characters, and inserts tokens of other
//! statements, unusual tokens and deep nesting.

use tidemill_environment::{Random, SeededRandom};

/// Nestable constructs: the prefix, a column and a constant that fit inside, and the suffix.
pub(super) const NESTINGS: [(&str, [&str; 2], &str); 16] = [
    ("(", ["pieces", "1"], ")"),
    ("ARRAY[", ["pieces", "1"], "]"),
    ("STRUCT(a := ", ["pieces", "1"], ")"),
    ("MAP('a' := ", ["pieces", "1"], ")"),
    ("ABS(", ["pieces", "1"], ")"),
    ("COALESCE(", ["pieces", "1"], ", 0)"),
    ("CAST(", ["pieces", "1"], " AS BIGINT)"),
    ("CASE WHEN TRUE THEN ", ["pieces", "1"], " ELSE 0 END"),
    ("CASE WHEN TRUE THEN 0 ELSE ", ["pieces", "1"], " END"),
    ("CASE ", ["pieces", "1"], " WHEN 1 THEN 2 WHEN 2 THEN 1 END"),
    ("CASE WHEN ", ["pieces", "1"], " BETWEEN 0 AND 9 THEN 1 ELSE 0 END"),
    ("NOT ", ["fragile", "TRUE"], ""),
    ("- ", ["pieces", "1"], ""),
    ("", ["pieces", "1"], " + 1"),
    ("", ["note", "'a'"], " || 'a'"),
    ("", ["fragile", "TRUE"], " AND TRUE"),
];

/// Unusual tokens and numeric boundary values.
const ODD: [&str; 24] = [
    "2147483648",
    "-9223372036854775808",
    "1E308",
    "1E-400",
    "0.00000000000000000000000000000000000000000000000001",
    "DECIMAL(38, 38)",
    "''",
    "'",
    "`",
    "\"\"",
    "${x}",
    "${",
    "--",
    "/*",
    "*/",
    "->",
    "=>",
    ":=",
    ";",
    "é",
    "\u{0}",
    "\u{202e}",
    "*",
    "NULL",
];

const MAX_NESTING: u64 = 450;

/// Returns one of the statements with a few mutations.
pub(super) fn changed(statements: &[&str], random: &mut SeededRandom) -> String {
    let mut text = one_of(statements, random).to_owned();
    for _ in 0..=random.below(4) {
        text = match random.below(3) {
            0 => with_other_characters(&text, random),
            _ => with_other_tokens(&text, one_of(statements, random), random),
        };
    }
    text
}

fn index(length: usize, random: &mut SeededRandom) -> usize {
    usize::try_from(random.below(length as u64)).unwrap()
}

pub(super) fn one_of<'a>(texts: &[&'a str], random: &mut SeededRandom) -> &'a str {
    texts[index(texts.len(), random)]
}

/// Splits SQL into words, quoted strings and single characters.
fn tokens(text: &str) -> Vec<&str> {
    let is_of_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '\'' => rest[1..].find('\'').map_or(1, |end| end + 2),
            _ if is_of_word(first) => rest.find(|other| !is_of_word(other)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        tokens.push(token);
        rest = after;
    }
    tokens
}

fn with_other_tokens(text: &str, other: &str, random: &mut SeededRandom) -> String {
    let others = tokens(other);
    let mut tokens = tokens(text);
    if tokens.is_empty() || others.is_empty() {
        return other.to_owned();
    }
    let place = index(tokens.len(), random);
    let second = index(tokens.len(), random);
    match random.below(7) {
        0 => drop(tokens.remove(place)),
        1 => tokens.insert(second, tokens[place]),
        2 => tokens.swap(place, second),
        3 => tokens[place] = one_of(&others, random),
        4 => tokens[place] = one_of(&ODD, random),
        5 => drop(tokens.drain(place.min(second)..place.max(second))),
        _ => {
            let (begin, _, end) = NESTINGS[index(NESTINGS.len(), random)];
            let times = usize::try_from(1 + random.below(MAX_NESTING)).unwrap();
            let nested = format!("{}{}{}", begin.repeat(times), tokens[place], end.repeat(times));
            return [&tokens[..place], &[&*nested], &tokens[place + 1..]].concat().concat();
        }
    }
    tokens.concat()
}

fn with_other_characters(text: &str, random: &mut SeededRandom) -> String {
    let mut characters: Vec<char> = text.chars().collect();
    if characters.is_empty() {
        return one_of(&ODD, random).to_owned();
    }
    let place = index(characters.len(), random);
    let second = index(characters.len(), random);
    match random.below(4) {
        0 => drop(characters.remove(place)),
        1 => characters.insert(place, characters[place]),
        2 => characters.swap(place, second),
        _ => characters.truncate(place),
    }
    characters.into_iter().collect()
}
