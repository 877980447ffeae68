//! `LPAD` and `RPAD`: pad or truncate a string or bytes to a length.

use tidemill_sql_core::value::Value;

use super::super::check_size;
use super::super::overload::{bytes, integer, mismatch, string};
use super::super::signature::{Outcome, Overload, Parameter, ParameterKind};
use super::utf16;

const TEXT: &[Parameter] = &[string("input"), integer("targetLen"), string("padding")];
const BYTES: &[Parameter] = &[bytes("input"), integer("targetLen"), bytes("padding")];

pub(super) const fn overloads(body: fn(&[Value]) -> Outcome) -> [Overload; 2] {
    [Overload::strict(TEXT, ParameterKind::String, body), Overload::strict(BYTES, ParameterKind::Bytes, body)]
}

pub(super) fn pad(values: &[Value], on_left: bool) -> Outcome {
    let [input, Value::Integer(length), padding] = values else { return mismatch(values) };
    let Ok(length) = usize::try_from(*length) else { return Ok(Value::Null) };
    check_size(length, 1)?;
    match (input, padding) {
        (Value::String(_), Value::String(padding)) if padding.is_empty() => Ok(Value::Null),
        (Value::String(input), Value::String(padding)) => {
            let missing = length.saturating_sub(utf16::length(input));
            let repeated = padding.repeat(missing.div_ceil(utf16::length(padding)));
            let filling = utf16::part(&repeated, 0, missing);
            let kept = utf16::part(input, 0, length);
            Ok(Value::text(if on_left { format!("{filling}{kept}") } else { format!("{kept}{filling}") }))
        }
        (Value::Bytes(_), Value::Bytes(padding)) if padding.is_empty() => Ok(Value::Null),
        (Value::Bytes(input), Value::Bytes(padding)) => {
            let filling = padding.iter().cycle().take(length.saturating_sub(input.len()));
            let kept = input.iter().take(length);
            Ok(Value::Bytes(if on_left {
                filling.chain(kept).copied().collect()
            } else {
                kept.chain(filling).copied().collect()
            }))
        }
        _ => mismatch(values),
    }
}
