//! Detects segment files that were removed while the log was closed, for example by a partial restore.
//!
//! | missing | reaction |
//! |---|---|
//! | the oldest segments | a warning: consumers get OFFSET_OUT_OF_RANGE, as after retention |
//! | a segment in the middle | the log does not open: consumers would skip records unnoticed |
//! | the newest segments, or all | the log does not open: offsets would be assigned twice |
//!
//! A file named `accept-data-loss` in the directory turns the errors into warnings for one start. Gaps in the part of a
//! log that has been compacted cannot be detected.
//!
//! A replica that can be copied from another tolerates no loss. As a leader, it would make the others delete their oldest
//! segments too.

use super::PartitionLog;
use crate::batch_scan::ScanError;
use crate::checkpoint::VerifiedOffsets;
use crate::file_names::{ACCEPT_DATA_LOSS, LOG, offset_file_name};
use crate::recovery::RECOVERY_ADVICE;
use crate::segment::Segment;
use crate::storage::{Storage, StorageError};
use std::io;
use std::ops::Range;
use std::path::Path;

/// The missing segments with which a log opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ToleratedLoss {
    None,
    OldestSegments,
    Any,
}

/// Fails unless `directory` has a segment file or the operator has accepted the loss.
pub(super) fn require_a_segment(storage: &dyn Storage, directory: &Path) -> Result<(), StorageError> {
    // A segment has a suffix after `.log` while compaction replaces it.
    let is_evidence = |name: &str| name.contains(".log") || name == ACCEPT_DATA_LOSS;
    let problem = match storage.list(directory) {
        Ok(entries) if entries.iter().any(|entry| is_evidence(&entry.name)) => return Ok(()),
        Ok(_) => "the partition directory has no .log file",
        Err(error) if error.source.kind() == io::ErrorKind::NotFound => "the partition directory is missing",
        Err(error) => return Err(error),
    };
    Err(missing(directory, problem))
}

fn missing(path: &Path, problem: &str) -> StorageError {
    let source = io::Error::new(io::ErrorKind::InvalidData, format!("{problem}; {RECOVERY_ADVICE}"));
    StorageError::new("open", path, source)
}

impl PartitionLog {
    /// Returns whether the checkpoint still counts on oldest segments that are missing.
    #[must_use]
    pub fn starts_with_gap(&self) -> bool {
        self.checkpoint.written().log_start_offset < self.log_start_offset
    }

    /// Makes the loss of the oldest segments final, so that the log counts as complete. Until then they can be restored.
    ///
    /// # Errors
    /// [`StorageError`] if the checkpoint cannot be written.
    pub fn store_start_offset(&self) -> Result<(), StorageError> {
        self.checkpoint.set_log_start(&*self.storage, self.log_start_offset)
    }

    /// Returns whether no batch covers the last offset, so that a reader cannot reach the end of the log.
    #[must_use]
    pub fn ends_with_gap(&self) -> bool {
        let end_offset = self.end_offset();
        self.active().is_empty()
            && self.read(end_offset - 1, 1, end_offset, true).is_ok_and(|read| read.size_bytes == 0)
    }

    /// Reports every range of offsets that the segments should hold and do not. Returns them in order.
    pub(super) fn check_for_missing_segments(
        &self,
        tolerated: ToleratedLoss,
    ) -> Result<Vec<Range<i64>>, StorageError> {
        let mut lost_ranges = Vec::new();
        let accepts_loss = tolerated == ToleratedLoss::Any;
        let checkpoint = self.checkpoint.written();
        if accepts_loss {
            tracing::warn!(directory = %self.directory.display(),
                "opening with {ACCEPT_DATA_LOSS}; offsets from {} on may be assigned again", checkpoint.recovery_point);
        }
        if let Some(first) = self.segments.first()
            && first.base_offset() > checkpoint.log_start_offset
        {
            let oldest = checkpoint.log_start_offset..first.base_offset();
            lost_ranges.push(self.report_missing(oldest, tolerated != ToleratedLoss::None)?);
        }
        // Without the verified offsets, a gap may come from a compaction under an earlier cleanup policy.
        let is_uncertain = checkpoint.verified.is_none();
        if !(is_uncertain && self.config.cleanup.compact) {
            for gap in self.gaps()? {
                lost_ranges.push(self.report_missing(gap, accepts_loss || is_uncertain)?);
            }
        }
        if let Some(tail) = self.lost_tail() {
            lost_ranges.push(self.report_missing(tail, accepts_loss)?);
        }
        Ok(lost_ranges)
    }

    /// Returns the synced offsets after the last segment.
    fn lost_tail(&self) -> Option<Range<i64>> {
        let checkpoint = self.checkpoint.written();
        let end_offset = self.segments.last().map_or(0, Segment::end_offset).max(checkpoint.log_start_offset);
        (end_offset < checkpoint.recovery_point).then_some(end_offset..checkpoint.recovery_point)
    }

    /// Makes new records continue after the lost offsets.
    pub(super) fn skip_lost_tail(&mut self) -> Result<(), StorageError> {
        let Some(tail) = self.lost_tail() else { return Ok(()) };
        if let Some(last) = self.segments.last_mut() {
            last.set_end_offset(tail.end);
        }
        self.segments.push(Segment::create(&*self.storage, &self.directory, tail.end)?);
        self.sync.note_directory_change();
        Ok(())
    }

    /// Records that the segments below `offset` need not be contiguous; durable on return.
    pub(crate) fn allow_gaps_below(&self, offset: i64) -> Result<(), StorageError> {
        let verified = self.verified();
        let contiguous_from = verified.contiguous_from.max(offset);
        self.checkpoint.set_verified(&*self.storage, VerifiedOffsets { contiguous_from, ..verified })
    }

    /// The unexplained gaps between segments, above the log start.
    fn gaps(&self) -> Result<Vec<Range<i64>>, StorageError> {
        let from = self.verified().contiguous_from.max(self.log_start_offset);
        let mut gaps = Vec::new();
        for pair in self.segments.windows(2).filter(|pair| pair[1].base_offset() > from) {
            match pair[0].stored_end_offset(&*self.storage) {
                Ok(end_offset) if end_offset < pair[1].base_offset() => {
                    gaps.push(end_offset..pair[1].base_offset())
                }
                // Reads and the scrub report corrupt batches.
                Ok(_) | Err(ScanError::Damaged { .. }) => {}
                Err(ScanError::Storage(error)) => return Err(error),
            }
        }
        Ok(gaps)
    }

    /// Returns the offsets if their loss is tolerated.
    fn report_missing(&self, offsets: Range<i64>, is_tolerated: bool) -> Result<Range<i64>, StorageError> {
        let path = self.directory.join(offset_file_name(offsets.start, LOG));
        let problem =
            format!("at least the records at offsets {} to {} are missing", offsets.start, offsets.end - 1);
        if !is_tolerated {
            return Err(missing(&path, &problem));
        }
        tracing::warn!(segment = %path.display(), "{problem}; the partition opens without them");
        Ok(offsets)
    }
}
