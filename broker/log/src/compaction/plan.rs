//! Plans a compaction pass under the log's lock. A pass covers only whole, closed segments.

use super::key_map::KeyMapOptions;
use super::pass::{Compaction, LastRecord, PassSettings, PlannedSegment, ProducerHistory};
use crate::batch_scan::BatchScan;
use crate::config::millis;
use crate::partition_log::{MaintenanceError, PartitionLog, ReadError};
use crate::segment::Segment;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tidemill_environment::Now;

/// The section of a log that a compaction pass would cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactionState {
    /// The end of the section that earlier passes have compacted.
    pub first_dirty_offset: i64,
    /// A pass stops before this offset, which is the beginning of a segment.
    pub end_offset: i64,
    /// Bytes of segments that earlier passes covered.
    pub clean_bytes: u64,
    /// Bytes of dirty segments that are eligible for compaction.
    pub cleanable_bytes: u64,
    /// By how much the oldest dirty record has passed `max.compaction.lag.ms` (KIP-354); zero if it has not.
    pub overdue: Duration,
}

impl CompactionState {
    /// Returns the dirty fraction of the bytes that a pass would read, between 0 and 1.
    #[must_use]
    pub fn dirty_ratio(&self) -> f64 {
        let total = self.clean_bytes + self.cleanable_bytes;
        #[expect(clippy::cast_precision_loss, reason = "a share, which may be rounded")]
        let ratio = self.cleanable_bytes as f64 / total.max(1) as f64;
        ratio
    }

    /// Returns whether a pass is due: the dirty ratio exceeds `min_ratio`, or records are overdue.
    #[must_use]
    pub fn is_due(&self, min_ratio: f64) -> bool {
        self.cleanable_bytes > 0 && (self.dirty_ratio() > min_ratio || self.overdue > Duration::ZERO)
    }
}

/// Memory limits of a compaction pass.
#[derive(Debug, Clone, Copy)]
pub struct CompactionOptions {
    /// Key map settings.
    pub key_map: KeyMapOptions,
    /// `log.cleaner.io.buffer.size`, or a thread's share of it: the read and write size in bytes.
    pub io_buffer_bytes: usize,
}

impl PartitionLog {
    /// Returns the section of the log that a pass would cover. `checkpoint` is where the last pass ended; it
    /// is ignored if it is outside the log.
    ///
    /// A pass never covers the active segment, open transactions, offsets at or above `high_watermark`, data
    /// above the recovery point, or segments with records younger than `min.compaction.lag.ms`.
    ///
    /// # Errors
    /// [`ReadError::Scan`] on an I/O error.
    pub fn compaction_state(
        &self,
        checkpoint: Option<i64>,
        high_watermark: i64,
        now: Now,
    ) -> Result<CompactionState, ReadError> {
        let range = self.start_offset()..=self.end_offset();
        let first_dirty_offset =
            checkpoint.filter(|offset| range.contains(offset)).unwrap_or(self.start_offset());
        let closed = self.closed_segments();
        let count = self.count_cleanable(first_dirty_offset, high_watermark, now)?;
        let end_offset = closed.get(count).map_or(self.active_base_offset(), Segment::base_offset);
        let is_clean = |segment: &&Segment| segment.end_offset() <= first_dirty_offset;
        let (clean, dirty): (Vec<&Segment>, Vec<&Segment>) = closed[..count].iter().partition(is_clean);
        let bytes = |segments: &[&Segment]| segments.iter().map(|segment| segment.size_bytes()).sum();
        Ok(CompactionState {
            first_dirty_offset,
            end_offset,
            clean_bytes: bytes(&clean),
            cleanable_bytes: bytes(&dirty),
            overdue: self.overdue(&dirty, now)?,
        })
    }

    /// How many of the closed segments a pass may cover.
    fn count_cleanable(
        &self,
        first_dirty_offset: i64,
        high_watermark: i64,
        now: Now,
    ) -> Result<usize, ReadError> {
        let settled = self.last_stable_offset(high_watermark).min(self.recovery_point());
        let lag_ms = millis(self.config().min_compaction_lag);
        let mut count = 0;
        for segment in self.closed_segments() {
            let is_dirty = segment.end_offset() > first_dirty_offset;
            let is_young = lag_ms > 0
                && is_dirty
                && segment.largest_timestamp(self.storage())?.timestamp > now.wall_ms.saturating_sub(lag_ms);
            if segment.end_offset() > settled || is_young {
                break;
            }
            count += 1;
        }
        Ok(count)
    }

    fn overdue(&self, dirty: &[&Segment], now: Now) -> Result<Duration, ReadError> {
        let Some(lag) = self.config().max_compaction_lag else {
            return Ok(Duration::ZERO);
        };
        let mut oldest = i64::MAX;
        for segment in dirty {
            let file = segment.open_log(self.storage())?;
            let first = BatchScan::new(&file, 0, segment.size_bytes()).next_header()?;
            let timestamp = first.map_or(-1, |(_, header)| header.max_timestamp);
            if timestamp > 0 {
                oldest = oldest.min(timestamp);
            }
        }
        let late_ms = now.wall_ms.saturating_sub(millis(lag)).saturating_sub(oldest);
        Ok(Duration::from_millis(u64::try_from(late_ms).unwrap_or(0)))
    }

    /// Starts a pass over the section in `state`. The pass does not borrow the log, and produces copies for
    /// [`Self::replace_segments`].
    ///
    /// If a replacement fails, the pass must end, because further `.cleaned` files could interfere with
    /// recovery.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, or if the log rejects writes.
    pub fn begin_compaction(
        &self,
        state: &CompactionState,
        options: CompactionOptions,
        now: Now,
    ) -> Result<Compaction, MaintenanceError> {
        self.check_writable()?;
        let covered =
            self.closed_segments().iter().take_while(|segment| segment.end_offset() <= state.end_offset);
        let mut segments = Vec::new();
        for segment in covered {
            let is_first_dirty =
                (segment.base_offset() + 1..segment.end_offset()).contains(&state.first_dirty_offset);
            let dirty_position = match is_first_dirty {
                true => segment.offsets.position_of(self.storage(), state.first_dirty_offset)?,
                false => 0,
            };
            segments.push(PlannedSegment::new(segment, dirty_position));
        }
        let range = self.first_base_offset()..state.end_offset;
        let aborted = self.aborted_transactions(range).map_err(|error| match error {
            ReadError::Scan(error) => MaintenanceError::Scan(error),
            ReadError::OffsetOutOfRange { .. } | ReadError::Damaged(_) => {
                unreachable!("aborted_transactions accepts any range and reads only the index")
            }
        })?;
        let config = self.config();
        let settings = PassSettings {
            directory: self.directory().to_path_buf(),
            segment_bytes: u64::from(config.segment_bytes),
            segment_index_bytes: u64::from(config.segment_index_bytes),
            index_interval_bytes: config.index_interval_bytes,
            delete_retention_ms: millis(config.delete_retention),
            now_ms: now.wall_ms,
            deletions_kept_from: self.deletions_kept_from(),
            options,
        };
        let producers = ProducerHistory { aborted, last_records: self.last_records() };
        Ok(Compaction::new(Arc::clone(self.shared_storage()), settings, segments, *state, producers))
    }

    /// Returns each producer's last entry, which must be retained so that its state can be rebuilt.
    fn last_records(&self) -> HashMap<i64, LastRecord> {
        let last = |state: &crate::ProducerState| match state.batches.last() {
            Some(batch) => LastRecord::Data { last_offset: batch.last_offset },
            None => LastRecord::Marker { epoch: state.epoch },
        };
        self.producers().map(|(producer_id, state)| (producer_id, last(state))).collect()
    }
}
