//! Typed handles on stores across all instances. Keys of remote partitions are fetched over HTTP.

use std::sync::Arc;

use super::finder::{Finder, FoundEntry, QueryError};
use super::location::KeyLocation;
use super::server::MAX_ENTRIES;
use crate::async_runtime::unblock;
use crate::record::Data;
use crate::serde::{Presence, SerdeError};
use crate::state::{KeyRange, KeySpan, StateError, StoreEntry, StoreSerdes};
use crate::windows::{Window, Windowed};

/// The common part of the key-value, window and session handles.
#[derive(Clone)]
pub(super) struct SharedStore<K, V> {
    name: String,
    serdes: StoreSerdes<K, V>,
    finder: Arc<Finder>,
}

impl<K: Data, V: Data> SharedStore<K, V> {
    /// Creates a handle on the store `name`.
    pub(super) fn new(name: &str, serdes: StoreSerdes<K, V>, finder: Arc<Finder>) -> Self {
        Self { name: name.to_owned(), serdes, finder }
    }

    fn serde_error(&self) -> impl Fn(SerdeError) -> QueryError {
        |source| StateError::Serde { store: self.name.clone(), source }.into()
    }

    fn serialize(&self, key: &K) -> Result<Vec<u8>, QueryError> {
        let mut bytes = Vec::new();
        match self.serdes.key.serialize(key, &mut bytes).map_err(self.serde_error())? {
            Presence::Present => Ok(bytes),
            Presence::Null => Err(StateError::NullKey { store: self.name.clone() }.into()),
        }
    }

    fn locate(&self, key: &K) -> Result<KeyLocation, QueryError> {
        let bytes = self.serialize(key)?;
        Ok(self.finder.locations().of_key(&self.name, self.serdes.key.partitioning_part(&bytes))?)
    }

    /// Returns the committed entries of a key: its windows or sessions in a time range, or its single value.
    fn entries(
        &self,
        key: &K,
        min_ms: i64,
        last_ms: i64,
        limit: usize,
    ) -> Result<Vec<(Option<Window>, V, i64)>, QueryError> {
        let key = self.serialize(key)?;
        let span = KeySpan { key: &key, min_ms, last_ms, limit: limit.min(MAX_ENTRIES) };
        let found = self.finder.find(&self.name, &span, self.serdes.key.partitioning_part(&key), None)?;
        let entry = |entry: FoundEntry| {
            let value = self.serdes.value.deserialize(Some(&entry.value)).map_err(self.serde_error())?;
            Ok((entry.window, value, entry.timestamp))
        };
        found.entries.into_iter().map(entry).collect()
    }

    fn range(&self, range: KeyRange) -> Result<Vec<StoreEntry<K, V>>, QueryError> {
        let mut entries = Vec::new();
        for row in self.finder.range(&self.name, range)? {
            let corrupt = || StateError::Corrupt {
                store: self.name.clone(),
                reason: "a value has no timestamp".to_owned(),
            };
            let FoundEntry { value, timestamp, .. } =
                FoundEntry::read(None, &row.stored).ok_or_else(corrupt)?;
            let key = self.serdes.key.deserialize(Some(&row.key)).map_err(self.serde_error())?;
            let value = self.serdes.value.deserialize(Some(&value)).map_err(self.serde_error())?;
            entries.push(StoreEntry { key, value, timestamp });
        }
        Ok(entries)
    }

    fn windows(
        &self,
        key: &K,
        min_ms: i64,
        last_ms: i64,
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> {
        let entries = self.entries(key, min_ms, last_ms, limit)?.into_iter();
        let windowed = |(window, value, timestamp): (Option<Window>, V, i64)| {
            Some(StoreEntry { key: Windowed { key: key.clone(), window: window? }, value, timestamp })
        };
        Ok(entries.filter_map(windowed).collect())
    }
}

/// A key-value store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
#[derive(Clone)]
pub struct SharedKeyValueStore<K, V>(pub(super) SharedStore<K, V>);

impl<K: Data, V: Data> SharedKeyValueStore<K, V> {
    /// Returns the partition and the instances that host a key.
    ///
    /// # Errors
    /// [`QueryError::State`] if the key cannot be serialized.
    pub fn locate(&self, key: &K) -> Result<KeyLocation, QueryError> {
        self.0.locate(key)
    }

    /// Returns the committed value of a key.
    ///
    /// # Errors
    /// [`QueryError`] if the local read fails, or the owner of a remote key is unknown or does not respond.
    pub fn get(&self, key: &K) -> Result<Option<StoreEntry<K, V>>, QueryError> {
        let found = self.0.entries(key, 0, i64::MAX, 1)?.pop();
        Ok(found.map(|(_, value, timestamp)| StoreEntry { key: key.clone(), value, timestamp }))
    }

    /// Returns the first `limit` committed entries of all partitions, in the order of their serialized keys. Each partition
    /// is read at another time.
    ///
    /// # Errors
    /// [`QueryError`] unless every partition can be read.
    pub fn all(&self, limit: usize) -> Result<Vec<StoreEntry<K, V>>, QueryError> {
        self.0.range(KeyRange { min: Vec::new(), end: None, limit })
    }

    /// Like [`all`](Self::all), for the entries with `min <= key <= last`. Keys are compared in their serialized form, which
    /// is the natural order of [`string`](crate::serde::string) keys and of non-negative [`i64`](crate::serde::i64) keys.
    ///
    /// # Errors
    /// As [`all`](Self::all), and [`QueryError::State`] if that order would select other keys: for JSON, Avro and
    /// Protobuf keys, and for a range that crosses zero.
    pub fn range(&self, min: &K, last: &K, limit: usize) -> Result<Vec<StoreEntry<K, V>>, QueryError> {
        let min = self.0.serialize(min)?;
        let mut end = self.0.serialize(last)?;
        let format = self.0.serdes.key.stored_format();
        if let Some(problem) = format.and_then(|format| format.range_problem(&min, &end)) {
            let source = SerdeError::Invalid { type_name: "an ordered key", reason: problem.to_owned() };
            return Err(self.0.serde_error()(source));
        }
        // The smallest byte string after the last key.
        end.push(0);
        self.0.range(KeyRange { min, end: Some(end), limit })
    }

    /// Like [`get`](Self::get), but without blocking the caller's thread. Any executor can poll it.
    pub fn get_async(
        &self,
        key: &K,
    ) -> impl Future<Output = Result<Option<StoreEntry<K, V>>, QueryError>> + Send + use<K, V> {
        let store = self.clone();
        let key = key.clone();
        unblock(move || store.get(&key))
    }

    /// Like [`all`](Self::all), but without blocking the caller's thread.
    pub fn all_async(
        &self,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<StoreEntry<K, V>>, QueryError>> + Send + use<K, V> {
        let store = self.clone();
        unblock(move || store.all(limit))
    }

    /// Like [`range`](Self::range), but without blocking the caller's thread.
    pub fn range_async(
        &self,
        min: &K,
        last: &K,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<StoreEntry<K, V>>, QueryError>> + Send + use<K, V> {
        let store = self.clone();
        let min = min.clone();
        let last = last.clone();
        unblock(move || store.range(&min, &last, limit))
    }
}

/// A window store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
#[derive(Clone)]
pub struct SharedWindowStore<K, V>(pub(super) SharedStore<K, V>);

impl<K: Data, V: Data> SharedWindowStore<K, V> {
    /// Returns the partition and the instances that host a key.
    ///
    /// # Errors
    /// [`QueryError::State`] if the key cannot be serialized.
    pub fn locate(&self, key: &K) -> Result<KeyLocation, QueryError> {
        self.0.locate(key)
    }

    /// Returns the committed windows of `key` that start within `min_start_ms..=last_start_ms`, earliest
    /// first. `limit` is capped at 1,000, and large values can shorten the result further.
    ///
    /// # Errors
    /// As [`SharedKeyValueStore::get`].
    pub fn fetch(
        &self,
        key: &K,
        min_start_ms: i64,
        last_start_ms: i64,
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> {
        self.0.windows(key, min_start_ms, last_start_ms, limit)
    }

    /// Like [`fetch`](Self::fetch), but without blocking the caller's thread.
    pub fn fetch_async(
        &self,
        key: &K,
        min_start_ms: i64,
        last_start_ms: i64,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError>> + Send + use<K, V> {
        let store = self.clone();
        let key = key.clone();
        unblock(move || store.fetch(&key, min_start_ms, last_start_ms, limit))
    }
}

/// A session store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
#[derive(Clone)]
pub struct SharedSessionStore<K, V>(pub(super) SharedStore<K, V>);

impl<K: Data, V: Data> SharedSessionStore<K, V> {
    /// Returns the partition and the instances that host a key.
    ///
    /// # Errors
    /// [`QueryError::State`] if the key cannot be serialized.
    pub fn locate(&self, key: &K) -> Result<KeyLocation, QueryError> {
        self.0.locate(key)
    }

    /// Returns the committed sessions of `key` that end within `min_end_ms..=last_end_ms`, earliest first.
    /// `limit` is capped at 1,000.
    ///
    /// # Errors
    /// As [`SharedKeyValueStore::get`].
    pub fn fetch(
        &self,
        key: &K,
        min_end_ms: i64,
        last_end_ms: i64,
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> {
        self.0.windows(key, min_end_ms, last_end_ms, limit)
    }

    /// Like [`fetch`](Self::fetch), but without blocking the caller's thread.
    pub fn fetch_async(
        &self,
        key: &K,
        min_end_ms: i64,
        last_end_ms: i64,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError>> + Send + use<K, V> {
        let store = self.clone();
        let key = key.clone();
        unblock(move || store.fetch(&key, min_end_ms, last_end_ms, limit))
    }
}
