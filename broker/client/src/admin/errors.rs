//! The error type of the admin client.

use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_recovery::{Recoverable, Recovery};

use crate::connection::CallError;

/// The failure of an admin call, or of one of its items.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AdminError {
    /// The cluster returned an error code.
    #[error("{subject}: {}{}", code.name(), detail(message.as_deref(), *code))]
    Refused {
        /// The subject of the call, for example `topic orders`.
        subject: String,
        /// The error code.
        code: ErrorCode,
        /// The broker's error message.
        message: Option<String>,
    },
    /// The request failed without a valid response.
    #[error("{subject}: {source}")]
    Call {
        /// The subject of the call.
        subject: String,
        /// The underlying error.
        source: CallError,
    },
    /// The call did not succeed within `default.api.timeout.ms`.
    #[error("{subject}: timed out after {timeout:?}; last error: {last}")]
    Timeout {
        /// The subject of the call.
        subject: String,
        /// The timeout that expired.
        timeout: Duration,
        /// The error of the last attempt.
        last: String,
    },
}

fn detail(message: Option<&str>, code: ErrorCode) -> String {
    format!(" ({})", message.unwrap_or_else(|| code.message()))
}

impl AdminError {
    /// Returns the error code, if the cluster returned one.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Call { .. } | Self::Timeout { .. } => None,
        }
    }

    /// Converts an error code into a result.
    pub(super) fn check(subject: &str, code: i16, message: Option<String>) -> Result<(), Self> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(Self::Refused { subject: subject.to_owned(), code, message }),
        }
    }

    /// Whether a retry can succeed.
    pub(super) fn is_retriable(&self) -> bool {
        matches!(self.recovery(), Recovery::Retry | Recovery::Refresh)
    }
}

impl Recoverable for AdminError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Refused { code, .. } if code.is_retriable() => Recovery::Retry,
            Self::Refused { .. } => Recovery::Fatal,
            Self::Call { source, .. } => source.recovery(),
            Self::Timeout { .. } => Recovery::Retry,
        }
    }
}
