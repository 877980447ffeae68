//! Log maintenance: retention, record deletion, truncation and closing.
//!
//! Steps are ordered so that the log can be opened after a crash at any point: the log start offset is stored
//! before old segments are deleted, and truncation deletes the newest segments first.

use super::PartitionLog;
use crate::batch_scan::ScanError;
use crate::checkpoint::{Checkpoint, VerifiedOffsets};
use crate::config::millis;
use crate::file_names::{SNAPSHOT, offset_file_name};
use crate::segment::Segment;
use crate::storage::{Storage, StorageError};
use std::path::PathBuf;
use std::sync::Arc;
use tidemill_environment::Now;

/// A failure of a maintenance operation.
#[derive(Debug, thiserror::Error)]
pub enum MaintenanceError {
    /// An I/O error.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A stored batch cannot be read.
    #[error(transparent)]
    Scan(#[from] ScanError),
    /// The log rejects writes after an earlier failure.
    #[error(transparent)]
    Refused(#[from] super::SyncError),
    /// The offset is outside the log (OFFSET_OUT_OF_RANGE).
    #[error("offset {requested} is out of range for {}: expected {log_start} to {limit}", directory.display())]
    OffsetOutOfRange {
        /// The log's directory.
        directory: PathBuf,
        /// The requested offset.
        requested: i64,
        /// First readable offset.
        log_start: i64,
        /// Largest offset allowed.
        limit: i64,
    },
}

impl PartitionLog {
    /// Rolls the active segment if it is older than `segment.ms`, even without appends. Returns whether it
    /// rolled.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, or if the log rejects writes.
    pub fn roll_if_due(&mut self, now: Now) -> Result<bool, MaintenanceError> {
        let is_due = self.active_age_ms(now.wall_ms, now) > self.active_age_limit_ms();
        if self.active().is_empty() || !is_due {
            return Ok(false);
        }
        self.check_writable()?;
        match self.roll(now) {
            // Retention may free space before the next check.
            Err(error) if error.is_full() => Ok(false),
            rolled => rolled.map(|()| true).map_err(Into::into),
        }
    }

    /// Deletes the oldest closed segments that exceed `retention.ms` (measured from a segment's largest
    /// timestamp) or `retention.bytes`, or are below the log start, and expires idle producers. Never deletes
    /// offsets at or above `high_watermark`. Returns the number of deleted segments.
    ///
    /// Time and size retention do not apply to compact-only topics. As in Kafka, a segment without timestamps
    /// ages from its last write.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error. Segments that were already deleted stay deleted.
    pub fn apply_retention(&mut self, high_watermark: i64, now: Now) -> Result<usize, MaintenanceError> {
        self.producers.expire(now.wall_ms, millis(self.config.producer_expiration));
        self.producers.forget_finished(high_watermark);
        if self.config.cleanup.delete && self.is_expired(self.active(), now)? && !self.active().is_empty() {
            self.check_writable()?;
            match self.roll(now) {
                // The deletions below free space for a later roll.
                Err(error) if error.is_full() => {}
                rolled => rolled?,
            }
        }
        let deletable = self.count_deletable(high_watermark, now)?;
        if deletable == 0 {
            if self.checkpoint.is_start_deferred() {
                self.store_deferred_start()?;
            }
            return Ok(0);
        }
        let start_offset = self.segments[deletable].base_offset().max(self.log_start_offset);
        match self.advance_start(start_offset) {
            Err(error) if error.is_full() => {}
            advanced => {
                advanced?;
                return self.remove_below_start();
            }
        }
        // The disk is too full to write the checkpoint. Delete first: the first remaining segment also
        // implies the log start.
        self.log_start_offset = start_offset;
        self.checkpoint.defer_log_start(start_offset);
        let removed = self.remove_below_start()?;
        self.storage.sync_directory(&self.directory)?;
        self.store_deferred_start()?;
        Ok(removed)
    }

    /// Until this succeeds, the log looks as if its oldest segments had been lost.
    fn store_deferred_start(&mut self) -> Result<(), StorageError> {
        self.checkpoint.store_deferred(&*self.storage)?;
        self.epochs.truncate_start(&*self.storage, self.log_start_offset)
    }

    /// Returns how many of the oldest segments can be deleted, never counting the active one.
    fn count_deletable(&self, high_watermark: i64, now: Now) -> Result<usize, StorageError> {
        let mut excess = match self.config.retention_bytes {
            Some(limit) if self.config.cleanup.delete => self.size_bytes().saturating_sub(limit),
            _ => 0,
        };
        let mut count = 0;
        for segment in &self.segments[..self.segments.len() - 1] {
            let below_start = segment.end_offset() <= self.log_start_offset;
            let too_large = segment.size_bytes() <= excess && excess > 0;
            // A segment that compaction has emptied must not block the deletion of later ones.
            let too_old =
                self.config.cleanup.delete && (segment.is_empty() || self.is_expired(segment, now)?);
            if segment.end_offset() > high_watermark || !(below_start || too_large || too_old) {
                break;
            }
            excess = excess.saturating_sub(segment.size_bytes());
            count += 1;
        }
        Ok(count)
    }

    fn is_expired(&self, segment: &Segment, now: Now) -> Result<bool, StorageError> {
        let Some(retention) = self.config.retention else {
            return Ok(false);
        };
        let newest = match segment.largest_timestamp(&*self.storage)?.timestamp {
            largest @ 0.. => Some(largest),
            _ if segment.is_empty() => None,
            _ => segment.open_log(&*self.storage)?.modified_ms(),
        };
        Ok(newest.is_some_and(|newest| now.wall_ms.saturating_sub(newest) > millis(retention)))
    }

    /// Advances the log start offset to `offset` (DeleteRecords) and deletes segments that are entirely below
    /// it. Durable on return. An offset below the current log start has no effect.
    ///
    /// # Errors
    /// [`MaintenanceError::OffsetOutOfRange`] if `offset` is negative or beyond the log end. The caller
    /// checks it against the high watermark.
    pub fn delete_records_before(&mut self, offset: i64) -> Result<(), MaintenanceError> {
        if offset > self.end_offset() || offset < 0 {
            let requested = offset;
            let log_start = self.log_start_offset;
            let limit = self.end_offset();
            let directory = self.directory.clone();
            return Err(MaintenanceError::OffsetOutOfRange { directory, requested, log_start, limit });
        }
        if offset <= self.log_start_offset {
            return Ok(());
        }
        self.advance_start(offset)?;
        self.remove_below_start().map(drop)
    }

    fn advance_start(&mut self, offset: i64) -> Result<(), StorageError> {
        if offset > self.log_start_offset {
            self.checkpoint.set_log_start(&*self.storage, offset)?;
            self.log_start_offset = offset;
            self.epochs.truncate_start(&*self.storage, offset)?;
        }
        Ok(())
    }

    fn remove_below_start(&mut self) -> Result<usize, MaintenanceError> {
        let start = self.log_start_offset;
        let closed = &self.segments[..self.segments.len() - 1];
        let count = closed.iter().take_while(|segment| segment.end_offset() <= start).count();
        if count > 0 && self.has_unsynced_closed_segments() {
            // The producer state of the deleted segments must be durable in the snapshot of the first
            // remaining one.
            self.sync_everything()?;
        }
        for segment in self.segments.drain(..count).collect::<Vec<_>>() {
            tracing::info!(path = %segment.path().display(), start, "deleted segment");
            segment.remove(&*self.storage)?;
            self.sync.note_directory_change();
        }
        let first = self.segments[0].base_offset();
        self.damage.forget(|base_offset| base_offset < first);
        self.remove_snapshots(|offset| offset < first)?;
        Ok(count)
    }

    pub(super) fn remove_snapshots(&mut self, is_obsolete: impl Fn(i64) -> bool) -> Result<(), StorageError> {
        for offset in self.snapshots.iter().copied().filter(|offset| is_obsolete(*offset)).collect::<Vec<_>>()
        {
            self.storage.remove_file(&self.directory.join(offset_file_name(offset, SNAPSHOT)))?;
            self.snapshots.remove(&offset);
            self.sync.note_directory_change();
        }
        Ok(())
    }

    /// Truncates the log to end at `offset`, or at the start of the batch that contains it. For followers
    /// whose log diverges from the leader's. Durable on return. An offset at or beyond the log end has no
    /// effect, and one below the log start empties the log.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, after which the log rejects writes.
    pub fn truncate_to(&mut self, offset: i64, now: Now) -> Result<(), MaintenanceError> {
        if offset >= self.end_offset() {
            return Ok(());
        }
        if offset < self.log_start_offset {
            return self.truncate_fully_and_start_at(offset, now);
        }
        self.check_writable()?;
        self.failing(|log| log.cut_end(offset, now))
    }

    fn cut_end(&mut self, offset: i64, now: Now) -> Result<(), MaintenanceError> {
        let storage = Arc::clone(&self.storage);
        let cut = self.segments[self.segment_index(offset)].find_batch(&*storage, offset)?;
        // The batch that contains the offset is removed entirely and no longer counts as synced.
        let end_offset = cut.map_or(offset, |(_, header)| header.base_offset.min(offset));
        if end_offset < self.log_start_offset {
            return self.restart_at(self.log_start_offset, now);
        }
        let written = self.checkpoint.written();
        let recovery_point = written.recovery_point.min(end_offset);
        self.checkpoint.truncated_to(&*storage, Checkpoint { recovery_point, ..written })?;
        while self.active().base_offset() >= offset && self.segments.len() > 1 {
            let segment = self.segments.pop().expect("the loop condition requires two segments");
            segment.remove(&*storage)?;
            storage.sync_directory(&self.directory)?;
        }
        let active = self.active_mut();
        if let Some((position, header)) = active.find_batch(&*storage, offset)? {
            active.truncate(&*storage, position, header.base_offset)?;
        }
        active.load_tail(&*storage)?;
        let end_offset = active.end_offset();
        self.epochs.truncate_end(&*storage, end_offset)?;
        self.remove_snapshots(|snapshot| snapshot > end_offset)?;
        self.damage.forget(|_| true);
        self.sync.note_truncation(end_offset);
        self.active_since_ms = now.wall_ms;
        self.load_producers(now, None)?;
        self.sync_everything()
    }

    /// Removes everything and begins an empty log at `offset`. Durable on return.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, after which the log rejects writes.
    pub fn truncate_fully_and_start_at(&mut self, offset: i64, now: Now) -> Result<(), MaintenanceError> {
        self.check_writable()?;
        self.failing(|log| log.restart_at(offset, now))
    }

    fn restart_at(&mut self, offset: i64, now: Now) -> Result<(), MaintenanceError> {
        let checkpoint = Checkpoint {
            log_start_offset: offset,
            recovery_point: offset,
            verified: Some(VerifiedOffsets::default()),
        };
        let storage = Arc::clone(&self.storage);
        // After a crash, the segments that were already removed must not count as lost.
        self.checkpoint
            .truncated_to(&*storage, Checkpoint { recovery_point: 0, ..self.checkpoint.written() })?;
        for segment in self.segments.iter().rev() {
            segment.remove(&*storage)?;
            storage.sync_directory(&self.directory)?;
        }
        self.remove_snapshots(|_| true)?;
        self.damage.forget(|_| true);
        self.segments = vec![Segment::create(&*storage, &self.directory, offset)?];
        self.checkpoint.truncated_to(&*storage, checkpoint)?;
        self.epochs.clear(&*storage)?;
        self.producers = Default::default();
        self.log_start_offset = offset;
        self.active_since_ms = now.wall_ms;
        self.sync = super::sync::SyncState::new(offset);
        Ok(storage.sync_directory(&self.directory)?)
    }

    /// Runs a change that cannot be rolled back. After an error, the log rejects writes.
    pub(crate) fn failing(
        &mut self,
        change: impl FnOnce(&mut Self) -> Result<(), MaintenanceError>,
    ) -> Result<(), MaintenanceError> {
        let result = change(self);
        if let Err(error) = &result {
            self.sync.fail(super::sync::describe(error));
        }
        result
    }

    /// Syncs the log synchronously.
    pub(super) fn sync_everything(&mut self) -> Result<(), MaintenanceError> {
        let outcome = self.begin_sync().run();
        Ok(self.complete_sync(outcome)?)
    }

    /// Flushes and syncs everything, and closes the files. The log may then be opened as clean.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, or if the log rejects writes. It must then be opened as unclean.
    pub fn close(mut self) -> Result<(), MaintenanceError> {
        self.check_writable()?;
        let storage = Arc::clone(&self.storage);
        let end_offset = self.end_offset();
        let is_settled =
            self.checkpoint.written().recovery_point == end_offset && self.synced_offset() == end_offset;
        if !is_settled || self.active().has_pending_entries() {
            let indexes = self.active_mut().complete_indexes(&*storage)?;
            self.sync.note_side_files(indexes);
        }
        if !self.snapshots.contains(&end_offset) && end_offset > 0 {
            self.write_snapshot()?;
        }
        if self.has_unsynced_closed_segments() || self.synced_offset() != end_offset {
            self.sync_everything()?;
        }
        if let Err(error) = self.checkpoint.store_deferred(&*storage) {
            tracing::warn!(%error, "cannot update the checkpoint of a closed log");
        }
        for segment in &self.segments {
            segment.close(&*storage);
        }
        Ok(())
    }

    /// Stops all access to the directory, whose name another log may reuse, and closes the files so that
    /// deleting them frees their space. Waits for a sync in progress.
    pub fn retire(&mut self) {
        self.is_retired = true;
        self.sync.retire();
        for segment in &self.segments {
            segment.close(&*self.storage);
        }
    }

    /// Removes the log and its directory.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error. Remove the remaining files with
    /// [`delete_directory`](PartitionLog::delete_directory).
    pub fn delete(mut self) -> Result<(), StorageError> {
        self.retire();
        Self::delete_directory(&*self.storage, &self.directory)
    }

    /// Removes a partition's directory and its files, for example after a crash interrupted its deletion.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    pub fn delete_directory(storage: &dyn Storage, directory: &std::path::Path) -> Result<(), StorageError> {
        for entry in storage.list(directory)? {
            storage.remove_file(&directory.join(entry.name))?;
        }
        storage.remove_directory(directory)?;
        match directory.parent() {
            Some(parent) => storage.sync_directory(parent),
            None => Ok(()),
        }
    }
}
