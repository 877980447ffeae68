//! The RocksDB backend, with one database per task.
//!
//! Each store has a column family of the same name, and the default family holds the checkpoints, keyed by
//! store name. The write-ahead log is disabled, because the changelog serves that purpose. `atomic_flush`
//! flushes all families together, so after a crash the database holds the state and changelog offsets of one
//! earlier commit.
//!
//! RocksDB finds most corruption only when it reads the block. The task then fails and leaves a marker file, so that the
//! next open reports the corruption and the state is restored.
//!
//! A compaction filter removes expired windows, using the boundary that commits advance.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, ColumnFamily, ColumnFamilyDescriptor, CompactionDecision, DB,
    DBCompressionType, Options, WriteBatch, WriteOptions,
};

use super::StateError;
use super::backend::{
    Expiry, Found, Properties, RangeScanner, StateBackend, StateView, StoreCheckpoint, StoreLayout, Visit,
};
use super::changes::Changes;

mod ingestion;
mod memory;
mod memtables;
mod scanner;
mod view;

use ingestion::ingest;
pub use memory::StateMemory;
use memory::{ARENA_BLOCK_BYTES, MEMTABLE_BYTES};
use memtables::Memtables;
use scanner::IteratorScanner;
use view::{RocksDbView, range_options, visit_entries};

/// The level-0 compaction trigger, normally and during a long restore, when fewer compactions reduce write
/// amplification.
const L0_COMPACTION_TRIGGER: &str = "4";
const L0_COMPACTION_TRIGGER_WHILE_RESTORING: &str = "30";
/// The level-0 slowdown and stop triggers. They are high so that the files left by a restore do not stall
/// commits.
const L0_SLOWDOWN_TRIGGER: i32 = 60;
const L0_STOP_TRIGGER: i32 = 80;
/// Restored changes of at least this size bypass the memtable.
const MIN_INGESTED_BYTES: usize = 4 * 1024 * 1024;
const BLOOM_BITS_PER_KEY: f64 = 10.0;
const BLOCK_BYTES: usize = 8 * 1024;
/// The size of index and filter partitions. A file's index and filter take one or two megabytes; partitioning
/// lets a small cache hold just the parts in use, and a miss reads only one part.
const INDEX_PARTITION_BYTES: usize = 4 * 1024;
/// Compression by level, from level 0; the last entry applies to all further levels.
const LEVEL_COMPRESSION: [DBCompressionType; 2] = [DBCompressionType::None, DBCompressionType::Lz4];
const MAX_OPEN_FILES: i32 = 256;
/// The file that marks a database as corrupt; it holds the error message.
const CORRUPTION_MARKER: &str = "tidemill-corrupt";

/// The properties of a store that Kafka Streams has as metrics (KIP-607).
const PROPERTIES: &[&str] = &[
    "background-errors",
    "block-cache-capacity",
    "block-cache-pinned-usage",
    "block-cache-usage",
    "compaction-pending",
    "cur-size-active-mem-table",
    "cur-size-all-mem-tables",
    "estimate-num-keys",
    "estimate-pending-compaction-bytes",
    "estimate-table-readers-mem",
    "live-sst-files-size",
    "mem-table-flush-pending",
    "num-deletes-active-mem-table",
    "num-deletes-imm-mem-tables",
    "num-entries-active-mem-table",
    "num-entries-imm-mem-tables",
    "num-immutable-mem-table",
    "num-live-versions",
    "num-running-compactions",
    "num-running-flushes",
    "size-all-mem-tables",
    "total-sst-files-size",
];

const DEFAULT_STORE_FAMILY: &str = "store:default";

/// Returns the column family of a store. A store named `default` must not share the family of the
/// checkpoints.
fn family_name(store: &str) -> &str {
    if store == "default" { DEFAULT_STORE_FAMILY } else { store }
}

/// Committed state in a database of its own.
pub(crate) struct RocksDbBackend {
    database: Arc<DB>,
    stores: HashMap<usize, Arc<str>>,
    memtables: Memtables,
    /// The format of ingested files.
    file_options: Options,
}

impl RocksDbBackend {
    /// Opens the database at `path`, creating it and any missing column families.
    pub(crate) fn open(
        path: &Path,
        layouts: &[StoreLayout],
        memory: &StateMemory,
    ) -> Result<Self, StateError> {
        if let Ok(reason) = std::fs::read_to_string(path.join(CORRUPTION_MARKER)) {
            return Err(StateError::Corrupt { store: path.display().to_string(), reason });
        }
        let failed = |source| StateError::rocksdb("open", path.display().to_string(), source);
        let mut options = Options::default();
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_atomic_flush(true);
        options.set_write_buffer_manager(&memory.write_buffers);
        options.set_max_open_files(MAX_OPEN_FILES);
        options.set_keep_log_file_num(1);
        // The default reserves 4 MiB of disk for each task.
        options.set_manifest_preallocation_size(64 << 10);
        options.set_max_background_jobs(2);
        let known = if path.join("CURRENT").exists() {
            DB::list_cf(&options, path).map_err(failed)?
        } else {
            Vec::new()
        };
        let mut checkpoint_options = family_options(memory, None);
        checkpoint_options.set_memtable_prefix_bloom_ratio(0.0);
        let mut families = vec![ColumnFamilyDescriptor::new("default", checkpoint_options)];
        for layout in layouts {
            let mut options = family_options(memory, layout.expiry.clone());
            options.set_memtable_prefix_bloom_ratio(memory.memtable_filter_ratio(layout.embedded_stores));
            families.push(ColumnFamilyDescriptor::new(family_name(&layout.name), options));
        }
        // RocksDB must open all existing families, including those of stores removed from the topology.
        for name in known {
            if name != "default" && !layouts.iter().any(|layout| family_name(&layout.name) == name) {
                families.push(ColumnFamilyDescriptor::new(name, family_options(memory, None)));
            }
        }
        let mut file_options = family_options(memory, None);
        file_options.set_compression_per_level(&LEVEL_COMPRESSION[..1]);
        let database = Arc::new(DB::open_cf_descriptors(&options, path, families).map_err(failed)?);
        let written = layouts.iter().map(|layout| family_name(&layout.name)).chain(["default"]);
        Ok(Self {
            memtables: Memtables::new(&database, written.map(str::to_owned).collect(), memory),
            database,
            stores: layouts.iter().map(|layout| (layout.index, Arc::clone(&layout.name))).collect(),
            file_options,
        })
    }

    /// Returns the stores of the closed database at `path`, or `None` if it cannot be read.
    pub(crate) fn list_stores(path: &Path) -> Option<Vec<String>> {
        let families = DB::list_cf(&Options::default(), path).ok()?;
        let store_of = |family: String| match family.as_str() {
            "default" => None,
            DEFAULT_STORE_FAMILY => Some("default".to_owned()),
            _ => Some(family),
        };
        Some(families.into_iter().filter_map(store_of).collect())
    }

    /// Deletes the entries and the checkpoint of a store, and closes the database.
    pub(crate) fn delete_store(mut self, store: usize) -> Result<(), StateError> {
        let name = Arc::clone(self.name(store));
        drop(self.memtables);
        let database = Arc::get_mut(&mut self.database).expect("the caller has opened no view");
        let failed = |source| StateError::rocksdb("delete", name.to_string(), source);
        database.drop_cf(family_name(&name)).map_err(failed)?;
        database.delete(name.as_bytes()).map_err(failed)?;
        database.flush().map_err(failed)
    }

    fn name(&self, store: usize) -> &Arc<str> {
        self.stores.get(&store).expect("the topology gives a task the stores of its own sub-topology only")
    }

    fn family(&self, store: usize) -> &ColumnFamily {
        self.database.cf_handle(family_name(self.name(store))).expect("open created a family for every store")
    }

    fn failed(&self, action: &'static str, store: usize) -> impl Fn(rocksdb::Error) -> StateError {
        move |source| noted(&self.database, StateError::rocksdb(action, self.name(store).to_string(), source))
    }

    fn failed_commit(&self, source: rocksdb::Error) -> StateError {
        noted(
            &self.database,
            StateError::rocksdb("commit to", self.database.path().display().to_string(), source),
        )
    }

    fn flush_together(&self, is_awaited: bool) -> Result<(), StateError> {
        self.memtables.flush(is_awaited).map_err(|source| self.failed_commit(source))
    }
}

impl StateBackend for RocksDbBackend {
    fn get(&self, store: usize, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.database.get_cf(self.family(store), key).map_err(self.failed("read", store))
    }

    fn get_many(&self, store: usize, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        let values = self.database.batched_multi_get_cf(self.family(store), keys, false);
        for (position, value) in values.into_iter().enumerate() {
            if let Some(value) = value.map_err(self.failed("read", store))? {
                found(position, &value)?;
            }
        }
        Ok(())
    }

    fn scan(&self, store: usize, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        let entries = self.database.raw_iterator_cf_opt(self.family(store), range_options(end));
        visit_entries(entries, min, visit).map_err(self.failed("scan", store))
    }

    fn scanner(&self, store: usize, end: &[u8]) -> Box<dyn RangeScanner + '_> {
        Box::new(IteratorScanner::new(self, store, end))
    }

    fn view(&self, store: usize, _min: &[u8], _end: Option<&[u8]>) -> Arc<dyn StateView> {
        Arc::new(RocksDbView::new(&self.database, self.name(store)))
    }

    fn checkpoint(&self, store: usize) -> Result<Option<StoreCheckpoint>, StateError> {
        let name = self.name(store);
        let stored =
            self.database.get(name.as_bytes()).map_err(self.failed("read the checkpoint of", store))?;
        stored.map(|bytes| StoreCheckpoint::decode(&bytes, name)).transpose()
    }

    fn properties(&self, store: usize) -> Properties {
        let value = |name: &&'static str| {
            let value = self.database.property_int_value_cf(self.family(store), &format!("rocksdb.{name}"));
            Some((*name, value.ok()??))
        };
        PROPERTIES.iter().filter_map(value).collect()
    }

    fn apply(&self, changes: &Changes, checkpoints: &[(usize, StoreCheckpoint)]) -> Result<(), StateError> {
        // Each batch entry has a few bytes of overhead.
        let mut batch = WriteBatch::with_capacity_bytes(changes.size_bytes() + 8 * changes.len());
        // Inserting in key order keeps the memtable's search path in the CPU caches.
        let mut family: Option<(usize, &ColumnFamily)> = None;
        for change in changes.latest_in_order() {
            let (_, family) = match family {
                Some(found) if found.0 == change.store => found,
                _ => *family.insert((change.store, self.family(change.store))),
            };
            match change.stored {
                Some(stored) => batch.put_cf(family, change.key, stored),
                None => batch.delete_cf(family, change.key),
            }
        }
        for (store, checkpoint) in checkpoints {
            batch.put(self.name(*store).as_bytes(), checkpoint.encode());
        }
        let records = changes.len() as u64;
        let bytes = batch.size_in_bytes() as u64;
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        self.memtables.make_room();
        self.database.write_opt(batch, &options).map_err(|source| self.failed_commit(source))?;
        self.memtables.note_write(records, bytes).map_err(|source| self.failed_commit(source))
    }

    fn restore(
        &self,
        store: usize,
        changes: &Changes,
        checkpoint: StoreCheckpoint,
    ) -> Result<(), StateError> {
        if changes.size_bytes() < MIN_INGESTED_BYTES {
            return self.apply(changes, &[(store, checkpoint)]);
        }
        ingest(&self.database, self.family(store), &self.file_options, changes)
            .map_err(self.failed("restore", store))?;
        self.apply(&Changes::default(), &[(store, checkpoint)])?;
        self.flush_together(false)
    }

    fn flush(&self) -> Result<(), StateError> {
        self.flush_together(true)
    }

    fn note_restore(&self, is_restoring: bool) {
        let files = if is_restoring { L0_COMPACTION_TRIGGER_WHILE_RESTORING } else { L0_COMPACTION_TRIGGER };
        for store in self.stores.keys() {
            let options = [("level0_file_num_compaction_trigger", files)];
            if let Err(error) = self.database.set_options_cf(self.family(*store), &options) {
                tracing::warn!(%error, store = %self.name(*store), "cannot change the compaction trigger");
            }
        }
    }
}

/// Returns `error`, after marking the database for a restore if the error reports corruption.
fn noted(database: &DB, error: StateError) -> StateError {
    if error.is_corrupt_database() {
        let path = database.path();
        let marked = std::fs::write(path.join(CORRUPTION_MARKER), error.to_string()).is_ok();
        tracing::error!(path = %path.display(), %error, marked,
            "local state is corrupt; it is restored from the changelog when the task next starts");
    }
    error
}

fn family_options(memory: &StateMemory, expiry: Option<Arc<Expiry>>) -> Options {
    let mut blocks = BlockBasedOptions::default();
    blocks.set_block_cache(&memory.cache);
    blocks.set_block_size(BLOCK_BYTES);
    blocks.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
    blocks.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    blocks.set_partition_filters(true);
    blocks.set_metadata_block_size(INDEX_PARTITION_BYTES);
    blocks.set_cache_index_and_filter_blocks(true);
    blocks.set_pin_l0_filter_and_index_blocks_in_cache(true);
    let mut options = Options::default();
    options.set_block_based_table_factory(&blocks);
    options.set_arena_block_size(ARENA_BLOCK_BYTES);
    // Most lookups of absent keys then skip the search of the memtable.
    options.set_memtable_prefix_bloom_ratio(memory.memtable_filter_ratio(0));
    options.set_memtable_whole_key_filtering(true);
    // Each compaction of level 0 rewrites the base level, so that level must not dwarf the flushed files.
    options.set_max_bytes_for_level_base(4 * memory.write_buffer_bytes.min(MEMTABLE_BYTES) as u64);
    // Level 0 is uncompressed, because its files are soon rewritten.
    options.set_compression_per_level(&LEVEL_COMPRESSION);
    options.set_level_zero_slowdown_writes_trigger(L0_SLOWDOWN_TRIGGER);
    options.set_level_zero_stop_writes_trigger(L0_STOP_TRIGGER);
    if let Some(expiry) = expiry {
        options.set_compaction_filter("expired rows", move |_level, key, _value| {
            if expiry.is_expired(key) { CompactionDecision::Remove } else { CompactionDecision::Keep }
        });
    }
    options
}

#[cfg(test)]
mod tests;
