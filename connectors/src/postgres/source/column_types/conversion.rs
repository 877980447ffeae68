//! Parses values from Postgres's text format into Connect values. `mapping` selects the conversion for each
//! type.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use bytes::Bytes;
use tidemill_connect_api::{Value, decimal_text};
use tidemill_connect_api::{days_of_date, decimal_from_text, decimal_from_unscaled};

use super::calendar::{self, Fraction, MICROS_PER_DAY, ParsedTime};
use super::decimal;
use super::geometry::{GeometricType, hexadecimal};
use super::interval::Interval;
use super::lists;
use super::structured::StructuredType;

/// How the text of one column is parsed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ColumnConversion {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Text,
    /// An enum with these labels.
    Enum(Vec<String>),
    /// A single bit, as a boolean. `varbit(1)` may be empty.
    Bit,
    /// A bit string as little-endian bytes, without high zero bytes.
    Bits,
    /// `bytea`.
    Binary(BinaryHandling),
    /// An unknown type, whose text is passed on as bytes.
    Opaque(BinaryHandling),
    /// A decimal with a fixed scale.
    Decimal {
        scale: i32,
    },
    /// A decimal whose values each carry their own scale.
    VariableDecimal,
    /// The same, with trailing zeros.
    ScaledDecimal,
    /// A decimal as a string with at least `digits` fractional digits.
    DecimalText {
        digits: usize,
    },
    /// `money`, rescaled from `server_scale` to `scale`.
    Money {
        server_scale: u32,
        scale: u32,
        form: MoneyHandling,
    },
    Date(TimeForm),
    Time(TimeForm),
    Timestamp(TimeForm),
    ZonedTime,
    ZonedTimestamp {
        digits: u32,
    },
    Duration,
    IntervalText,
    /// A date or time as a struct, with `digits` of fractional second precision.
    Structured {
        kind: StructuredType,
        digits: u32,
    },
    Shape(GeometricType),
    /// `hstore` as the text of a JSON object.
    PairsText,
    Pairs,
    /// pgvector's `vector` and `halfvec`.
    Vector64,
    Vector32,
    /// pgvector's `sparsevec`: `{1:0.5,7:2}/9`.
    SparseVector,
    Array {
        element: Box<ColumnConversion>,
        delimiter: char,
    },
}

/// `binary.handling.mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BinaryHandling {
    Bytes,
    Base64,
    Base64UrlSafe,
    Hexadecimal,
}

/// `decimal.handling.mode`, for money.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MoneyHandling {
    Precise,
    Double,
    Text,
}

/// The representation of dates and times without a time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeForm {
    Milliseconds,
    Microseconds,
    Nanoseconds,
    IsoText,
}

impl ColumnConversion {
    /// Parses a value. Returns `None` if it is invalid or cannot be represented.
    pub(crate) fn read(&self, text: &str) -> Option<Value> {
        Some(match self {
            Self::Boolean => Value::Boolean(text == "t"),
            Self::Int16 => Value::Int16(text.parse().ok()?),
            Self::Int32 => Value::Int32(text.parse().ok()?),
            Self::Int64 => Value::Int64(text.parse().ok()?),
            Self::Float32 => Value::Float32(text.parse().ok()?),
            Self::Float64 => Value::Float64(text.parse().ok()?),
            Self::Text | Self::Enum(_) => Value::from(text),
            Self::Bit if text.is_empty() => return None,
            Self::Bit => Value::Boolean(text == "1"),
            Self::Bits => Value::Bytes(bits(text)),
            Self::Binary(BinaryHandling::Hexadecimal) => Value::from(text.strip_prefix("\\x")?),
            Self::Binary(binary) => binary.value(hexadecimal(text.strip_prefix("\\x")?)?),
            Self::Opaque(binary) => binary.value(Bytes::copy_from_slice(text.as_bytes())),
            Self::Decimal { scale } => Value::Bytes(decimal_from_text(text, *scale)?),
            Self::VariableDecimal | Self::ScaledDecimal => {
                let scale = decimal::scale(text, *self == Self::ScaledDecimal);
                Value::Struct(vec![Value::Int32(scale), Value::Bytes(decimal_from_text(text, scale)?)])
            }
            Self::DecimalText { digits } => Value::from(plain_text(text, *digits)),
            Self::Money { server_scale, scale, form } => {
                form.value(decimal::money(text, *server_scale, *scale)?, *scale)?
            }
            Self::Date(form) => date(text, *form)?,
            Self::Time(form) => time(text, *form)?,
            Self::Timestamp(form) => timestamp(text, *form)?,
            Self::ZonedTime => Value::from(zoned_time(text)?),
            Self::ZonedTimestamp { .. } if is_infinite(text) => Value::from(text),
            Self::ZonedTimestamp { digits } => zoned_timestamp(text, *digits)?,
            Self::Duration => Value::Int64(Interval::read(text)?.approximate_micros()),
            Self::IntervalText => Value::from(Interval::read(text)?.iso_text()),
            Self::Structured { kind, digits } => kind.read(text, *digits)?,
            Self::Shape(shape) => shape.read(text)?,
            Self::PairsText => Value::from(pairs_text(text)?),
            Self::Pairs => pairs(text)?,
            Self::Vector64 => vector(text, &Self::Float64)?,
            Self::Vector32 => vector(text, &Self::Float32)?,
            Self::SparseVector => sparse_vector(text)?,
            Self::Array { element, delimiter } => {
                let texts = lists::array(text, *delimiter)?.into_iter();
                let value = |text: Option<String>| text.map_or(Some(Value::Null), |text| element.read(&text));
                Value::Array(texts.map(value).collect::<Option<_>>()?)
            }
        })
    }

    /// Returns the text of the type's zero or empty value.
    pub(crate) fn zero(&self) -> &'static str {
        match self {
            Self::Boolean => "f",
            Self::Text | Self::Enum(_) | Self::Opaque(_) | Self::Bits | Self::PairsText | Self::Pairs => "",
            Self::Binary(_) => "\\x",
            Self::Date(_) => "1970-01-01",
            Self::Time(_) | Self::Duration | Self::IntervalText => "00:00:00",
            Self::Timestamp(_) => "1970-01-01 00:00:00",
            Self::ZonedTime => "00:00:00+00",
            Self::ZonedTimestamp { .. } => "1970-01-01 00:00:00+00",
            Self::Structured { kind, .. } => kind.zero(),
            Self::Shape(shape) => shape.any(),
            Self::Vector64 | Self::Vector32 => "[]",
            Self::SparseVector => "{}/0",
            Self::Array { .. } => "{}",
            _ => "0",
        }
    }
}

impl BinaryHandling {
    /// Encodes bytes in this representation.
    pub(crate) fn value(self, bytes: Bytes) -> Value {
        match self {
            Self::Bytes => Value::Bytes(bytes),
            Self::Base64 => Value::from(STANDARD.encode(bytes)),
            Self::Base64UrlSafe => Value::from(URL_SAFE.encode(bytes)),
            Self::Hexadecimal => Value::from(hex::encode(bytes)),
        }
    }
}

impl MoneyHandling {
    fn value(self, unscaled: i128, scale: u32) -> Option<Value> {
        let text = || Some(decimal_text(&unscaled.to_be_bytes(), scale.try_into().ok()?));
        Some(match self {
            Self::Precise => Value::Bytes(decimal_from_unscaled(unscaled)),
            Self::Double => Value::Float64(text()?.parse().ok()?),
            Self::Text => Value::from(text()?),
        })
    }
}

fn bits(text: &str) -> Bytes {
    let digits = text.as_bytes();
    let set = digits.iter().position(|digit| *digit == b'1').unwrap_or(digits.len());
    let bytes = digits[set..].rchunks(8);
    bytes.map(|byte| byte.iter().fold(0, |bits, digit| bits << 1 | (digit & 1))).collect()
}

/// Pads a decimal to `digits` fractional digits: a column default may have fewer than the column's scale.
fn plain_text(text: &str, digits: usize) -> String {
    match text {
        "NaN" => return "NAN".to_owned(),
        "Infinity" => return "POSITIVE_INFINITY".to_owned(),
        "-Infinity" => return "NEGATIVE_INFINITY".to_owned(),
        _ => {}
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if fraction.len() >= digits { text.to_owned() } else { format!("{whole}.{fraction:0<digits$}") }
}

fn is_infinite(text: &str) -> bool {
    text.ends_with("infinity")
}

fn date(text: &str, form: TimeForm) -> Option<Value> {
    let days = match text {
        "infinity" => days_of_date(5_877_611, 6, 21)?,
        "-infinity" => days_of_date(-5_877_611, 6, 22)?,
        _ => ParsedTime::date(text)?.days,
    };
    if form != TimeForm::IsoText {
        return Some(Value::Int32(days.try_into().ok()?));
    }
    let mut text = String::new();
    calendar::write_date(&mut text, days);
    text.push('Z');
    Some(Value::from(text))
}

fn time(text: &str, form: TimeForm) -> Option<Value> {
    let micros = ParsedTime::time(text)?.micros;
    Some(match form {
        TimeForm::Milliseconds => Value::Int32((micros / 1000).try_into().ok()?),
        TimeForm::Microseconds => Value::Int64(micros),
        TimeForm::Nanoseconds => Value::Int64(micros * 1000),
        TimeForm::IsoText => Value::from(time_text(micros % MICROS_PER_DAY)),
    })
}

fn time_text(micros: i64) -> String {
    let mut text = String::new();
    calendar::write_time(&mut text, micros, Fraction::Needed);
    text.push('Z');
    text
}

fn zoned_time(text: &str) -> Option<String> {
    let time = ParsedTime::time(text)?;
    let is_end_of_day = time.micros == MICROS_PER_DAY && time.offset_seconds == 0;
    Some(time_text(if is_end_of_day { MICROS_PER_DAY } else { time.micros_in_utc() }))
}

fn timestamp(text: &str, form: TimeForm) -> Option<Value> {
    /// Infinity as the JDBC driver's milliseconds, as the extreme `i64`, and as the driver's text.
    const FUTURE: (i64, i64, &str) = (9_223_372_036_825_200_000, i64::MAX, "+292278994-08-16T23:00:00Z");
    const PAST: (i64, i64, &str) = (-9_223_372_036_832_400_000, i64::MIN, "-292275055-05-16T23:00:00Z");
    if is_infinite(text) {
        let (millis, extreme, text) = if text.starts_with('-') { PAST } else { FUTURE };
        return Some(match form {
            TimeForm::Milliseconds => Value::Int64(millis),
            TimeForm::Microseconds | TimeForm::Nanoseconds => Value::Int64(extreme),
            TimeForm::IsoText => Value::from(text),
        });
    }
    let micros = ParsedTime::moment(text)?.epoch_micros()?;
    Some(match form {
        TimeForm::Milliseconds => Value::Int64(micros.div_euclid(1000)),
        TimeForm::Microseconds => Value::Int64(micros),
        TimeForm::Nanoseconds => Value::Int64(micros.checked_mul(1000)?),
        TimeForm::IsoText => Value::from(calendar::timestamp_text(micros, Fraction::Needed)),
    })
}

fn zoned_timestamp(text: &str, digits: u32) -> Option<Value> {
    if let Some(text) = calendar::utc_text(text, digits) {
        return Some(Value::String(text));
    }
    let micros = ParsedTime::moment(text)?.epoch_micros()?;
    Some(Value::from(calendar::timestamp_text(micros, Fraction::Fixed(digits))))
}

fn pairs_text(text: &str) -> Option<String> {
    let value = |value: Option<String>| value.map_or(serde_json::Value::Null, serde_json::Value::String);
    let pairs = lists::pairs(text)?.into_iter().map(|(key, text)| (key, value(text)));
    Some(serde_json::Value::Object(pairs.collect()).to_string())
}

fn pairs(text: &str) -> Option<Value> {
    let pairs = lists::pairs(text)?.into_iter();
    Some(Value::Map(
        pairs.map(|(key, value)| (Value::from(key), value.map_or(Value::Null, Value::from))).collect(),
    ))
}

fn vector(text: &str, element: &ColumnConversion) -> Option<Value> {
    let numbers = text.strip_prefix('[')?.strip_suffix(']')?.split(',').filter(|number| !number.is_empty());
    Some(Value::Array(numbers.map(|number| element.read(number)).collect::<Option<_>>()?))
}

fn sparse_vector(text: &str) -> Option<Value> {
    let (entries, dimensions) = text.strip_prefix('{')?.split_once("}/")?;
    let entry = |entry: &str| {
        let (index, number) = entry.split_once(':')?;
        Some((ColumnConversion::Int16.read(index)?, ColumnConversion::Float64.read(number)?))
    };
    let entries = entries.split(',').filter(|entry| !entry.is_empty()).map(entry).collect::<Option<_>>()?;
    Some(Value::Struct(vec![ColumnConversion::Int16.read(dimensions)?, Value::Map(entries)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bit_strings_are_little_endian() {
        let bytes = |text| bits(text).to_vec();
        assert_eq!(bytes("11"), [3]);
        assert_eq!(bytes("1000000"), [64]);
        assert_eq!(bytes("00"), [0_u8; 0]);
        assert_eq!(bytes("000000110000001000000001"), [1, 2, 3]);
        assert_eq!(bytes("111011010001000110000001000000001"), [1, 2, 35, 218, 1]);
    }

    #[test]
    fn decimal_strings_are_padded_to_the_column_scale() {
        let texts = ["1.1", "0", "-2.345", "NaN"].map(|text| plain_text(text, 2));
        assert_eq!(texts, ["1.10", "0.00", "-2.345", "NAN"]);
        assert_eq!(plain_text("1000", 0), "1000");
    }

    #[test]
    fn an_empty_varbit_has_no_boolean_value() {
        let values = ["1", "0", ""].map(|text| ColumnConversion::Bit.read(text));
        assert_eq!(values, [Some(Value::Boolean(true)), Some(Value::Boolean(false)), None]);
    }

    #[test]
    fn local_times_use_the_configured_representation() {
        let forms =
            [TimeForm::Milliseconds, TimeForm::Microseconds, TimeForm::Nanoseconds, TimeForm::IsoText];
        let all = |read: fn(&str, TimeForm) -> Option<Value>, text| {
            forms.map(|form| match read(text, form) {
                Some(Value::Int32(value)) => value.to_string(),
                Some(Value::Int64(value)) => value.to_string(),
                Some(Value::String(text)) => text.to_string(),
                other => format!("{other:?}"),
            })
        };
        let moment = "2016-11-04 13:51:30.123456";
        let expected =
            ["1478267490123", "1478267490123456", "1478267490123456000", "2016-11-04T13:51:30.123456Z"];
        assert_eq!(all(timestamp, moment), expected);
        assert_eq!(all(time, "00:00:01.5"), ["1500", "1500000", "1500000000", "00:00:01.5Z"]);
        assert_eq!(all(date, "2016-11-04"), ["17109", "17109", "17109", "2016-11-04Z"]);
        let future = [
            "9223372036825200000",
            "9223372036854775807",
            "9223372036854775807",
            "+292278994-08-16T23:00:00Z",
        ];
        assert_eq!(all(timestamp, "infinity"), future);
        assert_eq!(all(date, "infinity"), ["2146033979", "2146033979", "2146033979", "+5877611-06-21Z"]);
        assert_eq!(all(date, "-infinity")[0], "-2147472691");
        assert_eq!(timestamp("2500-01-01 00:00:00", TimeForm::Nanoseconds), None);
        assert_eq!(zoned_time("24:00:00+00").as_deref(), Some("24:00:00Z"));
    }

    #[test]
    fn lists_have_the_values_of_their_elements() {
        let numbers = ColumnConversion::Array { element: Box::new(ColumnConversion::Int32), delimiter: ',' };
        let values = vec![Value::Int32(1), Value::Null];
        assert_eq!(numbers.read("{1,NULL}"), Some(Value::Array(values)));
        assert_eq!(numbers.read("{1,x}"), None);
        assert_eq!(pairs_text(r#""b"=>"1", "a"=>NULL"#).as_deref(), Some(r#"{"a":null,"b":"1"}"#));
        let entry = (Value::Int16(3), Value::Float64(0.5));
        let expected = Value::Struct(vec![Value::Int16(9), Value::Map(vec![entry])]);
        assert_eq!(sparse_vector("{3:0.5}/9"), Some(expected));
    }
}
