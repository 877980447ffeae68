//! Matches argument types against parameter types, with implicit casts and generic type variables.

use std::collections::BTreeMap;
use std::fmt;

use tidemill_sql_core::schema::SqlType;

use super::signature::ParameterKind;

/// The types bound to generic type variables, such as `T`.
pub(super) type Bindings = BTreeMap<char, SqlType>;

impl ParameterKind {
    /// Returns whether `argument` matches, and binds type variables.
    pub(super) fn matches(self, argument: &SqlType, casts: bool, bindings: &mut Bindings) -> bool {
        match (self, argument) {
            (Self::Any, _) => true,
            (Self::Generic(letter), _) => {
                bindings.entry(letter).or_insert_with(|| argument.clone()) == argument
            }
            (Self::Array(kind), SqlType::Array(element)) => kind.matches(element, casts, bindings),
            (Self::Map(key_kind, value_kind), SqlType::Map(key, value)) => {
                key_kind.matches(key, casts, bindings) && value_kind.matches(value, casts, bindings)
            }
            (Self::Decimal, SqlType::Decimal { .. }) => true,
            _ => {
                self.type_with(&Bindings::new()).as_ref() == Some(argument)
                    || casts && self.takes_cast_of(argument)
            }
        }
    }

    fn takes_cast_of(self, argument: &SqlType) -> bool {
        match argument {
            SqlType::Integer => matches!(self, Self::Bigint | Self::Decimal | Self::Double),
            SqlType::Bigint => matches!(self, Self::Decimal | Self::Double),
            SqlType::Decimal { .. } => self == Self::Double,
            SqlType::String => matches!(self, Self::Time | Self::Date | Self::Timestamp | Self::Bytes),
            _ => false,
        }
    }

    pub(super) fn is_generic(self) -> bool {
        match self {
            Self::Generic(_) => true,
            Self::Array(element) => element.is_generic(),
            Self::Map(key, value) => key.is_generic() || value.is_generic(),
            Self::Lambda(inputs, result) => {
                result.is_generic() || inputs.iter().any(|input| input.is_generic())
            }
            _ => false,
        }
    }

    /// Returns the concrete type under `bindings`, or `None` if they do not determine one.
    pub fn type_with(self, bindings: &Bindings) -> Option<SqlType> {
        Some(match self {
            Self::Boolean => SqlType::Boolean,
            Self::Integer => SqlType::Integer,
            Self::Bigint => SqlType::Bigint,
            Self::Double => SqlType::Double,
            Self::String | Self::IntervalUnit => SqlType::String,
            Self::Bytes => SqlType::Bytes,
            Self::Time => SqlType::Time,
            Self::Date => SqlType::Date,
            Self::Timestamp => SqlType::Timestamp,
            Self::Generic(letter) => bindings.get(&letter)?.clone(),
            Self::Array(element) => SqlType::Array(Box::new(element.type_with(bindings)?)),
            Self::Map(key, value) => {
                SqlType::Map(Box::new(key.type_with(bindings)?), Box::new(value.type_with(bindings)?))
            }
            Self::Decimal | Self::Any | Self::Lambda(..) => return None,
        })
    }

    /// Returns the type to which a matching argument is cast.
    pub(super) fn cast_of(self, argument: &SqlType) -> SqlType {
        match (self, argument) {
            (Self::Decimal, SqlType::Integer) => SqlType::Decimal { precision: 10, scale: 0 },
            (Self::Decimal, SqlType::Bigint) => SqlType::Decimal { precision: 19, scale: 0 },
            (Self::Array(kind), SqlType::Array(element)) => SqlType::Array(Box::new(kind.cast_of(element))),
            (Self::Map(key_kind, value_kind), SqlType::Map(key, value)) => {
                SqlType::Map(Box::new(key_kind.cast_of(key)), Box::new(value_kind.cast_of(value)))
            }
            (Self::Generic(_), _) => argument.clone(),
            _ => self.type_with(&Bindings::new()).unwrap_or_else(|| argument.clone()),
        }
    }
}

/// Prints the type names that ksqlDB's messages use.
impl fmt::Display for ParameterKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer => formatter.write_str("INT"),
            Self::String => formatter.write_str("VARCHAR"),
            Self::Decimal => formatter.write_str("DECIMAL"),
            Self::IntervalUnit => formatter.write_str("INTERVAL UNIT"),
            Self::Any => formatter.write_str("ANY"),
            Self::Generic(letter) => write!(formatter, "{letter}"),
            Self::Array(element) => write!(formatter, "ARRAY<{element}>"),
            Self::Map(key, value) => write!(formatter, "MAP<{key}, {value}>"),
            Self::Lambda(inputs, result) => {
                let inputs: Vec<String> = inputs.iter().map(Self::to_string).collect();
                write!(formatter, "LAMBDA ({}) => {result}", inputs.join(", "))
            }
            _ => match self.type_with(&Bindings::new()) {
                Some(named) => write!(formatter, "{named}"),
                None => Ok(()),
            },
        }
    }
}
