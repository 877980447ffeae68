//! One log segment: a file of batches with its offset, time and transaction indexes.
//!
//! Every offset index entry points at the start of a batch. Files are opened on first use. A file with
//! unsynced bytes is pinned open, because fsync on a descriptor opened later might not report a failed write.

use crate::batch_scan::{BatchScan, ScanError};
use crate::entry_file::EntryFile;
use crate::file_names::{self, offset_file_name};
use crate::offset_index::{OffsetEntry, OffsetIndex};
use crate::storage::{LazyFile, Storage, StorageError, StoredFile};
use crate::time_index::{TimeIndex, TimestampOffset};
use crate::transaction_index::TransactionIndex;
use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use tidemill_protocol::records::{BatchError, BatchHeader, NO_TIMESTAMP, RecordBatch};

/// Sizes of the files of a partition's directory, by name.
pub(crate) type FileSizes = BTreeMap<String, u64>;

/// A write that failed.
#[derive(Debug)]
pub(crate) struct WriteFailure {
    pub(crate) error: StorageError,
    /// Whether the file was truncated back to its previous length.
    pub(crate) undone: bool,
}

/// The beginning or the end of a batch in a segment file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchBoundary {
    /// The byte position in the file.
    pub(crate) position: u64,
    /// The offset at which reading continues from this position.
    pub(crate) offset: i64,
}

/// One segment of a log.
#[derive(Debug)]
pub(crate) struct Segment {
    base_offset: i64,
    /// The exclusive end offset. For a closed segment, the base offset of the next one.
    end_offset: i64,
    log: LazyFile,
    size_bytes: u64,
    pub(crate) offsets: OffsetIndex,
    pub(crate) times: TimeIndex,
    pub(crate) transactions: TransactionIndex,
    bytes_since_entry: u64,
    /// The largest timestamp and the last offset of the first batch that has it. Loaded lazily from the time
    /// index if the segment has not been written since the log was opened.
    largest: OnceLock<TimestampOffset>,
    /// Timestamp of the first batch: the segment's age counts from it.
    first_timestamp: Option<i64>,
    unsynced: Option<Arc<StoredFile>>,
}

impl Segment {
    /// Describes the segment at `base_offset`, whose files have `sizes`; opens nothing.
    pub(crate) fn new(directory: &Path, base_offset: i64, sizes: &FileSizes) -> Self {
        Self::with_suffix(directory, base_offset, "", sizes)
    }

    fn with_suffix(directory: &Path, base_offset: i64, suffix: &str, sizes: &FileSizes) -> Self {
        let path = |ending| directory.join(format!("{}{suffix}", offset_file_name(base_offset, ending)));
        let size = |ending| sizes.get(&offset_file_name(base_offset, ending)).copied().unwrap_or(0);
        let entries = |ending| (path(ending), size(ending));
        let offsets = entries(file_names::OFFSET_INDEX);
        let times = entries(file_names::TIME_INDEX);
        let transactions = entries(file_names::TRANSACTION_INDEX);
        Self {
            base_offset,
            end_offset: base_offset,
            log: LazyFile::new(path(file_names::LOG)),
            size_bytes: size(file_names::LOG),
            offsets: EntryFile::new(offsets.0, base_offset, offsets.1),
            times: EntryFile::new(times.0, base_offset, times.1),
            transactions: EntryFile::new(transactions.0, base_offset, transactions.1),
            bytes_since_entry: 0,
            largest: OnceLock::new(),
            first_timestamp: None,
            unsynced: None,
        }
    }

    /// Creates the file of a new, empty segment.
    pub(crate) fn create(
        storage: &dyn Storage,
        directory: &Path,
        base_offset: i64,
    ) -> Result<Self, StorageError> {
        Self::create_with_suffix(storage, directory, base_offset, "")
    }

    /// As [`Self::create`], under names that end with `suffix`.
    pub(crate) fn create_with_suffix(
        storage: &dyn Storage,
        directory: &Path,
        base_offset: i64,
        suffix: &str,
    ) -> Result<Self, StorageError> {
        let segment = Self::with_suffix(directory, base_offset, suffix, &FileSizes::new());
        // A file of that name can only be a leftover of a crash: its bytes were never acknowledged.
        segment.log.create(storage)?.set_len(0)?;
        Ok(segment)
    }

    pub(crate) fn base_offset(&self) -> i64 {
        self.base_offset
    }

    pub(crate) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    pub(crate) fn set_end_offset(&mut self, end_offset: i64) {
        self.end_offset = end_offset;
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.size_bytes == 0
    }

    pub(crate) fn path(&self) -> &Path {
        self.log.path()
    }

    pub(crate) fn first_timestamp(&self) -> Option<i64> {
        self.first_timestamp
    }

    pub(crate) fn open_log(&self, storage: &dyn Storage) -> Result<Arc<StoredFile>, StorageError> {
        self.log.open(storage)
    }

    /// The file, if it has bytes that are not synced.
    pub(crate) fn unsynced(&self) -> Option<&Arc<StoredFile>> {
        self.unsynced.as_ref()
    }

    /// Unpins the file after all its bytes were synced.
    pub(crate) fn set_synced(&mut self) {
        self.unsynced = None;
    }

    /// Appends `parts`, which must be whole batches. On an error the file is truncated to its previous
    /// length, and the failure reports whether that worked.
    pub(crate) fn write(
        &mut self,
        storage: &dyn Storage,
        parts: &mut [IoSlice<'_>],
    ) -> Result<(), WriteFailure> {
        let file = match &self.unsynced {
            Some(file) => Arc::clone(file),
            None => self.log.open(storage).map_err(|error| WriteFailure { error, undone: true })?,
        };
        if let Err(error) = file.write_all_at(parts, self.size_bytes) {
            return Err(WriteFailure { error, undone: file.set_len(self.size_bytes).is_ok() });
        }
        self.unsynced = Some(file);
        Ok(())
    }

    /// Updates size, offsets, timestamps and indexes for a batch that was written at the end of the file.
    pub(crate) fn note_batch(
        &mut self,
        storage: &dyn Storage,
        header: &BatchHeader,
        index_interval_bytes: u32,
    ) -> Result<(), StorageError> {
        let position = self.size_bytes;
        self.size_bytes += header.size_bytes() as u64;
        self.end_offset = header.end_offset();
        self.note_timestamp(storage, header)?;
        if self.bytes_since_entry > u64::from(index_interval_bytes) {
            let position = u32::try_from(position).expect("a segment rolls before it passes 2 GiB");
            self.offsets.push(OffsetEntry { offset: header.last_offset(), position });
            self.note_largest_timestamp(storage)?;
            self.bytes_since_entry = 0;
        }
        self.bytes_since_entry += header.size_bytes() as u64;
        Ok(())
    }

    /// Writes the buffered index entries if there are enough of them.
    pub(crate) fn flush_indexes_if_due(&mut self, storage: &dyn Storage) -> Result<(), StorageError> {
        if self.offsets.is_flush_due() {
            self.offsets.flush(storage)?;
        }
        if self.times.is_flush_due() { self.times.flush(storage) } else { Ok(()) }
    }

    fn note_timestamp(&mut self, storage: &dyn Storage, header: &BatchHeader) -> Result<(), StorageError> {
        self.first_timestamp.get_or_insert(header.max_timestamp);
        if header.max_timestamp > self.largest_timestamp(storage)?.timestamp {
            let largest = TimestampOffset { timestamp: header.max_timestamp, offset: header.last_offset() };
            self.largest = OnceLock::from(largest);
        }
        Ok(())
    }

    /// The largest timestamp and the last offset of the first batch that has it; timestamp -1 if there is none.
    pub(crate) fn largest_timestamp(&self, storage: &dyn Storage) -> Result<TimestampOffset, StorageError> {
        if let Some(largest) = self.largest.get() {
            return Ok(*largest);
        }
        let none = TimestampOffset { timestamp: NO_TIMESTAMP, offset: self.base_offset };
        let last = self.times.last(storage)?.unwrap_or(none);
        Ok(*self.largest.get_or_init(|| last))
    }

    /// Adds the largest timestamp to the time index; done whenever the offset index grows and at the end.
    pub(crate) fn note_largest_timestamp(&mut self, storage: &dyn Storage) -> Result<(), StorageError> {
        let largest = self.largest_timestamp(storage)?;
        if largest.timestamp == NO_TIMESTAMP { Ok(()) } else { self.times.note(storage, largest) }
    }

    /// Replaces the time index with `entries`, whose timestamps must increase. Durable on return.
    pub(crate) fn replace_time_index(
        &mut self,
        storage: &dyn Storage,
        entries: Vec<TimestampOffset>,
    ) -> Result<(), StorageError> {
        self.times.truncate(storage, 0)?;
        entries.into_iter().for_each(|entry| self.times.push(entry));
        self.largest = OnceLock::new();
        self.times.flushed_file(storage)?.sync_data()
    }

    /// The end offset of the last batch in the file, which is below [`Self::end_offset`] if a gap follows. Batches whose
    /// offsets overlap are corrupt and say nothing about a gap: the checksum does not cover the base offset.
    pub(crate) fn stored_end_offset(&self, storage: &dyn Storage) -> Result<i64, ScanError> {
        let file = self.open_log(storage)?;
        let last_entry = self.offsets.last(storage)?.map_or(0, |entry| u64::from(entry.position));
        let mut end_offset = self.base_offset;
        // The index has no checksum, so an apparent gap is confirmed from the start of the file.
        for start in [last_entry, 0] {
            let mut scan = BatchScan::new(&file, start, self.size_bytes);
            end_offset = self.base_offset;
            while let Some((position, header)) = scan.next_header()? {
                if header.base_offset < end_offset {
                    let base_offset = header.base_offset;
                    let last_offset_delta = header.last_offset_delta;
                    let source = BatchError::InvalidOffsetDelta { base_offset, last_offset_delta };
                    return Err(ScanError::Damaged { path: self.path().to_path_buf(), position, source });
                }
                end_offset = header.end_offset();
            }
            if end_offset == self.end_offset {
                break;
            }
        }
        Ok(end_offset)
    }

    /// Returns whether any index entries are buffered.
    pub(crate) fn has_pending_entries(&self) -> bool {
        self.offsets.has_pending() || self.times.has_pending() || self.transactions.has_pending()
    }

    /// Completes and flushes the indexes, and returns their files for syncing.
    pub(crate) fn complete_indexes(
        &mut self,
        storage: &dyn Storage,
    ) -> Result<Vec<Arc<StoredFile>>, StorageError> {
        self.note_largest_timestamp(storage)?;
        let mut files = vec![self.offsets.flushed_file(storage)?, self.times.flushed_file(storage)?];
        if self.transactions.len() > 0 {
            files.push(self.transactions.flushed_file(storage)?);
        }
        Ok(files)
    }

    /// Returns the position and header of the first batch whose last offset is at least `offset`.
    pub(crate) fn find_batch(
        &self,
        storage: &dyn Storage,
        offset: i64,
    ) -> Result<Option<(u64, BatchHeader)>, ScanError> {
        let file = self.open_log(storage)?;
        let start = self.offsets.position_of(storage, offset)?;
        let mut scan = BatchScan::new(&file, start, self.size_bytes);
        while let Some((position, header)) = scan.next_header()? {
            if header.last_offset() >= offset {
                return Ok(Some((position, header)));
            }
        }
        Ok(None)
    }

    /// Returns the end of the last whole batch from `start` on that is within `limit` (a position in the file) and
    /// below `end_offset`, or `start` if not even the first batch is.
    pub(crate) fn find_end(
        &self,
        storage: &dyn Storage,
        start: BatchBoundary,
        limit: u64,
        end_offset: i64,
    ) -> Result<BatchBoundary, ScanError> {
        if limit >= self.size_bytes && end_offset >= self.end_offset {
            return Ok(BatchBoundary { position: self.size_bytes, offset: self.end_offset });
        }
        // If an indexed batch is within both bounds, so are all batches before it.
        let by_offset = if end_offset < self.end_offset {
            self.offsets.position_of(storage, end_offset - 1)?
        } else {
            self.size_bytes
        };
        let by_size = self.offsets.batch_before(storage, limit)?;
        let file = self.open_log(storage)?;
        let mut scan = BatchScan::new(&file, by_offset.min(by_size).max(start.position), self.size_bytes);
        let mut end = BatchBoundary { position: scan.position(), offset: start.offset };
        while let Some((position, header)) = scan.next_header()? {
            if scan.position() > limit || header.end_offset() > end_offset {
                return Ok(BatchBoundary { position, offset: header.base_offset });
            }
            end = BatchBoundary { position: scan.position(), offset: header.end_offset() };
        }
        Ok(end)
    }

    /// Reads one whole batch and verifies its checksum.
    pub(crate) fn read_batch(
        &self,
        storage: &dyn Storage,
        position: u64,
    ) -> Result<Option<RecordBatch>, ScanError> {
        let file = self.open_log(storage)?;
        // Recovery calls this for every transaction marker, so nothing is read ahead.
        BatchScan::new(&file, position, self.size_bytes).with_batch_window(0).next_batch()
    }

    /// Rewrites the batches from `offset` on in place, which marks their pages dirty for the next sync.
    pub(crate) fn rewrite_from(&self, storage: &dyn Storage, offset: i64) -> Result<(), ScanError> {
        const CHUNK: u64 = 1 << 20;
        let Some((mut position, _)) = self.find_batch(storage, offset)? else {
            return Ok(());
        };
        let file = self.open_log(storage)?;
        while position < self.size_bytes {
            let len = CHUNK.min(self.size_bytes - position);
            let mut bytes = vec![0; usize::try_from(len).expect("a chunk fits into memory")];
            file.read_exact_at(&mut bytes, position)?;
            file.write_all_at(&mut [IoSlice::new(&bytes)], position)?;
            position += len;
        }
        Ok(())
    }

    /// Truncates the file and its indexes at `position`, where the batch at `offset` begins.
    pub(crate) fn truncate(
        &mut self,
        storage: &dyn Storage,
        position: u64,
        offset: i64,
    ) -> Result<(), StorageError> {
        let file = self.open_log(storage)?;
        file.set_len(position)?;
        self.unsynced = Some(file);
        self.size_bytes = position;
        self.end_offset = offset;
        self.offsets.cut_at(storage, position)?;
        self.times.cut_at(storage, offset)?;
        self.transactions.cut_at(storage, offset)?;
        // Until `load_tail` runs, the time index gives only a lower bound of the largest remaining timestamp.
        Ok(())
    }

    /// Loads the state of an active segment that its indexes lack: the end offset and largest timestamp from
    /// the headers after the last index entry, and the segment's age from the first header.
    pub(crate) fn load_tail(&mut self, storage: &dyn Storage) -> Result<(), ScanError> {
        self.largest = OnceLock::new();
        self.first_timestamp = None;
        self.end_offset = self.base_offset;
        self.bytes_since_entry = 0;
        if self.is_empty() {
            return Ok(());
        }
        let file = self.open_log(storage)?;
        let first = BatchScan::new(&file, 0, self.size_bytes).next_header()?;
        self.first_timestamp = first.map(|(_, header)| header.max_timestamp);
        let last_entry = self.offsets.last(storage)?.map_or(0, |entry| u64::from(entry.position));
        let mut scan = BatchScan::new(&file, last_entry, self.size_bytes);
        while let Some((_, header)) = scan.next_header()? {
            self.end_offset = header.end_offset();
            self.note_timestamp(storage, &header)?;
        }
        self.bytes_since_entry = self.size_bytes - last_entry;
        Ok(())
    }

    /// Resets the indexes and in-memory state, so that [`Self::note_batch`] can rebuild them from the file.
    pub(crate) fn begin_rebuild(&mut self, storage: &dyn Storage) -> Result<(), StorageError> {
        self.offsets.truncate(storage, 0)?;
        self.times.truncate(storage, 0)?;
        self.transactions.truncate(storage, 0)?;
        self.largest = OnceLock::new();
        self.first_timestamp = None;
        self.bytes_since_entry = 0;
        self.size_bytes = 0;
        self.end_offset = self.base_offset;
        Ok(())
    }

    /// Sizes of the segment's files by the names they have without a suffix; the indexes must be complete.
    pub(crate) fn final_sizes(&self) -> FileSizes {
        let mut sizes = FileSizes::new();
        let mut add = |ending, size| sizes.insert(offset_file_name(self.base_offset, ending), size);
        add(file_names::LOG, self.size_bytes);
        add(file_names::OFFSET_INDEX, self.offsets.size_bytes());
        add(file_names::TIME_INDEX, self.times.size_bytes());
        if self.transactions.len() > 0 {
            add(file_names::TRANSACTION_INDEX, self.transactions.size_bytes());
        }
        sizes
    }

    /// Removes all files of the segment, its batches first.
    pub(crate) fn remove(&self, storage: &dyn Storage) -> Result<(), StorageError> {
        self.log.remove(storage)?;
        self.offsets.remove(storage)?;
        self.times.remove(storage)?;
        self.transactions.remove(storage)
    }

    /// Releases the cached file descriptors.
    pub(crate) fn close(&self, storage: &dyn Storage) {
        self.log.close(storage);
        self.offsets.close(storage);
        self.times.close(storage);
        self.transactions.close(storage);
    }
}
