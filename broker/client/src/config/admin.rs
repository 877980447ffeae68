//! Configuration of the admin client (Java's `AdminClientConfig`).

use std::time::Duration;

use super::properties::warnings;
use super::{ConfigError, ConfigWarning, ConnectionConfig, Properties, keys};

/// Configuration of an [`Admin`](crate::Admin).
#[derive(Debug, Clone)]
pub struct AdminConfig {
    /// The connection settings.
    pub connection: ConnectionConfig,
    /// `default.api.timeout.ms`: how long one call may take, retries included. Default 60 s.
    pub api_timeout: Duration,
    /// Keys that were set but ignored.
    pub warnings: Vec<ConfigWarning>,
}

impl AdminConfig {
    /// Returns the default configuration for the comma-separated `bootstrap` servers.
    #[must_use]
    pub fn new(bootstrap: &str) -> Self {
        Self {
            connection: ConnectionConfig::new(bootstrap),
            api_timeout: Duration::from_secs(60),
            warnings: Vec::new(),
        }
    }

    /// Reads Java's `AdminClientConfig` keys.
    ///
    /// # Errors
    /// [`ConfigError`] for the first key that is missing or invalid.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let settings = keys::ADMIN.read(properties)?;
        Ok(Self {
            connection: ConnectionConfig::read(&settings)?,
            api_timeout: settings.millis("default.api.timeout.ms"),
            warnings: warnings(&settings),
        })
    }
}
