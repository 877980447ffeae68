//! `REGEXP_REPLACE`: replaces matches, with Java's syntax for group references.

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::mismatch;
use super::super::signature::{EvaluationError, Outcome};
use super::pattern::Pattern;

pub(super) fn replace(pattern: &Pattern, values: &[Value]) -> Outcome {
    let [Value::String(text), _, Value::String(replacement)] = values else { return mismatch(values) };
    let mut result = String::new();
    let mut end = 0;
    for found in pattern.matches(text, pattern.groups()) {
        let (whole, covered) = found?;
        result.push_str(&text[end..whole.start]);
        let group =
            |number: usize| covered.get(number).cloned().flatten().map_or("", |covered| &text[covered]);
        expand(replacement, pattern, group, &mut result)?;
        check_size(result.len(), 1)?;
        end = whole.end;
    }
    result.push_str(&text[end..]);
    Ok(Value::text(result))
}

/// Appends a replacement. `$1` and `${name}` refer to groups, and a backslash escapes the next character.
fn expand<'a>(
    replacement: &str,
    pattern: &Pattern,
    group: impl Fn(usize) -> &'a str,
    result: &mut String,
) -> Result<(), EvaluationError> {
    let invalid = || EvaluationError(format!("Illegal group reference in '{replacement}'"));
    let mut rest = replacement;
    while let Some(position) = rest.find(['\\', '$']) {
        check_size(result.len(), 1)?;
        result.push_str(&rest[..position]);
        let (sign, after) = rest[position..].split_at(1);
        let next = after.chars().next().ok_or_else(invalid)?;
        if sign == "\\" {
            result.push(next);
            rest = &after[next.len_utf8()..];
            continue;
        }
        result.push_str(if next == '{' {
            let (name, after) = after[1..].split_once('}').ok_or_else(invalid)?;
            rest = after;
            pattern.group(name).map_or("", &group)
        } else {
            // Take the longest run of digits that is a valid group number.
            let digits = after.find(|digit: char| !digit.is_ascii_digit()).unwrap_or(after.len());
            let numbers =
                (1..=digits).rev().filter_map(|end| Some((end, after[..end].parse::<usize>().ok()?)));
            let (end, number) =
                numbers.into_iter().find(|(_, number)| *number <= pattern.groups()).ok_or_else(invalid)?;
            rest = &after[end..];
            group(number)
        });
    }
    result.push_str(rest);
    Ok(())
}
