//! The Postgres types of columns, and the text and binary forms of values. Arrays, maps and structs are `json`.

use pgwire::messages::data::FieldDescription;
use tidemill_sql_core::formats::response_json;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Value, time_text};

pub(super) const BOOL: u32 = 16;
pub(super) const BYTEA: u32 = 17;
pub(super) const INT8: u32 = 20;
pub(super) const INT2: u32 = 21;
pub(super) const INT4: u32 = 23;
pub(super) const TEXT: u32 = 25;
pub(super) const JSON: u32 = 114;
pub(super) const FLOAT4: u32 = 700;
pub(super) const FLOAT8: u32 = 701;
pub(super) const DATE: u32 = 1082;
pub(super) const TIME: u32 = 1083;
pub(super) const TIMESTAMP: u32 = 1114;
pub(super) const TIMESTAMPTZ: u32 = 1184;
pub(super) const NUMERIC: u32 = 1700;

/// Postgres counts from the year 2000.
pub(super) const EPOCH_DAYS: i32 = 10_957;
pub(super) const EPOCH_MS: i64 = EPOCH_DAYS as i64 * 86_400_000;
pub(super) const NUMERIC_NEGATIVE: u16 = 0x4000;

/// Returns a name as Postgres would have folded it: in lower case, unless it was quoted with a lower-case letter.
pub(super) fn shown_name(name: &str) -> String {
    if name.chars().any(char::is_lowercase) { name.to_owned() } else { name.to_ascii_lowercase() }
}

/// Returns the OID, the size or -1, and the name of a type.
fn postgres_type(kind: &SqlType) -> (u32, i16, &'static str) {
    match kind {
        SqlType::Boolean => (BOOL, 1, "boolean"),
        SqlType::Integer => (INT4, 4, "integer"),
        SqlType::Bigint => (INT8, 8, "bigint"),
        SqlType::Double => (FLOAT8, 8, "double precision"),
        SqlType::Decimal { .. } => (NUMERIC, -1, "numeric"),
        SqlType::String => (TEXT, -1, "text"),
        SqlType::Bytes => (BYTEA, -1, "bytea"),
        SqlType::Time => (TIME, 8, "time without time zone"),
        SqlType::Date => (DATE, 4, "date"),
        SqlType::Timestamp => (TIMESTAMP, 8, "timestamp without time zone"),
        SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => (JSON, -1, "json"),
    }
}

pub(super) fn type_name(kind: &SqlType) -> String {
    match (kind, postgres_type(kind)) {
        (SqlType::Decimal { precision, scale }, _) => format!("numeric({precision},{scale})"),
        (_, (JSON, ..)) => format!("json ({kind})"),
        (_, (.., name)) => name.to_owned(),
    }
}

pub(super) fn field(name: &str, kind: &SqlType, is_binary: bool) -> FieldDescription {
    let (oid, size, _) = postgres_type(kind);
    let modifier = if let SqlType::Decimal { precision, scale } = kind {
        ((precision << 16 | scale) + 4).cast_signed()
    } else {
        -1
    };
    FieldDescription::new(name.replace('\0', "\\0"), 0, 0, oid, size, modifier, is_binary.into())
}

fn without_zero_fraction(text: &str) -> String {
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
}

/// Returns `None` for null.
pub(super) fn text(value: &Value, kind: &SqlType) -> Option<String> {
    Some(match value {
        Value::Null => return None,
        Value::Boolean(value) => if *value { "t" } else { "f" }.to_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Bigint(number) => number.to_string(),
        Value::Double(number) => format!("{number:?}").trim_end_matches(".0").replace("inf", "Infinity"),
        Value::Decimal(number) => number.to_string(),
        Value::String(text) => text.to_string(),
        Value::Bytes(bytes) => format!("\\x{}", hex::encode(bytes)),
        Value::Time(ms) => without_zero_fraction(&format!(
            "{:02}:{:02}:{:02}.{:03}",
            ms / 3_600_000,
            ms / 60_000 % 60,
            ms / 1_000 % 60,
            ms % 1_000
        )),
        Value::Date(_) | Value::Timestamp(_) => without_zero_fraction(&time_text(value)?).replace('T', " "),
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => response_json(value, kind),
    })
}

/// Returns `None` for null.
pub(super) fn binary(value: &Value, kind: &SqlType) -> Option<Vec<u8>> {
    Some(match value {
        Value::Boolean(value) => vec![u8::from(*value)],
        Value::Integer(number) => number.to_be_bytes().into(),
        Value::Bigint(number) => number.to_be_bytes().into(),
        Value::Double(number) => number.to_be_bytes().into(),
        Value::Decimal(number) => numeric(*number),
        Value::Bytes(bytes) => bytes.to_vec(),
        Value::Time(ms) => (i64::from(*ms) * 1_000).to_be_bytes().into(),
        Value::Date(days) => days.saturating_sub(EPOCH_DAYS).to_be_bytes().into(),
        Value::Timestamp(ms) => ms.saturating_sub(EPOCH_MS).saturating_mul(1_000).to_be_bytes().into(),
        _ => text(value, kind)?.into_bytes(),
    })
}

/// Encodes the number of digits, the weight of the first, the sign, the scale, and the digits in base 10,000.
fn numeric(number: Decimal) -> Vec<u8> {
    let scale = number.scale() as usize;
    let padded =
        format!("{}{}", number.unscaled().unsigned_abs(), "0".repeat(scale.next_multiple_of(4) - scale));
    let digit = |group: &[u8]| group.iter().fold(0, |sum, digit| sum * 10 + u16::from(digit - b'0'));
    let mut digits: Vec<u16> =
        padded.as_bytes().rchunks(4).rev().map(digit).skip_while(|digit| *digit == 0).collect();
    let word = |count: usize| u16::try_from(count).unwrap_or(u16::MAX);
    let weight =
        if digits.is_empty() { 0 } else { word(digits.len() - 1).wrapping_sub(word(scale.div_ceil(4))) };
    digits.truncate(digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1));
    let sign = if number.unscaled() < 0 { NUMERIC_NEGATIVE } else { 0 };
    [word(digits.len()), weight, sign, word(scale)]
        .into_iter()
        .chain(digits)
        .flat_map(u16::to_be_bytes)
        .collect()
}
