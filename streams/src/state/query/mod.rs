//! Local interactive queries: read committed state from other threads.
//!
//! A handle sees each task's last commit, never uncommitted changes. It covers the partitions that are open
//! in this process. Results are bounded by the caller's limit; `scan` iterates over larger ranges. A closing
//! task waits for reads in progress and then withdraws its stores.
//!
//! Standby and restoring stores lag behind their changelogs, and are only read with `with_stale_stores`.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::{Mutex, RwLock};

use super::StateError;
use super::backend::{Expiry, Properties, StateBackend, StateView};
use super::entries::read_stored;
use super::row::{RowFormat, RowTime};
use super::store::StoreSerdes;
use crate::record::Data;
use crate::serde::{Presence, SerdeError};
use crate::windows::Windowed;

mod key_value;
mod scan;
mod sessions;
mod snapshots;
mod versions;
mod windows;

pub use key_value::ReadOnlyKeyValueStore;
pub use scan::StoreScan;
pub use sessions::ReadOnlySessionStore;
pub use snapshots::{EpochStatus, StoreSnapshot};
pub use versions::ReadOnlyVersionedStore;
pub use windows::ReadOnlyWindowStore;

pub(crate) use scan::ScanSnapshots;

/// An entry of a store: key, value and the value's timestamp.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreEntry<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
    /// The timestamp of the value, milliseconds.
    pub timestamp: i64,
}

/// A response stops adding rows once it has reached this size.
const MAX_RESPONSE_BYTES: usize = 4 * 1024 * 1024;

/// The rows of a serialized key with `min_ms <= time <= last_ms`, at most `limit`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeySpan<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) min_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) limit: usize,
}

/// The rows with `min <= serialized key < end`, at most `limit`.
#[derive(Debug, Clone)]
pub(crate) struct KeyRange {
    pub(crate) min: Vec<u8>,
    pub(crate) end: Option<Vec<u8>>,
    pub(crate) limit: usize,
}

/// How the stored keys of a window or session store map to windows.
#[derive(Clone, Copy)]
struct WindowFormat {
    rows: RowFormat,
    /// The window size; unused for sessions.
    size_ms: i64,
}

/// The rows that a read of a window or session store returns from its range of stored keys.
#[derive(Clone, Copy)]
struct WindowSelection<'a> {
    format: WindowFormat,
    /// The serialized key; `None` selects all keys.
    key: Option<&'a [u8]>,
}

/// One partition of a store that is open in this process.
pub(crate) struct PublishedStore {
    /// The store's position in the topology's list.
    pub(crate) index: usize,
    /// Its committed state.
    pub(crate) backend: Arc<dyn StateBackend>,
    /// Its expiry, if it is a window store.
    pub(crate) expiry: Option<Arc<Expiry>>,
    /// Its changelog lag in records, if it is a standby or restoring.
    pub(crate) lag: Option<Arc<AtomicI64>>,
    /// The snapshots of its open scans.
    pub(crate) views: ScanSnapshots,
}

/// Keeps standby or restoring stores visible to queries until it is dropped.
pub(crate) struct PublishedStaleStores {
    state: Arc<PublishedState>,
    names: Vec<Arc<str>>,
    partition: i32,
}

impl Drop for PublishedStaleStores {
    fn drop(&mut self) {
        self.names.iter().for_each(|name| self.state.withdraw(name, self.partition));
    }
}

/// The stores that are open in this process, by name and partition.
#[derive(Default)]
pub(crate) struct PublishedState {
    stores: RwLock<BTreeMap<(String, i32), PublishedStore>>,
    cuts: Mutex<snapshots::PublishedCuts>,
}

impl PublishedState {
    /// Lets readers see a store.
    pub(crate) fn publish(&self, name: &str, partition: i32, store: PublishedStore) {
        self.stores.write().insert((name.to_owned(), partition), store);
    }

    /// Publishes the stale stores of one partition, for readers that accept them.
    pub(crate) fn publish_stale_stores(
        self: &Arc<Self>,
        partition: i32,
        copies: Vec<(Arc<str>, PublishedStore)>,
    ) -> PublishedStaleStores {
        let names = copies.iter().map(|(name, _)| Arc::clone(name)).collect();
        copies.into_iter().for_each(|(name, copy)| self.publish(&name, partition, copy));
        PublishedStaleStores { state: Arc::clone(self), names, partition }
    }

    /// Returns the changelog lag of each stale partition of a store.
    pub(crate) fn lags(&self, name: &str) -> BTreeMap<i32, i64> {
        let stores = self.stores.read();
        let lag = |((other, partition), store): (&(String, i32), &PublishedStore)| {
            let lag = store.lag.as_ref().filter(|_| other == name)?;
            Some((*partition, lag.load(Ordering::Relaxed)))
        };
        stores.iter().filter_map(lag).collect()
    }

    /// Returns the active partitions of a store.
    pub(crate) fn open_partitions(&self, name: &str) -> Vec<i32> {
        let stores = self.stores.read();
        let open = stores.iter().filter(|((other, _), store)| other == name && store.is_in_use());
        open.map(|((_, partition), _)| *partition).collect()
    }

    /// Hides a store from readers, waiting for reads in progress.
    pub(crate) fn withdraw(&self, name: &str, partition: i32) {
        self.stores.write().remove(&(name.to_owned(), partition));
    }

    /// Returns the backend metrics of each open partition of each store.
    pub(crate) fn properties(&self) -> Vec<(String, i32, Properties)> {
        let stores = self.stores.read();
        let properties = |((name, partition), store): (&(String, i32), &PublishedStore)| {
            (name.clone(), *partition, store.backend.properties(store.index))
        };
        stores.iter().map(properties).collect()
    }

    /// Returns timestamp and value as stored of a key in one partition.
    ///
    /// # Errors
    /// [`StateError::NotOpen`] if the partition is not open here; others if it cannot be read.
    pub(crate) fn get(&self, name: &str, partition: i32, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let stores = self.stores.read();
        let store = stores.get(&(name.to_owned(), partition)).filter(|store| store.is_in_use());
        let store = store.ok_or_else(|| StateError::NotOpen { store: name.to_owned() })?;
        store.backend.get(store.index, key)
    }

    /// Returns the earliest unexpired rows of a key in one partition, each as its row time and stored value.
    /// Large rows can make the result shorter than the limit.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub(crate) fn rows(
        &self,
        name: &str,
        partition: i32,
        format: RowFormat,
        span: &KeySpan<'_>,
    ) -> Result<Vec<(RowTime, Vec<u8>)>, StateError> {
        let stores = self.stores.read();
        let store = stores.get(&(name.to_owned(), partition)).filter(|store| store.is_in_use());
        let store = store.ok_or_else(|| StateError::NotOpen { store: name.to_owned() })?;
        let (min, end) = format.span(span.key, span.min_ms, span.last_ms);
        let mut rows = Vec::new();
        let mut size_bytes = 0;
        store.backend.scan(store.index, &min, Some(&end), &mut |stored_key, stored| {
            if rows.len() >= span.limit || size_bytes >= MAX_RESPONSE_BYTES {
                return ControlFlow::Break(());
            }
            // Longer keys with this key as prefix can sort between its rows.
            if let Some((_, row)) = format.read(stored_key).filter(|(key, _)| *key == span.key)
                && !store.is_expired(stored_key)
            {
                size_bytes += stored.len();
                rows.push((row, stored.to_vec()));
            }
            ControlFlow::Continue(())
        })?;
        Ok(rows)
    }

    /// Passes the first keys of a range in one partition to `accept`, with their stored values. Returns the next key, if the
    /// limit or the size of a response ends the page before the range.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub(crate) fn page(
        &self,
        name: &str,
        partition: i32,
        range: &KeyRange,
        mut accept: impl FnMut(&[u8], &[u8]),
    ) -> Result<Option<Vec<u8>>, StateError> {
        let mut next = None;
        let mut count = 0;
        let mut size_bytes = 0;
        self.each(name, Some(partition), false, |_, store| {
            if range.end.as_ref().is_some_and(|end| *end <= range.min) {
                return Ok(ControlFlow::Break(()));
            }
            store.backend.scan(store.index, &range.min, range.end.as_deref(), &mut |key, stored| {
                if count >= range.limit || size_bytes >= MAX_RESPONSE_BYTES {
                    next = Some(key.to_vec());
                    return ControlFlow::Break(());
                }
                count += 1;
                size_bytes += key.len() + stored.len();
                accept(key, stored);
                ControlFlow::Continue(())
            })?;
            Ok(ControlFlow::Break(()))
        })?;
        Ok(next)
    }

    /// Calls `read` for each open partition of a store, or only for `partition`, until it breaks. Stale
    /// partitions are included if `with_stale_stores` is set. No store can be withdrawn during the call.
    fn each<F>(
        &self,
        name: &str,
        partition: Option<i32>,
        with_stale_stores: bool,
        mut read: F,
    ) -> Result<(), StateError>
    where
        F: FnMut(i32, &PublishedStore) -> Result<ControlFlow<()>, StateError>,
    {
        let stores = self.stores.read();
        let first = (name.to_owned(), i32::MIN);
        let partitions = stores.range(first..).take_while(|((other, _), _)| other == name);
        let mut partitions = partitions
            .filter(|((_, number), store)| {
                partition.is_none_or(|only| only == *number) && (with_stale_stores || store.is_in_use())
            })
            .peekable();
        if partitions.peek().is_none() {
            return Err(StateError::NotOpen { store: name.to_owned() });
        }
        for ((_, partition), store) in partitions {
            if read(*partition, store)?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

impl PublishedStore {
    /// Returns whether it belongs to an active task.
    fn is_in_use(&self) -> bool {
        self.lag.is_none()
    }

    /// Returns whether an entry is past the store's retention.
    fn is_expired(&self, stored_key: &[u8]) -> bool {
        self.expiry.as_ref().is_some_and(|expiry| expiry.is_expired(stored_key))
    }
}

/// The common part of all read-only store handles.
pub(crate) struct StoreReader<K, V> {
    /// Its name.
    pub(crate) name: String,
    /// The registry of open stores.
    pub(crate) state: Arc<PublishedState>,
    /// Its serdes.
    pub(crate) serdes: StoreSerdes<K, V>,
    /// The partition that is read, if it is only one.
    partition: Option<i32>,
    /// Whether standby and restoring partitions are read too.
    with_stale_stores: bool,
    /// The state that lookups and scans read in place of the last commit.
    snapshot: Option<Arc<StoreSnapshot>>,
}

impl<K, V> Clone for StoreReader<K, V> {
    fn clone(&self) -> Self {
        let name = self.name.clone();
        let state = Arc::clone(&self.state);
        Self { name, state, serdes: self.serdes.clone(), snapshot: self.snapshot.clone(), ..*self }
    }
}

impl<K: Data, V: Data> StoreReader<K, V> {
    /// Creates a reader of the active partitions of the store `name`.
    pub(crate) fn new(name: &str, state: Arc<PublishedState>, serdes: StoreSerdes<K, V>) -> Self {
        Self {
            name: name.to_owned(),
            state,
            serdes,
            partition: None,
            with_stale_stores: false,
            snapshot: None,
        }
    }

    fn with_partition(self, partition: i32) -> Self {
        Self { partition: Some(partition), ..self }
    }

    fn with_stale_stores(self) -> Self {
        Self { with_stale_stores: true, ..self }
    }

    /// Returns the snapshot that the reader is restricted to, if there is one. The caller must hold the lock of the stores.
    fn snapshot_view(&self) -> Result<Option<Arc<dyn StateView>>, StateError> {
        let closed = || StateError::NotOpen { store: self.name.clone() };
        self.snapshot.as_ref().map(|snapshot| snapshot.view().ok_or_else(closed)).transpose()
    }

    fn serde_error(&self, source: SerdeError) -> StateError {
        StateError::Serde { store: self.name.clone(), source }
    }

    /// Returns a key as it is serialized; `None` for null.
    fn key_bytes(&self, key: &K) -> Result<Option<Vec<u8>>, StateError> {
        let mut bytes = Vec::new();
        let presence =
            self.serdes.key.serialize(key, &mut bytes).map_err(|source| self.serde_error(source))?;
        Ok((presence == Presence::Present).then_some(bytes))
    }

    fn key(&self, bytes: &[u8]) -> Result<K, StateError> {
        self.serdes.key.deserialize(Some(bytes)).map_err(|source| self.serde_error(source))
    }

    fn value(&self, stored: &[u8]) -> Result<(V, i64), StateError> {
        read_stored(&self.name, self.serdes.value.as_ref(), stored)
    }

    fn entry(&self, key: &[u8], stored: &[u8]) -> Result<StoreEntry<K, V>, StateError> {
        let (value, timestamp) = self.value(stored)?;
        Ok(StoreEntry { key: self.key(key)?, value, timestamp })
    }

    /// Decodes a window or session row; `None` if it has expired or its key is not selected.
    fn live_row(
        &self,
        selection: WindowSelection<'_>,
        store: &PublishedStore,
        stored_key: &[u8],
        stored: &[u8],
    ) -> Result<Option<StoreEntry<Windowed<K>, V>>, StateError> {
        let WindowFormat { rows: format, size_ms } = selection.format;
        let Some((found, row)) = format.read(stored_key) else {
            let reason = format!("a window key of {} bytes is too short", stored_key.len());
            return Err(StateError::Corrupt { store: self.name.clone(), reason });
        };
        // Longer keys with this key as prefix can sort between its rows.
        if selection.key.is_some_and(|key| key != found) || store.is_expired(stored_key) {
            return Ok(None);
        }
        let StoreEntry { key, value, timestamp } = self.entry(found, stored)?;
        Ok(Some(StoreEntry { key: Windowed { key, window: format.window(row, size_ms) }, value, timestamp }))
    }

    /// Returns at most `limit` unexpired rows of `selection` with `min <= stored key < end`.
    fn live_rows(
        &self,
        selection: WindowSelection<'_>,
        min: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> {
        self.read(min, end, limit, |store, stored_key, stored| {
            self.live_row(selection, store, stored_key, stored)
        })
    }

    /// Starts a scan of the unexpired rows with `min <= stored key < end`.
    fn scan_rows(
        &self,
        format: WindowFormat,
        min: &[u8],
        end: Option<&[u8]>,
    ) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        let reader = self.clone();
        StoreScan::new(self, min, end, move |store, stored_key, stored| {
            reader.live_row(WindowSelection { format, key: None }, store, stored_key, stored)
        })
    }

    /// Starts a scan of a key's unexpired windows that start, or sessions that end, within the time range.
    fn scan_key(
        &self,
        format: WindowFormat,
        key: &K,
        min_ms: i64,
        last_ms: i64,
    ) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        let reader = self.clone();
        let key = self.key_bytes(key)?.filter(|_| last_ms >= 0);
        // A null key yields an empty range.
        let (min, end) =
            key.as_ref().map_or((vec![0], vec![0]), |key| format.rows.span(key, min_ms, last_ms));
        StoreScan::new(self, &min, Some(&end), move |store, stored_key, stored| {
            reader.live_row(WindowSelection { format, key: key.as_deref() }, store, stored_key, stored)
        })
    }

    /// Returns at most `limit` results of `read` for the entries with `min <= key < end`, partition by
    /// partition.
    fn read<E>(
        &self,
        min: &[u8],
        end: Option<&[u8]>,
        limit: usize,
        mut read: impl FnMut(&PublishedStore, &[u8], &[u8]) -> Result<Option<E>, StateError>,
    ) -> Result<Vec<E>, StateError> {
        let mut entries = Vec::new();
        self.state.each(&self.name, self.partition, self.with_stale_stores, |_, store| {
            if entries.len() >= limit {
                return Ok(ControlFlow::Break(()));
            }
            let mut failure = None;
            let view = self.snapshot_view()?;
            let mut visit = |key: &[u8], stored: &[u8]| {
                match read(store, key, stored) {
                    Ok(entry) => entries.extend(entry),
                    Err(error) => failure = Some(error),
                }
                if failure.is_some() || entries.len() >= limit {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            };
            match view {
                Some(view) => view.scan(min, end, &mut visit)?,
                None => store.backend.scan(store.index, min, end, &mut visit)?,
            }
            failure.map_or(Ok(ControlFlow::Continue(())), Err)
        })?;
        Ok(entries)
    }
}
