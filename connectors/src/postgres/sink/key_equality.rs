//! Tells when two keys are equal in the database only if the sink encodes them as the same text.
//!
//! The batch planner merges and reorders rows by the text of their keys. That is wrong for `'A'` and `'a'` in a `uuid` or
//! `citext` column, for `1.0` and `1.00`, or for one instant in two time zones. Rows with such keys keep their order.

use tidemill_connect_api::Value;

/// Which values of a column have only one text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TextEquality {
    Integer,
    /// A string, unless it ends with spaces, which a length limit cuts off.
    Text,
    Uuid,
    Bytes,
    Boolean,
    Unknown,
}

impl TextEquality {
    /// Classifies a type by its name in `pg_type`. `is_plain` says that it has no modifier, which could round values.
    pub(super) fn of(name: &str, is_plain: bool) -> Self {
        match name {
            "int2" | "int4" | "int8" | "date" => Self::Integer,
            "timestamp" | "time" if is_plain => Self::Integer,
            "text" | "varchar" => Self::Text,
            "uuid" => Self::Uuid,
            "bytea" => Self::Bytes,
            "bool" => Self::Boolean,
            _ => Self::Unknown,
        }
    }

    /// Returns whether no other text stands for the same key as that of `value`.
    pub(super) fn is_canonical(self, value: &Value) -> bool {
        match (self, value) {
            (_, Value::Null) | (Self::Bytes, Value::Bytes(_)) | (Self::Boolean, Value::Boolean(_)) => true,
            (Self::Text, Value::String(text)) => !text.ends_with(' '),
            (Self::Uuid, Value::String(text)) => {
                let is_in_place = |(index, byte): (usize, u8)| match index {
                    8 | 13 | 18 | 23 => byte == b'-',
                    _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
                };
                text.len() == 36 && text.bytes().enumerate().all(is_in_place)
            }
            (Self::Integer | Self::Text, value) => value.as_integer().is_some(),
            _ => false,
        }
    }
}
