//! Finds the innermost cause of an error.

use std::error::Error;

/// Returns the message of the innermost error, such as "connection refused".
///
/// The outer messages of an HTTP client's error only repeat the URL, which may contain a password.
#[must_use]
pub fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
