//! The errors of casts and functions, worded as in Postgres.

/// The longest part of an input that an error repeats, in characters.
const MAX_QUOTED_CHARS: usize = 100;

/// Why a value cannot be read or computed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("invalid input syntax for type {type_name}: \"{text}\"")]
    Syntax { type_name: String, text: String },
    #[error("{0} out of range")]
    OutOfRange(&'static str),
    #[error("division by zero")]
    DivisionByZero,
    /// The result is undefined for these values.
    #[error("{0}")]
    Undefined(String),
    /// The argument at `position` is invalid whatever the others are, as an unknown unit is.
    #[error("{message}")]
    InvalidArgument { position: usize, message: String },
    #[error("the result would be larger than {} MiB", crate::value::MAX_ROW_BYTES >> 20)]
    TooLarge,
}

impl ValueError {
    pub fn syntax(type_name: &str, text: &str) -> Self {
        Self::Syntax { type_name: type_name.to_owned(), text: text.chars().take(MAX_QUOTED_CHARS).collect() }
    }

    pub fn undefined(message: impl Into<String>) -> Self {
        Self::Undefined(message.into())
    }

    pub fn argument(position: usize, message: impl Into<String>) -> Self {
        Self::InvalidArgument { position, message: message.into() }
    }
}
