//! State stores: write-back caches over a RocksDB or in-memory backend, logged to changelog topics.
//!
//! The typed stores (`key_value_store`, `series_store`, `versioned_store`; `table_store` wraps the two that a
//! table can use) implement the trait in `store`. Each has an *overlay*, a write-back cache of deserialized
//! values: `overlay` indexes it by key, `series` by key and time (`row`), and `entries` holds the values.
//! `merged_range` merges it with a `backend_range`. Processors use `window_store`, `session_store` and
//! `versioned_key_value_store`, or implement a `custom_store`.
//!
//! Each task has a `backend`: `rocksdb_store`, created by `lazy_database`, or `memory_store`. A commit
//! serializes the `changes` once, sends them to the `changelog`, and then writes them to the backend together
//! with the changelog offsets. `directory` manages the state directory and its `files`, and `query` reads
//! committed state from other threads.

mod backend;
mod backend_range;
mod changelog;
mod changes;
mod custom_store;
mod directory;
mod entries;
mod error;
mod files;
mod key_value_store;
#[cfg(feature = "rocksdb")]
mod lazy_database;
mod memory_store;
mod merged_range;
mod overlay;
mod query;
#[cfg(feature = "rocksdb")]
mod rocksdb_store;
mod row;
mod series;
mod series_store;
mod session_store;
mod store;
mod table_store;
mod versioned_key_value_store;
mod versioned_store;
mod window_store;
#[cfg(not(feature = "rocksdb"))]
mod without_rocksdb;

pub use backend::PageRange;
pub use custom_store::{CustomChange, CustomStore};
pub use error::StateError;
pub use key_value_store::{KeyValueScanner, KeyValueStore};
pub use query::{
    EpochStatus, ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore,
    StoreEntry, StoreScan, StoreSnapshot,
};
#[cfg(feature = "rocksdb")]
pub use rocksdb_store::StateMemory;
pub use session_store::SessionStore;
pub use store::Emission;
pub use versioned_key_value_store::VersionedKeyValueStore;
pub use window_store::WindowStore;
#[cfg(not(feature = "rocksdb"))]
pub use without_rocksdb::StateMemory;

pub(crate) use backend::{Expiry, StateBackend, StoreCheckpoint, StoreLayout};
pub(crate) use changelog::{ChangelogRecord, logged_change, restore_change};
pub(crate) use changes::Changes;
pub(crate) use custom_store::CustomStateStore;
pub(crate) use directory::{StateDirectory, StoreMark, TaskDirectory};
#[cfg(feature = "rocksdb")]
pub(crate) use lazy_database::LazyDatabase;
pub(crate) use memory_store::MemoryBackend;
pub(crate) use query::{
    KeyRange, KeySpan, PublishedStaleStores, PublishedState, PublishedStore, ScanSnapshots, StoreReader,
};
#[cfg(feature = "rocksdb")]
pub(crate) use rocksdb_store::RocksDbBackend;
pub(crate) use row::{RowFormat, RowTime};
pub(crate) use series_store::{DueRow, SeriesStore, WindowUpdates};
pub(crate) use store::{OldValues, StateStore, StoreKind, StoreSerdes, StoreSetup, StoreTimes, Update};
pub(crate) use table_store::{Row, TableStore};
