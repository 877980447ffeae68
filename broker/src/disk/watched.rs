//! A storage that reports the duration of its operations, and any lack of space, to a `DiskWatch`.

use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tidemill_log::storage::{DirectoryEntry, FileHandle, OpenFiles, OpenMode};
use tidemill_log::{Storage, StorageError, StoredFile};

use super::watch::{DiskWatch, is_out_of_space};

/// A storage under observation.
#[derive(Debug)]
pub(crate) struct WatchedStorage {
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) watch: Arc<DiskWatch>,
}

impl WatchedStorage {
    fn observe<T>(&self, work: impl FnOnce() -> Result<T, StorageError>) -> Result<T, StorageError> {
        let _operation = self.watch.begin();
        work().inspect_err(|error| note_error(&self.watch, &error.source))
    }
}

fn note_error(watch: &DiskWatch, error: &io::Error) {
    if is_out_of_space(error) {
        watch.note_out_of_space();
    }
}

impl Storage for WatchedStorage {
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<StoredFile>, StorageError> {
        let file = self.observe(|| self.storage.open(path, mode))?;
        let handle =
            Arc::into_inner(file).expect("a storage does not keep the files that it opens").into_handle();
        let watched =
            WatchedFile { handle, watch: Arc::clone(&self.watch), unsynced_bytes: AtomicU64::new(0) };
        Ok(Arc::new(StoredFile::new(path.to_owned(), Box::new(watched))))
    }

    fn create_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.observe(|| self.storage.create_directory(path))
    }

    fn list(&self, path: &Path) -> Result<Vec<DirectoryEntry>, StorageError> {
        // Its time grows with the number of entries, so a slow listing is no hang.
        self.storage.list(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        self.observe(|| self.storage.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> Result<(), StorageError> {
        self.observe(|| self.storage.remove_file(path))
    }

    fn remove_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.observe(|| self.storage.remove_directory(path))
    }

    fn sync_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.observe(|| self.storage.sync_directory(path))
    }

    fn open_files(&self) -> &OpenFiles {
        self.storage.open_files()
    }
}

#[derive(Debug)]
struct WatchedFile {
    handle: Box<dyn FileHandle>,
    watch: Arc<DiskWatch>,
    unsynced_bytes: AtomicU64,
}

impl WatchedFile {
    fn observe<T>(&self, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let _operation = self.watch.begin();
        work().inspect_err(|error| note_error(&self.watch, error))
    }
}

impl FileHandle for WatchedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.observe(|| self.handle.read_at(buffer, position))
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        let written = self.observe(|| self.handle.write_at(parts, position))?;
        self.unsynced_bytes.fetch_add(written as u64, Ordering::Relaxed);
        Ok(written)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.observe(|| self.handle.set_len(len))
    }

    fn size_bytes(&self) -> io::Result<u64> {
        self.observe(|| self.handle.size_bytes())
    }

    fn sync_data(&self) -> io::Result<()> {
        let _operation = self.watch.begin_sync(self.unsynced_bytes.swap(0, Ordering::Relaxed));
        self.handle.sync_data().inspect_err(|error| note_error(&self.watch, error))
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        self.handle.as_fd()
    }

    fn modified_ms(&self) -> Option<i64> {
        self.handle.modified_ms()
    }
}
