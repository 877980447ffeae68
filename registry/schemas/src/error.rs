//! Errors for invalid schemas, and for data that does not match its schema.

use std::fmt::{self, Display};

/// A schema is malformed, exceeds a limit, or cannot be used for its purpose.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct InvalidSchema {
    reason: String,
    pub(crate) is_unsupported: bool,
}

impl InvalidSchema {
    /// Creates the error.
    pub fn new(reason: impl Display) -> Self {
        Self { reason: reason.to_string(), is_unsupported: false }
    }

    /// Returns whether the program was built without the schema's format, so that the schema may be valid.
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        self.is_unsupported
    }
}

/// A payload or a value does not match its schema.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct InvalidData(Box<Details>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Details {
    reason: String,
    /// The enclosing fields, innermost first.
    path: Vec<String>,
}

impl InvalidData {
    /// Creates the error.
    #[cold]
    pub fn new(reason: impl Display) -> Self {
        Self(Box::new(Details { reason: reason.to_string(), path: Vec::new() }))
    }

    /// Adds the name of the enclosing field.
    #[must_use]
    pub fn in_field(mut self, name: &str) -> Self {
        self.0.path.push(name.to_owned());
        self
    }
}

impl Display for InvalidData {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path: Vec<&str> = self.0.path.iter().rev().map(String::as_str).collect();
        if !path.is_empty() {
            write!(formatter, "field {}: ", path.join("."))?;
        }
        formatter.write_str(&self.0.reason)
    }
}

impl serde::de::Error for InvalidData {
    fn custom<T: Display>(reason: T) -> Self {
        Self::new(reason)
    }
}
