//! Decides when the memtables of a database are flushed.
//!
//! All databases of a process share one write buffer. When it is full, RocksDB flushes only the database that is being written.
//! Idle databases would thus keep the buffer, and a busy one would write a tiny file for each commit, which multiplies the work of
//! compaction. A writer therefore first flushes the databases that have not been written since its own previous write.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use rocksdb::{ColumnFamily, DB, ErrorKind, FlushOptions};

use super::{L0_SLOWDOWN_TRIGGER, StateMemory};

/// Unflushed changes after which a commit also begins a flush, so that a replay after a crash stays short.
const FLUSH_AFTER_RECORDS: u64 = 500_000;
/// Less than a memtable (64 MiB). RocksDB flushes a full one itself, and the remainder would become a
/// separate small file.
const FLUSH_AFTER_BYTES: u64 = 48 * 1024 * 1024;
/// Idle databases together may keep an eighth of the write buffer.
const IDLE_PART: u64 = 8;

/// The databases that share a write buffer.
#[derive(Default)]
pub(super) struct OpenDatabases {
    databases: Mutex<Vec<Arc<OpenDatabase>>>,
    /// Numbers the writes to all of them.
    write_count: AtomicU64,
}

struct OpenDatabase {
    database: Arc<DB>,
    /// The column families that are written.
    families: Vec<String>,
    /// The changes since the last call of [`Self::flush`]. RocksDB may have flushed some of them itself.
    unflushed_records: AtomicU64,
    unflushed_bytes: AtomicU64,
    last_write: AtomicU64,
    flushing: Mutex<()>,
}

impl OpenDatabase {
    fn families(&self) -> impl Iterator<Item = &ColumnFamily> {
        self.families
            .iter()
            .map(|name| self.database.cf_handle(name).expect("open created every written family"))
    }

    /// Returns whether a new flush would wait for an earlier one, or for compaction.
    fn is_behind(&self) -> bool {
        self.families().any(|family| {
            let count = |name: &str| {
                self.database.property_int_value_cf(family, name).ok().flatten().unwrap_or(u64::MAX)
            };
            count("rocksdb.num-immutable-mem-table") > 0
                || count("rocksdb.num-files-at-level0") >= L0_SLOWDOWN_TRIGGER as u64 / 2
        })
    }

    /// Begins a flush for the writer of another database, unless that would have to wait.
    fn try_flush(&self) {
        let Some(flushing) = self.flushing.try_lock().filter(|_| !self.is_behind()) else { return };
        // The owner gets a lasting error at its next commit.
        if let Err(error) = self.flush(&flushing, false) {
            tracing::debug!(%error, path = %self.database.path().display(), "cannot flush an idle database");
        }
    }

    fn flush(&self, _flushing: &MutexGuard<'_, ()>, is_awaited: bool) -> Result<(), rocksdb::Error> {
        let families: Vec<_> = self.families().collect();
        let mut options = FlushOptions::default();
        options.set_wait(is_awaited);
        match self.database.flush_cfs_opt(&families, &options) {
            // Compaction is far behind. The next commit stalls for it and retries the flush.
            Err(error) if !is_awaited && error.kind() == ErrorKind::TryAgain => return Ok(()),
            flushed => flushed?,
        }
        self.unflushed_records.store(0, Ordering::Relaxed);
        self.unflushed_bytes.store(0, Ordering::Relaxed);
        Ok(())
    }
}

/// The memtables of one database. Once this is dropped, no other writer uses the database.
pub(super) struct Memtables {
    own: Arc<OpenDatabase>,
    memory: StateMemory,
}

impl Memtables {
    pub(super) fn new(database: &Arc<DB>, families: Vec<String>, memory: &StateMemory) -> Self {
        let own = Arc::new(OpenDatabase {
            database: Arc::clone(database),
            families,
            unflushed_records: AtomicU64::new(0),
            unflushed_bytes: AtomicU64::new(0),
            last_write: AtomicU64::new(0),
            flushing: Mutex::new(()),
        });
        memory.databases.databases.lock().push(Arc::clone(&own));
        Self { own, memory: memory.clone() }
    }

    /// Flushes all families atomically. Without `is_awaited` it waits only for the previous flush, so at most two memtables are in
    /// memory.
    pub(super) fn flush(&self, is_awaited: bool) -> Result<(), rocksdb::Error> {
        self.own.flush(&self.own.flushing.lock(), is_awaited)
    }

    /// Begins to flush the idle databases if the write buffer is nearly full. Call it before a write.
    pub(super) fn make_room(&self) {
        let buffer_bytes = self.memory.write_buffer_bytes;
        // RocksDB flushes the writer at seven eighths.
        if self.memory.write_buffers.get_usage() < buffer_bytes / 4 * 3 {
            return;
        }
        // If another writer has the list, it is making room.
        let Some(databases) = self.memory.databases.databases.try_lock() else { return };
        let kept_bytes = buffer_bytes as u64 / IDLE_PART / databases.len() as u64;
        let previous_write = self.own.last_write.load(Ordering::Relaxed);
        for other in databases.iter() {
            let is_idle = other.last_write.load(Ordering::Relaxed) < previous_write;
            if is_idle && other.unflushed_bytes.load(Ordering::Relaxed) > kept_bytes {
                other.try_flush();
            }
        }
    }

    /// Counts a write, and begins a flush if enough changes have accumulated.
    pub(super) fn note_write(&self, records: u64, bytes: u64) -> Result<(), rocksdb::Error> {
        let number = self.memory.databases.write_count.fetch_add(1, Ordering::Relaxed) + 1;
        self.own.last_write.store(number, Ordering::Relaxed);
        let unflushed_records = self.own.unflushed_records.fetch_add(records, Ordering::Relaxed) + records;
        let unflushed_bytes = self.own.unflushed_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if unflushed_records >= FLUSH_AFTER_RECORDS || unflushed_bytes >= FLUSH_AFTER_BYTES {
            self.flush(false)?;
        }
        Ok(())
    }
}

impl Drop for Memtables {
    fn drop(&mut self) {
        self.memory.databases.databases.lock().retain(|other| !Arc::ptr_eq(other, &self.own));
    }
}
