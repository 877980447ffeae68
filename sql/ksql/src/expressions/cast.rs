//! Compiles `CAST`, including element-wise casts of arrays, maps and structs.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_sql_core::exact::{TimeZone, ValueError, parse_assigned, to_text};
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{
    Decimal, DecimalError, Rounding, Value, parse_time_text, simple_text, time_text,
};

use super::scope::{AnalysisError, Compiled, Frame};
use crate::functions::{EvaluationError, Outcome};

/// Converts values from one fixed type to another.
pub(crate) type Caster = Arc<dyn Fn(Value) -> Outcome + Send + Sync>;

/// Compiles `CAST(operand AS target)`.
pub(super) fn cast(operand: Compiled, target: &SqlType) -> Result<Compiled, AnalysisError> {
    let Some(kind) = &operand.kind else { return Ok(Compiled::constant(target.clone(), Value::Null)) };
    let cast = caster(kind, target)?;
    Ok(Compiled::new(target.clone(), move |frame: &Frame<'_>| cast((operand.evaluate)(frame)?)))
}

/// Converts a value to an exact type through its text.
fn assigned(value: &Value, from: &SqlType, to: &SqlType) -> Result<Value, ValueError> {
    let Some(text) = to_text(value, from, &TimeZone::UTC) else { return Ok(Value::Null) };
    let parsed = parse_assigned(&text, to, &TimeZone::UTC)?;
    // These statements do not know the session's time zone.
    let elsewhere = TimeZone::named("Asia/Tokyo").and_then(|zone| parse_assigned(&text, to, &zone).ok());
    if *from == SqlType::String
        && *to == SqlType::TIMESTAMPTZ
        && elsewhere.is_some_and(|other| other != parsed)
    {
        return Err(ValueError::undefined(format!(
            "the TIMESTAMPTZ '{text}' has no time zone; add one, such as +00"
        )));
    }
    Ok(parsed)
}

/// Returns the conversion from one type to another.
///
/// # Errors
/// Returns [`AnalysisError`] if the cast is not supported.
pub(crate) fn caster(from: &SqlType, to: &SqlType) -> Result<Caster, AnalysisError> {
    if from == to {
        return Ok(Arc::new(Ok));
    }
    let unsupported = || AnalysisError::new(format!("Cast of {from} to {to} is not supported"));
    let strict = |cast: fn(&Value) -> Outcome| -> Caster {
        Arc::new(move |value| if value.is_null() { Ok(value) } else { cast(&value) })
    };
    Ok(match (from, to) {
        (SqlType::Array(from), SqlType::Array(to)) => array(caster(from, to).map_err(|_| unsupported())?),
        (SqlType::Map(from_key, from_value), SqlType::Map(to_key, to_value)) => map(
            caster(from_key, to_key).map_err(|_| unsupported())?,
            caster(from_value, to_value).map_err(|_| unsupported())?,
        ),
        (SqlType::Struct(from), SqlType::Struct(to)) => structure(from, to).map_err(|_| unsupported())?,
        // `INSERT` and key lookups give a constant the type of its column.
        (_, SqlType::Exact(_)) => {
            let from = from.clone();
            let to = to.clone();
            Arc::new(move |value| {
                assigned(&value, &from, &to).map_err(|error| EvaluationError(error.to_string()))
            })
        }
        (SqlType::Struct(_) | SqlType::Map(..) | SqlType::Array(_), SqlType::String) => {
            let from = from.clone();
            Arc::new(move |value| {
                Ok(if value.is_null() { value } else { Value::text(container_text(&value, &from)) })
            })
        }
        (SqlType::Bytes, _) | (_, SqlType::Boolean | SqlType::Bytes) if *from != SqlType::String => {
            return Err(unsupported());
        }
        (SqlType::Boolean, to) if *to != SqlType::String => return Err(unsupported()),
        (_, SqlType::Decimal { precision, scale }) if from.is_number() || *from == SqlType::String => {
            decimal(*precision, *scale)
        }
        (SqlType::String, SqlType::Boolean) => {
            strict(|value| text(value, |text| Some(Value::Boolean(is_true(text)))))
        }
        (SqlType::String, SqlType::Integer) => {
            strict(|value| text(value, |text| text.parse().ok().map(Value::Integer)))
        }
        (SqlType::String, SqlType::Bigint) => {
            strict(|value| text(value, |text| text.parse().ok().map(Value::Bigint)))
        }
        (SqlType::String, SqlType::Double) => strict(|value| text(value, double)),
        (SqlType::String, SqlType::Bytes) => strict(|value| {
            text(value, |text| STANDARD.decode(text).ok().map(|bytes| Value::Bytes(bytes.into())))
        }),
        (SqlType::String, SqlType::Timestamp | SqlType::Date | SqlType::Time) => {
            let to = to.clone();
            Arc::new(move |value| match &value {
                Value::String(text) => {
                    parse_time_text(text.trim(), &to).map_err(|error| EvaluationError(error.to_string()))
                }
                _ => Ok(value),
            })
        }
        (SqlType::Timestamp | SqlType::Date | SqlType::Time, SqlType::String) => {
            strict(|value| Ok(time_text(value).map_or(Value::Null, Value::text)))
        }
        (SqlType::Timestamp, SqlType::Date) => strict(|value| moment(value, |ms| Value::Date(days(ms)))),
        (SqlType::Timestamp, SqlType::Time) => strict(|value| moment(value, |ms| Value::Time(ms_of_day(ms)))),
        (SqlType::Date, SqlType::Timestamp) => strict(|value| match value {
            Value::Date(days) => Ok(Value::Timestamp(i64::from(*days) * MS_PER_DAY)),
            _ => Ok(Value::Null),
        }),
        (_, SqlType::String) => strict(|value| Ok(simple_text(value).map_or(Value::Null, Value::text))),
        (_, SqlType::Integer) if from.is_number() => strict(|value| Ok(Value::Integer(to_integer(value)))),
        (_, SqlType::Bigint) if from.is_number() => strict(|value| Ok(Value::Bigint(to_bigint(value)))),
        (_, SqlType::Double) if from.is_number() => {
            strict(|value| Ok(value.as_double().map_or(Value::Null, Value::Double)))
        }
        _ => return Err(unsupported()),
    })
}

const MS_PER_DAY: i64 = 86_400_000;

fn days(ms: i64) -> i32 {
    i32::try_from(ms.div_euclid(MS_PER_DAY)).unwrap_or(i32::MAX)
}

fn ms_of_day(ms: i64) -> i32 {
    // The remainder is less than a day, so it fits.
    ms.rem_euclid(MS_PER_DAY) as i32
}

fn moment(value: &Value, part: fn(i64) -> Value) -> Outcome {
    Ok(if let Value::Timestamp(ms) = value { part(*ms) } else { Value::Null })
}

/// Parses a string after trimming whitespace.
fn text(value: &Value, read: impl Fn(&str) -> Option<Value>) -> Outcome {
    let Value::String(text) = value else { return Ok(Value::Null) };
    read(text.trim()).ok_or_else(|| EvaluationError(format!("For input string: \"{text}\"")))
}

/// Returns whether `text` is a prefix of `true` or `yes`, ignoring case.
fn is_true(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    !text.is_empty() && ["true", "yes"].iter().any(|word| word.starts_with(&text))
}

/// Parses a double. Accepts Java's `NaN` and `Infinity`, but not Rust's spellings such as `inf`.
fn double(text: &str) -> Option<Value> {
    let is_word = text.trim_start_matches(['+', '-']).starts_with(|first: char| first.is_ascii_alphabetic());
    let is_known = matches!(text.trim_start_matches(['+', '-']), "NaN" | "Infinity");
    if is_word && !is_known { None } else { text.parse().ok().map(Value::Double) }
}

/// Narrowing wraps, except for doubles, which saturate.
fn to_integer(value: &Value) -> i32 {
    match value {
        Value::Double(value) => *value as i32,
        _ => to_bigint(value) as i32,
    }
}

fn to_bigint(value: &Value) -> i64 {
    match value {
        Value::Double(value) => *value as i64,
        Value::Decimal(value) => {
            value.with_scale(0, Rounding::Down).map_or(0, |whole| whole.unscaled() as i64)
        }
        _ => value.as_bigint().unwrap_or_default(),
    }
}

fn decimal(precision: u32, scale: u32) -> Caster {
    Arc::new(move |value| {
        let read = match &value {
            Value::Null => return Ok(Value::Null),
            Value::String(text) => text.trim().parse::<Decimal>(),
            // Round the double's exact value to `precision` significant digits.
            Value::Double(value) => {
                let digits = usize::try_from(precision.saturating_sub(1)).unwrap_or_default();
                format!("{value:.digits$e}").parse::<Decimal>()
            }
            value => value.as_decimal().ok_or(DecimalError::Inexact),
        };
        let fitted = read.and_then(|value| value.fit(precision, scale, Rounding::HalfUp));
        fitted.map(Value::Decimal).map_err(|_| {
            let digits = precision - scale;
            EvaluationError(format!(
                "Numeric field overflow: A field with precision {precision} and scale {scale} must round to an absolute value \
                 less than 10^{digits}."
            ))
        })
    })
}

fn array(element: Caster) -> Caster {
    Arc::new(move |value| match value {
        Value::Array(elements) => {
            let elements: Result<Vec<Value>, _> = elements.iter().cloned().map(&*element).collect();
            Ok(Value::Array(Arc::new(elements?)))
        }
        value => Ok(value),
    })
}

fn map(key: Caster, value: Caster) -> Caster {
    Arc::new(move |map| match map {
        Value::Map(entries) => {
            let entry = |(name, found): &(Value, Value)| Ok((key(name.clone())?, value(found.clone())?));
            let entries: Result<Vec<_>, EvaluationError> = entries.iter().map(entry).collect();
            Ok(Value::Map(Arc::new(entries?)))
        }
        map => Ok(map),
    })
}

/// Matches fields by name; fields missing from the source become NULL.
fn structure(from: &[StructField], to: &[StructField]) -> Result<Caster, AnalysisError> {
    let field = |field: &StructField| {
        let position = from.iter().position(|known| known.name == field.name);
        position.map(|position| Ok((position, caster(&from[position].kind, &field.kind)?))).transpose()
    };
    let fields = to.iter().map(field).collect::<Result<Vec<_>, AnalysisError>>()?;
    Ok(Arc::new(move |value| match value {
        Value::Struct(values) => {
            let cast = |field: &Option<(usize, Caster)>| match field {
                Some((position, cast)) => cast(values.get(*position).cloned().unwrap_or(Value::Null)),
                None => Ok(Value::Null),
            };
            Ok(Value::Struct(fields.iter().map(cast).collect::<Result<_, _>>()?))
        }
        value => Ok(value),
    }))
}

/// Prints containers as Java does: `[1, 2]`, `{a=1}`, `Struct{F=1}`.
fn container_text(value: &Value, kind: &SqlType) -> String {
    match (value, kind) {
        (Value::Null, _) => "null".to_owned(),
        (Value::Array(elements), SqlType::Array(kind)) => {
            let elements: Vec<String> =
                elements.iter().map(|element| container_text(element, kind)).collect();
            format!("[{}]", elements.join(", "))
        }
        (Value::Map(entries), SqlType::Map(key_kind, value_kind)) => {
            let entry = |(key, value): &(Value, Value)| {
                format!("{}={}", container_text(key, key_kind), container_text(value, value_kind))
            };
            format!("{{{}}}", entries.iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let present = fields.iter().zip(values.iter()).filter(|(_, value)| !value.is_null());
            let field = |(field, value): (&StructField, &Value)| {
                format!("{}={}", field.name, container_text(value, &field.kind))
            };
            format!("Struct{{{}}}", present.map(field).collect::<Vec<_>>().join(","))
        }
        _ => simple_text(value).or_else(|| time_text(value)).unwrap_or_default(),
    }
}
