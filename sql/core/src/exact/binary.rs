//! Postgres's binary form of values, which parameters, results and `COPY` can have.
//!
//! ```text
//! numeric     the count of digits, the weight of the first, the sign and the scale, then digits in base 10,000
//! date, times days or microseconds since the year 2000
//! interval    microseconds, days, months
//! jsonb       the version 1, then the text
//! array       dimensions, a flag for NULLs, the element type, length and lower bound, then the cells
//! record      the count of fields, then a type and a cell for each
//! ```
//!
//! A cell is a length, which is -1 for NULL, and that many bytes. All integers are big-endian.

use bytes::{Buf, BufMut};

use super::timestamp::{self, DAY};
use super::type_oids::{self, OID, TEXT, oid_of};
use super::{Interval, TimeZone, ValueError, limited, parse_text, to_text};
use crate::schema::{ExactType, SqlType};
use crate::value::Value;

const EPOCH_DAYS: i32 = 10_957;
const EPOCH_MICROS: i64 = EPOCH_DAYS as i64 * DAY;
const NEGATIVE: u16 = 0x4000;
/// The signs that stand for a whole `numeric`.
const SPECIAL_NUMERICS: [(u16, &str); 3] = [(0xC000, "NaN"), (0xD000, "Infinity"), (0xF000, "-Infinity")];
const MAX_SCALE: u16 = 0x3FFF;

/// Returns `None` for NULL.
pub fn to_binary(value: &Value, kind: &SqlType, zone: &TimeZone) -> Option<Vec<u8>> {
    Some(match (value, kind) {
        (Value::Null, _) => return None,
        _ if oid_of(kind) == TEXT => to_text(value, kind, zone)?.into_bytes(),
        (Value::Boolean(value), _) => vec![u8::from(*value)],
        (Value::Integer(number), &SqlType::SMALLINT) => number.to_be_bytes()[2..].into(),
        (Value::Integer(number), _) => number.to_be_bytes().into(),
        (Value::Double(number), &SqlType::REAL) => (*number as f32).to_be_bytes().into(),
        (Value::Double(number), _) => number.to_be_bytes().into(),
        (Value::Decimal(_), _) | (_, &SqlType::NUMERIC) => numeric_bytes(&to_text(value, kind, zone)?),
        (Value::String(uuid), &SqlType::UUID) => hex::decode(uuid.replace('-', "")).ok()?,
        (Value::String(json), &SqlType::JSONB) => [&[1], json.as_bytes()].concat(),
        (Value::Date(days), _) if timestamp::is_finite_date(*days) => {
            (days - EPOCH_DAYS).to_be_bytes().into()
        }
        (Value::Date(days), _) => days.to_be_bytes().into(),
        (_, SqlType::Timestamp | &SqlType::EXACT_TIMESTAMP | &SqlType::TIMESTAMPTZ) => {
            let micros = timestamp::micros_of(value).unwrap_or(i64::MAX);
            let since_epoch = if timestamp::is_finite(micros) { micros - EPOCH_MICROS } else { micros };
            since_epoch.to_be_bytes().into()
        }
        (Value::Time(millis), _) => (i64::from(*millis) * 1_000).to_be_bytes().into(),
        (Value::Bigint(number), _) => number.to_be_bytes().into(),
        (_, &SqlType::INTERVAL) => {
            let Interval { months, days, micros } = Interval::of(value)?;
            [&micros.to_be_bytes()[..], &days.to_be_bytes(), &months.to_be_bytes()].concat()
        }
        (Value::Bytes(bytes), _) => bytes.to_vec(),
        (Value::Array(_) | Value::Struct(_), _) => composite_bytes(value.elements(), kind, zone),
        _ => to_text(value, kind, zone)?.into_bytes(),
    })
}

pub fn put_cell(output: &mut impl BufMut, cell: Option<&[u8]>) {
    output.put_i32(cell.and_then(|bytes| bytes.len().try_into().ok()).unwrap_or(-1));
    output.put_slice(cell.unwrap_or_default());
}

fn composite_bytes(parts: &[Value], kind: &SqlType, zone: &TimeZone) -> Vec<u8> {
    let count = u32::try_from(parts.len()).unwrap_or(u32::MAX);
    let mut bytes = Vec::new();
    if let SqlType::Array(element) = kind {
        let header = [count.min(1), parts.iter().any(Value::is_null).into(), oid_of(element), count, 1];
        header.iter().take(if count == 0 { 3 } else { 5 }).for_each(|word| bytes.put_u32(*word));
        parts.iter().for_each(|part| put_cell(&mut bytes, to_binary(part, element, zone).as_deref()));
    } else if let SqlType::Struct(fields) = kind {
        bytes.put_u32(count);
        for (part, field) in parts.iter().zip(fields) {
            bytes.put_u32(oid_of(&field.kind));
            put_cell(&mut bytes, to_binary(part, &field.kind, zone).as_deref());
        }
    }
    bytes
}

fn numeric_bytes(number: &str) -> Vec<u8> {
    let special = SPECIAL_NUMERICS.iter().find(|(_, text)| *text == number).map(|(sign, _)| *sign);
    let sign = special.unwrap_or(if number.starts_with('-') { NEGATIVE } else { 0 });
    let scale = number.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let mut padded: String = number.chars().filter(char::is_ascii_digit).collect();
    padded += &"0".repeat(scale.next_multiple_of(4) - scale);
    let digit = |group: &[u8]| group.iter().fold(0, |sum, digit| sum * 10 + u16::from(digit - b'0'));
    let mut digits: Vec<u16> =
        padded.as_bytes().rchunks(4).rev().map(digit).skip_while(|digit| *digit == 0).collect();
    let word = |count: usize| u16::try_from(count).unwrap_or(u16::MAX);
    let weight =
        if digits.is_empty() { 0 } else { word(digits.len() - 1).wrapping_sub(word(scale.div_ceil(4))) };
    digits.truncate(digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1));
    let header = [word(digits.len()), weight, sign, word(scale)];
    header.into_iter().chain(digits).flat_map(u16::to_be_bytes).collect()
}

fn malformed() -> ValueError {
    ValueError::undefined("incorrect binary data format")
}

/// Returns the text of a client's bytes. As in Postgres, it cannot have a zero byte.
pub fn client_text(bytes: &[u8]) -> Result<&str, ValueError> {
    let text = simdutf8::basic::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| ValueError::undefined("invalid byte sequence for encoding \"UTF8\""))
}

/// Reads a value of the type [`type_oids::kind_of`] returns for `oid`.
pub fn parse_binary(bytes: &[u8], oid: u32) -> Result<Value, ValueError> {
    fn exactly<const LENGTH: usize>(bytes: &[u8]) -> Result<[u8; LENGTH], ValueError> {
        bytes.try_into().map_err(|_| malformed())
    }
    let kind = type_oids::kind_of(oid).ok_or_else(malformed)?;
    let of_text = |text: &str| parse_text(text, &kind, &TimeZone::UTC);
    Ok(match &kind {
        _ if oid == OID => Value::Bigint(u32::from_be_bytes(exactly(bytes)?).into()),
        SqlType::Boolean => Value::Boolean(exactly(bytes)? != [0]),
        &SqlType::SMALLINT => Value::Integer(i16::from_be_bytes(exactly(bytes)?).into()),
        SqlType::Integer => Value::Integer(i32::from_be_bytes(exactly(bytes)?)),
        SqlType::Bigint => Value::Bigint(i64::from_be_bytes(exactly(bytes)?)),
        &SqlType::REAL => Value::Double(f32::from_be_bytes(exactly(bytes)?).into()),
        SqlType::Double => Value::Double(f64::from_be_bytes(exactly(bytes)?)),
        &SqlType::NUMERIC => of_text(&numeric_text(bytes).ok_or_else(malformed)?)?,
        SqlType::Bytes => Value::Bytes(bytes.into()),
        SqlType::Date => Value::Date(match i32::from_be_bytes(exactly(bytes)?) {
            days if timestamp::is_finite_date(days) => {
                timestamp::checked_date(i64::from(days) + i64::from(EPOCH_DAYS))?
            }
            infinite => infinite,
        }),
        &SqlType::EXACT_TIME => match i64::from_be_bytes(exactly(bytes)?) {
            micros @ 0..=DAY => Value::Bigint(micros),
            _ => return Err(ValueError::OutOfRange("time")),
        },
        SqlType::Exact(ExactType::Timestamp | ExactType::Timestamptz) => {
            Value::Bigint(match i64::from_be_bytes(exactly(bytes)?) {
                micros if timestamp::is_finite(micros) => {
                    timestamp::checked(i128::from(micros) + i128::from(EPOCH_MICROS))?
                }
                infinite => infinite,
            })
        }
        &SqlType::INTERVAL => {
            let mut fields = &exactly::<16>(bytes)?[..];
            Interval { micros: fields.get_i64(), days: fields.get_i32(), months: fields.get_i32() }.to_value()
        }
        &SqlType::UUID => of_text(&hex::encode(exactly::<16>(bytes)?))?,
        &SqlType::JSONB => of_text(client_text(bytes.strip_prefix(&[1]).ok_or_else(malformed)?)?)?,
        SqlType::Array(element) => Value::array(array_elements(bytes, element)?),
        _ => of_text(client_text(bytes)?)?,
    })
}

/// Takes a cell from the front of `bytes`.
pub fn take_cell<'a>(bytes: &mut &'a [u8]) -> Result<Option<&'a [u8]>, ValueError> {
    match bytes.try_get_i32().map_err(|_| malformed())? {
        -1 => Ok(None),
        length => {
            let length = usize::try_from(length).map_err(|_| malformed())?;
            bytes.split_off(..length).ok_or_else(malformed).map(Some)
        }
    }
}

fn array_elements(mut bytes: &[u8], element: &SqlType) -> Result<Vec<Value>, ValueError> {
    let mut word = || bytes.try_get_u32().map_err(|_| malformed());
    let dimensions = word()?;
    let _has_nulls = word()?;
    let element_oid = word()?;
    let count = if dimensions == 0 { 0 } else { word()? };
    if dimensions > 1 || (dimensions == 1 && word()? != 1 && count > 0) {
        return Err(ValueError::undefined(
            "an array must have one dimension that starts at 1; others are not supported",
        ));
    }
    if !type_oids::kind_of(element_oid).is_some_and(|kind| kind.has_values_of(element)) {
        return Err(ValueError::undefined("binary data has the wrong array element type"));
    }
    let element = |_| take_cell(&mut bytes)?.map_or(Ok(Value::Null), |cell| parse_binary(cell, element_oid));
    let elements = limited((0..count).map(element))?;
    if bytes.is_empty() { Ok(elements) } else { Err(malformed()) }
}

fn numeric_text(bytes: &[u8]) -> Option<String> {
    let (words, []) = bytes.as_chunks() else { return None };
    let words: Vec<u16> = words.iter().copied().map(u16::from_be_bytes).collect();
    let (&[count, weight, sign, scale], digits) = words.split_first_chunk()?;
    if let Some((_, text)) = SPECIAL_NUMERICS.iter().find(|(special, _)| *special == sign) {
        return Some((*text).to_owned());
    }
    let has_valid_digits = usize::from(count) == digits.len() && digits.iter().all(|digit| *digit < 10_000);
    if !has_valid_digits || scale > MAX_SCALE || ![0, NEGATIVE].contains(&sign) {
        return None;
    }
    let weight = i32::from(weight.cast_signed());
    let group = |power: i32| {
        let digit = usize::try_from(weight - power).ok().and_then(|index| digits.get(index));
        format!("{:04}", digit.unwrap_or(&0))
    };
    let whole: String = (0..=weight.max(0)).rev().map(group).collect();
    let fraction: String = (1..=i32::from(scale.div_ceil(4))).map(|place| group(-place)).collect();
    let sign = if sign == 0 { "" } else { "-" };
    Some(format!("{sign}{whole}.{}", &fraction[..scale.into()]).trim_end_matches('.').to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numerics_round_trip() {
        for text in ["0", "0.00", "-10000", "12345.678", "0.00001", "100000000.0001", "NaN", "-Infinity"] {
            let oid = oid_of(&SqlType::NUMERIC);
            assert_eq!(parse_binary(&numeric_bytes(text), oid), Ok(Value::text(text)));
        }
    }

    proptest! {
        #[test]
        fn an_accepted_value_round_trips(bytes in prop::collection::vec(prop_oneof![Just(0), Just(1), any::<u8>()], 0..17)) {
            for builtin in type_oids::BUILTIN_TYPES.iter().filter(|builtin| builtin.oid != OID) {
                if let (Ok(value), Some(kind)) = (parse_binary(&bytes, builtin.oid), &builtin.kind) {
                    let written = to_binary(&value, kind, &TimeZone::UTC).unwrap();
                    let again = parse_binary(&written, builtin.oid).unwrap();
                    prop_assert_eq!(to_text(&again, kind, &TimeZone::UTC), to_text(&value, kind, &TimeZone::UTC));
                }
            }
        }
    }
}
