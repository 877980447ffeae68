//! `REGEXP_EXTRACT` and `REGEXP_EXTRACT_ALL`: return matches or capture groups.

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::{failure, mismatch};
use super::super::signature::Outcome;
use super::pattern::Pattern;

pub(super) fn first(pattern: &Pattern, values: &[Value]) -> Outcome {
    extract(pattern, values, |matches| matches.next().unwrap_or(Ok(Value::Null)))
}

pub(super) fn all(pattern: &Pattern, values: &[Value]) -> Outcome {
    extract(pattern, values, |matches| {
        let mut elements = Vec::new();
        let mut bytes = 0;
        for found in matches {
            let found = found?;
            bytes += size_of::<Value>() + found.size_up_to(usize::MAX);
            check_size(bytes, 1)?;
            elements.push(found);
        }
        Ok(Value::array(elements))
    })
}

fn extract(
    pattern: &Pattern,
    values: &[Value],
    result: impl FnOnce(&mut dyn Iterator<Item = Outcome>) -> Outcome,
) -> Outcome {
    let (text, group) = match values {
        [_, Value::String(text)] => (text, 0),
        [_, Value::String(text), Value::Integer(group)] => (text, *group),
        _ => return mismatch(values),
    };
    let Ok(group) = usize::try_from(group) else { return failure(format!("No group {group}")) };
    if group > pattern.groups() {
        return Ok(Value::Null);
    }
    result(
        &mut pattern.matches(text, group).map(|found| {
            Ok(found?.1[group].clone().map_or(Value::Null, |covered| Value::text(&text[covered])))
        }),
    )
}
