//! Configuration errors and their Kafka error codes.

use tidemill_config::InvalidSetting;
use tidemill_protocol::ErrorCode;
use tidemill_text::nearest;

use super::registry;

/// The kind of resource that a key belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConfigScope {
    /// Broker configuration, static or dynamic.
    Broker,
    /// A topic's overrides.
    Topic,
}

impl std::fmt::Display for ConfigScope {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Broker => "broker",
            Self::Topic => "topic",
        })
    }
}

/// An invalid configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The value has the wrong type or is out of bounds.
    #[error("invalid value {value:?} for configuration {key}: expected {expected}")]
    InvalidValue {
        /// The key as it was given.
        key: String,
        /// The value as it was given.
        value: String,
        /// A description of the valid values.
        expected: String,
    },
    /// No such key exists in this scope.
    #[error("unknown {scope} configuration {key}{}", suggestion(*scope, key))]
    UnknownKey {
        /// The scope that was searched.
        scope: ConfigScope,
        /// The key as it was given.
        key: String,
    },
    /// APPEND or SUBTRACT was applied to a key that is not a list.
    #[error("cannot {operation} configuration {key}: it is not a list")]
    NotAList {
        /// The key.
        key: String,
        /// `append to` or `subtract from`.
        operation: &'static str,
    },
    /// Two keys contradict each other.
    #[error("configuration {lower_key} ({lower_value}) is greater than {upper_key} ({upper_value})")]
    Contradiction {
        /// The key whose value must be the smaller one.
        lower_key: &'static str,
        /// Its value.
        lower_value: i64,
        /// The key whose value must be the greater one.
        upper_key: &'static str,
        /// Its value.
        upper_value: i64,
    },
    /// The key can only be set before the broker starts.
    #[error("configuration {key} cannot be changed while the broker runs")]
    ReadOnly {
        /// The key.
        key: String,
    },
    /// The key must be set for one broker, not as the default of all.
    #[error("configuration {key} must be set for one broker, not as the default of all brokers")]
    PerBroker {
        /// The key.
        key: String,
    },
    /// A value was needed and null was given.
    #[error("null value for configuration {key}")]
    NullValue {
        /// The key.
        key: String,
    },
    /// One request names a key twice.
    #[error("configuration {key} occurs twice in one request")]
    DuplicateKey {
        /// The key.
        key: String,
    },
    /// The operation of an IncrementalAlterConfigs entry is not one of 0 to 3.
    #[error("unknown operation {operation} for configuration {key}")]
    UnknownOperation {
        /// The key.
        key: String,
        /// The operation's number on the wire.
        operation: i8,
    },
    /// A line of a `.properties` file cannot be read.
    #[error("line {line}: invalid escape sequence {sequence:?}")]
    InvalidEscape {
        /// Line number, from 1.
        line: usize,
        /// The sequence as written.
        sequence: String,
    },
}

impl ConfigError {
    /// Returns the error code that Kafka responds with for this error in `scope`.
    ///
    /// Malformed requests get INVALID_REQUEST and invalid values get INVALID_CONFIG, except that invalid
    /// broker values also get INVALID_REQUEST (KAFKA-13609).
    #[must_use]
    pub fn error_code(&self, scope: ConfigScope) -> ErrorCode {
        match self {
            Self::ReadOnly { .. }
            | Self::PerBroker { .. }
            | Self::NullValue { .. }
            | Self::DuplicateKey { .. }
            | Self::InvalidEscape { .. }
            | Self::UnknownOperation { .. } => ErrorCode::InvalidRequest,
            Self::InvalidValue { .. } | Self::Contradiction { .. } if scope == ConfigScope::Broker => {
                ErrorCode::InvalidRequest
            }
            Self::InvalidValue { .. }
            | Self::Contradiction { .. }
            | Self::UnknownKey { .. }
            | Self::NotAList { .. } => ErrorCode::InvalidConfig,
        }
    }
}

impl From<InvalidSetting> for ConfigError {
    fn from(InvalidSetting { key, value, expected, .. }: InvalidSetting) -> Self {
        Self::InvalidValue { key, value, expected }
    }
}

fn suggestion(scope: ConfigScope, key: &str) -> String {
    let catalog = if scope == ConfigScope::Topic { &registry::TOPIC } else { &registry::BROKER };
    nearest(key, catalog.names(), String::as_str)
        .map(|name| format!("; did you mean {name}?"))
        .unwrap_or_default()
}
