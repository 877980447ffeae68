//! Encodes the SQL types that map to Protobuf messages: structs and the standard Google and Confluent types.
//!
//! ```text
//! google.protobuf.Int32Value ..   value
//! google.protobuf.Timestamp       seconds, nanos
//! google.type.Date                year, month, day
//! google.type.TimeOfDay           hours, minutes, seconds, nanos
//! confluent.type.Decimal          value (the unscaled number, in two's complement, big-endian), precision, scale
//! ```

use std::borrow::Cow;
use std::slice;

use jiff::SignedDuration;
use jiff::civil::Date;

use super::node::{Node, Nulls};
use super::wire::{self, Part};
use crate::formats::FormatError;
use crate::formats::scalar::{decimal, from_bigint};
use crate::schema::SqlType;
use crate::value::Value;

const EPOCH: Date = Date::constant(1970, 1, 1);
const NANOSECONDS: i64 = 1_000_000;

pub(super) struct Message {
    kind: SqlType,
    fields: Vec<Node>,
}

impl Message {
    /// Creates the message codec for a type. A scalar uses its wrapper message.
    pub(super) fn new(kind: &SqlType, nulls: Nulls) -> Self {
        let scalars =
            |kinds: &[SqlType]| kinds.iter().map(|kind| Node::new(kind, Nulls::Default)).collect::<Vec<_>>();
        let fields = match kind {
            SqlType::Struct(fields) => fields.iter().map(|field| Node::new(&field.kind, nulls)).collect(),
            SqlType::Decimal { .. } => scalars(&[SqlType::Bytes, SqlType::Integer, SqlType::Integer]),
            SqlType::Date => scalars(&[SqlType::Integer, SqlType::Integer, SqlType::Integer]),
            SqlType::Time => {
                scalars(&[SqlType::Integer, SqlType::Integer, SqlType::Integer, SqlType::Integer])
            }
            SqlType::Timestamp => scalars(&[SqlType::Bigint, SqlType::Integer]),
            _ => scalars(slice::from_ref(kind)),
        };
        Self { kind: kind.clone(), fields }
    }

    /// Reads a value, merging all occurrences of its message.
    pub(super) fn read(&self, parts: &[Part<'_>]) -> Result<Value, FormatError> {
        from_fields(&self.kind, self.read_fields(parts)?)
    }

    /// Reads a value for each field.
    pub(super) fn read_fields(&self, parts: &[Part<'_>]) -> Result<Vec<Value>, FormatError> {
        let fields = wire::fields(parts, self.fields.len())?;
        self.fields.iter().zip(&fields).map(|(field, parts)| field.read(parts)).collect()
    }

    /// Appends the message of a value, without its length.
    pub(super) fn write(&self, value: &Value, output: &mut Vec<u8>) -> Result<(), FormatError> {
        self.write_fields(&to_fields(value)?, output)
    }

    /// Appends a field for each value.
    pub(super) fn write_fields(&self, values: &[Value], output: &mut Vec<u8>) -> Result<(), FormatError> {
        (1..)
            .zip(self.fields.iter().zip(values))
            .try_for_each(|(number, (field, value))| field.write(number, value, output))
    }
}

/// Builds a SQL value from the fields of its message.
fn from_fields(kind: &SqlType, mut fields: Vec<Value>) -> Result<Value, FormatError> {
    let field = |index: usize| fields.get(index).and_then(Value::as_bigint).unwrap_or_default();
    let milliseconds =
        |seconds: i64, nanos: i64| seconds.checked_mul(1_000)?.checked_add(nanos / NANOSECONDS);
    let number = match kind {
        SqlType::Struct(_) => return Ok(Value::structure(fields)),
        SqlType::Timestamp => milliseconds(field(0), field(1)),
        SqlType::Time => milliseconds((field(0) * 60 + field(1)) * 60 + field(2), field(3)),
        SqlType::Date => days(field(0), field(1), field(2)),
        SqlType::Decimal { precision, scale } => {
            let unscaled = if let Some(Value::Bytes(bytes)) = fields.first() { whole(bytes) } else { None };
            let unscaled = unscaled.ok_or(FormatError::TooManyDigits)?;
            return decimal(&format!("{unscaled}E{}", -field(2)), *precision, *scale);
        }
        _ => return Ok(fields.swap_remove(0)),
    };
    from_bigint(kind, number.ok_or_else(|| FormatError::InvalidMessage { kind: kind.clone() })?)
}

/// Splits a SQL value into the fields of its message.
fn to_fields(value: &Value) -> Result<Cow<'_, [Value]>, FormatError> {
    let numbers = |numbers: &[i64]| Cow::Owned(numbers.iter().copied().map(Value::Bigint).collect());
    Ok(match value {
        Value::Struct(fields) => Cow::Borrowed(&**fields),
        Value::Timestamp(ms) => numbers(&[ms.div_euclid(1_000), ms.rem_euclid(1_000) * NANOSECONDS]),
        Value::Time(ms) => {
            let ms = i64::from(*ms);
            // 24:00:00 wraps to midnight.
            numbers(&[ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1_000 % 60, ms % 1_000 * NANOSECONDS])
        }
        Value::Date(days) => {
            let date = EPOCH.checked_add(SignedDuration::from_hours(24 * i64::from(*days)));
            let date = date.map_err(|error| FormatError::Data(error.to_string()))?;
            numbers(&[date.year().into(), date.month().into(), date.day().into()])
        }
        Value::Decimal(number) => {
            let unscaled = Value::Bytes(shortest(number.unscaled()).into());
            let [precision, scale] =
                [number.precision(), number.scale()].map(|count| Value::Bigint(count.into()));
            Cow::Owned(vec![unscaled, precision, scale])
        }
        _ => Cow::Borrowed(slice::from_ref(value)),
    })
}

/// Returns the days since 1970-01-01, or `None` for an invalid date.
fn days(year: i64, month: i64, day: i64) -> Option<i64> {
    let date = Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    Some(date.duration_since(EPOCH).as_hours() / 24)
}

/// Decodes a two's complement integer; `None` if it is longer than 16 bytes.
fn whole(bytes: &[u8]) -> Option<i128> {
    let is_negative = bytes.first().is_some_and(|byte| *byte >= 0x80);
    let mut all = [if is_negative { 0xFF } else { 0 }; size_of::<i128>()];
    let start = all.len().checked_sub(bytes.len())?;
    all[start..].copy_from_slice(bytes);
    Some(i128::from_be_bytes(all))
}

/// Encodes a two's complement integer without redundant sign bytes.
fn shortest(number: i128) -> Vec<u8> {
    let (bytes, sign) = (number.to_be_bytes(), if number < 0 { 0xFF } else { 0 });
    let repeats = |pair: &&[u8]| pair[0] == sign && (pair[1] ^ sign) < 0x80;
    let repeated = bytes.windows(2).take_while(repeats).count();
    bytes[repeated..].to_vec()
}
