//! Transport-level errors of a request to a broker.

use std::time::Duration;

use tidemill_protocol::{ApiKey, DecodeError, EncodeError};
use tidemill_recovery::{Recoverable, Recovery};

/// Marks the reason of a TLS or SASL failure. Programs match the error enums exhaustively, so they cannot have a new variant.
pub(crate) const AUTHENTICATION_FAILED: &str = "authentication failed: ";

/// A request that failed without a valid response. Error codes inside a response are not reported by this
/// type.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// The connection could not be established. See also [`CallError::is_authentication`].
    #[error("cannot connect to {address}: {reason}")]
    Connect {
        /// `host:port` of the broker.
        address: String,
        /// The socket or handshake error.
        reason: String,
    },
    /// The connection closed before the response arrived.
    #[error("the connection to {address} closed before the {api:?} response arrived")]
    Disconnected {
        /// `host:port` of the broker.
        address: String,
        /// The API called.
        api: ApiKey,
    },
    /// The request timed out, and the connection was closed.
    #[error("the {api:?} request to {address} timed out after {timeout:?}")]
    Timeout {
        /// `host:port` of the broker.
        address: String,
        /// The API called.
        api: ApiKey,
        /// How long the call waited.
        timeout: Duration,
    },
    /// The broker and the client have no version of the API in common.
    #[error("{address} supports no version of {api:?} that this client supports")]
    Unsupported {
        /// `host:port` of the broker.
        address: String,
        /// The API called.
        api: ApiKey,
    },
    /// The request cannot be encoded in the negotiated version.
    #[error("cannot encode {api:?}")]
    Encode {
        /// The API called.
        api: ApiKey,
        /// The encoding error.
        source: EncodeError,
    },
    /// The response is malformed.
    #[error("cannot decode the {api:?} response from {address}")]
    Decode {
        /// `host:port` of the broker.
        address: String,
        /// The API called.
        api: ApiKey,
        /// The decoding error.
        source: DecodeError,
    },
    /// The broker is not in the cluster metadata.
    #[error("broker {node_id} is not in the cluster metadata")]
    UnknownNode {
        /// Id of the broker.
        node_id: i32,
    },
    /// No broker of the cluster responded.
    #[error("no broker is reachable; last error: {last}")]
    NoBroker {
        /// The error of the last attempt.
        last: String,
    },
}

impl Recoverable for CallError {
    fn recovery(&self) -> Recovery {
        match self {
            _ if self.is_authentication() => Recovery::Fatal,
            Self::Connect { .. }
            | Self::Disconnected { .. }
            | Self::Timeout { .. }
            | Self::NoBroker { .. } => Recovery::Retry,
            Self::UnknownNode { .. } => Recovery::Refresh,
            Self::Decode { .. } => Recovery::Corrupt,
            Self::Unsupported { .. } | Self::Encode { .. } => Recovery::Fatal,
        }
    }
}

impl CallError {
    /// Returns whether TLS or SASL failed in a way that a retry cannot fix, such as a wrong password or an untrusted
    /// certificate.
    #[must_use]
    pub fn is_authentication(&self) -> bool {
        matches!(self, Self::Connect { reason, .. } if reason.starts_with(AUTHENTICATION_FAILED))
    }

    pub(crate) fn authentication(address: &str, cause: &dyn std::fmt::Display) -> Self {
        Self::Connect { address: address.to_owned(), reason: format!("{AUTHENTICATION_FAILED}{cause}") }
    }

    /// Whether a retry, possibly on another broker, can succeed.
    pub(crate) fn is_retriable(&self) -> bool {
        matches!(self.recovery(), Recovery::Retry | Recovery::Refresh)
    }
}
