//! A bounded cache of file descriptors, which are opened on first use.
//!
//! Ten thousand partitions have thirty thousand segment and index files, more than a process may open.
//! Eviction is first in, first out. An evicted file stays open while it is still in use (by a fetch being
//! sent, or for unsynced bytes), and is reopened on its next use.

use super::{OpenMode, Storage, StorageError, StoredFile};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

/// The cache of open files.
#[derive(Debug)]
pub struct OpenFiles {
    capacity: usize,
    kept: Mutex<OpenFileQueue>,
}

/// Files by opening sequence number, oldest first.
#[derive(Debug, Default)]
struct OpenFileQueue {
    files: BTreeMap<u64, Arc<StoredFile>>,
    next: u64,
}

impl OpenFiles {
    /// Keeps at most `capacity` files open.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { capacity, kept: Mutex::default() }
    }

    /// Adds a file to the cache and returns its key for [`OpenFiles::forget`].
    fn keep(&self, file: Arc<StoredFile>) -> u64 {
        let mut kept = self.kept();
        let number = kept.next;
        kept.next += 1;
        kept.files.insert(number, file);
        let closed = if kept.files.len() > self.capacity { kept.files.pop_first() } else { None };
        // Close the evicted file outside the lock, since closing is a system call.
        drop(kept);
        drop(closed);
        number
    }

    /// Removes a file from the cache, so that its space is freed if it was deleted.
    fn forget(&self, number: u64) {
        let closed = self.kept().files.remove(&number);
        drop(closed);
    }

    fn kept(&self) -> MutexGuard<'_, OpenFileQueue> {
        self.kept.lock().expect("nothing panics under this lock")
    }
}

/// A file that is opened on first use, and reopened after [`OpenFiles`] evicts it.
#[derive(Debug)]
pub(crate) struct LazyFile {
    path: PathBuf,
    opened: Mutex<Opened>,
}

/// The file while it is open, and its number among the [`OpenFiles`].
#[derive(Debug, Default)]
struct Opened {
    file: Weak<StoredFile>,
    number: Option<u64>,
}

impl LazyFile {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, opened: Mutex::default() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Opens the file, which must exist.
    pub(crate) fn open(&self, storage: &dyn Storage) -> Result<Arc<StoredFile>, StorageError> {
        self.open_as(storage, OpenMode::Existing)
    }

    /// Opens the file, creating it if necessary.
    pub(crate) fn create(&self, storage: &dyn Storage) -> Result<Arc<StoredFile>, StorageError> {
        self.open_as(storage, OpenMode::Create)
    }

    fn open_as(&self, storage: &dyn Storage, mode: OpenMode) -> Result<Arc<StoredFile>, StorageError> {
        let mut opened = self.opened();
        if let Some(file) = opened.file.upgrade() {
            return Ok(file);
        }
        let file = storage.open(&self.path, mode)?;
        opened.file = Arc::downgrade(&file);
        opened.number = Some(storage.open_files().keep(Arc::clone(&file)));
        Ok(file)
    }

    /// Deletes the file. Open handles can still read it.
    pub(crate) fn remove(&self, storage: &dyn Storage) -> Result<(), StorageError> {
        self.close(storage);
        storage.remove_file(&self.path)
    }

    /// Releases the cached descriptor.
    pub(crate) fn close(&self, storage: &dyn Storage) {
        let number = self.opened().number.take();
        if let Some(number) = number {
            storage.open_files().forget(number);
        }
    }

    fn opened(&self) -> MutexGuard<'_, Opened> {
        self.opened.lock().expect("nothing panics under this lock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Disk;

    #[test]
    fn the_oldest_file_is_evicted_and_a_closed_one_is_released_immediately() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::new(2);
        let files: Vec<_> = ["a", "b", "c"].map(|name| LazyFile::new(folder.path().join(name))).into();
        let is_open = |file: &LazyFile| file.opened().file.upgrade().is_some();
        for file in &files {
            drop(file.create(&disk).unwrap());
        }
        assert_eq!(files.iter().map(is_open).collect::<Vec<_>>(), [false, true, true]);
        files[2].close(&disk);
        // Closing an evicted file must not close one that was opened later.
        files[0].close(&disk);
        assert_eq!(files.iter().map(is_open).collect::<Vec<_>>(), [false, true, false]);
        drop(files[2].open(&disk).unwrap());
        assert!(is_open(&files[1]) && is_open(&files[2]));
    }
}
