//! Errors from encoding protocol messages.

use tidemill_recovery::{Recoverable, Recovery};

/// An encoding error: the field that the version cannot express, and the cause.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {kind}")]
pub struct EncodeError {
    /// The field as `Struct.field`, or the name of the message.
    pub field: &'static str,
    /// Why it cannot be written.
    pub kind: EncodeErrorKind,
}

/// Why a field cannot be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeErrorKind {
    /// The field has a non-default value and is not ignorable, but the version lacks it.
    #[error("is set, but version {version} has no such field")]
    NotInVersion {
        /// The requested version.
        version: i16,
    },
    /// The field is null in a version that does not allow it.
    #[error("is null, which version {version} does not allow")]
    NullNotAllowed {
        /// The requested version.
        version: i16,
    },
    /// A string, byte string or array that is too long for its length field.
    #[error("has length {length}, more than {max}")]
    TooLong {
        /// Bytes or elements.
        length: usize,
        /// The maximum length.
        max: usize,
    },
    /// A version outside the message's range.
    #[error("does not support version {version}, only {first} to {last}")]
    UnsupportedVersion {
        /// The requested version.
        version: i16,
        /// First version of the message.
        first: i16,
        /// Last version of the message.
        last: i16,
    },
}

impl EncodeError {
    /// The field is set but does not exist in `version`.
    pub(crate) fn not_in_version(field: &'static str, version: i16) -> Self {
        Self { field, kind: EncodeErrorKind::NotInVersion { version } }
    }

    /// The field is null but must not be in `version`.
    pub(crate) fn null_not_allowed(field: &'static str, version: i16) -> Self {
        Self { field, kind: EncodeErrorKind::NullNotAllowed { version } }
    }
}

impl Recoverable for EncodeError {
    fn recovery(&self) -> Recovery {
        Recovery::Fatal
    }
}
