//! The memory budget of the databases of a process.

use std::sync::Arc;

use rocksdb::{Cache, WriteBufferManager};

use super::memtables::OpenDatabases;

/// The default of RocksDB.
pub(super) const MEMTABLE_BYTES: usize = 64 * 1024 * 1024;
/// Each memtable takes at least one arena block and its filter, so they are small enough for hundreds of tasks.
pub(super) const ARENA_BLOCK_BYTES: usize = 64 * 1024;
const MEMTABLE_FILTER_BYTES: usize = 256 * 1024;
/// The filter when the databases of many applications, most of them small, share the budget.
const SMALL_MEMTABLE_FILTER_BYTES: usize = 64 * 1024;

/// The memory that the databases of a process share: block cache and write buffers.
#[derive(Clone)]
pub struct StateMemory {
    pub(super) cache: Cache,
    pub(super) write_buffers: WriteBufferManager,
    pub(super) write_buffer_bytes: usize,
    pub(super) databases: Arc<OpenDatabases>,
    memtable_filter_bytes: usize,
}

impl StateMemory {
    /// Creates a budget of `limit_bytes` for the block cache and write buffers together. Write buffers use up
    /// to half of it.
    #[must_use]
    pub fn new(limit_bytes: usize) -> Self {
        let cache = Cache::new_hyper_clock_cache(limit_bytes, 0);
        let write_buffers =
            WriteBufferManager::new_write_buffer_manager_with_cache(limit_bytes / 2, false, cache.clone());
        Self {
            cache,
            write_buffers,
            write_buffer_bytes: limit_bytes / 2,
            databases: Arc::default(),
            memtable_filter_bytes: MEMTABLE_FILTER_BYTES,
        }
    }

    /// Creates a budget for the databases of many applications.
    pub(crate) fn for_many(limit_bytes: usize) -> Self {
        Self { memtable_filter_bytes: SMALL_MEMTABLE_FILTER_BYTES, ..Self::new(limit_bytes) }
    }

    /// Returns the size of a memtable's filter relative to the memtable. Each embedded store adds the filter that it
    /// would have on its own, because a saturated filter rejects no key.
    pub(super) fn memtable_filter_ratio(&self, embedded_stores: usize) -> f64 {
        let bytes = self.memtable_filter_bytes * (1 + embedded_stores);
        bytes.min(MEMTABLE_FILTER_BYTES) as f64 / MEMTABLE_BYTES as f64
    }
}
