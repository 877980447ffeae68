//! The operators and functions that match patterns (section 9.7 of the Postgres manual).

use std::ops::Range;

use tidemill_sql_core::exact::ValueError;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::call::{Call, check_size, count_value};
use crate::pattern::{Groups, is_like, similar_expression};
use crate::signature::{Definition, Outcome, strict};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("~~ or ~~* or !~~ or !~~* or ~ or ~* or !~ or !~*(T, text) bool; T = text bpchar", |call| {
        matches(call, call.name(), call.text(0), call.text(1)).map(Value::Boolean)
    }),
    strict("like_escape(text, text) text", like_escape),
    strict("similar_to_escape(text) text", |call| {
        Ok(Value::text(similar_expression(call.text(0), Some('\\'))))
    }),
    strict("similar_to_escape(text, text) text", |call| {
        Ok(Value::text(similar_expression(call.text(0), escape_character(call)?)))
    }),
    strict("regexp_like(text, text) bool", is_match),
    strict("regexp_like(text, text, text) bool", is_match),
    strict("substring(text, text) text", |call| {
        let groups = call.pattern(1, call.text(1), "")?.matches(call.text(0), 0).next();
        Ok(groups.map_or(Value::Null, |groups| part(call, groups.get(1).unwrap_or(&groups[0]))))
    }),
    strict("regexp_match(text, text) text[]", first_match),
    strict("regexp_match(text, text, text) text[]", first_match),
    strict("regexp_matches(text, text) setof text[]", all_matches),
    strict("regexp_matches(text, text, text) setof text[]", all_matches),
    strict("regexp_replace(text, text, text) text", replace),
    strict("regexp_replace(text, text, text, text) text", replace),
    strict("regexp_replace(text, text, text, int4) text", replace),
    strict("regexp_replace(text, text, text, int4, int4) text", replace),
    strict("regexp_replace(text, text, text, int4, int4, text) text", replace),
    strict("regexp_split_to_array(text, text) text[]", split),
    strict("regexp_split_to_array(text, text, text) text[]", split),
    strict("regexp_split_to_table(text, text) setof text", split),
    strict("regexp_split_to_table(text, text, text) setof text", split),
    strict("regexp_count(text, text) int4", count),
    strict("regexp_count(text, text, int4) int4", count),
    strict("regexp_count(text, text, int4, text) int4", count),
    strict("regexp_substr(text, text) text", substring),
    strict("regexp_substr(text, text, int4) text", substring),
    strict("regexp_substr(text, text, int4, int4) text", substring),
    strict("regexp_substr(text, text, int4, int4, text) text", substring),
    strict("regexp_substr(text, text, int4, int4, text, int4) text", substring),
    strict("regexp_instr(text, text) int4", position),
    strict("regexp_instr(text, text, int4) int4", position),
    strict("regexp_instr(text, text, int4, int4) int4", position),
    strict("regexp_instr(text, text, int4, int4, int4) int4", position),
    strict("regexp_instr(text, text, int4, int4, int4, text) int4", position),
    strict("regexp_instr(text, text, int4, int4, int4, text, int4) int4", position),
];

/// Applies one of the operators. `!` negates it, `*` ignores case, and `~~` is `LIKE`.
pub(super) fn matches(call: &Call<'_>, operator: &str, text: &str, pattern: &str) -> Outcome<bool> {
    let ignores_case = operator.ends_with('*');
    let is_match = if operator.contains("~~") {
        is_like(text, pattern, Some('\\'), ignores_case).ok_or_else(ends_with_escape)?
    } else {
        call.pattern(1, pattern, if ignores_case { "i" } else { "" })?.is_match(text)
    };
    Ok(is_match != operator.starts_with('!'))
}

fn ends_with_escape() -> ValueError {
    ValueError::argument(1, "LIKE pattern must not end with escape character")
}

fn escape_character(call: &Call<'_>) -> Outcome<Option<char>> {
    let mut symbols = call.text(1).chars();
    let escape = symbols.next();
    if symbols.next().is_some() {
        Err(ValueError::argument(1, "the escape string must be empty or one character"))
    } else {
        Ok(escape)
    }
}

/// Changes the escape character of a pattern to a backslash.
fn like_escape(call: &Call<'_>) -> Outcome {
    let escape = escape_character(call)?;
    let mut pattern = String::new();
    let mut is_escaped = false;
    for symbol in call.text(0).chars() {
        let escapes = Some(symbol) == escape && !is_escaped;
        if escapes || (symbol == '\\' && !is_escaped) {
            pattern.push('\\');
        }
        if !escapes {
            pattern.push(symbol);
        }
        is_escaped = escapes;
    }
    Ok(Value::text(pattern))
}

/// Returns the flags of a function that has no use for `g`.
fn flags<'a>(call: &Call<'a>, position: usize) -> Outcome<&'a str> {
    let flags = call.text(position);
    if flags.contains('g') {
        return Err(ValueError::argument(
            position,
            format!("{}() does not support the \"global\" option", call.name()),
        ));
    }
    Ok(flags)
}

/// Returns an optional argument that must be at least `min`, which is also its default.
fn at_least(call: &Call<'_>, position: usize, min: i64) -> Outcome<usize> {
    let number = call.integer_or(position, min);
    usize::try_from(number)
        .ok()
        .filter(|_| number >= min)
        .ok_or_else(|| ValueError::argument(position, format!("invalid value for parameter: {number}")))
}

/// Returns the matches from the character that the argument at `start` names.
fn found(call: &Call<'_>, start: usize, flags: &str, limit: usize) -> Outcome<Vec<Groups>> {
    let text = call.text(0);
    let pattern = call.pattern(1, call.text(1), flags)?;
    let start =
        text.char_indices().map(|(offset, _)| offset).chain([text.len()]).nth(at_least(call, start, 1)? - 1);
    let mut found = Vec::new();
    for groups in start.into_iter().flat_map(|start| pattern.matches(text, start)).take(limit) {
        check_size(found.len(), size_of_val(&groups[..]))?;
        found.push(groups);
    }
    Ok(found)
}

/// The position of an argument that is never given.
const OMITTED: usize = usize::MAX;

fn part(call: &Call<'_>, span: &Option<Range<usize>>) -> Value {
    span.clone().map_or(Value::Null, |span| Value::text(&call.text(0)[span]))
}

/// Returns the groups, or the whole match if there are none.
fn groups_array(call: &Call<'_>, groups: &Groups) -> Value {
    Value::array(groups[usize::from(groups.len() > 1)..].iter().map(|span| part(call, span)).collect())
}

fn is_match(call: &Call<'_>) -> Outcome {
    Ok(Value::Boolean(call.pattern(1, call.text(1), flags(call, 2)?)?.is_match(call.text(0))))
}

fn first_match(call: &Call<'_>) -> Outcome {
    Ok(found(call, OMITTED, flags(call, 2)?, 1)?
        .first()
        .map_or(Value::Null, |groups| groups_array(call, groups)))
}

fn all_matches(call: &Call<'_>) -> Outcome {
    let found = found(call, OMITTED, call.text(2), if call.text(2).contains('g') { usize::MAX } else { 1 })?;
    Ok(Value::array(found.iter().map(|groups| groups_array(call, groups)).collect()))
}

fn count(call: &Call<'_>) -> Outcome {
    count_value(found(call, 2, flags(call, 3)?, usize::MAX)?.len())
}

/// Returns the span of a group in the match whose start and number are the third and fourth argument.
fn chosen_span(call: &Call<'_>, flags_position: usize) -> Outcome<Option<Range<usize>>> {
    let number = at_least(call, 3, 1)?;
    let group = at_least(call, flags_position + 1, 0)?;
    let groups = found(call, 2, flags(call, flags_position)?, number)?.into_iter().nth(number - 1);
    Ok(groups.and_then(|groups| groups.get(if groups.len() == 1 && group == 1 { 0 } else { group })?.clone()))
}

fn substring(call: &Call<'_>) -> Outcome {
    Ok(part(call, &chosen_span(call, 4)?))
}

fn position(call: &Call<'_>) -> Outcome {
    let wants_end = match call.integer(4) {
        option @ (0 | 1) => option == 1,
        option => {
            return Err(ValueError::argument(
                4,
                format!("invalid value for parameter \"endoption\": {option}"),
            ));
        }
    };
    let offset = chosen_span(call, 5)?.map(|span| if wants_end { span.end } else { span.start });
    count_value(offset.map_or(0, |offset| call.text(0)[..offset].chars().count() + 1))
}

/// Replaces the first match, the one with a given number, or all if that number is 0 or the flags have `g`.
fn replace(call: &Call<'_>) -> Outcome {
    let has_start = call.has(3) && *call.kind(3) == SqlType::Integer;
    let flags = call.text(if has_start { 5 } else { 3 });
    let number = if call.has(4) { at_least(call, 4, 0)? } else { usize::from(!flags.contains('g')) };
    let found = found(
        call,
        if has_start { 3 } else { OMITTED },
        flags,
        if number == 0 { usize::MAX } else { number },
    )?;
    let text = call.text(0);
    let mut output = String::new();
    let mut copied = 0;
    for groups in found.iter().skip(number.saturating_sub(1)) {
        let span = groups[0].clone().unwrap_or_default();
        output += &text[copied..span.start];
        copied = span.end;
        let mut symbols = call.text(2).chars().peekable();
        while let Some(symbol) = symbols.next() {
            match symbols.next_if(|next| symbol == '\\' && matches!(next, '1'..='9' | '&' | '\\')) {
                None | Some('\\') => output.push(symbol),
                Some(group) => {
                    output += &text[groups
                        .get(group.to_digit(10).unwrap_or(0) as usize)
                        .cloned()
                        .flatten()
                        .unwrap_or_default()]
                }
            }
            check_size(output.len(), 1)?;
        }
    }
    Ok(Value::text(output + &text[copied..]))
}

/// An empty match does not split at the start, at the end, or directly after another match.
fn split(call: &Call<'_>) -> Outcome {
    let text = call.text(0);
    let mut parts = Vec::new();
    let mut start = 0;
    for span in
        found(call, OMITTED, flags(call, 2)?, usize::MAX)?.into_iter().filter_map(|groups| groups[0].clone())
    {
        if span.start < text.len() && span.end > start {
            parts.push(Value::text(&text[start..span.start]));
            start = span.end;
        }
    }
    parts.push(Value::text(&text[start..]));
    Ok(Value::array(parts))
}
