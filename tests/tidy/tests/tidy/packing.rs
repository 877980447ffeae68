//! Rejects tuples that only pack several statements or parameters into one.
//!
//! The checks read rustfmt's layout, in which a statement or a function starts its line.

use super::sources::{function_name, sources};
use super::tree;

/// Returns the text within the brackets that `text` starts with, and the text after them.
fn bracketed(text: &str) -> Option<(&str, &str)> {
    let inner = text.strip_prefix('(')?;
    let mut depth = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for (position, character) in inner.char_indices() {
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            '(' => depth += 1,
            ')' if depth == 0 => return Some((&inner[..position], &inner[position + 1..])),
            ')' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Returns whether `code` starts with `let (a, b) = (x, y);` or `(a, b) = (x, y);`. A `let .. else` is a match.
fn is_tuple_assignment(code: &str) -> bool {
    let Some((_, rest)) = bracketed(code.strip_prefix("let ").unwrap_or(code)) else { return false };
    let value = match rest.strip_prefix(": ").filter(|_| code.starts_with("let ")) {
        Some(kind) => kind.split_once(" =").map(|(_, value)| value),
        None => rest.strip_prefix(" ="),
    };
    let Some((elements, rest)) = value.and_then(|value| bracketed(value.trim_start())) else { return false };
    elements.contains(',') && rest.trim_start().starts_with([';', '}'])
}

/// Returns whether `code` starts with a function that has a tuple as the pattern or the type of a parameter.
fn has_tuple_parameter(code: &str) -> bool {
    let mut generics_depth = 0;
    let mut previous = ' ';
    let start = code[code.find("fn ").unwrap_or(0)..].trim_start_matches(|character| {
        match character {
            '<' => generics_depth += 1,
            '>' if previous != '-' => generics_depth -= 1,
            _ => {}
        }
        previous = character;
        character != '(' || generics_depth > 0
    });
    let Some((mut rest, _)) = bracketed(start) else { return false };
    // The brackets of `Fn(..)`, `Vec<(..)>` and `&[(..)]` do not follow a separator.
    let mut is_at_start = true;
    while let Some(position) = rest.find('(') {
        let before = rest[..position].trim_end();
        let Some((elements, after)) = bracketed(&rest[position..]) else { return false };
        let is_pattern =
            after.starts_with(':') && (before.ends_with(',') || (is_at_start && before.is_empty()));
        if elements.contains(',') && (is_pattern || before.ends_with(':')) {
            return true;
        }
        rest = after;
        is_at_start = false;
    }
    false
}

/// Returns the places of the lines that `is_packed` accepts. It gets the text from the line's code to the end of the file.
fn packed_lines(is_packed: impl Fn(&str, &str) -> bool) -> Vec<String> {
    let mut findings = Vec::new();
    for (path, text) in sources().filter(|(path, _)| !path.starts_with("compatibility/")) {
        let mut start = 0;
        for (index, line) in text.split_inclusive('\n').enumerate() {
            if is_packed(line.trim(), text[start..].trim_start_matches(' ')) {
                findings.push(format!("{path}:{}: {}", index + 1, line.trim()));
            }
            start += line.len();
        }
    }
    findings
}

#[test]
fn no_statement_assigns_a_tuple_of_values() {
    let findings = packed_lines(|_, code| is_tuple_assignment(code));
    tree::assert_none(&findings, "write one statement per variable");
}

#[test]
fn no_parameter_is_a_tuple() {
    let findings = packed_lines(|line, code| function_name(line).is_some() && has_tuple_parameter(code));
    tree::assert_none(&findings, "name these parameters, or pass a struct");
}

#[test]
fn tuple_assignments_are_told_from_destructuring() {
    for packed in ["let (a, b) = (x(\")\"), y);", "(s.a, s.b) =\n (1, 2);", "let (a, b): (u8, u8) = (1, 2);"]
    {
        assert!(is_tuple_assignment(packed), "{packed}");
    }
    for plain in ["let (a, b) = pair();", "let (Some(a), 1) = (x, y) else { return };", "(a, b) => (x, y),"] {
        assert!(!is_tuple_assignment(plain), "{plain}");
    }
}

#[test]
fn tuple_parameters_are_told_from_other_brackets() {
    for packed in ["fn f((a, b): Pair)", "pub(super) fn f<T: Fn(u8) -> u8>(&self, at: (u8, u8))"] {
        assert!(has_tuple_parameter(packed), "{packed}");
    }
    for plain in ["fn f(all: &[(u8, u8)], g: impl Fn(u8, u8)) -> (u8, u8)", "fn f(State(s): S, (): &())"] {
        assert!(!has_tuple_parameter(plain), "{plain}");
    }
}
