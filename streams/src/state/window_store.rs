//! The window store handle of the Processor API.

use super::row::RowTime;
use super::series_store::SeriesStore;
use super::{StateError, StoreEntry};
use crate::record::Data;
use crate::windows::{Window, Windowed};

/// A window store of one task: a value for each key and start of a window.
///
/// Processors get it from their context; see [`StoreBuilder::window`](crate::StoreBuilder::window).
pub struct WindowStore<'a, K, V> {
    rows: &'a mut SeriesStore<K, V>,
    size_ms: i64,
}

impl<'a, K: Data, V: Data> WindowStore<'a, K, V> {
    /// Creates a handle on a store whose windows have `size_ms`.
    pub(crate) fn new(rows: &'a mut SeriesStore<K, V>, size_ms: i64) -> Self {
        Self { rows, size_ms }
    }

    /// Returns the value of `key` in the window that starts at `start_ms`.
    ///
    /// # Errors
    /// [`StateError`] if the key is null or cannot be serialized, or the store cannot be read.
    pub fn get(&mut self, key: &K, start_ms: i64) -> Result<Option<V>, StateError> {
        let found = self.fetch(key, start_ms, start_ms)?.next();
        Ok(found.map(|entry| entry.value))
    }

    /// Returns the windows of `key` that start within `min_start_ms..=last_start_ms`, earliest first.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn fetch(
        &mut self,
        key: &K,
        min_start_ms: i64,
        last_start_ms: i64,
    ) -> Result<impl DoubleEndedIterator<Item = StoreEntry<Windowed<K>, V>>, StateError> {
        self.rows.select_present(key)?;
        let size_ms = self.size_ms;
        Ok(self.rows.fetch(min_start_ms, last_start_ms)?.map(move |(row, value, timestamp)| {
            let key = Windowed { key: key.clone(), window: window(row.time_ms, size_ms) };
            StoreEntry { key, value: value.clone(), timestamp }
        }))
    }

    /// Iterates over the windows of all keys that start within `min_start_ms..=last_start_ms`, in the order of their
    /// serialized keys.
    pub fn fetch_all(
        &mut self,
        min_start_ms: i64,
        last_start_ms: i64,
    ) -> impl Iterator<Item = Result<StoreEntry<Windowed<K>, V>, StateError>> {
        let size_ms = self.size_ms;
        self.rows.fetch_all(min_start_ms, last_start_ms).map(move |entry| {
            let (key, row, value, timestamp) = entry?;
            Ok(StoreEntry { key: Windowed { key, window: window(row.time_ms, size_ms) }, value, timestamp })
        })
    }

    /// Stores a value for `key` in the window that starts at `start_ms`, with `timestamp` in milliseconds.
    /// Returns false, and stores nothing, if the window is past the retention. The changelog record expires by
    /// `timestamp`, which should thus not be before `start_ms`.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn put(&mut self, key: &K, start_ms: i64, value: V, timestamp: i64) -> Result<bool, StateError> {
        self.rows.select_present(key)?;
        self.rows.set(RowTime::at(start_ms), Some(value), timestamp)
    }

    /// Removes the value of `key` in the window that starts at `start_ms`; `timestamp`, in milliseconds, is that of the
    /// deletion.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn delete(&mut self, key: &K, start_ms: i64, timestamp: i64) -> Result<(), StateError> {
        self.rows.select_present(key)?;
        self.rows.set(RowTime::at(start_ms), None, timestamp).map(drop)
    }
}

fn window(start_ms: i64, size_ms: i64) -> Window {
    Window { start_ms, end_ms: start_ms.saturating_add(size_ms) }
}
