//! Typed handles on stores across all instances. Keys of remote partitions are fetched over HTTP.

use std::sync::Arc;

use super::finder::{Finder, QueryError};
use super::location::KeyLocation;
use super::server::MAX_ENTRIES;
use crate::record::Data;
use crate::serde::{Presence, SerdeError};
use crate::state::{KeySpan, StateError, StoreEntry, StoreSerdes};
use crate::windows::{Window, Windowed};

/// The common part of the key-value, window and session handles.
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
        (min_ms, last_ms): (i64, i64),
        limit: usize,
    ) -> Result<Vec<(Option<Window>, V, i64)>, QueryError> {
        let key = self.serialize(key)?;
        let span = KeySpan { key: &key, min_ms, last_ms, limit: limit.min(MAX_ENTRIES) };
        let found = self.finder.find(&self.name, &span, self.serdes.key.partitioning_part(&key), None)?;
        let entry = |entry: super::finder::FoundEntry| {
            let value = self.serdes.value.deserialize(Some(&entry.value)).map_err(self.serde_error())?;
            Ok((entry.window, value, entry.timestamp))
        };
        found.entries.into_iter().map(entry).collect()
    }

    fn windows(
        &self,
        key: &K,
        times: (i64, i64),
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> {
        let entries = self.entries(key, times, limit)?.into_iter();
        let windowed = |(window, value, timestamp): (Option<Window>, V, i64)| {
            Some(StoreEntry { key: Windowed { key: key.clone(), window: window? }, value, timestamp })
        };
        Ok(entries.filter_map(windowed).collect())
    }
}

/// A key-value store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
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
        let found = self.0.entries(key, (0, i64::MAX), 1)?.pop();
        Ok(found.map(|(_, value, timestamp)| StoreEntry { key: key.clone(), value, timestamp }))
    }
}

/// A window store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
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
        self.0.windows(key, (min_start_ms, last_start_ms), limit)
    }
}

/// A session store across all instances. Remote keys are fetched from the owner's
/// [`QueryServer`](crate::QueryServer).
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
        self.0.windows(key, (min_end_ms, last_end_ms), limit)
    }
}
