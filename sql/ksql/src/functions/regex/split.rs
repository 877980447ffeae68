//! `REGEXP_SPLIT_TO_ARRAY`: splits a string at the matches of a pattern.

use std::sync::Arc;

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::mismatch;
use super::super::signature::Outcome;
use super::pattern::Pattern;

pub(super) fn split(pattern: &Pattern, values: &[Value]) -> Outcome {
    let [Value::String(text), _] = values else { return mismatch(values) };
    // A pattern that matches the empty string splits as in Java; any other splits as in Guava.
    let matches_nothing = pattern.matches("", 0).next().transpose()?.is_some();
    let mut parts = Vec::new();
    let mut start = 0;
    for found in pattern.matches(text, 0) {
        let (delimiter, _) = found?;
        let is_between = delimiter.end > if matches_nothing { 0 } else { start };
        if is_between || !delimiter.is_empty() {
            parts.push(&text[start..delimiter.start]);
            start = delimiter.end;
            check_size(parts.len(), size_of::<Value>())?;
        }
    }
    parts.push(&text[start..]);
    while matches_nothing && parts.len() > 1 && parts.last().is_some_and(|part| part.is_empty()) {
        parts.pop();
    }
    Ok(Value::Array(Arc::new(parts.into_iter().map(Value::text).collect())))
}
