//! The storage failures of a single replica. In a cluster, `cluster::failed_replicas` acts on them.

use std::error::Error;
use std::io;
use std::time::Duration;

use tidemill_log::{ReadError, ScanError, StorageError};
use tokio::time::Instant;

use crate::error_chain::{chain, io_cause};

/// How long a replica counts as failed after an error that may have passed.
pub(crate) const HOLD_TIME: Duration = Duration::from_secs(5);

/// The effect of a failure on the log, in order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FaultKind {
    /// An operation failed, but the log is intact.
    Transient,
    /// A sync or a truncation failed. The log rejects writes, and its unsynced part cannot be trusted.
    Unsynced,
    /// Some records cannot be read.
    Corrupt,
    /// The log has vanished, and the partition's state may still count on it.
    Lost,
}

/// The most severe failure of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) cause: String,
    /// The time of the latest occurrence.
    at: Instant,
    /// The fault ends when retention has deleted this offset.
    pub(crate) offset: Option<i64>,
}

impl Fault {
    pub(crate) fn new(kind: FaultKind, error: &dyn Error) -> Self {
        Self { kind, cause: chain(error), at: Instant::now(), offset: None }
    }

    /// Classifies a failed read from `offset`; `None` if the reader is at fault.
    pub(crate) fn of_read(error: &ReadError, offset: i64) -> Option<Self> {
        let kind = match error {
            ReadError::OffsetOutOfRange { .. } => return None,
            ReadError::Scan(ScanError::Storage(error)) => FaultKind::of_read(error),
            ReadError::Damaged(_) | ReadError::Scan(ScanError::Damaged { .. }) => FaultKind::Corrupt,
        };
        Some(Self::new(kind, error).until_deleted(offset))
    }

    /// Limits the fault to the time until retention has deleted `offset`.
    pub(crate) fn until_deleted(self, offset: i64) -> Self {
        Self { offset: Some(offset), ..self }
    }

    /// Classifies the failure to open a log. An error of the operating system, such as a missing permission, may pass.
    pub(crate) fn of_open(error: &(dyn Error + 'static), is_content_error: bool) -> Self {
        let is_damage =
            |cause: &io::Error| cause.kind() == io::ErrorKind::InvalidData || is_medium_error(cause);
        let is_corrupt = io_cause(error).map_or(is_content_error, is_damage);
        Self::new(if is_corrupt { FaultKind::Corrupt } else { FaultKind::Transient }, error)
    }

    /// Classifies a failed write that has left the log as it was. A removed directory does not come back.
    pub(crate) fn of_write(error: &(dyn Error + 'static)) -> Self {
        let is_missing = io_cause(error).is_some_and(|cause| cause.kind() == io::ErrorKind::NotFound);
        Self::new(if is_missing { FaultKind::Corrupt } else { FaultKind::Transient }, error)
    }

    /// Returns whether the fault has ended by itself.
    pub(crate) fn has_passed(&self) -> bool {
        self.kind == FaultKind::Transient && self.at.elapsed() >= HOLD_TIME
    }
}

impl FaultKind {
    /// Classifies an error of the file system while a segment is read.
    pub(crate) fn of_read(error: &StorageError) -> Self {
        let is_missing =
            matches!(error.source.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof);
        if is_missing || is_medium_error(&error.source) { Self::Corrupt } else { Self::Transient }
    }
}

/// Returns whether the device has failed to deliver the data.
pub(crate) fn is_medium_error(error: &io::Error) -> bool {
    rustix::io::Errno::from_io_error(error) == Some(rustix::io::Errno::IO)
}
