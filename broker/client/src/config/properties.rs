//! Client properties: loading a file, errors and warnings.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use tidemill_config::{InvalidSetting, Settings, Status, Warning, read_properties, resolve_references};
use tidemill_recovery::{Recoverable, Recovery};

use super::keys::ANY_CLIENT;

/// Configuration properties, with the key names of the Java clients.
pub type Properties = BTreeMap<String, String>;

/// An invalid configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A required key is missing.
    #[error("{key} is required")]
    Missing {
        /// The missing key.
        key: &'static str,
    },
    /// A value cannot be parsed or is out of range.
    #[error("{key}={value}: expected {expected}")]
    Invalid {
        /// The key.
        key: String,
        /// The value found.
        value: String,
        /// A description of the valid values.
        expected: String,
    },
    /// Two values conflict.
    #[error("{key}: {conflict}")]
    Conflict {
        /// The key to change.
        key: &'static str,
        /// The constraint that the value violates.
        conflict: String,
    },
    /// The network runtime of the process could not be started.
    #[error("cannot start the network threads: {reason}")]
    Runtime {
        /// The operating system's error.
        reason: String,
    },
}

impl Recoverable for ConfigError {
    fn recovery(&self) -> Recovery {
        Recovery::Fatal
    }
}

/// The reason why a key was ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarningReason {
    /// No Kafka client knows this key.
    Unknown,
    /// The key is known, but has no effect on this client.
    NoEffect,
}

/// A key that was set but ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigWarning {
    /// The key as given.
    pub key: String,
    /// The reason why it was ignored.
    pub reason: WarningReason,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let warning = match ANY_CLIENT.find(&self.key) {
            None => Warning::unknown(&self.key, ANY_CLIENT.names()),
            Some(key) if key.status == Status::Ignored => Warning::no_effect(&self.key, key.meaning),
            Some(_) => Warning::no_effect(&self.key, "It does not apply to this client."),
        };
        warning.fmt(f)
    }
}

impl From<InvalidSetting> for ConfigError {
    fn from(InvalidSetting { key, value, expected, .. }: InvalidSetting) -> Self {
        Self::Invalid { key, value, expected }
    }
}

/// Reads a `.properties` file and resolves its references, such as `${env:NAME}`, by its `config.providers`.
///
/// # Errors
/// [`ConfigError::Invalid`] if the file cannot be read or a reference cannot be resolved.
pub fn load_properties(path: impl AsRef<Path>) -> Result<Properties, ConfigError> {
    let path = path.as_ref();
    let properties = read_properties(path).map_err(|error| {
        let cause = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
        invalid("file", &path.display().to_string(), &format!("a readable properties file ({cause})"))
    })?;
    let mut resolved = resolve_references(&properties)?;
    resolved.retain(|key, _| !key.starts_with("config.providers"));
    Ok(resolved)
}

/// Returns a warning for each key that was set but has no effect.
pub(super) fn warnings(settings: &Settings<'_>) -> Vec<ConfigWarning> {
    let warning = |warning: &Warning| {
        let is_known = ANY_CLIENT.find(&warning.key).is_some();
        let reason = if is_known { WarningReason::NoEffect } else { WarningReason::Unknown };
        ConfigWarning { key: warning.key.clone(), reason }
    };
    settings.warnings().iter().map(warning).collect()
}

/// Creates the error for an invalid value.
pub(crate) fn invalid(key: &str, value: &str, expected: &str) -> ConfigError {
    InvalidSetting::new(key, value, expected).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProducerConfig;

    fn producer(pairs: &[(&str, &str)]) -> Result<ProducerConfig, ConfigError> {
        let pairs = [("bootstrap.servers", "PLAINTEXT://localhost:9092")].iter().chain(pairs);
        ProducerConfig::from_properties(
            &pairs.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        )
    }

    #[test]
    fn out_of_range_error_reports_key_value_and_range() {
        let error = producer(&[("retries", "-1")]).unwrap_err();
        assert_eq!(error.to_string(), "retries=-1: expected a value of at least 0");
    }

    #[test]
    fn keys_without_effect_are_reported_by_name() {
        let config = producer(&[("lingerms", "5"), ("key.serializer", "x"), ("group.id", "g")]).unwrap();
        let warnings: Vec<String> = config.warnings.iter().map(ToString::to_string).collect();
        let expected = [
            "group.id has no effect. It does not apply to this client.",
            "key.serializer has no effect. Serializers are chosen in code.",
            "unknown configuration key lingerms is ignored; did you mean linger.ms?",
        ];
        assert_eq!(warnings, expected);
    }

    #[test]
    fn blank_text_counts_as_absent() {
        let connection = producer(&[("client.id", "  ")]).unwrap().connection;
        assert_eq!(
            (&*connection.client_id, &*connection.bootstrap_servers[0]),
            ("tidemill", "localhost:9092")
        );
    }

    #[test]
    fn sasl_ssl_bootstrap_address_is_rejected_with_plaintext_protocol() {
        assert!(producer(&[("bootstrap.servers", "SASL_SSL://localhost:9092")]).is_err());
    }
}
