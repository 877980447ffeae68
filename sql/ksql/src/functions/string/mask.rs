//! The `MASK` family of functions, which redact characters by class.

use tidemill_sql_core::value::Value;

use super::super::overload::{integer, mismatch, string};
use super::super::signature::{EvaluationError, Outcome, Overload, Parameter, ParameterKind};
use super::utf16;

const INPUT: Parameter = string("input");
const COUNT: Parameter = integer("numChars");
const ALL: &[Parameter] = &[INPUT];
const ALL_WITH_MASKS: &[Parameter] =
    &[INPUT, string("upper"), string("lower"), string("digit"), string("other")];
const SOME: &[Parameter] = &[INPUT, COUNT];
const SOME_WITH_MASKS: &[Parameter] =
    &[INPUT, COUNT, string("upper"), string("lower"), string("digit"), string("other")];

/// The overloads of a function that masks the whole string.
pub(super) const fn of_all(body: fn(&[Value]) -> Outcome) -> [Overload; 2] {
    [
        Overload::plain(ALL, ParameterKind::String, body),
        Overload::plain(ALL_WITH_MASKS, ParameterKind::String, body),
    ]
}

/// The overloads of a function that masks part of a string.
pub(super) const fn of_some(body: fn(&[Value]) -> Outcome) -> [Overload; 2] {
    [
        Overload::plain(SOME, ParameterKind::String, body),
        Overload::plain(SOME_WITH_MASKS, ParameterKind::String, body),
    ]
}

/// Replacements for upper-case letters, lower-case letters, digits and other characters. `None` keeps them.
type Masks = [Option<char>; 4];

pub(super) fn mask_all(values: &[Value]) -> Outcome {
    let [text, masks @ ..] = values else { return mismatch(values) };
    let Value::String(text) = text else { return Ok(Value::Null) };
    Ok(Value::text(masked(text, &read_masks(masks)?)))
}

/// Masks the range that `hidden` computes from the string length and the count argument.
pub(super) fn mask_some(values: &[Value], hidden: fn(usize, usize) -> (usize, usize)) -> Outcome {
    let [Value::String(text), Value::Integer(count), masks @ ..] = values else { return Ok(Value::Null) };
    let count = usize::try_from(*count).map_err(|_| {
        EvaluationError("a non-negative number of characters to mask or skip is required".to_owned())
    })?;
    let (start, end) = hidden(utf16::length(text), count);
    let hidden = masked(&utf16::part(text, start, end), &read_masks(masks)?);
    Ok(Value::text(format!(
        "{}{hidden}{}",
        utf16::part(text, 0, start),
        utf16::part(text, end.max(start), usize::MAX)
    )))
}

fn read_masks(values: &[Value]) -> Result<Masks, EvaluationError> {
    let mut masks = [Some('X'), Some('x'), Some('n'), Some('-')];
    for (mask, value) in masks.iter_mut().zip(values) {
        *mask = match value {
            Value::String(text) => {
                let mut characters = text.chars();
                let (Some(character), None) = (characters.next(), characters.next()) else {
                    return Err(EvaluationError(format!(
                        "Invalid mask character. Must be only single character, but was '{text}'"
                    )));
                };
                Some(character)
            }
            _ => None,
        };
    }
    Ok(masks)
}

fn masked(text: &str, [upper, lower, digit, other]: &Masks) -> String {
    let mask = |character: char| {
        let mask = match character {
            _ if character.is_uppercase() => upper,
            _ if character.is_lowercase() => lower,
            _ if character.is_numeric() => digit,
            _ => other,
        };
        mask.unwrap_or(character)
    };
    text.chars().map(mask).collect()
}
