//! A file of sorted, fixed-size entries, used by the offset, time and transaction indexes.
//!
//! Entries are buffered in memory and written in blocks. A binary search reads a few single entries and one
//! block. There is no header or checksum, because a suspect index is rebuilt from the log.

use crate::storage::{LazyFile, Storage, StorageError, StoredFile};
use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Number of buffered entries that triggers a write.
const MAX_PENDING: usize = 512;

/// Number of entries that the last step of a search reads.
const BLOCK: u64 = 256;

/// One entry of an index file.
pub(crate) trait IndexEntry: Copy {
    /// Bytes of the entry in the file.
    const SIZE: usize;

    fn encode(&self, base_offset: i64, output: &mut Vec<u8>);

    /// Decodes an entry from exactly [`Self::SIZE`] bytes.
    fn decode(base_offset: i64, bytes: &[u8]) -> Self;
}

/// Sorted entries: the first `stored` ones in the file, the rest in memory.
#[derive(Debug)]
pub(crate) struct EntryFile<E> {
    base_offset: i64,
    file: LazyFile,
    stored: u64,
    pending: Vec<E>,
    /// The last entry, cached on first use.
    last: OnceLock<E>,
    /// Where the last file search ended. The next search starts there, because most readers are sequential.
    last_found: AtomicU64,
}

impl<E: IndexEntry> EntryFile<E> {
    /// Wraps the file at `path`, of `size_bytes`. A trailing partial entry is ignored.
    pub(crate) fn new(path: PathBuf, base_offset: i64, size_bytes: u64) -> Self {
        Self {
            base_offset,
            file: LazyFile::new(path),
            stored: size_bytes / E::SIZE as u64,
            pending: Vec::new(),
            last: OnceLock::new(),
            last_found: AtomicU64::new(0),
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.stored + self.pending.len() as u64
    }

    /// Bytes of all entries.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.len() * E::SIZE as u64
    }

    pub(crate) fn push(&mut self, entry: E) {
        self.pending.push(entry);
        self.last = OnceLock::from(entry);
    }

    /// Returns whether any entries are buffered.
    pub(crate) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns whether enough entries are buffered to write them.
    pub(crate) fn is_flush_due(&self) -> bool {
        self.pending.len() >= MAX_PENDING
    }

    /// Writes the buffered entries.
    pub(crate) fn flush(&mut self, storage: &dyn Storage) -> Result<(), StorageError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let mut bytes = Vec::with_capacity(self.pending.len() * E::SIZE);
        for entry in &self.pending {
            entry.encode(self.base_offset, &mut bytes);
        }
        let file = self.file.create(storage)?;
        file.write_all_at(&mut [IoSlice::new(&bytes)], self.stored * E::SIZE as u64)?;
        self.stored += self.pending.len() as u64;
        self.pending.clear();
        Ok(())
    }

    /// Writes the buffered entries and returns the file for syncing. Creates the file if it does not exist.
    pub(crate) fn flushed_file(&mut self, storage: &dyn Storage) -> Result<Arc<StoredFile>, StorageError> {
        self.flush(storage)?;
        self.file.create(storage)
    }

    /// Keeps the first `count` entries.
    pub(crate) fn truncate(&mut self, storage: &dyn Storage, count: u64) -> Result<(), StorageError> {
        self.pending.truncate(usize::try_from(count.saturating_sub(self.stored)).unwrap_or(usize::MAX));
        self.last = OnceLock::new();
        if count < self.stored {
            self.file.create(storage)?.set_len(count * E::SIZE as u64)?;
            self.stored = count;
        }
        Ok(())
    }

    /// The entry at `index`, which must be below [`Self::len`].
    pub(crate) fn get(&self, storage: &dyn Storage, index: u64) -> Result<E, StorageError> {
        match index.checked_sub(self.stored) {
            Some(pending) => Ok(self.pending[usize::try_from(pending).expect("the index fits in usize")]),
            None => {
                let file = self.file.open(storage)?;
                Ok(self.read(&file, index, 1)?[0])
            }
        }
    }

    pub(crate) fn last(&self, storage: &dyn Storage) -> Result<Option<E>, StorageError> {
        let Some(index) = self.len().checked_sub(1) else {
            return Ok(None);
        };
        if self.last.get().is_none() {
            let last = self.get(storage, index)?;
            self.last.get_or_init(|| last);
        }
        Ok(self.last.get().copied())
    }

    /// The last entry for which `is_before` holds; it must hold for a prefix of the entries.
    pub(crate) fn last_before(
        &self,
        storage: &dyn Storage,
        is_before: impl Fn(&E) -> bool,
    ) -> Result<Option<E>, StorageError> {
        Ok(self.search(storage, is_before)?.1)
    }

    /// How many entries `is_before` holds for; they must be a prefix.
    pub(crate) fn count_before(
        &self,
        storage: &dyn Storage,
        is_before: impl Fn(&E) -> bool,
    ) -> Result<u64, StorageError> {
        Ok(self.search(storage, is_before)?.0)
    }

    /// The length of the prefix for which `is_before` holds, and its last entry.
    fn search(
        &self,
        storage: &dyn Storage,
        is_before: impl Fn(&E) -> bool,
    ) -> Result<(u64, Option<E>), StorageError> {
        if self.stored == 0 || self.pending.first().is_some_and(&is_before) {
            let count = self.pending.partition_point(is_before);
            let last = count.checked_sub(1).map(|index| self.pending[index]);
            return Ok((self.stored + count as u64, last));
        }
        let file = self.file.open(storage)?;
        // `is_before` holds for the entry at `low`, unless that is the first one, and not for the one at `high`.
        let mut low = 0;
        let mut high = self.stored;
        let last_found = self.last_found.load(Ordering::Relaxed).min(high - 1);
        let mut start = last_found.saturating_sub(BLOCK / 8);
        loop {
            let block = self.read(&file, start, BLOCK.min(high - start))?;
            let count = block.partition_point(&is_before);
            let end = start + block.len() as u64;
            if count == 0 && start > low {
                high = start;
            } else if count == block.len() && end < high {
                low = end - 1;
            } else {
                let last = count.checked_sub(1);
                self.last_found.store(start + last.unwrap_or(0) as u64, Ordering::Relaxed);
                return Ok((start + count as u64, last.map(|index| block[index])));
            }
            while high - low > BLOCK {
                let middle = low + (high - low) / 2;
                if is_before(&self.read(&file, middle, 1)?[0]) { low = middle } else { high = middle }
            }
            start = low;
        }
    }

    /// All entries from `start` on.
    pub(crate) fn read_from(&self, storage: &dyn Storage, start: u64) -> Result<Vec<E>, StorageError> {
        let mut entries = Vec::new();
        if start < self.stored {
            entries = self.read(&*self.file.open(storage)?, start, self.stored - start)?;
        }
        let in_memory = usize::try_from(start.saturating_sub(self.stored)).unwrap_or(usize::MAX);
        entries.extend_from_slice(self.pending.get(in_memory..).unwrap_or_default());
        Ok(entries)
    }

    /// Removes the file, if it was ever written.
    pub(crate) fn remove(&self, storage: &dyn Storage) -> Result<(), StorageError> {
        match self.file.remove(storage) {
            Err(error) if error.source.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    pub(crate) fn close(&self, storage: &dyn Storage) {
        self.file.close(storage);
    }

    fn read(&self, file: &StoredFile, start: u64, count: u64) -> Result<Vec<E>, StorageError> {
        let count = usize::try_from(count).expect("an index has fewer than 2^32 entries");
        let mut bytes = vec![0; count * E::SIZE];
        file.read_exact_at(&mut bytes, start * E::SIZE as u64)?;
        Ok(bytes.chunks_exact(E::SIZE).map(|entry| E::decode(self.base_offset, entry)).collect())
    }
}

#[cfg(test)]
mod tests {
    use crate::offset_index::{OffsetEntry, OffsetIndex};
    use crate::storage::Disk;

    #[test]
    fn a_search_result_does_not_depend_on_the_previous_search() {
        let directory = tempfile::tempdir().unwrap();
        let storage = Disk::new(10);
        let mut index = OffsetIndex::new(directory.path().join("index"), 0, 0);
        let entry = |number: u32| OffsetEntry { offset: i64::from(number) * 10, position: number };
        let count = 3_000_u32;
        for number in 0..count {
            index.push(entry(number));
            if number == count - 100 {
                index.flush(&storage).unwrap();
            }
        }
        let steps = [1, 7, 255, 256, 257, 1_009, 2_999];
        for step in steps {
            let mut at = 0;
            for _ in 0..count {
                at = (at + step) % (count + 2);
                let before = |entry: &OffsetEntry| entry.position < at;
                let expected = at.min(count);
                assert_eq!(index.count_before(&storage, before).unwrap(), u64::from(expected));
                assert_eq!(index.last_before(&storage, before).unwrap(), expected.checked_sub(1).map(entry));
            }
        }
        index.truncate(&storage, 5).unwrap();
        assert_eq!(index.last_before(&storage, |_| true).unwrap(), Some(entry(4)));
    }
}
