//! Opens the log in a replica's directory, and renames directories that are no longer in use.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tidemill_environment::Now;
use tidemill_log::{
    CheckpointError, LogConfig, MaintenanceError, OpenError, OpenOptions, PartitionLog, PartitionMetadata,
    PartitionMetadataError, RecoveryReport, Storage, StorageError, deleted_directory_name,
    partition_directory_name,
};
use tidemill_protocol::Uuid;

use super::fault::{Fault, FaultKind};
use super::partition::PartitionId;
use super::{accepted_loss, set_aside, strays};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::error_chain::chain;
use crate::json_file::JsonFileError;

/// A partition log cannot be opened. A standalone broker then does not start, because serving the topic
/// without the partition would look like data loss.
#[derive(Debug, thiserror::Error)]
#[error("cannot open partition {index} of topic {topic} in {path}")]
pub(crate) struct OpenPartitionError {
    topic: Arc<str>,
    index: i32,
    path: PathBuf,
    source: Box<OpenPartitionReason>,
}

/// The cause of an `OpenPartitionError`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenPartitionReason {
    #[error(transparent)]
    Log(#[from] OpenError),
    #[error(transparent)]
    Metadata(#[from] PartitionMetadataError),
    #[error(transparent)]
    Truncation(#[from] MaintenanceError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    AcceptedLoss(#[from] JsonFileError),
    #[error(
        "the directory belongs to topic id {found}, not {expected}; move it away and restore this topic's directory"
    )]
    OtherTopic { found: Uuid, expected: Uuid },
    #[error("the directory belongs to topic {0}, because the file system ignores case; choose another name")]
    SameDirectory(Arc<str>),
    #[error("the log is missing")]
    Lost,
}

impl OpenPartitionError {
    pub(super) fn fault(&self) -> Fault {
        let is_content_error = match &*self.source {
            OpenPartitionReason::Lost => return Fault::new(FaultKind::Lost, self),
            OpenPartitionReason::Log(
                OpenError::Checkpoint(CheckpointError::TooNew { .. }) | OpenError::Sync(_),
            ) => false,
            OpenPartitionReason::Log(_) | OpenPartitionReason::Metadata(_) => true,
            _ => false,
        };
        Fault::of_open(self, is_content_error)
    }
}

/// Whether a partition is new or must exist.
#[derive(Debug, Clone, Copy)]
pub(crate) enum PartitionOpenMode<'a> {
    New,
    Existing {
        clean: bool,
    },
    /// A replica in a cluster, which is created if it does not exist and has had no records.
    Replica {
        clean: bool,
        high_watermarks: &'a BTreeMap<PartitionId, i64>,
        /// Whether the assignments come from a recovery, and may name replicas that have since moved away.
        is_recovered: bool,
    },
}

/// The reaction to a log that lacks some of its segments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MissingSegments {
    /// There is no other replica, so the rules of a standalone broker apply.
    OnlyReplica,
    /// The log does not open, and is copied from another replica.
    Rejected,
    /// The operator has accepted the loss; see [`accepted_loss`].
    Accepted,
}

/// A log to open.
pub(super) struct OpenRequest<'a> {
    pub(super) topic: &'a TopicImage,
    pub(super) index: i32,
    pub(super) config: LogConfig,
    pub(super) opening: PartitionOpenMode<'a>,
    /// The records from this offset on are dropped.
    pub(super) trusted_end: Option<i64>,
    /// Whether the replica may be eligible as a leader, so that an empty log must not take its place.
    pub(super) must_exist: bool,
    pub(super) missing_segments: MissingSegments,
}

/// A log that has been opened.
pub(super) struct OpenedLog {
    pub(super) log: PartitionLog,
    /// See [`accepted_loss`].
    pub(super) lost_offsets: i64,
}

/// The partition directories of one data directory.
pub(super) struct Directories {
    pub(super) storage: Arc<dyn Storage>,
    pub(super) data_dir: PathBuf,
}

impl Directories {
    /// Opens or creates a log, and marks its directory with the topic's id.
    pub(super) fn open(
        &self,
        image: &MetadataImage,
        request: OpenRequest<'_>,
        now: Now,
    ) -> Result<OpenedLog, OpenPartitionError> {
        let topic = Arc::clone(&request.topic.name);
        let index = request.index;
        self.open_log(image, request, now).map_err(|reason| OpenPartitionError {
            path: self.path_of(&topic, index),
            topic,
            index,
            source: Box::new(reason),
        })
    }

    fn open_log(
        &self,
        image: &MetadataImage,
        request: OpenRequest<'_>,
        now: Now,
    ) -> Result<OpenedLog, OpenPartitionReason> {
        let OpenRequest { topic, index, config, opening, trusted_end, must_exist, missing_segments } =
            request;
        let path = self.path_of(&topic.name, index);
        let is_marked = self.check_owner(image, topic, index, opening)?;
        if must_exist && lacks_segments(&*self.storage, &path) {
            return Err(OpenPartitionReason::Lost);
        }
        let storage = Arc::clone(&self.storage);
        let (mut log, report) = match opening {
            PartitionOpenMode::New => {
                PartitionLog::open(storage, &path, config, OpenOptions { clean: true }, now)
            }
            PartitionOpenMode::Replica { clean, .. } if missing_segments == MissingSegments::Rejected => {
                PartitionLog::open_complete(storage, &path, config, OpenOptions { clean }, now)
            }
            PartitionOpenMode::Replica { .. } if missing_segments == MissingSegments::Accepted => {
                let on_loss = accepted_loss::recorder(&*self.storage, &path)?;
                PartitionLog::open_reporting_loss(storage, &path, config, on_loss, now)
            }
            PartitionOpenMode::Replica { clean, .. } => {
                PartitionLog::open(storage, &path, config, OpenOptions { clean }, now)
            }
            PartitionOpenMode::Existing { clean } => {
                PartitionLog::open_existing(storage, &path, config, OpenOptions { clean }, now)
            }
        }?;
        let lost_offsets = match opening {
            PartitionOpenMode::Replica { .. } => accepted_loss::load(&*self.storage, &path)?,
            PartitionOpenMode::New | PartitionOpenMode::Existing { .. } => 0,
        };
        if !is_marked {
            PartitionMetadata { topic_id: topic.id }.write(&*self.storage, &path)?;
        }
        log_recovery(&topic.name, index, &report);
        if let Some(end_offset) = trusted_end {
            log.truncate_to(end_offset, now)?;
        }
        Ok(OpenedLog { log, lost_offsets })
    }

    /// Returns whether the directory of a partition has the file `name`.
    pub(super) fn has_file(&self, topic: &str, index: i32, name: &str) -> bool {
        let entries = self.storage.list(&self.path_of(topic, index));
        entries.is_ok_and(|entries| entries.iter().any(|entry| entry.name == name))
    }

    /// Returns whether the directory is marked with the topic's id. For a new partition, removes the remains of a
    /// deleted topic, and moves aside those of an unknown one.
    fn check_owner(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        index: i32,
        opening: PartitionOpenMode<'_>,
    ) -> Result<bool, OpenPartitionReason> {
        let topic_id = topic.id;
        let path = &self.path_of(&topic.name, index);
        let Some(found) = PartitionMetadata::read(&*self.storage, path)?.map(|found| found.topic_id) else {
            return Ok(false);
        };
        match (opening, image.topic_by_id(found)) {
            _ if found == topic_id => Ok(true),
            (PartitionOpenMode::Existing { .. }, _) => {
                Err(OpenPartitionReason::OtherTopic { found, expected: topic_id })
            }
            (_, Some(owner)) => Err(OpenPartitionReason::SameDirectory(Arc::clone(&owner.name))),
            (_, None) if image.deleted_topics().name_of(found) != Some(&topic.name) => {
                self.keep_as_stray(topic, index)?;
                Ok(false)
            }
            (_, None) => {
                tracing::warn!(path = %path.display(), topic_id = %found, "removing the remains of a deleted topic");
                PartitionLog::delete_directory(&*self.storage, path)?;
                Ok(false)
            }
        }
    }

    /// Returns whether the directory of a partition is marked with its topic's id.
    pub(super) fn belongs_to(&self, topic: &TopicImage, index: i32) -> bool {
        let found = PartitionMetadata::read(&*self.storage, &self.path_of(&topic.name, index));
        found.is_ok_and(|found| found == Some(PartitionMetadata { topic_id: topic.id }))
    }

    /// Renames a directory, so that a topic of the same name can be created immediately. Returns the new path.
    pub(super) fn rename_for_deletion(&self, topic: &TopicImage, index: i32) -> Option<PathBuf> {
        let unique = u128::from_be_bytes(topic.id.0);
        let deleted = self.data_dir.join(deleted_directory_name(&topic.name, index, unique));
        match self.storage.rename(&self.path_of(&topic.name, index), &deleted) {
            Ok(()) => Some(deleted),
            Err(error) => {
                tracing::error!(error = chain(&error), "cannot rename the directory of a deleted partition");
                None
            }
        }
    }

    pub(super) fn keep_as_stray(&self, topic: &TopicImage, index: i32) -> Result<(), StorageError> {
        strays::keep_stray(&*self.storage, &self.data_dir, &partition_directory_name(&topic.name, index))
    }

    /// Moves a corrupt log out of the way. If an earlier one is still set aside, this is an incomplete copy and is deleted.
    pub(super) fn set_aside(&self, topic: &str, id: PartitionId) -> Result<(), StorageError> {
        let path = self.path_of(topic, id.index);
        let kept = self.data_dir.join(set_aside::name_of(topic, id));
        if self.storage.list(&path).is_err_and(|error| error.source.kind() == io::ErrorKind::NotFound) {
            return Ok(());
        }
        if self.storage.list(&kept).is_ok() {
            return PartitionLog::delete_directory(&*self.storage, &path);
        }
        self.storage.rename(&path, &kept)?;
        self.storage.sync_directory(&self.data_dir)
    }

    fn path_of(&self, topic: &str, index: i32) -> PathBuf {
        self.data_dir.join(partition_directory_name(topic, index))
    }
}

/// Returns whether a directory is missing or has no segment. One that cannot be read may still have them.
pub(super) fn lacks_segments(storage: &dyn Storage, directory: &Path) -> bool {
    match storage.list(directory) {
        Ok(entries) => !entries.iter().any(|entry| entry.name.contains(".log")),
        Err(error) => matches!(error.source.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory),
    }
}

fn log_recovery(topic: &str, index: i32, report: &RecoveryReport) {
    if let Some(cut) = &report.cut {
        tracing::warn!(topic, partition = index, path = %cut.path.display(), bytes = cut.bytes, reason = cut.reason,
            end_offset = cut.end_offset, "truncated a torn write left by a crash; no synced data was lost");
    }
}
