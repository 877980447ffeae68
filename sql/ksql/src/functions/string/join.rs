//! `CONCAT` and `CONCAT_WS`: concatenate strings or bytes, skipping NULLs.

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::{failure, mismatch};
use super::super::signature::Outcome;

pub(super) fn concat(values: &[Value]) -> Outcome {
    join(values, &Value::Null)
}

pub(super) fn concat_ws(values: &[Value]) -> Outcome {
    match values {
        [] | [_] => failure("Function Concat_WS expects at least two input arguments."),
        [Value::Null, ..] => Ok(Value::Null),
        [separator, values @ ..] => join(values, separator),
    }
}

fn join(values: &[Value], separator: &Value) -> Outcome {
    let known: Vec<&Value> = values.iter().filter(|value| !value.is_null()).collect();
    let part_bytes = |value: &&Value| value.size_up_to(usize::MAX) + separator.size_up_to(usize::MAX);
    check_size(known.iter().map(part_bytes).sum(), 1)?;
    if let Value::Bytes(_) = known.first().copied().unwrap_or(separator) {
        let separator: &[u8] = if let Value::Bytes(separator) = separator { separator } else { &[] };
        let parts: Option<Vec<&[u8]>> = known
            .into_iter()
            .map(|value| if let Value::Bytes(bytes) = value { Some(&**bytes) } else { None })
            .collect();
        return parts
            .map_or_else(|| mismatch(values), |parts| Ok(Value::Bytes(parts.join(separator).into())));
    }
    let separator = if let Value::String(separator) = separator { separator } else { "" };
    let parts: Option<Vec<&str>> = known
        .into_iter()
        .map(|value| if let Value::String(text) = value { Some(&**text) } else { None })
        .collect();
    parts.map_or_else(|| mismatch(values), |parts| Ok(Value::text(parts.join(separator))))
}
