//! The set of all partitions on this broker: opened at startup, and created or deleted as metadata changes.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use tidemill_environment::{Clock, Now};
use tidemill_log::{
    LogConfig, OpenError, OpenOptions, PartitionLog, PartitionMetadata, PartitionMetadataError,
    RecoveryReport, Storage, StorageError, deleted_directory_name, partition_directory_name,
};

use tidemill_protocol::Uuid;

use super::parallel;
use super::partition::{Partition, PartitionId, PartitionOptions};
use super::waiters::Closed;
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::config::broker_config::FlushBeforeAck;
use crate::config::flush_policy::FlushPolicy;
use crate::error_chain::chain;

/// Derives the log configuration of a topic from its overrides and the broker's defaults.
pub(crate) type LogConfigOf =
    Box<dyn Fn(&TopicImage, &MetadataImage) -> (LogConfig, FlushPolicy) + Send + Sync>;

/// Every partition that this broker leads.
pub(crate) struct Partitions {
    by_id: RwLock<HashMap<PartitionId, Arc<Partition>>>,
    node_id: i32,
    storage: Arc<dyn Storage>,
    data_dir: PathBuf,
    clock: Arc<dyn Clock>,
    flush_before_ack: FlushBeforeAck,
    log_config_of: LogConfigOf,
}

/// Options for [`Partitions::new`].
pub(crate) struct PartitionsOptions {
    pub(crate) node_id: i32,
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) data_dir: PathBuf,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) flush_before_ack: FlushBeforeAck,
    pub(crate) log_config_of: LogConfigOf,
}

/// A partition log cannot be opened. This is fatal at startup, because serving the topic without the
/// partition would look like data loss.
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
    Storage(#[from] StorageError),
    #[error(
        "the directory belongs to topic id {found}, not {expected}; move it away and restore this topic's directory"
    )]
    OtherTopic { found: Uuid, expected: Uuid },
    #[error("the directory belongs to topic {0}, because the file system ignores case; choose another name")]
    SameDirectory(Arc<str>),
}

/// Whether a partition is new or must exist.
#[derive(Debug, Clone, Copy)]
enum Opening {
    New,
    Existing { clean: bool },
}

/// The partitions of `new` that `old` does not have.
fn added<'a>(old: &MetadataImage, new: &'a MetadataImage) -> Vec<(&'a TopicImage, i32)> {
    let indexes = |topic: &'a Arc<TopicImage>| {
        let known = old.topic_by_id(topic.id).map_or(0, |before| before.partition_count());
        (known..topic.partition_count()).map(move |index| (topic.as_ref(), index))
    };
    new.topics().flat_map(indexes).collect()
}

impl Partitions {
    /// Creates an empty set for a data directory.
    pub(crate) fn new(options: PartitionsOptions) -> Self {
        let PartitionsOptions { node_id, storage, data_dir, clock, flush_before_ack, log_config_of } =
            options;
        Self { by_id: RwLock::default(), node_id, storage, data_dir, clock, flush_before_ack, log_config_of }
    }

    pub(crate) fn get(&self, id: PartitionId) -> Option<Arc<Partition>> {
        self.by_id.read().get(&id).cloned()
    }

    /// Returns the storage that holds all partitions.
    pub(crate) fn storage(&self) -> &Arc<dyn Storage> {
        &self.storage
    }

    /// Returns all partitions, in unspecified order.
    pub(crate) fn all(&self) -> Vec<Arc<Partition>> {
        self.by_id.read().values().cloned().collect()
    }

    /// Opens every partition of `image`, several at a time; `clean` skips the scan for torn tails.
    pub(crate) fn open_all(&self, image: &MetadataImage, clean: bool) -> Result<(), OpenPartitionError> {
        self.open_each(image, added(&MetadataImage::default(), image), Opening::Existing { clean })
    }

    /// Creates the partitions that `new` adds to `old`: all of them, or none.
    pub(crate) fn create_added(
        &self,
        old: &MetadataImage,
        new: &MetadataImage,
    ) -> Result<(), OpenPartitionError> {
        self.open_each(new, added(old, new), Opening::New).inspect_err(|_| self.discard_added(old, new))
    }

    /// Deletes the partitions that `new` has and `old` does not.
    pub(crate) fn discard_added(&self, old: &MetadataImage, new: &MetadataImage) {
        // Rename all directories before deleting any, so that a crash leaves few that look like strays.
        let deleted = Mutex::new(Vec::new());
        parallel::for_each(added(old, new), |(topic, index)| {
            deleted.lock().extend(self.detach(topic, index))
        });
        parallel::for_each(deleted.into_inner(), |path| {
            if let Err(error) = PartitionLog::delete_directory(&*self.storage, &path) {
                tracing::error!(error = chain(&error), "cannot delete a partition's directory");
            }
        });
    }

    /// Deletes the partitions that `new` no longer has, and applies its configuration to the others.
    pub(crate) fn follow(&self, old: &MetadataImage, new: &MetadataImage) {
        self.discard_added(new, old);
        let defaults_changed = old.cluster_overrides() != new.cluster_overrides()
            || old.broker_overrides(self.node_id) != new.broker_overrides(self.node_id);
        for topic in new.topics() {
            let before = old.topic_by_id(topic.id);
            if before.is_none_or(|before| Arc::ptr_eq(before, topic) && !defaults_changed) {
                continue;
            }
            let (config, flush_policy) = (self.log_config_of)(topic, new);
            let partition = |index| self.get(PartitionId { topic_id: topic.id, index });
            for partition in (0..topic.partition_count()).filter_map(partition) {
                partition.with_log_mut(|log| log.set_config(config.clone()));
                partition.set_flush_policy(flush_policy);
            }
        }
    }

    fn open_each(
        &self,
        image: &MetadataImage,
        wanted: Vec<(&TopicImage, i32)>,
        opening: Opening,
    ) -> Result<(), OpenPartitionError> {
        let failed = Mutex::new(None);
        parallel::for_each(wanted, |(topic, index)| {
            let go_on = failed.lock().is_none();
            if go_on && let Err(error) = self.open(image, topic, index, opening) {
                failed.lock().get_or_insert(error);
            }
        });
        failed.into_inner().map_or(Ok(()), Err)
    }

    /// Applies retention and time-based rolls to every log.
    pub(crate) fn apply_retention(&self, now: Now) {
        for partition in self.all() {
            let deleted = partition.with_log_mut(|log| {
                // The directory may belong to a recreated topic by now.
                if partition.is_closed() {
                    return Ok(0);
                }
                log.roll_if_due(now)?;
                log.apply_retention(partition.high_watermark(), now)
            });
            // An idle partition may get no further sync. Unsynced closed segments keep files open and are not
            // compacted.
            if partition.with_log(PartitionLog::has_unsynced_closed_segments) {
                partition.sync();
            }
            match deleted {
                Ok(0) => {}
                Ok(segments) => tracing::info!(topic = %partition.topic(), partition = partition.id().index,
                    segments, "deleted segments past retention"),
                Err(error) => tracing::error!(topic = %partition.topic(), partition = partition.id().index,
                    error = chain(&error), "cannot apply retention"),
            }
        }
    }

    /// Closes every log and returns whether all closed cleanly. The partitions must no longer be in use.
    pub(crate) fn close_all(self) -> bool {
        let clean = AtomicBool::new(true);
        parallel::for_each(self.by_id.into_inner().into_values().collect(), |partition| {
            if !close(partition) {
                clean.store(false, Ordering::Relaxed);
            }
        });
        clean.into_inner()
    }

    fn open(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        index: i32,
        opening: Opening,
    ) -> Result<(), OpenPartitionError> {
        let path = self.directory(&topic.name, index);
        let failed = |reason: OpenPartitionReason| OpenPartitionError {
            topic: Arc::clone(&topic.name),
            index,
            path: path.clone(),
            source: Box::new(reason),
        };
        let named = self.check_owner(image, topic.id, &path, opening).map_err(failed)?;
        let (config, flush_policy) = (self.log_config_of)(topic, image);
        let now = self.clock.now();
        let storage = Arc::clone(&self.storage);
        let opened = match opening {
            Opening::New => PartitionLog::open(storage, &path, config, OpenOptions { clean: true }, now),
            Opening::Existing { clean } => {
                PartitionLog::open_existing(storage, &path, config, OpenOptions { clean }, now)
            }
        };
        let (log, report) = opened.map_err(|error| failed(error.into()))?;
        if !named {
            let metadata = PartitionMetadata { topic_id: topic.id };
            metadata.write(&*self.storage, &path).map_err(|error| failed(error.into()))?;
        }
        log_recovery(&topic.name, index, &report);
        let options = PartitionOptions {
            id: PartitionId { topic_id: topic.id, index },
            topic: Arc::clone(&topic.name),
            leader_epoch: image.leader_epoch(),
            flush_before_ack: self.flush_before_ack,
        };
        let partition = Arc::new(Partition::new(options, log));
        partition.set_flush_policy(flush_policy);
        self.by_id.write().insert(partition.id(), partition);
        Ok(())
    }

    /// Returns whether the directory is marked with `topic_id`. For a new partition, removes the remains of a
    /// deleted topic.
    fn check_owner(
        &self,
        image: &MetadataImage,
        topic_id: Uuid,
        path: &Path,
        opening: Opening,
    ) -> Result<bool, OpenPartitionReason> {
        let Some(found) = PartitionMetadata::read(&*self.storage, path)?.map(|found| found.topic_id) else {
            return Ok(false);
        };
        match (opening, image.topic_by_id(found)) {
            _ if found == topic_id => Ok(true),
            (Opening::Existing { .. }, _) => {
                Err(OpenPartitionReason::OtherTopic { found, expected: topic_id })
            }
            (Opening::New, Some(owner)) => Err(OpenPartitionReason::SameDirectory(Arc::clone(&owner.name))),
            (Opening::New, None) => {
                tracing::warn!(path = %path.display(), topic_id = %found, "removing the remains of a deleted topic");
                PartitionLog::delete_directory(&*self.storage, path)?;
                Ok(false)
            }
        }
    }

    /// Takes a partition out of service, renames its directory for deletion and returns the new path.
    fn detach(&self, topic: &TopicImage, index: i32) -> Option<PathBuf> {
        let partition = self.by_id.write().remove(&PartitionId { topic_id: topic.id, index })?;
        partition.close(Closed::Gone);
        // A running compaction sees the closed flag and stops.
        let _gate = partition.background_gate();
        partition.with_log_mut(PartitionLog::retire);
        let path = self.directory(&topic.name, index);
        let unique = u128::from_be_bytes(topic.id.0);
        let deleted = self.data_dir.join(deleted_directory_name(&topic.name, index, unique));
        // Renaming lets a topic of the same name be created immediately.
        match self.storage.rename(&path, &deleted) {
            Ok(()) => Some(deleted),
            Err(error) => {
                tracing::error!(error = chain(&error), "cannot rename the directory of a deleted partition");
                None
            }
        }
    }

    fn directory(&self, topic: &str, index: i32) -> PathBuf {
        self.data_dir.join(partition_directory_name(topic, index))
    }
}

/// Closes one log and returns whether it closed cleanly.
fn close(partition: Arc<Partition>) -> bool {
    partition.close(Closed::Gone);
    let (topic, index) = (Arc::clone(partition.topic()), partition.id().index);
    match Arc::into_inner(partition).map(|partition| partition.into_log().close()) {
        Some(Ok(())) => true,
        Some(Err(error)) => {
            tracing::error!(%topic, partition = index, error = chain(&error), "cannot close the log cleanly");
            false
        }
        None => {
            tracing::error!(%topic, partition = index, "cannot close the log: still in use at shutdown");
            false
        }
    }
}

fn log_recovery(topic: &str, index: i32, report: &RecoveryReport) {
    if let Some(cut) = &report.cut {
        tracing::warn!(topic, partition = index, path = %cut.path.display(), bytes = cut.bytes, reason = cut.reason,
            end_offset = cut.end_offset, "truncated a torn write left by a crash; no synced data was lost");
    }
}
