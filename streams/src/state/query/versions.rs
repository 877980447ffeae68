//! Read-only access to the committed state of a versioned store.

use super::{StateError, StoreEntry, StoreReader};
use crate::record::Data;
use crate::state::row::{RowFormat, RowTime};
use crate::state::versioned_store::read_version;

/// The local, committed part of a versioned store.
pub struct ReadOnlyVersionedStore<K, V>(pub(crate) StoreReader<K, V>);

impl<K: Data, V: Data> ReadOnlyVersionedStore<K, V> {
    /// See [`ReadOnlyKeyValueStore::with_stale_stores`](crate::ReadOnlyKeyValueStore::with_stale_stores).
    #[must_use]
    pub fn with_stale_stores(self) -> Self {
        Self(self.0.with_stale_stores())
    }

    /// Alias of [`with_stale_stores`](Self::with_stale_stores).
    #[doc(hidden)]
    #[must_use]
    pub fn with_copies(self) -> Self {
        self.with_stale_stores()
    }

    /// See [`ReadOnlyKeyValueStore::with_partition`](crate::ReadOnlyKeyValueStore::with_partition).
    #[must_use]
    pub fn with_partition(self, partition: i32) -> Self {
        Self(self.0.with_partition(partition))
    }

    /// Returns the latest value of `key`.
    ///
    /// # Errors
    /// [`StateError::NotOpen`] if no partition of the store is open here; others if it cannot be read.
    pub fn get(&self, key: &K) -> Result<Option<StoreEntry<K, V>>, StateError> {
        self.get_as_of(key, i64::MAX)
    }

    /// Returns the version of `key` that was valid at `as_of_ms`; its timestamp is the start of its validity.
    /// Versions older than the history retention may have been removed.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn get_as_of(&self, key: &K, as_of_ms: i64) -> Result<Option<StoreEntry<K, V>>, StateError> {
        let Some(key_bytes) = self.0.key_bytes(key)?.filter(|_| as_of_ms >= 0) else {
            return Ok(None);
        };
        let bound = |time_ms: i64| {
            let mut bytes = key_bytes.clone();
            RowFormat::Version.write(RowTime::at(time_ms), &mut bytes);
            bytes
        };
        let min = bound(0);
        let end = bound(as_of_ms.saturating_add(1));
        let mut latest = None;
        self.0.read::<()>(&min, Some(&end), usize::MAX, |_, stored_key, stored| {
            // Longer keys with this key as prefix can sort between its versions.
            if RowFormat::Version.read(stored_key).is_some_and(|(other, _)| other == key_bytes) {
                latest = Some(stored.to_vec());
            }
            Ok(None)
        })?;
        let Some(stored) = latest else { return Ok(None) };
        let (value, timestamp) = read_version(&self.0.name, &self.0.serdes.value, &stored)?;
        Ok(value.map(|value| StoreEntry { key: key.clone(), value, timestamp }))
    }
}
