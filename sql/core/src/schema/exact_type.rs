//! The types of Postgres that ksqlDB lacks.
//!
//! Each is stored as one of ksqlDB's types, so rows, state and Arrow arrays need no further kinds of value. ksqlDB's
//! functions see the type that the `ksqldb` dialect infers for such a column.
//!
//! ```text
//! type                     stored as                             in ksqlDB
//! smallint, real           INTEGER, DOUBLE                       the same
//! numeric                  STRING: its digits                    DECIMAL(38, 10)
//! char, varchar            STRING                                the same
//! uuid, json, others       STRING: its output                    STRING
//! interval                 BYTES: months, days, microseconds     STRING: ISO 8601
//! time, timestamp(tz)      BIGINT: microseconds                  TIME, TIMESTAMP
//! ```

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{SqlType, StructField, quoted};

/// The type of an unconstrained `numeric` in ksqlDB.
pub const UNBOUNDED_DECIMAL: SqlType = SqlType::Decimal { precision: 38, scale: 10 };

/// Displayed as in a column definition.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ExactType {
    Smallint,
    Real,
    /// Each value has its own scale.
    Numeric,
    /// Padded with spaces to its length, if it has one.
    Char(Option<u32>),
    /// Unlike `text`, it is compared with a `char(n)` without its trailing spaces.
    Varchar(Option<u32>),
    Uuid,
    Enum(Arc<EnumType>),
    Json,
    Jsonb,
    Interval,
    Time,
    Timestamp,
    Timestamptz,
    /// Another captured type, such as `inet` or `money`. Comparing it as text would give other results.
    Opaque(Arc<str>),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EnumType {
    pub name: Arc<str>,
    /// In their sort order.
    pub labels: Vec<Arc<str>>,
}

/// The types, for use in expressions and patterns.
impl SqlType {
    pub const SMALLINT: Self = Self::Exact(ExactType::Smallint);
    pub const REAL: Self = Self::Exact(ExactType::Real);
    pub const NUMERIC: Self = Self::Exact(ExactType::Numeric);
    pub const BPCHAR: Self = Self::Exact(ExactType::Char(None));
    pub const VARCHAR: Self = Self::Exact(ExactType::Varchar(None));
    pub const UUID: Self = Self::Exact(ExactType::Uuid);
    pub const JSON: Self = Self::Exact(ExactType::Json);
    pub const JSONB: Self = Self::Exact(ExactType::Jsonb);
    pub const INTERVAL: Self = Self::Exact(ExactType::Interval);
    pub const EXACT_TIME: Self = Self::Exact(ExactType::Time);
    pub const EXACT_TIMESTAMP: Self = Self::Exact(ExactType::Timestamp);
    pub const TIMESTAMPTZ: Self = Self::Exact(ExactType::Timestamptz);

    /// Returns whether the type is or contains an [`ExactType`].
    pub fn has_exact_type(&self) -> bool {
        match self {
            Self::Exact(_) => true,
            Self::Array(element) => element.has_exact_type(),
            Self::Map(key, value) => key.has_exact_type() || value.has_exact_type(),
            Self::Struct(fields) => fields.iter().any(|field| field.kind.has_exact_type()),
            _ => false,
        }
    }

    /// Replaces each [`ExactType`] within the type.
    pub fn replacing_exact(&self, replace: &dyn Fn(&ExactType) -> Self) -> Self {
        let inner = |kind: &Self| Box::new(kind.replacing_exact(replace));
        let field =
            |field: &StructField| StructField { name: Arc::clone(&field.name), kind: *inner(&field.kind) };
        match self {
            Self::Exact(exact) => replace(exact),
            Self::Array(element) => Self::Array(inner(element)),
            Self::Map(key, value) => Self::Map(inner(key), inner(value)),
            Self::Struct(fields) => Self::Struct(fields.iter().map(field).collect()),
            other => other.clone(),
        }
    }

    /// Returns whether it is `text` or `varchar`, which are stored and ordered alike.
    pub fn is_text(&self) -> bool {
        matches!(self, Self::String | Self::Exact(ExactType::Varchar(_)))
    }

    /// Replaces each `varchar` within the type.
    pub fn replacing_varchar(&self, replacement: &Self) -> Self {
        self.replacing_exact(&|exact| match exact {
            ExactType::Varchar(_) => replacement.clone(),
            other => Self::Exact(other.clone()),
        })
    }

    /// Returns whether the types differ at most in `text` and `varchar`, so that their records are alike.
    pub fn has_values_of(&self, other: &Self) -> bool {
        self.replacing_varchar(&Self::String) == other.replacing_varchar(&Self::String)
    }

    /// Returns the type of the [`Value`](crate::value::Value)s that hold this type.
    pub fn stored(&self) -> Self {
        self.replacing_exact(&ExactType::stored)
    }

    /// Returns whether [`Self::in_ksqldb`] has fewer digits.
    pub fn is_rounded_in_ksqldb(&self) -> bool {
        let rounded = |exact: &ExactType| match exact {
            ExactType::Numeric | ExactType::Time | ExactType::Timestamp | ExactType::Timestamptz => {
                exact.in_ksqldb()
            }
            other => Self::Exact(other.clone()),
        };
        self.replacing_exact(&rounded) != *self
    }

    /// Returns the type that ksqlDB's functions and clients see.
    pub fn in_ksqldb(&self) -> Self {
        self.replacing_exact(&ExactType::in_ksqldb)
    }
}

impl ExactType {
    pub fn stored(&self) -> SqlType {
        match self {
            Self::Smallint => SqlType::Integer,
            Self::Real => SqlType::Double,
            Self::Numeric
            | Self::Char(_)
            | Self::Varchar(_)
            | Self::Uuid
            | Self::Enum(_)
            | Self::Json
            | Self::Jsonb
            | Self::Opaque(_) => SqlType::String,
            Self::Interval => SqlType::Bytes,
            Self::Time | Self::Timestamp | Self::Timestamptz => SqlType::Bigint,
        }
    }

    pub fn in_ksqldb(&self) -> SqlType {
        match self {
            Self::Numeric => UNBOUNDED_DECIMAL,
            Self::Interval => SqlType::String,
            Self::Time => SqlType::Time,
            Self::Timestamp | Self::Timestamptz => SqlType::Timestamp,
            other => other.stored(),
        }
    }

    /// Returns the name without parameters.
    pub fn base_name(&self) -> &'static str {
        match self {
            Self::Smallint => "SMALLINT",
            Self::Real => "REAL",
            Self::Numeric => "NUMERIC",
            Self::Char(None) => "BPCHAR",
            Self::Char(Some(_)) => "CHAR",
            Self::Varchar(_) => "CHARACTER VARYING",
            Self::Uuid => "UUID",
            Self::Enum(_) => "ENUM",
            Self::Json => "JSON",
            Self::Jsonb => "JSONB",
            Self::Interval => "INTERVAL",
            Self::Time => "TIME WITHOUT TIME ZONE",
            Self::Timestamp => "TIMESTAMP WITHOUT TIME ZONE",
            Self::Timestamptz => "TIMESTAMPTZ",
            Self::Opaque(_) => "OPAQUE",
        }
    }
}

impl fmt::Display for ExactType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.base_name())?;
        match self {
            Self::Char(Some(length)) | Self::Varchar(Some(length)) => write!(formatter, "({length})"),
            Self::Enum(declared) => {
                let labels = declared.labels.iter().map(|label| format!("'{}'", label.replace('\'', "''")));
                write!(formatter, " {} ({})", quoted(&declared.name), labels.collect::<Vec<_>>().join(", "))
            }
            Self::Opaque(name) => write!(formatter, " {}", quoted(name)),
            _ => Ok(()),
        }
    }
}
