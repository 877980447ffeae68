//! Describes how a JSON key is written. Two keys with equal values have equal bytes only if their encodings agree.

use std::ops::Range;

use serde_json::value::RawValue;
use tidemill_connect_api::{LogicalType, Moment, TimeUnit};
use tidemill_registry_client::wire;

use super::read::{assumed_type, find};
use super::{Payload, is_null, object};
use crate::schema::{Column, SqlType};

/// A set of the ways in which a converter writes the values of a field, with one bit for each.
pub(crate) type Notations = u8;

/// A null fits every notation.
pub const ANY_NOTATION: Notations = Notations::MAX;
const TEXT: Notations = 1;
const BASE64: Notations = 1 << 1;
/// A whole number has no fraction, as in `1`.
const INTEGRAL: Notations = 1 << 2;
/// A whole number has a fraction, as in `1.0`.
const FRACTIONAL: Notations = 1 << 3;
const MICROSECONDS: Notations = 1 << 4;
/// An object, an array or a boolean.
const OTHER: Notations = 1 << 5;

/// A converter writes these floating-point values as strings, and all others as numbers.
const NON_FINITE_NUMBERS: [&str; 3] = [r#""NaN""#, r#""Infinity""#, r#""-Infinity""#];

/// The encoding of one key.
pub struct KeyEncoding {
    /// The key without the values of its fields: its schema, field names, punctuation and white space.
    pub layout: Vec<u8>,
    /// The notations that can have produced the value of each field, in the order of the key.
    pub notations: Vec<Notations>,
}

impl KeyEncoding {
    /// Describes a key, which may start with a schema id as in `JSON_SR`. Returns `None` if it is null or not JSON, or if it
    /// omits an optional property, because the same producer writes that property in other keys.
    pub fn of(key: &[u8], columns: &[Column]) -> Option<Self> {
        let after_id = wire::split_identifier(key).ok().map(|(_, json)| json);
        let payload = Payload::of(after_id.unwrap_or(key)).ok().filter(|payload| !is_null(payload.value))?;
        let has_schema = after_id.is_some() || payload.schema.is_some();
        let fields = fields(payload.value, columns);
        if fields.len() < columns.len() {
            return None;
        }
        let mut encoding = Self { layout: Vec::new(), notations: Vec::new() };
        let mut copied_bytes = 0;
        for field in fields {
            let span = field.span_in(key);
            encoding.layout.extend(&key[copied_bytes..span.start]);
            copied_bytes = span.end;
            encoding.notations.push(field.notations(has_schema));
        }
        encoding.layout.extend(&key[copied_bytes..]);
        Some(encoding)
    }
}

/// A value of a key.
struct KeyField<'a> {
    /// A slice of the key.
    json: &'a str,
    /// `None` for a window bound, which is not a column.
    kind: Option<&'a SqlType>,
}

/// Returns the fields of a payload in the order of its text. A payload that is not an object is its only field.
fn fields<'a>(payload: &'a RawValue, columns: &'a [Column]) -> Vec<KeyField<'a>> {
    let Some(values) = object(payload) else {
        return vec![KeyField { json: payload.get(), kind: columns.first().map(|column| &column.kind) }];
    };
    let mut fields = Vec::with_capacity(values.len());
    for (name, json) in &values {
        let is_its_column =
            |column: &&Column| find(&values, &column.name).is_some_and(|(found, _)| found == name.0);
        let kind = columns.iter().find(is_its_column).map(|column| &column.kind);
        fields.push(KeyField { json: RawValue::get(json), kind });
    }
    fields.sort_unstable_by_key(|field| field.json.as_ptr());
    fields
}

impl KeyField<'_> {
    fn span_in(&self, key: &[u8]) -> Range<usize> {
        let start = self.json.as_ptr().addr() - key.as_ptr().addr();
        start..start + self.json.len()
    }

    fn notations(&self, has_schema: bool) -> Notations {
        // A schema states the unit of a timestamp, and is part of the layout.
        let has_assumed_unit = !has_schema && self.kind == Some(&SqlType::Timestamp);
        match self.json.as_bytes().first() {
            Some(b'n') => ANY_NOTATION,
            // A union is read as a struct, and its members have different JSON types.
            _ if matches!(self.kind, Some(SqlType::Struct(_))) => ANY_NOTATION,
            _ if NON_FINITE_NUMBERS.contains(&self.json) => TEXT | INTEGRAL | FRACTIONAL,
            Some(b'"') if matches!(self.kind, Some(SqlType::Decimal { .. })) => decimal_notations(self.json),
            Some(b'"') => TEXT,
            Some(b'-' | b'0'..=b'9') if has_assumed_unit => timestamp_notations(self.json),
            Some(b'-' | b'0'..=b'9') => number_notations(self.json),
            _ => OTHER,
        }
    }
}

/// Groups of four digits are also valid base64.
fn decimal_notations(string: &str) -> Notations {
    let text = string.trim_matches('"');
    if text.contains(['.', '-']) || !text.len().is_multiple_of(4) {
        TEXT
    } else if text.bytes().all(|byte| byte.is_ascii_digit()) {
        TEXT | BASE64
    } else {
        BASE64
    }
}

/// The epoch and the infinities do not show their unit.
fn timestamp_notations(number: &str) -> Notations {
    match number.parse() {
        Ok(time) if time == 0 || is_infinite(time) => INTEGRAL | MICROSECONDS,
        Ok(time) => match assumed_type(time, &SqlType::Timestamp) {
            Ok(LogicalType::Timestamp(TimeUnit::Millis)) => INTEGRAL,
            _ => MICROSECONDS,
        },
        Err(_) => OTHER,
    }
}

fn is_infinite(time: i64) -> bool {
    !matches!(Moment::of_timestamp(time, TimeUnit::Micros), Moment::Finite(_))
}

/// A number such as `1.5` does not show how its producer writes a whole number.
fn number_notations(number: &str) -> Notations {
    match number.split_once('.') {
        _ if number.contains(['e', 'E']) => INTEGRAL | FRACTIONAL,
        None => INTEGRAL,
        Some((_, fraction)) if fraction.bytes().all(|digit| digit == b'0') => FRACTIONAL,
        Some(_) => INTEGRAL | FRACTIONAL,
    }
}
