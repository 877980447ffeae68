//! Parses scalar SQL values for the text formats. Times are numbers or ISO 8601 strings, and bytes are
//! base64.

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use tidemill_connect_api::Moment;

use super::FormatError;
use crate::schema::SqlType;
use crate::value::{Decimal, DecimalError, Rounding, Value};

const DAY_MS: i64 = 86_400_000;

/// Padding is optional when decoding.
pub(super) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Parses a scalar. Surrounding whitespace is trimmed, except for `STRING`.
pub(super) fn from_text(kind: &SqlType, text: &str) -> Result<Value, FormatError> {
    let text = if *kind == SqlType::String { text } else { text.trim() };
    let value = match kind {
        SqlType::String => Some(Value::text(text)),
        SqlType::Boolean => boolean(text).map(Value::Boolean),
        SqlType::Double => text.parse().ok().map(Value::Double),
        SqlType::Decimal { precision, scale } => return decimal(text, *precision, *scale),
        SqlType::Bytes => {
            let bytes = BASE64.decode(text).map_err(|_| FormatError::InvalidBase64)?;
            Some(Value::Bytes(bytes.into()))
        }
        SqlType::Integer | SqlType::Bigint | SqlType::Time | SqlType::Date | SqlType::Timestamp => {
            let whole =
                text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'));
            let of_number = whole
                .map_or(text, |(whole, _)| whole)
                .parse()
                .ok()
                .map(|number| from_bigint(kind, number))
                .transpose()?;
            of_number.or_else(|| from_iso_text(kind, text))
        }
        _ => None,
    };
    value.ok_or_else(|| FormatError::InvalidString { kind: kind.base_name() })
}

fn boolean(text: &str) -> Option<bool> {
    let is_among = |words: [&str; 6]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    let is_true = is_among(["true", "t", "yes", "y", "on", "1"]);
    (is_true || is_among(["false", "f", "no", "n", "off", "0"])).then_some(is_true)
}

/// Reads a date, time or timestamp in ISO 8601, to the millisecond. Without an offset it is in UTC.
fn from_iso_text(kind: &SqlType, text: &str) -> Option<Value> {
    match kind {
        SqlType::Timestamp => Moment::parse(text).map(Moment::millis).map(Value::Timestamp),
        // The date of a timestamp depends on the zone.
        SqlType::Date if !text.contains(':') => Moment::parse(text).map(Moment::days).map(Value::Date),
        SqlType::Time if text.starts_with("24:00:00") => Some(Value::Time(86_400_000)),
        SqlType::Time if text.contains(':') => {
            let millis = Moment::parse(&format!("1970-01-01T{text}"))?.millis();
            Some(Value::Time(millis.rem_euclid(DAY_MS).try_into().ok()?))
        }
        _ => None,
    }
}

/// Converts an integer to an integer or temporal type, checking its range.
pub(super) fn from_bigint(kind: &SqlType, number: i64) -> Result<Value, FormatError> {
    let narrow = || i32::try_from(number).map_err(|_| FormatError::OutOfRange { number, kind: kind.clone() });
    Ok(match kind {
        SqlType::Integer => Value::Integer(narrow()?),
        SqlType::Bigint => Value::Bigint(number),
        SqlType::Date if (10_000_101..=99_991_231).contains(&number) => {
            return Err(FormatError::AmbiguousDate { number });
        }
        SqlType::Date => Value::Date(narrow()?),
        SqlType::Timestamp => Value::Timestamp(number),
        SqlType::Time if (0..=DAY_MS).contains(&number) => Value::Time(number as i32),
        SqlType::Time => {
            return Err(FormatError::TimeOutOfRange { max_ms: DAY_MS });
        }
        _ => return Err(FormatError::UnexpectedNumber { kind: kind.clone() }),
    })
}

/// Parses a decimal that must fit without rounding. Only binary floating-point noise is rounded away, as in
/// 0.30000000000000004.
pub(super) fn decimal(text: &str, precision: u32, scale: u32) -> Result<Value, FormatError> {
    let number =
        text.parse::<Decimal>().map_err(|_| FormatError::InvalidDecimal { text: text.to_owned() })?;
    let fitted = number.fit(precision, scale, Rounding::Unnecessary).or_else(|error| {
        let of_double = (16..=17).contains(&number.precision()).then(|| format!("{:.14e}", number.to_f64()));
        let shortened = of_double.and_then(|text| text.parse::<Decimal>().ok()).ok_or(error)?;
        // Only a long run of zeros or nines shows that the last digits are noise.
        let is_noise = shortened
            .fit(precision, scale, Rounding::Unnecessary)
            .ok()
            .filter(|fitted| fitted.precision() <= 10);
        is_noise.ok_or(error)
    });
    fitted.map(Value::Decimal).map_err(|error| match error {
        DecimalError::Inexact => FormatError::DecimalRounding {
            number: number.to_string(),
            precision,
            scale,
            needed_precision: number.precision(),
            needed_scale: number.scale(),
        },
        _ => FormatError::DecimalOverflow {
            number: number.to_string(),
            precision,
            scale,
            digits: precision - scale,
        },
    })
}
