//! The public form of values, for user-defined functions.

use super::{Decimal, Rounding, Value};
use crate::schema::SqlType;

/// An argument or the result of a `UserFunction`.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum SqlValue {
    /// `NULL`, of any type.
    Null,
    /// A `BOOLEAN`.
    Boolean(bool),
    /// An `INTEGER`.
    Integer(i32),
    /// A `BIGINT`.
    Bigint(i64),
    /// A `DOUBLE`.
    Double(f64),
    /// A `DECIMAL`.
    Decimal {
        /// The digits, without the point.
        unscaled: i128,
        /// The number of digits after the point.
        scale: u32,
    },
    /// A `STRING`.
    String(String),
    /// `BYTES`.
    Bytes(Vec<u8>),
    /// A `TIME`, in milliseconds since midnight.
    Time(i32),
    /// A `DATE`, in days since 1970-01-01.
    Date(i32),
    /// A `TIMESTAMP`, in milliseconds since the Unix epoch.
    Timestamp(i64),
    /// An `ARRAY`.
    Array(Vec<Self>),
    /// The entries of a `MAP`.
    Map(Vec<(Self, Self)>),
    /// The fields of a `STRUCT`, in the order of its type.
    Struct(Vec<Self>),
}

impl SqlValue {
    #[doc(hidden)]
    pub fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Boolean(value) => Self::Boolean(*value),
            Value::Integer(value) => Self::Integer(*value),
            Value::Bigint(value) => Self::Bigint(*value),
            Value::Double(value) => Self::Double(*value),
            Value::Decimal(value) => Self::Decimal { unscaled: value.unscaled(), scale: value.scale() },
            Value::String(text) => Self::String(text.to_string()),
            Value::Bytes(bytes) => Self::Bytes(bytes.to_vec()),
            Value::Time(value) => Self::Time(*value),
            Value::Date(value) => Self::Date(*value),
            Value::Timestamp(value) => Self::Timestamp(*value),
            Value::Array(values) => Self::Array(values.iter().map(Self::of).collect()),
            Value::Map(entries) => {
                Self::Map(entries.iter().map(|(key, value)| (Self::of(key), Self::of(value))).collect())
            }
            Value::Struct(values) => Self::Struct(values.iter().map(Self::of).collect()),
        }
    }

    /// Returns `None` if the value is not of type `kind`.
    #[doc(hidden)]
    pub fn into_value(self, kind: &SqlType) -> Option<Value> {
        Some(match (self, kind) {
            (Self::Null, _) => Value::Null,
            (Self::Boolean(value), SqlType::Boolean) => Value::Boolean(value),
            (Self::Integer(value), SqlType::Integer) => Value::Integer(value),
            (Self::Bigint(value), SqlType::Bigint) => Value::Bigint(value),
            (Self::Double(value), SqlType::Double) => Value::Double(value),
            (Self::Decimal { unscaled, scale: given }, &SqlType::Decimal { precision, scale }) => {
                Value::Decimal(Decimal::new(unscaled, given).fit(precision, scale, Rounding::HalfUp).ok()?)
            }
            (Self::String(text), SqlType::String) => Value::text(text),
            (Self::Bytes(bytes), SqlType::Bytes) => Value::Bytes(bytes.into()),
            (Self::Time(value), SqlType::Time) => Value::Time(value),
            (Self::Date(value), SqlType::Date) => Value::Date(value),
            (Self::Timestamp(value), SqlType::Timestamp) => Value::Timestamp(value),
            (Self::Array(values), SqlType::Array(kind)) => {
                Value::array(values.into_iter().map(|value| value.into_value(kind)).collect::<Option<_>>()?)
            }
            (Self::Map(entries), SqlType::Map(key_kind, value_kind)) => {
                let entry = |(key, value): (Self, Self)| {
                    Some((
                        key.into_value(key_kind).filter(|key| !key.is_null())?,
                        value.into_value(value_kind)?,
                    ))
                };
                Value::map(entries.into_iter().map(entry).collect::<Option<_>>()?)
            }
            (Self::Struct(values), SqlType::Struct(fields)) if values.len() == fields.len() => {
                Value::structure(
                    values
                        .into_iter()
                        .zip(fields)
                        .map(|(value, field)| value.into_value(&field.kind))
                        .collect::<Option<_>>()?,
                )
            }
            _ => return None,
        })
    }
}
