//! Types of configuration values and their bounds.

pub use tidemill_config::{Accepts, Kind, list_elements};

use super::error::ConfigError;

/// Checks `value` against `kind` and `accepts`, and returns it in the form DescribeConfigs shows.
///
/// # Errors
/// [`ConfigError::InvalidValue`] naming `key`, the value and the expected value.
pub fn check(key: &str, kind: Kind, accepts: &Accepts, value: &str) -> Result<String, ConfigError> {
    accepts.check(kind, value).map_err(|expected| ConfigError::InvalidValue {
        key: key.to_owned(),
        value: value.to_owned(),
        expected,
    })
}
