//! Read-only access to the committed state of a window store.

use super::{StateError, StoreEntry, StoreReader, StoreScan, WindowFormat, WindowSelection};
use crate::record::Data;
use crate::state::row::RowFormat;
use crate::windows::Windowed;

/// The local, committed part of a window store.
pub struct ReadOnlyWindowStore<K, V> {
    reader: StoreReader<K, V>,
    size_ms: i64,
}

impl<K: Data, V: Data> ReadOnlyWindowStore<K, V> {
    /// Creates a handle on a store whose windows have `size_ms`.
    pub(crate) fn new(reader: StoreReader<K, V>, size_ms: i64) -> Self {
        Self { reader, size_ms }
    }

    /// See [`ReadOnlyKeyValueStore::with_stale_stores`](crate::ReadOnlyKeyValueStore::with_stale_stores).
    #[must_use]
    pub fn with_stale_stores(self) -> Self {
        Self { reader: self.reader.with_stale_stores(), ..self }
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
        Self { reader: self.reader.with_partition(partition), ..self }
    }

    /// Returns the windows of `key` that start within `min_start_ms..=last_start_ms`, earliest first, at most `limit`.
    ///
    /// # Errors
    /// [`StateError::NotOpen`] if no partition of the store is open here; others if it cannot be read.
    pub fn fetch(
        &self,
        key: &K,
        min_start_ms: i64,
        last_start_ms: i64,
        limit: usize,
    ) -> Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> {
        let Some(key_bytes) = self.reader.key_bytes(key)?.filter(|_| last_start_ms >= 0) else {
            return Ok(Vec::new());
        };
        let (min, end) = RowFormat::Window.span(&key_bytes, min_start_ms, last_start_ms);
        let selection = WindowSelection { format: self.format(), key: Some(&key_bytes) };
        self.reader.live_rows(selection, &min, Some(&end), limit)
    }

    /// Returns at most `limit` live windows, partition by partition, each in the order of its stored keys.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn all(&self, limit: usize) -> Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> {
        self.reader.live_rows(WindowSelection { format: self.format(), key: None }, &[], None, limit)
    }

    /// Returns an iterator over a snapshot of the unexpired windows with `min <= stored key < end`. `None`
    /// means no upper bound. A stored key is the serialized key, then the window start as 8 bytes and a
    /// sequence number as 4 bytes.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn scan(
        &self,
        min: &[u8],
        end: Option<&[u8]>,
    ) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        self.reader.scan_rows(self.format(), min, end)
    }

    /// Returns an iterator over a snapshot of the windows of `key` that start within
    /// `min_start_ms..=last_start_ms`.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub fn scan_key(
        &self,
        key: &K,
        min_start_ms: i64,
        last_start_ms: i64,
    ) -> Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> {
        self.reader.scan_key(self.format(), key, min_start_ms, last_start_ms)
    }

    fn format(&self) -> WindowFormat {
        WindowFormat { rows: RowFormat::Window, size_ms: self.size_ms }
    }
}
