//! Corrects the time indexes of segments that were written with a producer's wrong `maxTimestamp`.
//!
//! Release 0.1 stored that header field unchecked, so a log with a version 1 checkpoint is scanned once. The
//! batches are not modified. The time index, which retention and timestamp lookups use, is rebuilt from the
//! records' timestamps, and the checkpoint stores the offset from which headers are correct.

use super::PartitionLog;
use crate::batch_scan::{BatchScan, ScanError};
use crate::checkpoint::VerifiedOffsets;
use crate::segment::Segment;
use crate::storage::{Storage, StorageError};
use crate::time_index::TimestampOffset;
use crate::validation::MAX_UNCOMPRESSED_BYTES;
use std::ops::Range;
use tidemill_protocol::records::NO_TIMESTAMP;

impl PartitionLog {
    /// Upgrades a version 1 log, or repairs the indexes that recovery has rebuilt from wrong headers.
    pub(super) fn verify_timestamps(&mut self, rebuilt_from: Option<usize>) -> Result<(), StorageError> {
        if let Some(verified) = self.checkpoint.written().verified {
            let end =
                self.segments.partition_point(|segment| segment.base_offset() < verified.timestamps_from);
            return self.repair_time_indexes(rebuilt_from.unwrap_or(end)..end).map(drop);
        }
        let timestamps_from = self.repair_time_indexes(0..self.segments.len())?;
        let verified = VerifiedOffsets { contiguous_from: self.active_base_offset(), timestamps_from };
        self.checkpoint.defer_verified(verified);
        if self.size_bytes() == 0 {
            return Ok(());
        }
        match self.checkpoint.set_verified(&*self.storage, verified) {
            Err(error) if error.is_full() => Ok(()),
            stored => stored,
        }
    }

    /// Repairs the segments at these indexes. Returns the end offset of the last wrong batch, or 0 if there is none.
    pub(crate) fn repair_time_indexes(&mut self, segments: Range<usize>) -> Result<i64, StorageError> {
        let mut correct_from = 0;
        for index in segments {
            let segment = &mut self.segments[index];
            match repair(&*self.storage, segment, self.config.index_interval_bytes) {
                Ok(end_offset) => correct_from = end_offset.unwrap_or(correct_from),
                Err(error @ ScanError::Damaged { .. }) => {
                    tracing::warn!(%error, "cannot verify the timestamps of a corrupt segment");
                }
                Err(ScanError::Storage(error)) => return Err(error),
            }
        }
        Ok(correct_from)
    }
}

/// Rebuilds the time index if a header is wrong, and then returns the end offset of the last wrong batch.
fn repair(
    storage: &dyn Storage,
    segment: &mut Segment,
    index_interval_bytes: u32,
) -> Result<Option<i64>, ScanError> {
    let file = segment.open_log(storage)?;
    let mut scan = BatchScan::new(&file, 0, segment.size_bytes());
    let mut entries = Vec::new();
    let mut unindexed = None;
    let mut largest = NO_TIMESTAMP;
    let mut indexed_position = 0;
    let mut wrong_until = None;
    while let Some(batch) = scan.next_batch()? {
        let header = batch.header();
        // A batch that compaction has emptied keeps its header's timestamp.
        let timestamp = match batch.largest_record_timestamp(MAX_UNCOMPRESSED_BYTES) {
            Ok(timestamp) if header.record_count > 0 => timestamp,
            _ => header.max_timestamp,
        };
        if timestamp != header.max_timestamp {
            wrong_until = Some(header.end_offset());
        }
        if timestamp > largest {
            largest = timestamp;
            unindexed = Some(TimestampOffset { timestamp, offset: header.last_offset() });
        }
        if scan.position() - indexed_position > u64::from(index_interval_bytes) {
            entries.extend(unindexed.take());
            indexed_position = scan.position();
        }
    }
    if wrong_until.is_some() {
        entries.extend(unindexed);
        segment.replace_time_index(storage, entries)?;
        tracing::info!(segment = %segment.path().display(), "rebuilt the time index from the records' timestamps");
    }
    Ok(wrong_until)
}
