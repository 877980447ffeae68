//! The types of SQL values.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ExactType;

/// A SQL type. Displayed as in ksqlDB: `` STRUCT<`A` INTEGER, `B` ARRAY<STRING>> ``.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum SqlType {
    Boolean,
    Integer,
    Bigint,
    Double,
    /// A decimal with `precision` digits, `scale` of them after the point. A type may declare more digits
    /// than a value can hold.
    Decimal {
        precision: u32,
        scale: u32,
    },
    String,
    Bytes,
    /// A time of day, with millisecond precision.
    Time,
    Date,
    /// A point in time, with millisecond precision.
    Timestamp,
    Array(Box<Self>),
    Map(Box<Self>, Box<Self>),
    Struct(Vec<StructField>),
    Exact(ExactType),
}

/// A field of a struct.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StructField {
    pub name: Arc<str>,
    pub kind: SqlType,
}

impl SqlType {
    /// Returns whether this is one of the four numeric types.
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Integer | Self::Bigint | Self::Double | Self::Decimal { .. })
    }

    /// Returns the type name without parameters, such as `DECIMAL` or `ARRAY`.
    pub fn base_name(&self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::Integer => "INTEGER",
            Self::Bigint => "BIGINT",
            Self::Double => "DOUBLE",
            Self::Decimal { .. } => "DECIMAL",
            Self::String => "STRING",
            Self::Bytes => "BYTES",
            Self::Time => "TIME",
            Self::Date => "DATE",
            Self::Timestamp => "TIMESTAMP",
            Self::Array(_) => "ARRAY",
            Self::Map(..) => "MAP",
            Self::Struct(_) => "STRUCT",
            Self::Exact(exact) => exact.base_name(),
        }
    }

    /// Formats the type, using `name` to format struct field names.
    pub fn text(&self, name: fn(&str) -> String) -> String {
        let parts = match self {
            Self::Exact(exact) => return exact.to_string(),
            Self::Decimal { precision, scale } => format!("({precision}, {scale})"),
            Self::Array(element) => format!("<{}>", element.text(name)),
            Self::Map(key, value) => format!("<{}, {}>", key.text(name), value.text(name)),
            Self::Struct(fields) => {
                let field = |field: &StructField| format!("{} {}", name(&field.name), field.kind.text(name));
                format!("<{}>", fields.iter().map(field).collect::<Vec<_>>().join(", "))
            }
            _ => String::new(),
        };
        format!("{}{parts}", self.base_name())
    }
}

impl fmt::Display for SqlType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text(quoted))
    }
}

/// Returns a name in backquotes.
pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}
