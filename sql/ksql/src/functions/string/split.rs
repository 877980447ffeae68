//! `SPLIT` and `SPLIT_TO_MAP`: split a string or bytes at delimiters.

use std::sync::Arc;

use tidemill_sql_core::value::Value;

use super::super::limit::limited_array;
use super::super::overload::mismatch;
use super::super::signature::Outcome;

pub(super) fn split(values: &[Value]) -> Outcome {
    match values {
        [Value::String(text), Value::String(delimiter)] if delimiter.is_empty() && !text.is_empty() => {
            limited_array(text.chars().map(|character| Value::text(character.to_string())))
        }
        [Value::String(text), Value::String(_)] if text.is_empty() => {
            Ok(Value::array(vec![Value::String(Arc::clone(text))]))
        }
        [Value::String(text), Value::String(delimiter)] => {
            limited_array(parts(text, delimiter).map(Value::text))
        }
        [Value::Bytes(bytes), Value::Bytes(delimiter)] => {
            limited_array(split_bytes(bytes, delimiter).map(|part| Value::Bytes(part.into())))
        }
        _ => mismatch(values),
    }
}

/// Returns the element of [`split`]'s result at `position`, or NULL.
pub(super) fn part([text, delimiter]: [&Value; 2], position: usize) -> Outcome {
    let part = match (text, delimiter) {
        (Value::String(text), Value::String(by)) if by.len() == 1 => {
            part_between(text, by.as_bytes()[0], position)
        }
        (Value::String(text), Value::String(by)) if !by.is_empty() => parts(text, by).nth(position),
        _ => {
            let all = split(&[text.clone(), delimiter.clone()])?;
            return Ok(all.elements().get(position).cloned().unwrap_or(Value::Null));
        }
    };
    Ok(part.map_or(Value::Null, Value::text))
}

/// Finds one part in a single scan. Parts are short, so starting a search for each delimiter would be slower.
fn part_between(text: &str, delimiter: u8, position: usize) -> Option<&str> {
    let mut delimiters = text.bytes().enumerate().filter(|(_, byte)| *byte == delimiter);
    let start = match position.checked_sub(1) {
        Some(earlier) => delimiters.nth(earlier)?.0 + 1,
        None => 0,
    };
    let end = delimiters.next().map_or(text.len(), |(end, _)| end);
    text.get(start..end)
}

/// Splits at a non-empty delimiter, using the faster `char` search where possible.
fn parts<'a>(text: &'a str, delimiter: &'a str) -> impl Iterator<Item = &'a str> {
    let mut characters = delimiter.chars();
    let only = characters.next().filter(|_| characters.as_str().is_empty());
    let by_character = only.map(|character| text.split(character));
    let by_text = only.is_none().then(|| text.split(delimiter));
    by_character.into_iter().flatten().chain(by_text.into_iter().flatten())
}

fn split_bytes<'a>(bytes: &'a [u8], delimiter: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
    let mut rest = Some(bytes);
    std::iter::from_fn(move || {
        let bytes = rest?;
        let end = match delimiter.len() {
            0 => (bytes.len() > 1).then_some(1),
            length => bytes.windows(length).position(|window| window == delimiter),
        };
        rest = end.map(|end| &bytes[end + delimiter.len()..]);
        Some(&bytes[..end.unwrap_or(bytes.len())])
    })
}

pub(super) fn split_to_map(values: &[Value]) -> Outcome {
    let [Value::String(text), Value::String(between_entries), Value::String(within_entry)] = values else {
        return mismatch(values);
    };
    if between_entries.is_empty() || within_entry.is_empty() || between_entries == within_entry {
        return Ok(Value::Null);
    }
    let mut entries: Vec<(Value, Value)> = Vec::new();
    for entry in text.split(&**between_entries) {
        let mut parts = entry.split(&**within_entry);
        let (Some(key), Some(value)) = (parts.next(), parts.next()) else { continue };
        let key = Value::text(key);
        let value = Value::text(value);
        match entries.iter_mut().find(|(known, _)| *known == key) {
            Some((_, known)) => *known = value,
            None => entries.push((key, value)),
        }
    }
    Ok(Value::Map(Arc::new(entries)))
}
