//! Classifies errors that cross crate boundaries by how the caller can recover from them.

/// How a caller can recover from an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Recovery {
    /// The same call may succeed later without any change.
    Retry,
    /// The caller's cluster metadata is stale; refresh it and retry.
    Refresh,
    /// The transaction or unit of work must be aborted; the next one may succeed.
    Abort,
    /// Another owner has taken over; the caller must stop using the resource.
    Fenced,
    /// Stored or received bytes are corrupt; a retry would read the same bytes.
    Corrupt,
    /// The call cannot succeed until an operator or the caller changes something.
    Fatal,
}

/// Implemented by every error that crosses a crate boundary.
pub trait Recoverable: std::error::Error {
    /// Returns how the caller can recover.
    fn recovery(&self) -> Recovery;
}
