//! Defers creating a task's RocksDB database until its first commit, so that tasks with empty stores have
//! none.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use super::backend::{
    Found, Properties, RangeScanner, SeparateScans, StateBackend, StateView, StoreCheckpoint, StoreLayout,
    Visit,
};
use super::changes::Changes;
use super::memory_store::MemoryView;
use super::{RocksDbBackend, StateError, StateMemory};

/// A backend that reads as empty until its first write creates the database.
pub(crate) struct LazyDatabase {
    path: PathBuf,
    layouts: Vec<StoreLayout>,
    memory: StateMemory,
    database: OnceLock<RocksDbBackend>,
    /// Whether a long restore is in progress. Most start before the database exists.
    is_restoring: AtomicBool,
}

impl LazyDatabase {
    /// Opens the database at `path` if it exists.
    ///
    /// # Errors
    /// [`StateError`] if an existing database cannot be opened.
    pub(crate) fn open(
        path: PathBuf,
        layouts: Vec<StoreLayout>,
        memory: &StateMemory,
    ) -> Result<Self, StateError> {
        let is_there = path.exists();
        let database = OnceLock::new();
        let is_restoring = AtomicBool::new(false);
        let database = Self { path, layouts, memory: memory.clone(), database, is_restoring };
        if is_there {
            database.for_writing()?;
        }
        Ok(database)
    }

    /// Returns the database, creating it if necessary. Only the task's owner writes, so there is no race.
    fn for_writing(&self) -> Result<&RocksDbBackend, StateError> {
        if let Some(database) = self.database.get() {
            return Ok(database);
        }
        let database = RocksDbBackend::open(&self.path, &self.layouts, &self.memory)?;
        if self.is_restoring.load(Ordering::Relaxed) {
            database.note_restore(true);
        }
        Ok(self.database.get_or_init(|| database))
    }
}

impl StateBackend for LazyDatabase {
    fn get(&self, store: usize, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.database.get().map_or(Ok(None), |database| database.get(store, key))
    }

    fn get_many(&self, store: usize, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        self.database.get().map_or(Ok(()), |database| database.get_many(store, keys, found))
    }

    fn scan(&self, store: usize, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        self.database.get().map_or(Ok(()), |database| database.scan(store, min, end, visit))
    }

    fn scanner(&self, store: usize, end: &[u8]) -> Box<dyn RangeScanner + '_> {
        match self.database.get() {
            Some(database) => database.scanner(store, end),
            None => Box::new(SeparateScans { backend: self, store }),
        }
    }

    fn view(&self, store: usize, min: &[u8], end: Option<&[u8]>) -> Arc<dyn StateView> {
        self.database
            .get()
            .map_or_else(|| Arc::new(MemoryView::default()) as _, |database| database.view(store, min, end))
    }

    fn checkpoint(&self, store: usize) -> Result<Option<StoreCheckpoint>, StateError> {
        self.database.get().map_or(Ok(None), |database| database.checkpoint(store))
    }

    fn properties(&self, store: usize) -> Properties {
        self.database.get().map_or_else(Vec::new, |database| database.properties(store))
    }

    fn apply(&self, changes: &Changes, checkpoints: &[(usize, StoreCheckpoint)]) -> Result<(), StateError> {
        self.for_writing()?.apply(changes, checkpoints)
    }

    fn restore(
        &self,
        store: usize,
        changes: &Changes,
        checkpoint: StoreCheckpoint,
    ) -> Result<(), StateError> {
        self.for_writing()?.restore(store, changes, checkpoint)
    }

    fn flush(&self) -> Result<(), StateError> {
        self.database.get().map_or(Ok(()), RocksDbBackend::flush)
    }

    fn note_restore(&self, is_restoring: bool) {
        self.is_restoring.store(is_restoring, Ordering::Relaxed);
        self.database.get().into_iter().for_each(|database| database.note_restore(is_restoring));
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn open(path: &Path) -> LazyDatabase {
        let layout = StoreLayout { index: 0, name: Arc::from("counts"), expiry: None, embedded_stores: 0 };
        LazyDatabase::open(path.to_path_buf(), vec![layout], &StateMemory::new(1024 * 1024)).unwrap()
    }

    #[test]
    fn database_created_during_long_restore_defers_compaction() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("rocksdb");
        let database = open(&path);
        database.note_restore(true);
        for number in 0..8_u8 {
            let mut changes = Changes::default();
            changes.add(0, &[number], 7, Some(b"1"));
            database.apply(&changes, &[]).unwrap();
            database.flush().unwrap();
        }
        let files = std::fs::read_dir(&path).unwrap().map(|file| file.unwrap().path());
        assert_eq!(files.filter(|file| file.extension().is_some_and(|end| end == "sst")).count(), 8);
    }

    #[test]
    fn database_is_created_by_the_first_commit_and_can_be_reopened() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("rocksdb");
        let database = open(&path);
        assert_eq!((database.get(0, b"a").unwrap(), database.checkpoint(0).unwrap()), (None, None));
        database.flush().unwrap();
        assert!(!path.exists());
        let mut changes = Changes::default();
        changes.add(0, b"a", 7, Some(b"1"));
        database.apply(&changes, &[(0, StoreCheckpoint::default())]).unwrap();
        database.flush().unwrap();
        drop(database);
        let database = open(&path);
        assert!(database.get(0, b"a").unwrap().is_some());
        assert_eq!(database.checkpoint(0).unwrap(), Some(StoreCheckpoint::default()));
    }
}
