//! The storage of a standalone worker. As in Kafka Connect, state is kept in memory and offsets are also
//! written to a file.

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Mutex as AsyncMutex, watch};

use super::java_map;
use super::table::{EndOffsets, ReplayState, StorageError, TableEntry};

/// An in-memory table, optionally backed by a file.
pub(super) struct LocalTable<F> {
    state: Mutex<F>,
    file: AsyncMutex<Option<MapFile>>,
    end: watch::Sender<EndOffsets>,
}

/// The backing file and its entries.
struct MapFile {
    path: PathBuf,
    entries: BTreeMap<Bytes, Bytes>,
    /// Keeps other workers from using the file.
    _lock: File,
}

impl<F: ReplayState> LocalTable<F> {
    /// Creates a table without a backing file.
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), file: AsyncMutex::default(), end: watch::Sender::default() }
    }

    /// Loads a table from a file, which need not exist yet.
    pub(super) fn open(path: &Path) -> Result<Self, StorageError> {
        let lock = lock(path).map_err(|error| failed("lock", path, error))?;
        let entries = match std::fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
            read => read.and_then(|bytes| java_map::read(&bytes)),
        };
        let entries = entries.map_err(|error| failed("read", path, error))?;
        let table = Self::new();
        table.apply(entries.iter().map(|(key, value)| (&key[..], Some(&value[..]))));
        Ok(Self {
            file: AsyncMutex::new(Some(MapFile { path: path.to_owned(), entries, _lock: lock })),
            ..table
        })
    }

    fn apply<'a>(&self, entries: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>) {
        let mut end = self.end.borrow().get(&0).copied().unwrap_or_default();
        let mut state = self.state.lock();
        for (key, value) in entries {
            state.apply(key, value, end);
            end += 1;
        }
        drop(state);
        self.end.send_replace(EndOffsets::from([(0, end)]));
    }

    pub(super) fn state(&self) -> MutexGuard<'_, F> {
        self.state.lock()
    }

    pub(super) fn changes(&self) -> watch::Receiver<EndOffsets> {
        self.end.subscribe()
    }

    pub(super) async fn put(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        let mut file = self.file.lock().await;
        if let Some(file) = &mut *file {
            file.put(&entries).await.map_err(|error| failed("write", &file.path, error))?;
        }
        self.apply(entries.iter().map(|(key, value)| (&key[..], value.as_deref())));
        Ok(())
    }
}

/// Locks a file next to the offset file, which is itself replaced by each write.
fn lock(path: &Path) -> io::Result<File> {
    let mut lock_path = path.to_owned().into_os_string();
    lock_path.push(".lock");
    let file = File::options().create(true).append(true).open(lock_path)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(io::Error::other("another worker uses it; set offset.storage.file.filename to another file"))
        }
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn failed(action: &'static str, path: &Path, source: io::Error) -> StorageError {
    StorageError { action, place: path.display().to_string(), source: source.into() }
}

impl MapFile {
    /// Applies changes and replaces the file atomically.
    async fn put(&mut self, changed: &[TableEntry]) -> io::Result<()> {
        for (key, value) in changed.iter().cloned() {
            match value {
                Some(value) => self.entries.insert(key, value),
                None => self.entries.remove(&key),
            };
        }
        let mut next = self.path.clone().into_os_string();
        next.push(".next");
        tokio::fs::write(&next, java_map::write(&self.entries)).await?;
        tokio::fs::File::open(&next).await?.sync_all().await?;
        tokio::fs::rename(next, &self.path).await
    }
}
