//! Read-only access to the committed state of a session store.

use super::{StateError, StoreEntry, StoreReader, StoreScan, WindowFormat, WindowSelection};
use crate::record::Data;
use crate::state::row::RowFormat;
use crate::windows::Windowed;

/// Sessions have no fixed size.
const FORMAT: WindowFormat = WindowFormat { rows: RowFormat::Session, size_ms: 0 };

/// The local, committed part of a session store.
pub struct ReadOnlySessionStore<K, V>(pub(crate) StoreReader<K, V>);

impl<K: Data, V: Data> ReadOnlySessionStore<K, V> {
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

    /// Returns at most `limit` sessions of `key`, ordered by end time.
    ///
    /// # Errors
    /// [`StateError::NotOpen`] if no partition of the store is open here; others if it cannot be read.
    pub fn fetch(&self, key: &K, limit: usize) -> Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> {
        let Some(key_bytes) = self.0.key_bytes(key)? else { return Ok(Vec::new()) };
        let (_, end) = RowFormat::Session.span(&key_bytes, 0, i64::MAX);
        let selection = WindowSelection { format: FORMAT, key: Some(&key_bytes) };
        self.0.live_rows(selection, &key_bytes, Some(&end), limit)
    }

    /// Returns at most `limit` live sessions, partition by partition, each in the order of its stored keys.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn all(&self, limit: usize) -> Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> {
        self.0.live_rows(WindowSelection { format: FORMAT, key: None }, &[], None, limit)
    }

    /// Returns an iterator over a snapshot of the unexpired sessions with `min <= stored key < end`. `None`
    /// means no upper bound. A stored key is the serialized key, then the session's end and start in
    /// milliseconds, 8 bytes each.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn scan(
        &self,
        min: &[u8],
        end: Option<&[u8]>,
    ) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        self.0.scan_rows(FORMAT, min, end)
    }

    /// Returns an iterator over a snapshot of all sessions of `key`.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn scan_key(&self, key: &K) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        self.0.scan_key(FORMAT, key, 0, i64::MAX)
    }
}
