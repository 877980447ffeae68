//! One compaction pass: maps the keys of the dirty segments, then copies each group of segments without its
//! superseded records.
//!
//! A pass does not hold the log's lock. It reads immutable closed segments and writes `.cleaned` files, which
//! no reader uses. Concurrent changes to the log are detected when the copy is swapped in.

use super::copy::Copy;
use super::filter::{BatchStatus, Filter, FilteredBatch};
use super::key_map::{KeyMap, KeyMapFull};
use super::plan::{CompactionOptions, CompactionState};
use super::swap::discard;
use super::transactions::{MarkerFate, PassedTransactions};
use crate::batch_scan::{BatchScan, ScanError};
use crate::partition_log::marker_of;
use crate::segment::{FileSizes, Segment};
use crate::storage::{OpenMode, Storage, StorageError};
use crate::transaction_index::AbortedTransaction;
use crate::validation::{MAX_UNCOMPRESSED_BYTES, ValidationError};
use std::collections::HashMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use tidemill_protocol::records::{BatchError, BatchHeader, CompressionError, RecordBatch};

/// The reason why a pass ended early. Each group of segments is either unchanged or fully replaced.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    /// The pacing callback cancelled the pass, or a segment was deleted while it ran.
    #[error("the compaction was stopped")]
    Stopped,
    /// An I/O error.
    #[error(transparent)]
    Storage(StorageError),
    /// A stored batch is corrupt.
    #[error(transparent)]
    Damaged(ScanError),
    /// The records of a batch cannot be read.
    #[error("a batch cannot be compacted")]
    Batch(#[from] BatchError),
    /// A batch's offsets are out of range. The checksum does not cover the base offset.
    #[error("batch at offset {found} is out of place: expected {expected} or later, within its segment")]
    Misplaced {
        /// Its base offset.
        found: i64,
        /// The smallest valid base offset.
        expected: i64,
    },
    /// A control batch cannot be read.
    #[error(transparent)]
    Marker(#[from] ValidationError),
    /// The retained records cannot be encoded.
    #[error("a compacted batch cannot be encoded")]
    Encoding(#[from] CompressionError),
    /// One batch has more keys than fit into the map.
    #[error(
        "the batch at offset {base_offset} has too many keys to compact; raise log.cleaner.dedupe.buffer.size"
    )]
    TooManyKeys {
        /// The batch.
        base_offset: i64,
    },
    /// A compacted segment would exceed the 32-bit file positions of the index.
    #[error("the compacted segment at offset {base_offset} would be larger than 2 GiB")]
    TooLarge {
        /// The segment.
        base_offset: i64,
    },
}

impl From<StorageError> for CompactionError {
    fn from(error: StorageError) -> Self {
        // Retention and topic deletion remove files without waiting for a pass.
        if error.source.kind() == std::io::ErrorKind::NotFound { Self::Stopped } else { Self::Storage(error) }
    }
}

impl From<ScanError> for CompactionError {
    fn from(error: ScanError) -> Self {
        match error {
            ScanError::Storage(error) => error.into(),
            damaged @ ScanError::Damaged { .. } => Self::Damaged(damaged),
        }
    }
}

/// The throttling callback, called with the byte count after each I/O operation. It may sleep. Returning
/// false cancels the pass.
pub(super) type Pace<'a> = dyn FnMut(u64) -> bool + 'a;

/// Statistics of a compaction pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CompactionReport {
    /// The new first dirty offset, where the next pass begins.
    pub end_offset: i64,
    /// Bytes read, including those for building the key map.
    pub bytes_read: u64,
    /// Bytes of retained and rewritten batches.
    pub bytes_written: u64,
    /// Records read, not counting the key mapping phase.
    pub records_read: u64,
    /// Records retained.
    pub records_kept: u64,
    /// Distinct keys in the dirty section.
    pub keys: u64,
    /// Whether the map was full before the end, so that another pass should follow.
    pub map_was_full: bool,
}

/// A segment as it was when the pass was planned.
#[derive(Debug, Clone)]
pub(super) struct PlannedSegment {
    pub(super) base_offset: i64,
    pub(super) end_offset: i64,
    pub(super) size_bytes: u64,
    path: PathBuf,
    offset_index_bytes: u64,
    time_index_bytes: u64,
    /// The position of the batch with the first dirty offset, or of an earlier batch.
    dirty_position: u64,
}

impl PlannedSegment {
    pub(super) fn new(segment: &Segment, dirty_position: u64) -> Self {
        Self {
            base_offset: segment.base_offset(),
            end_offset: segment.end_offset(),
            size_bytes: segment.size_bytes(),
            path: segment.path().to_path_buf(),
            offset_index_bytes: segment.offsets.len() * 8,
            time_index_bytes: segment.times.len() * 12,
            dirty_position,
        }
    }
}

/// The last entry of a producer, which compaction must retain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LastRecord {
    /// The batch that ends at this offset, which holds the last sequence number.
    Data { last_offset: i64 },
    /// Markers with this epoch, which fence older ones.
    Marker { epoch: i16 },
}

/// The transactions and producers of a log when the pass was planned.
#[derive(Debug)]
pub(super) struct ProducerHistory {
    /// The aborted transactions in the section that the pass covers.
    pub(super) aborted: Vec<AbortedTransaction>,
    /// The last entry of each producer, by producer id.
    pub(super) last_records: HashMap<i64, LastRecord>,
}

/// The fixed settings of a pass.
#[derive(Debug)]
pub(super) struct PassSettings {
    pub(super) directory: PathBuf,
    pub(super) segment_bytes: u64,
    pub(super) segment_index_bytes: u64,
    pub(super) index_interval_bytes: u32,
    pub(super) delete_retention_ms: i64,
    pub(super) now_ms: i64,
    pub(super) deletions_kept_from: i64,
    pub(super) options: CompactionOptions,
}

/// A compacted copy of a group of segments, complete and durable in `.cleaned` files.
#[derive(Debug)]
#[must_use = "pass it to `PartitionLog::replace_segments`"]
pub struct CleanedGroup {
    pub(super) base_offset: i64,
    pub(super) end_offset: i64,
    /// Base offset and size of each segment that it replaces.
    pub(super) replaced: Vec<(i64, u64)>,
    /// Sizes of the new files, under their final names.
    pub(super) sizes: FileSizes,
    pub(super) has_transactions: bool,
}

/// A pass in progress.
#[derive(Debug)]
pub struct Compaction {
    storage: Arc<dyn Storage>,
    settings: PassSettings,
    segments: Vec<PlannedSegment>,
    state: CompactionState,
    aborted: Vec<AbortedTransaction>,
    last_records: HashMap<i64, LastRecord>,
    keys: KeyMap,
    transactions: PassedTransactions,
    groups: std::vec::IntoIter<Range<usize>>,
    report: CompactionReport,
}

impl Compaction {
    pub(super) fn new(
        storage: Arc<dyn Storage>,
        settings: PassSettings,
        segments: Vec<PlannedSegment>,
        state: CompactionState,
        producers: ProducerHistory,
    ) -> Self {
        let ProducerHistory { aborted, last_records } = producers;
        Self {
            storage,
            keys: KeyMap::new(settings.options.key_map, 0),
            settings,
            segments,
            state,
            transactions: PassedTransactions::new(&aborted),
            aborted,
            last_records,
            groups: Vec::new().into_iter(),
            report: CompactionReport { end_offset: state.first_dirty_offset, ..Default::default() },
        }
    }

    /// Builds the key map from the dirty segments, or from as many of their batches as fit.
    ///
    /// # Errors
    /// [`CompactionError`] if the pass is stopped, a read fails, or the first batch alone overflows the map.
    pub fn map_keys(&mut self, pace: &mut Pace<'_>) -> Result<(), CompactionError> {
        let CompactionState { first_dirty_offset, end_offset, .. } = self.state;
        let most_keys = u64::try_from(end_offset.saturating_sub(first_dirty_offset)).unwrap_or(0);
        self.keys = KeyMap::new(self.settings.options.key_map, most_keys);
        let mut transactions = PassedTransactions::new(&self.aborted);
        let mut mapped_end = first_dirty_offset;
        let dirty = self.segments.iter().filter(|segment| segment.end_offset > first_dirty_offset);
        'segments: for segment in dirty {
            let file = self.storage.open(&segment.path, OpenMode::Existing)?;
            let scan = BatchScan::new(&file, segment.dirty_position, segment.size_bytes);
            let mut scan = scan.with_batch_window(self.settings.options.io_buffer_bytes);
            while let Some(batch) = scan.next_batch()? {
                self.report.bytes_read += batch.size_bytes() as u64;
                if !pace(batch.size_bytes() as u64) {
                    return Err(CompactionError::Stopped);
                }
                let standing = standing_of(&mut transactions, &batch)?;
                if standing == BatchStatus::Committed
                    && note_keys(&mut self.keys, &batch, first_dirty_offset)? == Err(KeyMapFull)
                {
                    self.report.map_was_full = true;
                    if mapped_end == first_dirty_offset {
                        return Err(CompactionError::TooManyKeys { base_offset: batch.base_offset() });
                    }
                    break 'segments;
                }
                mapped_end = mapped_end.max(batch.header().end_offset());
            }
            // Also cover offsets that an earlier pass removed from the end of the segment.
            mapped_end = mapped_end.max(segment.end_offset);
        }
        self.report.end_offset = mapped_end;
        self.report.keys = self.keys.len() as u64;
        let covered = self.segments.partition_point(|segment| segment.base_offset < mapped_end);
        self.groups = self.group_segments(covered).into_iter();
        Ok(())
    }

    /// Groups adjacent segments whose current sizes fit into one segment.
    fn group_segments(&self, covered: usize) -> Vec<Range<usize>> {
        let PassSettings { segment_bytes, segment_index_bytes, .. } = self.settings;
        let mut groups: Vec<Range<usize>> = Vec::new();
        let mut size = 0;
        let mut offset_index = 0;
        let mut time_index = 0;
        for (index, segment) in self.segments[..covered].iter().enumerate() {
            size += segment.size_bytes;
            offset_index += segment.offset_index_bytes;
            time_index += segment.time_index_bytes;
            let fits = groups.last().is_some_and(|group| {
                let reach = segment.end_offset - 1 - self.segments[group.start].base_offset;
                size <= segment_bytes
                    && offset_index <= segment_index_bytes
                    && time_index <= segment_index_bytes
                    && reach <= i64::from(i32::MAX)
            });
            if let Some(group) = groups.last_mut().filter(|_| fits) {
                group.end = index + 1;
            } else {
                groups.push(index..index + 1);
                size = segment.size_bytes;
                offset_index = segment.offset_index_bytes;
                time_index = segment.time_index_bytes;
            }
        }
        groups
    }

    /// Compacts the next group of segments, oldest first, skipping groups that would not change. Returns
    /// `None` after the last group.
    ///
    /// The caller must swap in each group before requesting the next, so that a tombstone is never removed
    /// before the values that it deletes.
    ///
    /// # Errors
    /// [`CompactionError`]. The partial copy is removed.
    pub fn clean_next(&mut self, pace: &mut Pace<'_>) -> Result<Option<CleanedGroup>, CompactionError> {
        while let Some(group) = self.groups.next() {
            let base_offset = self.segments[group.start].base_offset;
            let cleaned = self.clean(group, pace);
            match cleaned {
                Ok(Some(cleaned)) => return Ok(Some(cleaned)),
                Ok(None) => discard(&*self.storage, &self.settings.directory, base_offset)?,
                Err(error) => {
                    if let Err(left) = discard(&*self.storage, &self.settings.directory, base_offset) {
                        tracing::warn!(%left, "cannot remove the files of a failed compaction");
                    }
                    return Err(error);
                }
            }
        }
        Ok(None)
    }

    /// Returns the statistics of the pass so far.
    #[must_use]
    pub fn report(&self) -> CompactionReport {
        self.report
    }

    fn clean(
        &mut self,
        group: Range<usize>,
        pace: &mut Pace<'_>,
    ) -> Result<Option<CleanedGroup>, CompactionError> {
        let members = &self.segments[group.clone()];
        let first = &members[0];
        let last = &members[members.len() - 1];
        let base_offset = first.base_offset;
        let end_offset = last.end_offset;
        let replaced: Vec<_> = members.iter().map(|member| (member.base_offset, member.size_bytes)).collect();
        let mut copy = Copy::create(&self.storage, &self.settings, base_offset)?;
        let mut changed = group.len() > 1;
        for index in group {
            let is_last = index + 1 == self.segments.len();
            changed |= self.copy_segment(index, is_last, &mut copy, pace)?;
        }
        if !changed {
            return Ok(None);
        }
        let (sizes, has_transactions) = copy.finish(&self.settings)?;
        Ok(Some(CleanedGroup { base_offset, end_offset, replaced, sizes, has_transactions }))
    }

    /// Copies the retained records of one segment and returns whether anything changed.
    fn copy_segment(
        &mut self,
        index: usize,
        is_last: bool,
        copy: &mut Copy,
        pace: &mut Pace<'_>,
    ) -> Result<bool, CompactionError> {
        let segment = &self.segments[index];
        let filter = Filter {
            keys: &self.keys,
            mapped_end: self.report.end_offset,
            now_ms: self.settings.now_ms,
            deletions_kept_from: self.settings.deletions_kept_from,
            delete_retention_ms: self.settings.delete_retention_ms,
        };
        let file = self.storage.open(&segment.path, OpenMode::Existing)?;
        let scan = BatchScan::new(&file, 0, segment.size_bytes);
        let mut scan = scan.with_batch_window(self.settings.options.io_buffer_bytes);
        let mut changed = false;
        let mut expected = segment.base_offset;
        while let Some(batch) = scan.next_batch()? {
            let header = *batch.header();
            if header.base_offset < expected || header.end_offset() > segment.end_offset {
                return Err(CompactionError::Misplaced { found: header.base_offset, expected });
            }
            expected = header.end_offset();
            let standing = standing_of(&mut self.transactions, &batch)?;
            // Retain the last batch of the pass, even if empty, so that consumers can advance past removed
            // offsets.
            let is_end = is_last && scan.position() >= segment.size_bytes;
            let keep_empty = is_end || is_last_of_producer(&self.last_records, &header);
            let remains = filter.judge(&batch, standing, keep_empty)?;
            let records = u64::try_from(header.record_count).unwrap_or(0);
            let before = self.report.bytes_written;
            self.report.bytes_read += batch.size_bytes() as u64;
            self.report.records_read += records;
            changed |= !matches!(remains, FilteredBatch::Whole);
            let (bytes, kept) = match remains {
                FilteredBatch::Whole => (batch.bytes().clone(), records),
                FilteredBatch::Rewritten(bytes, kept) => (bytes, kept),
                FilteredBatch::Nothing => {
                    if !pace(batch.size_bytes() as u64) {
                        return Err(CompactionError::Stopped);
                    }
                    continue;
                }
            };
            self.report.records_kept += kept;
            self.report.bytes_written += bytes.len() as u64;
            copy.add(&bytes, &self.settings)?;
            if let BatchStatus::Marker(MarkerFate::Needed(Some(aborted))) = standing {
                copy.segment.transactions.push(aborted);
            }
            if !pace(batch.size_bytes() as u64 + self.report.bytes_written - before) {
                return Err(CompactionError::Stopped);
            }
        }
        Ok(changed)
    }
}

fn standing_of(
    transactions: &mut PassedTransactions,
    batch: &RecordBatch,
) -> Result<BatchStatus, CompactionError> {
    let header = batch.header();
    if !batch.is_control() {
        let aborted = transactions.note_data(header);
        return Ok(if aborted { BatchStatus::Aborted } else { BatchStatus::Committed });
    }
    let marker = marker_of(batch)?;
    Ok(BatchStatus::Marker(transactions.note_marker(header, marker.as_ref())))
}

fn note_keys(
    keys: &mut KeyMap,
    batch: &RecordBatch,
    first_dirty_offset: i64,
) -> Result<Result<(), KeyMapFull>, BatchError> {
    for record in &batch.records(MAX_UNCOMPRESSED_BYTES)? {
        let record = record?;
        if let Some(key) = record.key.filter(|_| record.offset >= first_dirty_offset)
            && keys.put(key, record.offset).is_err()
        {
            return Ok(Err(KeyMapFull));
        }
    }
    Ok(Ok(()))
}

fn is_last_of_producer(last_records: &HashMap<i64, LastRecord>, header: &BatchHeader) -> bool {
    match last_records.get(&header.producer_id) {
        Some(LastRecord::Data { last_offset }) => {
            header.last_offset() == *last_offset && !header.attributes.is_control()
        }
        Some(LastRecord::Marker { epoch }) => {
            header.attributes.is_control() && header.producer_epoch == *epoch
        }
        None => false,
    }
}
