//! Serializes metadata updates: each is computed from the current image, persisted, applied and then
//! published.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tidemill_environment::Now;
use tidemill_log::MaintenanceError;

use super::change::Change;
use super::image::{ApplyError, MetadataImage};
use super::metadata_log::{MetadataLog, MetadataLogError};
use crate::partition::partitions::{OpenPartitionError, Partitions};

/// The current metadata image and its log.
#[derive(Debug)]
pub(crate) struct Metadata {
    image: RwLock<Arc<MetadataImage>>,
    log: Mutex<MetadataLog>,
}

/// An error committing a metadata change.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommitError {
    /// The changes conflict with the image. This is a bug; nothing was stored.
    #[error("change conflicts with the current metadata")]
    Apply(#[source] ApplyError),
    /// The change could not be stored.
    #[error(transparent)]
    Log(MetadataLogError),
    /// A new partition could not be created; nothing was stored.
    #[error(transparent)]
    Partition(OpenPartitionError),
}

impl Metadata {
    pub(crate) fn new(log: MetadataLog, image: MetadataImage) -> Self {
        Self { image: RwLock::new(Arc::new(image)), log: Mutex::new(log) }
    }

    /// Returns the current image, an immutable snapshot.
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.read())
    }

    /// Calls `read` with the current image, and delays updates until it returns.
    pub(crate) fn with_latest(&self, read: impl FnOnce(&MetadataImage)) {
        let _updates = self.log.lock();
        read(&self.image());
    }

    /// Computes changes with `decide`, persists them, applies them to `partitions` and publishes the new
    /// image.
    ///
    /// New partitions are created before the change is persisted, so every partition in the metadata has a
    /// directory.
    ///
    /// Calls are serialized, and an empty list of changes writes nothing. Blocks on disk I/O; do not call it
    /// on a network thread.
    pub(crate) fn commit<T>(
        &self,
        now: Now,
        decide: impl FnOnce(&MetadataImage) -> (Vec<Change>, T),
        partitions: Option<&Partitions>,
    ) -> Result<T, CommitError> {
        let mut log = self.log.lock();
        let old = self.image();
        let (changes, decision) = decide(&old);
        if changes.is_empty() {
            return Ok(decision);
        }
        let new = Arc::new(old.after(&changes).map_err(CommitError::Apply)?);
        if let Some(partitions) = partitions {
            partitions.create_added(&old, &new).map_err(CommitError::Partition)?;
        }
        let stored = log.append(&changes, now);
        match (partitions, &stored) {
            (Some(partitions), Ok(())) => partitions.follow(&old, &new),
            // After a failed sync the record may be on disk, and the next start would need the directories.
            (None, _) | (_, Err(MetadataLogError::Sync(_))) => {}
            (Some(partitions), Err(_)) => partitions.discard_added(&old, &new),
        }
        stored.map_err(CommitError::Log)?;
        *self.image.write() = new;
        Ok(decision)
    }

    /// Closes the log so that the next start needs no recovery.
    pub(crate) fn close(self) -> Result<(), MaintenanceError> {
        self.log.into_inner().close()
    }
}
