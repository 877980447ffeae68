//! `LEN`, `SUBSTRING`, `INSTR`, `ELT` and `FIELD`: functions on lengths and 1-based positions.

use tidemill_sql_core::value::Value;

use super::super::overload::mismatch;
use super::super::signature::Outcome;
use super::utf16;

/// String lengths fit in an `INTEGER`, because record sizes do.
fn integer(number: usize) -> Value {
    Value::Integer(i32::try_from(number).unwrap_or(i32::MAX))
}

pub(super) fn len(values: &[Value]) -> Outcome {
    match values {
        [Value::String(text)] => Ok(integer(utf16::length(text))),
        [Value::Bytes(bytes)] => Ok(integer(bytes.len())),
        _ => mismatch(values),
    }
}

pub(super) fn elt(values: &[Value]) -> Outcome {
    let [Value::Integer(position), texts @ ..] = values else { return Ok(Value::Null) };
    let index = usize::try_from(*position).ok().and_then(|position| position.checked_sub(1));
    Ok(index.and_then(|index| texts.get(index)).cloned().unwrap_or(Value::Null))
}

pub(super) fn field(values: &[Value]) -> Outcome {
    let [text, texts @ ..] = values else { return mismatch(values) };
    let index = texts.iter().position(|other| !text.is_null() && other == text);
    Ok(integer(index.map_or(0, |index| index + 1)))
}

pub(super) fn substring(values: &[Value]) -> Outcome {
    let (value, position, length) = match values {
        [value, Value::Integer(position)] => (value, *position, i32::MAX),
        [value, Value::Integer(position), Value::Integer(length)] => (value, *position, *length),
        _ => return mismatch(values),
    };
    let range = |whole: usize| {
        let distance = position.unsigned_abs() as usize;
        let start =
            if position < 0 { whole.saturating_sub(distance) } else { distance.saturating_sub(1).min(whole) };
        let end = start.saturating_add(usize::try_from(length).unwrap_or(0));
        (start, end.min(whole))
    };
    match value {
        Value::String(text) => {
            let (start, end) = range(utf16::length(text));
            Ok(Value::String(utf16::part(text, start, end)))
        }
        Value::Bytes(bytes) => {
            let (start, end) = range(bytes.len());
            Ok(Value::Bytes(bytes[start..end].into()))
        }
        _ => mismatch(values),
    }
}

pub(super) fn instr(values: &[Value]) -> Outcome {
    let (text, searched, position, occurrence) = match values {
        [Value::Null, ..] | [_, Value::Null, ..] => return Ok(Value::Integer(0)),
        [Value::String(text), Value::String(searched), numbers @ ..] => match numbers {
            [] => (text, searched, 1, 1),
            [Value::Integer(position)] => (text, searched, *position, 1),
            [Value::Integer(position), Value::Integer(occurrence)] => {
                (text, searched, *position, *occurrence)
            }
            _ => return Ok(Value::Null),
        },
        _ => return mismatch(values),
    };
    let text: Vec<u16> = text.encode_utf16().collect();
    let searched: Vec<u16> = searched.encode_utf16().collect();
    // Number of leading characters to skip, or trailing ones in a backward search.
    let skipped = (position.unsigned_abs() as usize).checked_sub(1).filter(|skipped| *skipped < text.len());
    let (Some(skipped), Some(earlier)) =
        (skipped, usize::try_from(occurrence).ok().and_then(|count| count.checked_sub(1)))
    else {
        return Ok(Value::Integer(0));
    };
    let matches = |start: &usize| text[*start..].starts_with(&searched);
    let found = if position > 0 {
        (skipped..text.len()).filter(matches).nth(earlier)
    } else {
        let last = (text.len() - skipped).checked_sub(searched.len());
        last.and_then(|last| (0..=last).rev().filter(matches).nth(earlier))
    };
    Ok(integer(found.map_or(0, |index| index + 1)))
}
