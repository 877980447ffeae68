//! Postgres's input and output functions, and its names of types.

use std::fmt::LowerExp;

use super::array_text::{array_elements, array_text, record_text};
use super::timestamp::{self, clock_text, date_text, micros_of, timestamp_text};
use super::{Interval, IntervalUnit, Numeric, TimeZone, ValueError, jsonb, opaque};
use crate::formats::response_json;
use crate::schema::{ExactType, SqlType};
use crate::value::{Value, memory_bytes};

/// Returns the name of a type, as `format_type` does.
pub fn type_name(kind: &SqlType) -> String {
    match kind {
        SqlType::Double => "double precision".to_owned(),
        SqlType::Decimal { precision, scale } => format!("numeric({precision},{scale})"),
        SqlType::String => "text".to_owned(),
        SqlType::Bytes => "bytea".to_owned(),
        SqlType::Time => "time without time zone".to_owned(),
        SqlType::Timestamp => "timestamp without time zone".to_owned(),
        &SqlType::TIMESTAMPTZ => "timestamp with time zone".to_owned(),
        SqlType::Exact(ExactType::Char(Some(length))) => format!("character({length})"),
        SqlType::Exact(ExactType::Varchar(Some(length))) => format!("character varying({length})"),
        SqlType::Exact(ExactType::Enum(declared)) => declared.name.to_string(),
        SqlType::Exact(ExactType::Opaque(name)) => name.to_string(),
        SqlType::Array(element) => format!("{}[]", type_name(element)),
        SqlType::Struct(_) => "record".to_owned(),
        other => other.base_name().to_ascii_lowercase(),
    }
}

/// Formats a float with the fewest digits that identify it. It has an exponent if it is below 0.0001, or has more than
/// `max_whole_digits` before the point.
pub fn float_text(number: impl LowerExp + ToString, max_whole_digits: i32) -> String {
    let scientific = format!("{number:e}");
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        return scientific.replace("inf", "Infinity");
    };
    match exponent.parse().unwrap_or(0) {
        exponent if (-4..max_whole_digits).contains(&exponent) => number.to_string(),
        exponent => format!("{mantissa}e{exponent:+03}"),
    }
}

/// Returns the output of a value, or `None` for NULL.
pub fn to_text(value: &Value, kind: &SqlType, zone: &TimeZone) -> Option<String> {
    let micros = || micros_of(value).unwrap_or(i64::MAX);
    Some(match (value, kind) {
        (Value::Null, _) => return None,
        (Value::Boolean(value), _) => if *value { "t" } else { "f" }.to_owned(),
        (Value::Double(number), &SqlType::REAL) => float_text(*number as f32, 6),
        (Value::Double(number), _) => float_text(*number, 15),
        (Value::Decimal(number), SqlType::Decimal { scale, .. }) if number.scale() < *scale => {
            number.with_scale(*scale, crate::value::Rounding::Unnecessary).unwrap_or(*number).to_string()
        }
        (Value::Decimal(number), _) => number.to_string(),
        (Value::String(text), SqlType::Exact(ExactType::Opaque(name))) => opaque::output(name, text, zone),
        (Value::String(text), _) => text.to_string(),
        (_, &SqlType::INTERVAL) => Interval::of(value)?.to_string(),
        (Value::Bytes(bytes), _) => format!("\\x{}", hex::encode(bytes)),
        (Value::Date(days), _) => date_text(*days),
        (Value::Time(_), _) | (_, &SqlType::EXACT_TIME) => clock_text(micros()),
        (Value::Timestamp(_), _) | (_, &SqlType::EXACT_TIMESTAMP) => timestamp_text(micros(), None, false),
        (_, &SqlType::TIMESTAMPTZ) => timestamp_text(micros(), Some(zone), false),
        (Value::Integer(number), _) => number.to_string(),
        (Value::Bigint(number), _) => number.to_string(),
        (Value::Array(elements), SqlType::Array(element)) => {
            let texts = elements.iter().map(|value| to_text(value, element, zone));
            array_text(texts, matches!(**element, SqlType::Array(_)))
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let texts = values.iter().zip(fields).map(|(value, field)| to_text(value, &field.kind, zone));
            record_text(texts.take(if opaque::is_point(fields) { 2 } else { fields.len() }))
        }
        (Value::Array(_) | Value::Map(_) | Value::Struct(_), _) => response_json(value, kind),
    })
}

/// Parses the value of a column. Unlike a cast, it cuts off only spaces.
pub fn parse_assigned(text: &str, kind: &SqlType, zone: &TimeZone) -> Result<Value, ValueError> {
    match kind {
        SqlType::Exact(ExactType::Char(Some(length)) | ExactType::Varchar(Some(length)))
            if text.trim_end_matches(' ').chars().count() > *length as usize =>
        {
            Err(ValueError::undefined(format!("value too long for type {}", type_name(kind))))
        }
        _ => parse_text(text, kind, zone),
    }
}

/// Cuts or pads text to the length of a `char(n)`.
pub fn padded(text: &str, length: Option<u32>) -> Value {
    match length.map(|length| length as usize) {
        Some(length) => {
            Value::text(text.chars().chain(std::iter::repeat(' ')).take(length).collect::<String>())
        }
        None => Value::text(text),
    }
}

/// Reads a value as an explicit cast does. A zone in the text takes precedence over `zone`.
pub fn parse_text(text: &str, kind: &SqlType, zone: &TimeZone) -> Result<Value, ValueError> {
    let invalid = || ValueError::syntax(&type_name(kind), text);
    let trimmed = text.trim_ascii();
    let integer = || trimmed.parse::<i128>().map_err(|_| invalid());
    let out_of_range =
        |_| ValueError::undefined(format!("value {trimmed} is out of range for type {}", type_name(kind)));
    Ok(match kind {
        SqlType::Boolean => Value::Boolean(boolean(trimmed).ok_or_else(invalid)?),
        SqlType::Exact(ExactType::Smallint) => {
            Value::Integer(i16::try_from(integer()?).map_err(out_of_range)?.into())
        }
        SqlType::Integer => Value::Integer(integer()?.try_into().map_err(out_of_range)?),
        SqlType::Bigint => Value::Bigint(integer()?.try_into().map_err(out_of_range)?),
        SqlType::Exact(ExactType::Real) => {
            float(trimmed, trimmed.parse::<f32>().map_err(|_| invalid())?.into())?
        }
        SqlType::Double => float(trimmed, trimmed.parse().map_err(|_| invalid())?)?,
        SqlType::Exact(ExactType::Numeric) if is_stored_numeric(text) => Value::text(text),
        SqlType::Exact(ExactType::Numeric) => text.parse::<Numeric>()?.to_value(),
        SqlType::Decimal { precision, scale } => {
            Value::Decimal(text.parse::<Numeric>()?.fit(*precision, scale.cast_signed())?.to_decimal(*scale)?)
        }
        SqlType::String | SqlType::Exact(ExactType::Varchar(None) | ExactType::Opaque(_)) => {
            Value::text(text)
        }
        SqlType::Exact(ExactType::Varchar(Some(length))) => {
            Value::text(text.chars().take(*length as usize).collect::<String>())
        }
        SqlType::Exact(ExactType::Char(length)) => padded(text, *length),
        SqlType::Bytes => Value::Bytes(bytea(text).ok_or_else(invalid)?.into()),
        SqlType::Exact(ExactType::Uuid) => Value::text(uuid(text).ok_or_else(invalid)?),
        SqlType::Exact(ExactType::Enum(declared)) => {
            Value::String(declared.labels.iter().find(|label| ***label == *text).ok_or_else(invalid)?.clone())
        }
        SqlType::Exact(ExactType::Json) => jsonb::parse(text).map(|_| Value::text(text))?,
        SqlType::Exact(ExactType::Jsonb) => jsonb::to_value(&jsonb::parse(text)?)?,
        SqlType::Exact(ExactType::Interval) => Interval::parse(text, IntervalUnit::Second)?.to_value(),
        SqlType::Date => Value::Date(timestamp::parse_date(text)?),
        SqlType::Exact(ExactType::Time) => Value::Bigint(timestamp::parse_time(text)?),
        SqlType::Time => {
            Value::Time((timestamp::parse_time(text)? / 1_000).try_into().map_err(|_| invalid())?)
        }
        SqlType::Exact(ExactType::Timestamp) => Value::Bigint(timestamp::parse_timestamp(text, None)?),
        SqlType::Timestamp => Value::Timestamp(timestamp::millis(timestamp::parse_timestamp(text, None)?)),
        SqlType::Exact(ExactType::Timestamptz) => {
            Value::Bigint(timestamp::parse_timestamp(text, Some(zone))?)
        }
        SqlType::Array(element) if !matches!(**element, SqlType::Array(_)) => {
            let parse =
                |text: Option<String>| text.map_or(Ok(Value::Null), |text| parse_text(&text, element, zone));
            Value::array(limited(array_elements(text)?.into_iter().map(parse))?)
        }
        SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => {
            return Err(ValueError::undefined(format!("text cannot be read as {kind}")));
        }
    })
}

/// Collects values that a client has sent. A short text such as `1e100000` can stand for a long one.
pub fn limited(values: impl Iterator<Item = Result<Value, ValueError>>) -> Result<Vec<Value>, ValueError> {
    const MAX_DECODED_BYTES: usize = 64 << 20;
    let mut bytes = 0;
    let counted = |value: Result<Value, ValueError>| {
        bytes += value.as_ref().map_or(0, |value| memory_bytes(std::slice::from_ref(value)));
        if bytes > MAX_DECODED_BYTES {
            return Err(ValueError::undefined(format!(
                "the values take more than {} MiB",
                MAX_DECODED_BYTES >> 20
            )));
        }
        value
    };
    values.map(counted).collect()
}

/// Returns whether a short text is already as a `numeric` prints, which spares its conversion to a big integer.
fn is_stored_numeric(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
    let is_digits =
        |part: &str| (1..100).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_negative_zero = text.starts_with('-') && unsigned.bytes().all(|byte| b"0.".contains(&byte));
    is_digits(whole) && is_digits(fraction) && (whole == "0" || !whole.starts_with('0')) && !is_negative_zero
}

/// Accepts any unique prefix of a word.
fn boolean(text: &str) -> Option<bool> {
    let lower = text.to_ascii_lowercase();
    let is_among = |words: [&str; 4]| words.iter().any(|word| word.starts_with(&lower));
    let is_true = is_among(["true", "yes", "on", "1"]);
    (is_true != is_among(["false", "no", "off", "0"])).then_some(is_true)
}

/// Rejects a number that has become infinite or zero.
fn float(text: &str, number: f64) -> Result<Value, ValueError> {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let has_digits = mantissa.contains(|digit: char| ('1'..='9').contains(&digit));
    if has_digits && (number.is_infinite() || number == 0.0) {
        return Err(ValueError::OutOfRange("floating-point value"));
    }
    Ok(Value::Double(number))
}

/// Reads the hex format, or the escape format with its octal numbers.
fn bytea(text: &str) -> Option<Vec<u8>> {
    if let Some(digits) = text.strip_prefix("\\x") {
        return hex::decode(digits.split_ascii_whitespace().collect::<String>()).ok();
    }
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    loop {
        let (byte, length) = match rest {
            [] => return Some(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', ..] => {
                ((high - b'0') << 6 | (middle - b'0') << 3 | (low - b'0'), 4)
            }
            [b'\\', ..] => return None,
            [byte, ..] => (*byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

/// Accepts braces, and a hyphen after any group of four digits.
fn uuid(text: &str) -> Option<String> {
    let bare = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let is_group = |group: &str| !group.is_empty() && group.len().is_multiple_of(4);
    let digits = bare.replace('-', "").to_ascii_lowercase();
    let is_valid = digits.len() == 32
        && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
        && bare.split('-').all(is_group);
    is_valid
        .then(|| [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_numeric_is_stored_as_it_prints() {
        for text in ["0", "-0", "-0.00", "-0.01", "007", "1.50", "1.", ".5", "+1", "1e2", " 1", "-", "1.2.3"]
        {
            let printed = text.parse::<Numeric>().ok().map(|number| number.to_value());
            assert_eq!(parse_text(text, &SqlType::NUMERIC, &TimeZone::UTC).ok(), printed, "{text}");
        }
    }
}
