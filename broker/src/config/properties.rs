//! Parses `.properties` files with [`tidemill_config::parse_properties`].

use tidemill_config::InvalidEscape;
pub use tidemill_config::Properties;

use super::error::ConfigError;

/// Parses the text of a `.properties` file.
///
/// # Errors
/// [`ConfigError::InvalidEscape`] if `\u` is not followed by four hexadecimal digits of a character.
pub fn parse(text: &str) -> Result<Properties, ConfigError> {
    tidemill_config::parse_properties(text)
        .map_err(|InvalidEscape { line, sequence, .. }| ConfigError::InvalidEscape { line, sequence })
}
