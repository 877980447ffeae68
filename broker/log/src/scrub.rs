//! Scrubbing: periodically re-reads segments to detect bit rot, which would otherwise go unnoticed.
//!
//! For every batch it checks the header, the checksum, the leader epoch, and that the offsets follow the
//! previous batch and stay below the next segment. The checksum does not cover offsets or epoch, so clients
//! cannot verify them.
//!
//! A corrupt batch is no longer served: a read stops before it, and a read that starts at it fails. Nothing
//! is deleted or skipped; an operator decides how to repair the log.

use crate::batch_scan::{BatchScan, ScanError};
use crate::leader_epochs::EpochOffset;
use crate::partition_log::PartitionLog;
use crate::recovery::find_batch_after;
use crate::storage::{StorageError, StoredFile};
use std::path::PathBuf;
use std::sync::Arc;
use tidemill_protocol::records::{BatchHeader, RecordBatch};

/// A corrupt stored batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedBatch {
    /// The segment file.
    pub path: PathBuf,
    /// Where the batch begins.
    pub position: u64,
    /// Where the next intact batch begins, or the segment ends.
    pub end_position: u64,
    /// The batch's expected base offset, or a smaller one if compaction removed records before it.
    pub offset: i64,
    /// The offset of the next intact batch, or the segment's end. Reads from `offset` up to here fail.
    pub end_offset: i64,
    /// A description of the corruption.
    pub reason: String,
}

/// A segment opened for scrubbing.
#[derive(Debug)]
pub struct SegmentToScrub {
    file: Arc<StoredFile>,
    base_offset: i64,
    end_offset: i64,
    size_bytes: u64,
    epochs: Vec<EpochOffset>,
    generation: u64,
}

/// The reason why a scrub ended early.
#[derive(Debug, thiserror::Error)]
pub enum ScrubError {
    /// The pacing callback cancelled the scrub.
    #[error("the scrub was stopped")]
    Stopped,
    /// An I/O error.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// The known corrupt batches of a log, with the base offset of their segment.
#[derive(Debug, Default)]
pub(crate) struct KnownDamage {
    batches: Vec<(i64, DamagedBatch)>,
    /// Incremented when segments are replaced or truncated, which invalidates scrubs in progress.
    generation: u64,
}

impl KnownDamage {
    /// Returns the segment's first corrupt batch that contains `offset` or overlaps `positions`.
    pub(crate) fn in_read(
        &self,
        base_offset: i64,
        offset: i64,
        positions: std::ops::Range<u64>,
    ) -> Option<&DamagedBatch> {
        let own = self.batches.iter().filter(|(base, _)| *base == base_offset).map(|(_, batch)| batch);
        let is_met = |batch: &&DamagedBatch| {
            (batch.offset..batch.end_offset).contains(&offset)
                || (batch.position < positions.end && batch.end_position > positions.start)
        };
        own.filter(is_met).min_by_key(|batch| batch.position)
    }

    /// Removes the entries of segments that no longer exist.
    pub(crate) fn forget(&mut self, is_gone: impl Fn(i64) -> bool) {
        self.generation += 1;
        self.batches.retain(|(base_offset, _)| !is_gone(*base_offset));
    }
}

impl PartitionLog {
    /// Opens the first segment that begins at or after `offset`. The active segment is covered up to its
    /// current size.
    ///
    /// # Errors
    /// [`StorageError`] if it cannot be opened.
    pub fn segment_to_scrub(&self, offset: i64) -> Result<Option<SegmentToScrub>, StorageError> {
        let Some(segment) = self.segment_from(offset).filter(|segment| !segment.is_empty()) else {
            return Ok(None);
        };
        Ok(Some(SegmentToScrub {
            file: segment.open_log(self.storage())?,
            base_offset: segment.base_offset(),
            end_offset: segment.end_offset(),
            size_bytes: segment.size_bytes(),
            epochs: self.epoch_starts().to_vec(),
            generation: self.damage().generation,
        }))
    }

    /// Marks the batches that a scrub of `segment` found as corrupt, so that reads of them fail. Returns how
    /// many are new. If the segments changed meanwhile, marks nothing and returns 0; the next scrub finds any
    /// that remain.
    pub fn note_damage(&mut self, segment: &SegmentToScrub, found: Vec<DamagedBatch>) -> usize {
        let base_offset = segment.base_offset;
        let known = self.damage_mut();
        if known.generation != segment.generation {
            return 0;
        }
        let before = known.batches.len();
        for batch in found {
            let is_same =
                |(base, old): &(i64, DamagedBatch)| *base == base_offset && old.position == batch.position;
            if !known.batches.iter().any(is_same) {
                known.batches.push((base_offset, batch));
            }
        }
        known.batches.len() - before
    }

    /// Returns the known corrupt batches, in unspecified order.
    pub fn damaged_batches(&self) -> impl Iterator<Item = &DamagedBatch> {
        self.damage().batches.iter().map(|(_, batch)| batch)
    }
}

impl SegmentToScrub {
    /// Returns the segment's end offset, from which to look up the next segment.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// Verifies the segment and returns its corrupt batches. `pace` is called with the bytes read; it may
    /// sleep to throttle, and cancels the scrub by returning false.
    ///
    /// # Errors
    /// [`ScrubError`] on an I/O error or cancellation.
    pub fn verify(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<Vec<DamagedBatch>, ScrubError> {
        let mut damaged = Vec::new();
        let mut expected = self.base_offset;
        let mut doubtful = None;
        let mut scan = BatchScan::new(&self.file, 0, self.size_bytes);
        loop {
            let position = scan.position();
            let (end_position, reason) = match scan.next_batch() {
                Ok(Some(batch)) => {
                    let before = expected;
                    let fault = self.fault(&batch, &mut expected);
                    if fault.is_none() {
                        end_damage_at(&mut damaged, before, batch.base_offset());
                        // A gap before this batch comes from either compaction or a flipped bit.
                        doubtful =
                            (batch.base_offset() > before).then_some((position, scan.position(), before));
                    } else if let Some((position, end_position, offset)) = doubtful.take() {
                        let path = self.file.path().to_path_buf();
                        let end_offset = self.end_offset;
                        let reason = "its offsets overlap those of the next batch".to_owned();
                        expected = offset;
                        damaged.push(DamagedBatch {
                            path,
                            position,
                            end_position,
                            offset,
                            end_offset,
                            reason,
                        });
                    }
                    (scan.position(), fault)
                }
                Ok(None) => return Ok(damaged),
                Err(ScanError::Storage(error)) => return Err(error.into()),
                Err(ScanError::Damaged { source, .. }) => {
                    let behind = find_batch_after(&self.file, position, self.size_bytes, expected)?;
                    let end_position = behind.unwrap_or(self.size_bytes);
                    scan = BatchScan::new(&self.file, end_position, self.size_bytes);
                    (end_position, Some(source.to_string()))
                }
            };
            if let Some(reason) = reason {
                let path = self.file.path().to_path_buf();
                let offset = expected;
                let end_offset = self.end_offset;
                damaged.push(DamagedBatch { path, position, end_position, offset, end_offset, reason });
            }
            if !pace(end_position - position) {
                return Err(ScrubError::Stopped);
            }
        }
    }

    /// Checks the offsets and epoch of a batch with a valid checksum. Advances `expected` past an intact
    /// batch.
    fn fault(&self, batch: &RecordBatch, expected: &mut i64) -> Option<String> {
        let BatchHeader { base_offset, partition_leader_epoch, .. } = *batch.header();
        if base_offset < *expected || batch.header().end_offset() > self.end_offset {
            let bounds = format!("{expected} to {}", self.end_offset - 1);
            return Some(format!(
                "its offsets {base_offset} to {} are outside {bounds}",
                batch.last_offset()
            ));
        }
        let own = self.epochs.iter().rfind(|start| start.offset <= base_offset);
        if let Some(own) = own.filter(|own| own.epoch != partition_leader_epoch) {
            return Some(format!("its leader epoch is {partition_leader_epoch}, not {}", own.epoch));
        }
        *expected = batch.header().end_offset();
        None
    }
}

/// Ends the corrupt range that starts at `offset` at the intact batch at `next_offset`.
fn end_damage_at(damaged: &mut [DamagedBatch], offset: i64, next_offset: i64) {
    for batch in damaged.iter_mut().rev().take_while(|batch| batch.offset == offset) {
        batch.end_offset = next_offset;
    }
}
