//! Read-only access to the committed state of a key-value store.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::{StateError, StoreEntry, StoreReader, StoreScan, StoreSnapshot};
use crate::record::Data;
use crate::state::PageRange;
use crate::state::key_value_store::end_of_prefix;

/// The local, committed part of a key-value store.
pub struct ReadOnlyKeyValueStore<K, V>(pub(crate) StoreReader<K, V>);

impl<K: Data, V: Data> ReadOnlyKeyValueStore<K, V> {
    /// Also reads partitions that are standbys or still restoring (Kafka Streams: `enableStaleStores`).
    /// [`Application::standby_lags`](crate::Application::standby_lags) returns their lag.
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

    /// Reads only one partition (Kafka Streams: `withPartition`).
    /// [`Application::open_partitions`](crate::Application::open_partitions) lists the local ones.
    #[must_use]
    pub fn with_partition(self, partition: i32) -> Self {
        Self(self.0.with_partition(partition))
    }

    /// Reads a snapshot from [`Application::snapshot`](crate::Application::snapshot) in place of the last commit.
    #[must_use]
    pub fn at(self, snapshot: Arc<StoreSnapshot>) -> Self {
        Self(StoreReader { snapshot: Some(snapshot), ..self.0 })
    }

    /// Returns the value of `key`, if it is in a partition that is open here.
    ///
    /// # Errors
    /// [`StateError::NotOpen`] if no partition of the store is open here; others if it cannot be read.
    pub fn get(&self, key: &K) -> Result<Option<StoreEntry<K, V>>, StateError> {
        let bytes = self.0.key_bytes(key)?;
        let mut found = None;
        self.0.state.each(&self.0.name, self.0.partition, self.0.with_stale_stores, |_, store| {
            if let (Some(bytes), None) = (&bytes, &found) {
                found = match self.0.snapshot_view()? {
                    Some(view) => view.get(bytes)?,
                    None => store.backend.get(store.index, bytes)?,
                };
            }
            Ok(ControlFlow::Continue(()))
        })?;
        let Some(stored) = found else { return Ok(None) };
        let (value, timestamp) = self.0.value(&stored)?;
        Ok(Some(StoreEntry { key: key.clone(), value, timestamp }))
    }

    /// Returns at most `limit` entries, partition by partition, each in the order of its serialized keys.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn all(&self, limit: usize) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        self.between(&[], None, limit)
    }

    /// Returns at most `limit` entries with `min <= key <= last` in the order of serialized keys, partition by
    /// partition.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn range(&self, min: &K, last: &K, limit: usize) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        let min = self.0.key_bytes(min)?.unwrap_or_default();
        let mut end = self.0.key_bytes(last)?.unwrap_or_default();
        if let Some(format) = self.0.serdes.key.stored_format() {
            format.warn_of_range(&self.0.name, &min, &end);
        }
        // The smallest byte string after the last key.
        end.push(0);
        self.between(&min, Some(&end), limit)
    }

    /// Returns at most `limit` entries whose serialized keys begin with `prefix`, in their order, partition by partition.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn prefix_scan(&self, prefix: &[u8], limit: usize) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        self.between(prefix, end_of_prefix(prefix).as_deref(), limit)
    }

    /// Returns an iterator over a snapshot of the entries with `min <= serialized key < end`. `None` means no
    /// upper bound.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn scan(&self, min: &[u8], end: Option<&[u8]>) -> Result<StoreScan<StoreEntry<K, V>>, StateError> {
        let reader = self.0.clone();
        StoreScan::new(&self.0, min, end, move |_, key, stored| reader.entry(key, stored).map(Some))
    }

    /// Returns the first `limit` entries of a range, in its direction.
    ///
    /// # Errors
    /// [`StateError`] if the reader is not [at](Self::at) a snapshot of an open store, or the store cannot be read.
    #[doc(hidden)]
    pub fn page(&self, range: &PageRange<'_>, limit: usize) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        let mut entries = Vec::new();
        self.0.state.each(&self.0.name, self.0.partition, self.0.with_stale_stores, |_, _| {
            let view =
                self.0.snapshot_view()?.ok_or_else(|| StateError::NotOpen { store: self.0.name.clone() })?;
            let visit = &mut |key: &[u8], stored: &[u8]| {
                entries.push(self.0.entry(key, stored));
                if entries.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            };
            if limit > 0 && range.min < range.end {
                view.scan_range(range, visit)?;
            }
            Ok(ControlFlow::Break(()))
        })?;
        entries.into_iter().collect()
    }

    /// Returns the entries of the serialized keys that are present, in the given order, with one batched read.
    ///
    /// # Errors
    /// As [`page`](Self::page).
    #[doc(hidden)]
    pub fn get_serialized(&self, keys: &[&[u8]]) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        let mut entries = Vec::new();
        self.0.state.each(&self.0.name, self.0.partition, self.0.with_stale_stores, |_, _| {
            let view =
                self.0.snapshot_view()?.ok_or_else(|| StateError::NotOpen { store: self.0.name.clone() })?;
            view.get_many(keys, &mut |position, stored| {
                entries.push(self.0.entry(keys[position], stored)?);
                Ok(())
            })?;
            Ok(ControlFlow::Break(()))
        })?;
        Ok(entries)
    }

    fn between(
        &self,
        min: &[u8],
        end: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<StoreEntry<K, V>>, StateError> {
        self.0.read(min, end, limit, |_, key, stored| self.0.entry(key, stored).map(Some))
    }
}
