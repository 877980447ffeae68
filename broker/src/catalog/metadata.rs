//! Publishes the current metadata image. On a standalone broker it also serializes updates: each is computed from the
//! current image, persisted, applied and then published.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_credentials::ScramHash;
use tidemill_environment::Now;
use tidemill_log::MaintenanceError;
use tokio::sync::watch;

use super::change::Change;
use super::image::{ApplyError, MetadataImage};
use super::metadata_log::{MetadataLog, MetadataLogError};
use crate::partition::directories::OpenPartitionError;
use crate::partition::partitions::Partitions;

/// The current metadata image and the local metadata log.
#[derive(Debug)]
pub(crate) struct Metadata {
    image: watch::Sender<Arc<MetadataImage>>,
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
    /// The controller did not confirm the change in time. It may still take effect.
    #[error("the controller did not confirm the change: {reason}")]
    Unconfirmed { reason: String },
}

/// The result of a decision, and the images before and after its changes.
pub(crate) struct CommittedDecision<T> {
    pub(crate) result: T,
    pub(crate) old: Arc<MetadataImage>,
    pub(crate) new: Arc<MetadataImage>,
}

impl Metadata {
    pub(crate) fn new(log: MetadataLog, image: MetadataImage) -> Self {
        Self { image: watch::Sender::new(Arc::new(image)), log: Mutex::new(log) }
    }

    /// Returns the current image, an immutable snapshot.
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.borrow())
    }

    /// Returns a receiver of the published images.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.image.subscribe()
    }

    /// Publishes an image that the quorum has committed.
    pub(crate) fn publish(&self, image: Arc<MetadataImage>) {
        self.image.send_replace(image);
    }

    /// Waits until the published image includes all records below `end_offset`.
    pub(crate) async fn reaches(&self, end_offset: i64) {
        // The sender lives as long as `self`.
        drop(self.subscribe().wait_for(|image| image.end_offset() >= end_offset).await);
    }

    /// Calls `read` with the current image. Calls are serialized with each other and with local updates.
    pub(crate) fn with_latest(&self, read: impl FnOnce(&MetadataImage)) {
        let _updates = self.log.lock();
        read(&self.image());
    }

    /// See [`MetadataLog::past_credentials`]. Blocks on disk I/O.
    pub(crate) fn past_credentials(&self) -> Result<BTreeSet<(String, ScramHash)>, MetadataLogError> {
        self.log.lock().past_credentials()
    }

    /// Ends the local log with the record that hands the directory over to a quorum. Blocks on disk I/O.
    pub(crate) fn move_to_quorum(&self, now: Now) -> Result<(), MetadataLogError> {
        self.log.lock().append(&[Change::MovedToQuorum], now)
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
    ) -> Result<CommittedDecision<T>, CommitError> {
        let mut log = self.log.lock();
        let old = self.image();
        let (changes, result) = decide(&old);
        if changes.is_empty() {
            return Ok(CommittedDecision { result, new: Arc::clone(&old), old });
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
        self.publish(Arc::clone(&new));
        Ok(CommittedDecision { result, old, new })
    }

    /// Closes the log so that the next start needs no recovery.
    pub(crate) fn close(self) -> Result<(), MaintenanceError> {
        self.log.into_inner().close()
    }
}
