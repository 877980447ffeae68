//! The error for a security setting.

use std::fmt;

/// A security key that cannot be used. It never shows the value, which may be a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {reason}")]
#[non_exhaustive]
pub struct UnusableKey {
    /// The key, without a prefix.
    pub key: &'static str,
    /// The fault and its remedy.
    pub reason: String,
}

impl UnusableKey {
    /// Creates the error.
    pub fn new(key: &'static str, reason: impl fmt::Display) -> Self {
        Self { key, reason: reason.to_string() }
    }
}
