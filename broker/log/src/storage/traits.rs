//! The `Storage` and `FileHandle` traits, through which the log accesses the file system.
//!
//! Positions and sizes are bytes. Nothing here is durable before `sync_data` (bytes of a file) or
//! `sync_directory` (names created, renamed or removed in it) has returned.

use super::OpenFiles;
use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An operation on a file or directory that failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {}{}", path.display(), position.map(|at| format!(" at byte {at}")).unwrap_or_default())]
pub struct StorageError {
    /// The failed operation, as a verb.
    pub operation: &'static str,
    /// The file or directory.
    pub path: PathBuf,
    /// The byte position in the file, if relevant.
    pub position: Option<u64>,
    /// The underlying I/O error.
    pub source: io::Error,
}

impl StorageError {
    pub(crate) fn new(operation: &'static str, path: &Path, source: io::Error) -> Self {
        Self { operation, path: path.to_path_buf(), position: None, source }
    }

    /// Returns whether the disk was full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.source.kind() == io::ErrorKind::StorageFull
    }

    fn at(operation: &'static str, path: &Path, position: u64, source: io::Error) -> Self {
        Self { operation, path: path.to_path_buf(), position: Some(position), source }
    }
}

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// For reading and writing; it must exist.
    Existing,
    /// For reading and writing; created empty if it does not exist.
    Create,
}

/// A name in a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The last part of the path. Names that are not UTF-8 are not listed: the log writes none.
    pub name: String,
    /// Whether it is a directory.
    pub is_directory: bool,
    /// Size of a file; 0 for directories.
    pub size_bytes: u64,
}

/// A real or simulated file system.
pub trait Storage: Send + Sync + Debug {
    /// Opens a file for reading and writing.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<StoredFile>, StorageError>;

    /// Creates a directory and its parents. Succeeds if it already exists.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn create_directory(&self, path: &Path) -> Result<(), StorageError>;

    /// Lists a directory in no particular order.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn list(&self, path: &Path) -> Result<Vec<DirectoryEntry>, StorageError>;

    /// Renames a file or directory, replacing a file that has the new name.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError>;

    /// Removes a file. Its bytes stay readable through files opened before.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn remove_file(&self, path: &Path) -> Result<(), StorageError>;

    /// Removes an empty directory.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn remove_directory(&self, path: &Path) -> Result<(), StorageError>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    fn sync_directory(&self, path: &Path) -> Result<(), StorageError>;

    /// Returns the cache of open files.
    fn open_files(&self) -> &OpenFiles;
}

/// An open file of some [`Storage`].
pub trait FileHandle: Send + Sync + Debug {
    /// Reads up to `buffer.len()` bytes; 0 at the end of the file.
    ///
    /// # Errors
    /// The underlying I/O error.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;

    /// Writes some or all of `parts`, one after the other; returns how many bytes.
    ///
    /// # Errors
    /// The underlying I/O error.
    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize>;

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// The underlying I/O error.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Returns the size of the file in bytes.
    ///
    /// # Errors
    /// The underlying I/O error.
    fn size_bytes(&self) -> io::Result<u64>;

    /// Makes the file's bytes and size durable.
    ///
    /// # Errors
    /// The underlying I/O error. The unsynced bytes may then be lost, even if a later sync succeeds.
    fn sync_data(&self) -> io::Result<()>;

    /// Returns the descriptor for `sendfile`, if there is one.
    fn as_fd(&self) -> Option<BorrowedFd<'_>>;

    /// The time of the last write in milliseconds since the epoch, if the storage knows it.
    fn modified_ms(&self) -> Option<i64> {
        None
    }
}

/// An open file and its path. It stays open, and its bytes readable, while anyone holds it.
#[derive(Debug)]
pub struct StoredFile {
    path: PathBuf,
    handle: Box<dyn FileHandle>,
}

impl StoredFile {
    /// Wraps an open handle.
    #[must_use]
    pub fn new(path: PathBuf, handle: Box<dyn FileHandle>) -> Self {
        Self { path, handle }
    }

    /// Returns the handle, for a storage that wraps another.
    #[must_use]
    pub fn into_handle(self) -> Box<dyn FileHandle> {
        self.handle
    }

    /// Returns the path at which the file was opened. It may have been renamed or removed since.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the descriptor for `sendfile`; `None` on a simulated disk.
    #[must_use]
    pub fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        self.handle.as_fd()
    }

    /// See [`FileHandle::modified_ms`].
    pub(crate) fn modified_ms(&self) -> Option<i64> {
        self.handle.modified_ms()
    }

    /// Returns the size of the file in bytes.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    pub fn size_bytes(&self) -> Result<u64, StorageError> {
        self.handle.size_bytes().map_err(|source| StorageError::new("get the size of", &self.path, source))
    }

    /// Fills `buffer` from `position`, stopping at the end of the file. Returns the number of bytes read.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    pub fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<usize, StorageError> {
        let mut filled = 0;
        while filled < buffer.len() {
            let at = position + filled as u64;
            match self.handle.read_at(&mut buffer[filled..], at) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(source) => return Err(StorageError::at("read", &self.path, at, source)),
            }
        }
        Ok(filled)
    }

    /// Fills `buffer` from `position`.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error, or if the file ends too early.
    pub fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> Result<(), StorageError> {
        let filled = self.read_at(buffer, position)?;
        if filled == buffer.len() {
            return Ok(());
        }
        let source = io::Error::from(io::ErrorKind::UnexpectedEof);
        Err(StorageError::at("read", &self.path, position + filled as u64, source))
    }

    /// Writes all of `parts`, one after the other, at `position`.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error. Some of the bytes may have been written.
    pub fn write_all_at(&self, parts: &mut [IoSlice<'_>], position: u64) -> Result<(), StorageError> {
        let mut parts = parts;
        let mut at = position;
        IoSlice::advance_slices(&mut parts, 0);
        while !parts.is_empty() {
            match self.handle.write_at(parts, at) {
                Ok(0) => {
                    let source = io::Error::from(io::ErrorKind::WriteZero);
                    return Err(StorageError::at("write", &self.path, at, source));
                }
                Ok(count) => {
                    at += count as u64;
                    IoSlice::advance_slices(&mut parts, count);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(source) => return Err(StorageError::at("write", &self.path, at, source)),
            }
        }
        Ok(())
    }

    /// Truncates the file to `len` bytes.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error.
    pub fn set_len(&self, len: u64) -> Result<(), StorageError> {
        self.handle.set_len(len).map_err(|source| StorageError::at("truncate", &self.path, len, source))
    }

    /// Makes the file's bytes and size durable.
    ///
    /// # Errors
    /// [`StorageError`] on an I/O error. The unsynced bytes may then be lost, even if a later sync succeeds.
    pub fn sync_data(&self) -> Result<(), StorageError> {
        self.handle.sync_data().map_err(|source| StorageError::new("sync", &self.path, source))
    }
}
