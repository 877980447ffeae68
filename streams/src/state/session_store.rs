//! The session store handle of the Processor API.

use super::row::RowTime;
use super::series_store::SeriesStore;
use super::{StateError, StoreEntry};
use crate::record::Data;
use crate::windows::{Window, Windowed};

/// A session store of one task: a value for each key and session.
///
/// Processors get it from their context; see [`StoreBuilder::session`](crate::StoreBuilder::session).
pub struct SessionStore<'a, K, V>(&'a mut SeriesStore<K, V>);

impl<'a, K: Data, V: Data> SessionStore<'a, K, V> {
    /// Creates a handle on a store.
    pub(crate) fn new(rows: &'a mut SeriesStore<K, V>) -> Self {
        Self(rows)
    }

    /// Returns the value of a session.
    ///
    /// # Errors
    /// [`StateError`] if the key is null or cannot be serialized, or the store cannot be read.
    pub fn get(&mut self, session: &Windowed<K>) -> Result<Option<V>, StateError> {
        let Window { start_ms, end_ms } = session.window;
        let mut found = self.find_sessions(&session.key, end_ms, start_ms)?;
        let found = found.find(|entry| entry.key.window == session.window);
        Ok(found.map(|entry| entry.value))
    }

    /// Returns the sessions of `key` that end at `min_end_ms` or later and start at `last_start_ms` or
    /// earlier, ordered by end time.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn find_sessions(
        &mut self,
        key: &K,
        min_end_ms: i64,
        last_start_ms: i64,
    ) -> Result<impl DoubleEndedIterator<Item = StoreEntry<Windowed<K>, V>>, StateError> {
        self.0.select_present(key)?;
        let found = self.0.fetch(min_end_ms, i64::MAX)?;
        Ok(found.filter(move |(row, ..)| row.session().start_ms <= last_start_ms).map(
            move |(row, value, timestamp)| {
                let key = Windowed { key: key.clone(), window: row.session() };
                StoreEntry { key, value: value.clone(), timestamp }
            },
        ))
    }

    /// Iterates over the sessions of all keys in the order of their serialized keys.
    pub fn all(&mut self) -> impl Iterator<Item = Result<StoreEntry<Windowed<K>, V>, StateError>> {
        self.0.fetch_all(0, i64::MAX).map(|entry| {
            let (key, row, value, timestamp) = entry?;
            Ok(StoreEntry { key: Windowed { key, window: row.session() }, value, timestamp })
        })
    }

    /// Stores the value of a session with `timestamp`, in milliseconds. Returns false, and stores nothing, if
    /// the session is past the retention. The changelog record expires by `timestamp`, which should thus not be before
    /// the end of the session.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn put(&mut self, session: &Windowed<K>, value: V, timestamp: i64) -> Result<bool, StateError> {
        self.set(session, Some(value), timestamp)
    }

    /// Removes a session; `timestamp`, in milliseconds, is that of the deletion.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn remove(&mut self, session: &Windowed<K>, timestamp: i64) -> Result<(), StateError> {
        self.set(session, None, timestamp).map(drop)
    }

    fn set(&mut self, session: &Windowed<K>, value: Option<V>, timestamp: i64) -> Result<bool, StateError> {
        self.0.select_present(&session.key)?;
        self.0.set(RowTime::of_session(session.window), value, timestamp)
    }
}
