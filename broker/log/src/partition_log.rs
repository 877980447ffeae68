//! The log of one partition: a sequence of segments, of which the last (the active segment) receives appends.
//!
//! Invariants: log start <= synced offset <= log end. Each appended record gets the next offset, and offsets
//! are reused only after a truncation. After a failed sync, or a failed write that could not be undone, the
//! state on disk is unknown, so the log rejects writes until it is reopened.
//!
//! Reading order: `open` (with `missing_segments`, `lost_markers` and `timestamp_repair`), `append`, `sync`, `read`,
//! `lookup`, `maintenance`.

mod append;
mod lookup;
mod lost_markers;
mod maintenance;
mod missing_segments;
mod open;
mod read;
mod sync;
mod timestamp_repair;

pub(crate) use append::marker_of;
pub use append::{AppendError, AppendOptions, AppendedInfo, ValidatedBatches};
pub use lookup::RecordPosition;
pub use maintenance::MaintenanceError;
pub use open::{OpenError, OpenOptions};
pub use read::{Chunk, FileRegion, LogRead, ReadError};
pub use sync::{SyncError, SyncOutcome, SyncTicket};

use crate::checkpoint::{CheckpointFile, VerifiedOffsets};
use crate::config::LogConfig;
use crate::leader_epochs::{EpochOffset, LeaderEpochs};
use crate::producer_state::{ProducerState, ProducerStates};
use crate::scrub::KnownDamage;
use crate::segment::Segment;
use crate::storage::{Storage, StorageError};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use sync::SyncState;

/// The log of one partition.
#[derive(Debug)]
pub struct PartitionLog {
    storage: Arc<dyn Storage>,
    directory: PathBuf,
    config: LogConfig,
    /// Ordered by base offset and never empty. The last one is the active segment.
    segments: Vec<Segment>,
    log_start_offset: i64,
    epochs: LeaderEpochs,
    producers: ProducerStates,
    /// Offsets of the producer snapshots in the directory.
    snapshots: BTreeSet<i64>,
    checkpoint: Arc<CheckpointFile>,
    sync: SyncState,
    /// Wall-clock time at which the active segment was created or opened. Determines its age if its records
    /// have no timestamps.
    active_since_ms: i64,
    damage: KnownDamage,
    /// Whether the log has given up its directory (see `retire`).
    is_retired: bool,
    /// See [`Self::keep_deletions_from`].
    deletions_kept_from: i64,
}

impl PartitionLog {
    /// Returns the log's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the log start offset, the first offset that can be read.
    #[must_use]
    pub fn start_offset(&self) -> i64 {
        self.log_start_offset
    }

    /// Returns the log end offset, which the next record gets.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.active().end_offset()
    }

    /// Returns the offset below which all records survive a power loss.
    #[must_use]
    pub fn synced_offset(&self) -> i64 {
        self.sync.synced_offset()
    }

    /// Returns the total size of the batches in all segments.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(Segment::size_bytes).sum()
    }

    /// Returns the number of segments, including the active one.
    #[must_use]
    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    /// Returns the current configuration.
    #[must_use]
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration for subsequent calls.
    pub fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// Makes compaction keep the tombstones and transaction markers at or above `offset`, even after
    /// `delete.retention.ms`. A replica that has not copied them would otherwise keep the deleted records for ever.
    pub fn keep_deletions_from(&mut self, offset: i64) {
        self.deletions_kept_from = offset;
    }

    pub(crate) fn deletions_kept_from(&self) -> i64 {
        self.deletions_kept_from
    }

    /// Returns the largest leader epoch in the log.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<i32> {
        self.epochs.latest()
    }

    /// Returns the largest leader epoch up to `epoch` and its exclusive end offset (OffsetForLeaderEpoch,
    /// KIP-101). Returns `None` if `epoch` is larger than all epochs in the log, or the log has none.
    #[must_use]
    pub fn end_offset_for_epoch(&self, epoch: i32) -> Option<EpochOffset> {
        self.epochs.end_offset_for(epoch, self.end_offset())
    }

    /// Returns the leader epoch of the record at `offset`.
    #[must_use]
    pub fn epoch_of(&self, offset: i64) -> Option<i32> {
        self.epochs.epoch_of(offset)
    }

    /// Returns the state of one producer.
    pub fn producer(&self, producer_id: i64) -> Option<&ProducerState> {
        self.producers.get(producer_id)
    }

    /// Returns the idempotent and transactional producers, ordered by id (DescribeProducers).
    pub fn producers(&self) -> impl Iterator<Item = (i64, &ProducerState)> {
        self.producers.iter()
    }

    /// Returns the last stable offset: every transaction below it has a marker below `high_watermark`. It is
    /// never above `high_watermark`, and never below the log start, even if an open transaction's first
    /// records were deleted.
    #[must_use]
    pub fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        self.producers.last_stable_offset(high_watermark).max(self.log_start_offset)
    }

    /// Stops tracking finished transactions whose markers are below `high_watermark`, which must never
    /// decrease.
    pub fn forget_finished_transactions(&mut self, high_watermark: i64) {
        self.producers.forget_finished(high_watermark);
    }

    /// Returns all segments except the active one.
    pub(crate) fn closed_segments(&self) -> &[Segment] {
        &self.segments[..self.segments.len() - 1]
    }

    /// Returns the first segment that begins at or after `offset`.
    pub(crate) fn segment_from(&self, offset: i64) -> Option<&Segment> {
        self.segments.get(self.segments.partition_point(|segment| segment.base_offset() < offset))
    }

    pub(crate) fn first_base_offset(&self) -> i64 {
        self.segments[0].base_offset()
    }

    pub(crate) fn active_base_offset(&self) -> i64 {
        self.active().base_offset()
    }

    /// Returns the recovery point. Recovery relies on everything below it being synced, including the indexes
    /// of closed segments.
    pub(crate) fn recovery_point(&self) -> i64 {
        self.checkpoint.written().recovery_point.min(self.synced_offset())
    }

    pub(crate) fn verified(&self) -> VerifiedOffsets {
        self.checkpoint.written().verified.unwrap_or_default()
    }

    pub(crate) fn epoch_starts(&self) -> &[EpochOffset] {
        self.epochs.starts()
    }

    pub(crate) fn damage(&self) -> &KnownDamage {
        &self.damage
    }

    pub(crate) fn damage_mut(&mut self) -> &mut KnownDamage {
        &mut self.damage
    }

    pub(crate) fn storage(&self) -> &dyn Storage {
        &*self.storage
    }

    pub(crate) fn shared_storage(&self) -> &Arc<dyn Storage> {
        &self.storage
    }

    /// Replaces the closed segments in `range` with `copy` and returns them.
    pub(crate) fn exchange_segments(
        &mut self,
        range: std::ops::Range<usize>,
        mut copy: Segment,
        end_offset: i64,
    ) -> Vec<Segment> {
        copy.set_end_offset(end_offset);
        let bases: BTreeSet<i64> = self.segments[range.clone()].iter().map(Segment::base_offset).collect();
        self.damage.forget(|base_offset| bases.contains(&base_offset));
        self.segments.splice(range, [copy]).collect()
    }

    /// Makes the next sync include the directory.
    pub(crate) fn note_directory_change(&mut self) {
        self.sync.note_directory_change();
    }

    /// Removes the producer snapshots at `offsets`, except the newest of all.
    pub(crate) fn remove_snapshots_at(&mut self, offsets: &BTreeSet<i64>) -> Result<(), StorageError> {
        let newest = self.snapshots.last().copied();
        self.remove_snapshots(|offset| offsets.contains(&offset) && Some(offset) != newest)
    }

    fn active(&self) -> &Segment {
        self.segments.last().expect("a log always has a segment")
    }

    fn active_mut(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log always has a segment")
    }

    /// Index of the segment that contains `offset`, or would.
    fn segment_index(&self, offset: i64) -> usize {
        self.segments.partition_point(|segment| segment.base_offset() <= offset).saturating_sub(1)
    }
}
