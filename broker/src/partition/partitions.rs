//! The set of all partitions on this broker: opened at startup, and created or deleted as metadata changes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use tidemill_environment::{Clock, Now};
use tidemill_log::{ACCEPT_DATA_LOSS, LogConfig, PartitionLog, Storage};

use super::directories::{
    Directories, MissingSegments, OpenPartitionError, OpenRequest, OpenedLog, PartitionOpenMode,
};
use super::fault::{Fault, FaultKind};
use super::high_watermarks::HighWatermark;
use super::partition::{Partition, PartitionId, ReplicaAssignment, Role};
use super::waiters::Closed;
use super::{accepted_loss, parallel, set_aside};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::recovery;
use crate::config::broker_config::FlushBeforeAck;
use crate::config::flush_policy::FlushPolicy;
use crate::error_chain::chain;

/// Derives the log configuration of a topic from its overrides and the broker's defaults.
pub(crate) type LogConfigOf =
    Box<dyn Fn(&TopicImage, &MetadataImage) -> (LogConfig, FlushPolicy) + Send + Sync>;

/// Every replica on this broker.
pub(crate) struct Partitions {
    by_id: RwLock<BTreeMap<PartitionId, Arc<Partition>>>,
    /// In a cluster, the assigned replicas that are not open.
    unopened: Mutex<BTreeMap<PartitionId, UnopenedReplica>>,
    /// The failed replicas that have given up their logs.
    repairs: Mutex<BTreeSet<PartitionId>>,
    node_id: i32,
    directories: Directories,
    clock: Arc<dyn Clock>,
    flush_before_ack: Option<FlushBeforeAck>,
    log_config_of: LogConfigOf,
}

/// A replica that could not be opened, or that was closed for a repair.
struct UnopenedReplica {
    topic: Arc<str>,
    fault: Fault,
    log: KnownLog,
}

/// The facts about a log that is not open.
#[derive(Clone, Copy, Default)]
struct KnownLog {
    high_watermark: i64,
    /// See [`OpenRequest::must_exist`].
    must_exist: bool,
    /// After a failed sync, the offset from which the records may be only in the page cache.
    trusted_end: Option<i64>,
}

impl KnownLog {
    /// Returns the facts before the first attempt to open a log.
    fn of(id: PartitionId, opening: PartitionOpenMode<'_>) -> Self {
        let PartitionOpenMode::Replica { high_watermarks, is_recovered, .. } = opening else {
            return Self::default();
        };
        let high_watermark = high_watermarks.get(&id).copied().unwrap_or(0);
        Self { high_watermark, must_exist: is_recovered || high_watermark > 0, trusted_end: None }
    }
}

/// Options for [`Partitions::new`].
pub(crate) struct PartitionsOptions {
    pub(crate) node_id: i32,
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) data_dir: PathBuf,
    pub(crate) clock: Arc<dyn Clock>,
    /// `None` syncs the partitions that have fewer than three replicas.
    pub(crate) flush_before_ack: Option<FlushBeforeAck>,
    pub(crate) log_config_of: LogConfigOf,
}

/// The replication factor from which replication replaces fsync by default.
const UNSYNCED_FROM_REPLICAS: usize = 3;

/// The partitions of `new` that `old` does not have.
fn added<'a>(old: &MetadataImage, new: &'a MetadataImage) -> Vec<(&'a TopicImage, i32)> {
    let indexes = |topic: &'a TopicImage| {
        let known = old.topic_by_id(topic.id).map_or(0, |before| before.partition_count());
        (known..topic.partition_count()).map(move |index| (topic, index))
    };
    new.topics_differing_from(old).flat_map(indexes).collect()
}

impl Partitions {
    /// Creates an empty set for a data directory.
    pub(crate) fn new(options: PartitionsOptions) -> Self {
        let PartitionsOptions { node_id, storage, data_dir, clock, flush_before_ack, log_config_of } =
            options;
        Self {
            by_id: RwLock::default(),
            unopened: Mutex::default(),
            repairs: Mutex::default(),
            node_id,
            directories: Directories { storage, data_dir },
            clock,
            flush_before_ack,
            log_config_of,
        }
    }

    pub(crate) fn get(&self, id: PartitionId) -> Option<Arc<Partition>> {
        self.by_id.read().get(&id).cloned()
    }

    /// Returns the storage that holds all partitions.
    pub(crate) fn storage(&self) -> &Arc<dyn Storage> {
        &self.directories.storage
    }

    /// Returns all replicas.
    pub(crate) fn all(&self) -> Vec<Arc<Partition>> {
        self.by_id.read().values().cloned().collect()
    }

    /// Returns the current storage failures, including those of the replicas that cannot be opened.
    pub(crate) fn faults(&self) -> Vec<(PartitionId, Fault)> {
        let mut faults: Vec<_> =
            self.by_id.read().iter().filter_map(|(id, partition)| Some((*id, partition.fault()?))).collect();
        faults.extend(self.unopened.lock().iter().map(|(id, unopened)| (*id, unopened.fault.clone())));
        faults
    }

    /// Returns the assigned replicas that are not open.
    pub(crate) fn unopened(&self) -> Vec<PartitionId> {
        self.unopened.lock().keys().copied().collect()
    }

    /// Returns whether a log has vanished and has not been given up yet.
    pub(crate) fn has_lost_log(&self) -> bool {
        self.unopened.lock().values().any(|unopened| unopened.fault.kind == FaultKind::Lost)
    }

    /// Returns the high watermarks of all replicas, including those that are not open.
    pub(crate) fn high_watermarks(&self) -> Vec<HighWatermark> {
        // An opened replica is added to the open ones first, so this order misses none.
        let mut all: Vec<_> = (self.unopened.lock().iter())
            .map(|(id, unopened)| HighWatermark::new(&unopened.topic, *id, unopened.log.high_watermark))
            .collect();
        for partition in self.all() {
            all.push(HighWatermark::new(partition.topic(), partition.id(), partition.high_watermark()));
        }
        all
    }

    /// Marks a failed replica for [`Self::begin_repairs`]. It must no longer be eligible as a leader. Returns the name under
    /// which its directory will be set aside, if it is corrupt.
    pub(crate) fn request_repair(&self, id: PartitionId) -> Option<String> {
        let (topic, fault) = self.topic_and_fault(id)?;
        self.repairs.lock().insert(id);
        (fault.kind == FaultKind::Corrupt).then(|| set_aside::name_of(&topic, id))
    }

    fn topic_and_fault(&self, id: PartitionId) -> Option<(Arc<str>, Fault)> {
        match self.get(id) {
            Some(partition) => Some((Arc::clone(partition.topic()), partition.fault()?)),
            None => self
                .unopened
                .lock()
                .get(&id)
                .map(|unopened| (Arc::clone(&unopened.topic), unopened.fault.clone())),
        }
    }

    /// Closes the marked replicas, and returns whether there were any. The next [`Self::open_assigned`] opens a corrupt one
    /// empty, and another without its unsynced records.
    pub(crate) fn begin_repairs(&self) -> bool {
        let requested = std::mem::take(&mut *self.repairs.lock());
        for &id in &requested {
            let Some((topic, fault)) = self.topic_and_fault(id) else { continue };
            // An unclean election may have chosen it since.
            if self.get(id).is_some_and(|partition| !matches!(partition.role(), Role::Follower { .. })) {
                continue;
            }
            tracing::warn!(%topic, partition = id.index, cause = fault.cause, "repairing a replica from its leader");
            let trusted_end =
                self.retire(id).map(|partition| partition.with_log(PartitionLog::synced_offset));
            if fault.kind == FaultKind::Corrupt
                && let Err(error) = self.directories.set_aside(&topic, id)
            {
                tracing::error!(error = chain(&error), "cannot set a corrupt replica aside");
            }
            let log = KnownLog { trusted_end, ..KnownLog::default() };
            self.unopened.lock().insert(id, UnopenedReplica { topic, fault, log });
        }
        !requested.is_empty()
    }

    /// Opens every partition of `image`, several at a time; `clean` skips the scan for torn tails.
    pub(crate) fn open_all(&self, image: &MetadataImage, clean: bool) -> Result<(), OpenPartitionError> {
        self.open_each(image, added(&MetadataImage::default(), image), PartitionOpenMode::Existing { clean })
    }

    /// Creates the partitions that `new` adds to `old`: all of them, or none.
    pub(crate) fn create_added(
        &self,
        old: &MetadataImage,
        new: &MetadataImage,
    ) -> Result<(), OpenPartitionError> {
        self.open_each(new, added(old, new), PartitionOpenMode::New)
            .inspect_err(|_| self.discard_added(old, new))
    }

    /// Deletes the partitions that `new` has and `old` does not.
    pub(crate) fn discard_added(&self, old: &MetadataImage, new: &MetadataImage) {
        self.delete(added(old, new));
    }

    fn delete(&self, partitions: Vec<(&TopicImage, i32)>) {
        // Rename all directories before deleting any, so that a crash leaves few that look like strays.
        let deleted = Mutex::new(Vec::new());
        parallel::for_each(partitions, |(topic, index)| deleted.lock().extend(self.detach(topic, index)));
        parallel::for_each(deleted.into_inner(), |path| {
            if let Err(error) = PartitionLog::delete_directory(&**self.storage(), &path) {
                tracing::error!(error = chain(&error), "cannot delete a partition's directory");
            }
        });
    }

    /// Deletes the replicas that `new` no longer assigns to this broker, and applies its roles and configuration to the
    /// others.
    pub(crate) fn follow(&self, old: &MetadataImage, new: &MetadataImage) {
        let is_gone = |&(topic, index): &(&TopicImage, i32)| {
            !new.partition(topic.id, index).is_some_and(|state| state.replicas.contains(&self.node_id))
        };
        let mut gone: Vec<_> =
            old.topics_differing_from(new).flat_map(|topic| self.assigned(topic)).filter(is_gone).collect();
        // A recovery may have lost the topic or the reassignment, and this may be the only copy of its records.
        if recovery::generation(old.end_offset()) != recovery::generation(new.end_offset()) {
            let unexplained =
                gone.extract_if(.., |(topic, _)| new.deleted_topics().name_of(topic.id).is_none());
            unexplained.for_each(|(topic, index)| self.keep_as_stray(topic, index));
        }
        self.delete(gone);
        let defaults_changed = new.alters_broker(old, self.node_id);
        let none = MetadataImage::default();
        for topic in new.topics_differing_from(if defaults_changed { &none } else { old }) {
            let (config, flush_policy) = (self.log_config_of)(topic, new);
            for partition in (0..topic.partition_count())
                .filter_map(|index| self.get(PartitionId { topic_id: topic.id, index }))
            {
                partition.with_log_mut(|log| log.set_config(config.clone()));
                self.assign(&partition, new, topic, flush_policy);
            }
        }
    }

    /// Opens the replicas that are assigned to this broker but not open, in the topics that changed since `old`.
    pub(crate) fn open_assigned(
        &self,
        old: &MetadataImage,
        new: &MetadataImage,
        opening: PartitionOpenMode<'_>,
    ) -> Result<(), OpenPartitionError> {
        let is_missing = |&(topic, index): &(&TopicImage, i32)| {
            self.get(PartitionId { topic_id: topic.id, index }).is_none()
        };
        self.open_each(
            new,
            new.topics_differing_from(old)
                .flat_map(|topic| self.assigned(topic))
                .filter(is_missing)
                .collect(),
            opening,
        )
    }

    /// Returns the partitions of a topic that have a replica on this broker.
    fn assigned<'a>(&self, topic: &'a TopicImage) -> impl Iterator<Item = (&'a TopicImage, i32)> {
        let own = topic.indexed_partitions().filter(|(_, state)| state.replicas.contains(&self.node_id));
        own.map(move |(index, _)| (topic, index))
    }

    fn assign(
        &self,
        partition: &Partition,
        image: &MetadataImage,
        topic: &TopicImage,
        flush_policy: FlushPolicy,
    ) {
        let Some(state) = topic.partition(partition.id().index).cloned() else { return };
        let syncs = flush_policy != FlushPolicy::Unset
            || match self.flush_before_ack {
                Some(mode) => mode == FlushBeforeAck::All,
                None => state.replication_factor() < UNSYNCED_FROM_REPLICAS,
            };
        let min_isr = state.min_isr(image.min_isr(topic));
        partition.set_flush_policy(flush_policy);
        if !state.adding.is_empty() && state.is_only_copy(self.node_id) {
            accepted_loss::prepare_for_followers(partition);
        }
        partition.assign(
            ReplicaAssignment { node_id: self.node_id, state, min_isr, syncs },
            self.clock.now().monotonic,
        );
    }

    fn open_each(
        &self,
        image: &MetadataImage,
        wanted: Vec<(&TopicImage, i32)>,
        opening: PartitionOpenMode<'_>,
    ) -> Result<(), OpenPartitionError> {
        let failed = Mutex::new(None);
        parallel::for_each(wanted, |(topic, index)| {
            // One broken replica must not keep a broker in a cluster from serving the others.
            let go_on = failed.lock().is_none() || matches!(opening, PartitionOpenMode::Replica { .. });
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
                partition.sync(now.monotonic);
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
        // A log that was not opened has not been recovered.
        let clean = AtomicBool::new(self.unopened.into_inner().is_empty());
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
        opening: PartitionOpenMode<'_>,
    ) -> Result<(), OpenPartitionError> {
        let id = PartitionId { topic_id: topic.id, index };
        let (config, flush_policy) = (self.log_config_of)(topic, image);
        let known =
            self.unopened.lock().get(&id).map_or_else(|| KnownLog::of(id, opening), |unopened| unopened.log);
        let KnownLog { trusted_end, must_exist, .. } = known;
        let missing_segments = self.missing_segments(topic, index);
        let request =
            OpenRequest { topic, index, config, opening, trusted_end, must_exist, missing_segments };
        let opened = self.directories.open(image, request, self.clock.now());
        let OpenedLog { log, lost_offsets } = opened.inspect_err(|error| {
            if matches!(opening, PartitionOpenMode::Replica { .. }) {
                let topic = Arc::clone(&topic.name);
                self.unopened.lock().insert(id, UnopenedReplica { topic, fault: error.fault(), log: known });
            }
        })?;
        let high_watermark = match opening {
            PartitionOpenMode::Replica { .. } => known.high_watermark,
            // A standalone broker has committed everything that it has recovered.
            PartitionOpenMode::New | PartitionOpenMode::Existing { .. } => log.end_offset(),
        };
        let partition = Arc::new(Partition::new(id, Arc::clone(&topic.name), log, high_watermark));
        partition.set_lost_offsets(lost_offsets);
        self.assign(&partition, image, topic, flush_policy);
        self.by_id.write().insert(id, partition);
        self.unopened.lock().remove(&id);
        Ok(())
    }

    /// The operator's marker counts only when the partition has no leader, and this replica is not in the ELR.
    fn missing_segments(&self, topic: &TopicImage, index: i32) -> MissingSegments {
        let Some(state) = topic.partition(index).filter(|state| !state.is_only_copy(self.node_id)) else {
            return MissingSegments::OnlyReplica;
        };
        let is_accepted = state.leader.is_none()
            && !state.elr.contains(&self.node_id)
            && self.directories.has_file(&topic.name, index, ACCEPT_DATA_LOSS);
        if is_accepted { MissingSegments::Accepted } else { MissingSegments::Rejected }
    }

    /// Takes a replica out of service, so that its directory can be renamed. Returns `None` if it is not open.
    fn retire(&self, id: PartitionId) -> Option<Arc<Partition>> {
        let partition = self.by_id.write().remove(&id)?;
        partition.close(Closed::Gone);
        // A running compaction sees the closed flag and stops.
        drop(partition.background_gate());
        partition.with_log_mut(PartitionLog::retire);
        Some(partition)
    }

    /// Takes a replica out of service, renames its directory for deletion and returns the new path.
    fn detach(&self, topic: &TopicImage, index: i32) -> Option<PathBuf> {
        let id = PartitionId { topic_id: topic.id, index };
        let was_unopened = self.unopened.lock().remove(&id).is_some();
        let is_own = self.retire(id).is_some() || (was_unopened && self.directories.belongs_to(topic, index));
        is_own.then(|| self.directories.rename_for_deletion(topic, index))?
    }

    fn keep_as_stray(&self, topic: &TopicImage, index: i32) {
        let id = PartitionId { topic_id: topic.id, index };
        self.unopened.lock().remove(&id);
        self.retire(id);
        if let Err(error) = self.directories.keep_as_stray(topic, index) {
            tracing::error!(error = chain(&error), "cannot rename the directory of an unknown partition");
        }
    }
}

/// Closes one log and returns whether it closed cleanly.
fn close(partition: Arc<Partition>) -> bool {
    partition.close(Closed::Gone);
    let topic = Arc::clone(partition.topic());
    let index = partition.id().index;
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
