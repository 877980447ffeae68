//! The store that materializes a table: key-value or versioned.

use super::StateError;
use super::changes::Changes;
use super::key_value_store::KeyValueStore;
use super::store::{StateStore, StoreKind, StoreSerdes, StoreSetup, StoreTimes, Update};
use super::versioned_store::{PutOutcome, VersionedStore};
use crate::drop_reason::DropReason;
use crate::record::{Change, Data, Record};

/// Gives operators one interface for both kinds.
pub(crate) enum TableStore<K, V> {
    /// Only the latest value of each key.
    Latest(KeyValueStore<K, V>),
    /// The latest value and its history.
    Versioned(VersionedStore<K, V>),
}

/// The result of applying a run to a table.
pub(crate) struct UpdatedRun<K, V> {
    /// The updates to forward now.
    pub(crate) updates: Vec<Record<K, Change<V>>>,
    /// The offsets of the records that were not stored, with the reason.
    pub(crate) dropped: Vec<(i64, DropReason)>,
}

/// Value and timestamp of a row before a change; no value and -1 for a new one.
pub(crate) struct Row<V> {
    /// The value.
    pub(crate) value: Option<V>,
    /// Milliseconds.
    pub(crate) timestamp: i64,
}

impl<K: Data, V: Data> TableStore<K, V> {
    /// Creates the store that `setup` describes.
    pub(crate) fn new(setup: StoreSetup, serdes: StoreSerdes<K, V>) -> Self {
        match setup.kind {
            StoreKind::Versioned { history_ms } => {
                Self::Versioned(VersionedStore::new(setup, serdes, history_ms))
            }
            _ => Self::Latest(KeyValueStore::new(setup, serdes)),
        }
    }

    /// Updates the row of each record's key, in order. `change` receives the record's key, value and
    /// timestamp and the current row, and returns the new value and timestamp.
    ///
    /// # Errors
    /// [`StateError`] if a key cannot be serialized or the store cannot be read.
    pub(crate) fn update_run<I, F>(
        &mut self,
        run: Vec<Record<K, I>>,
        mut change: F,
    ) -> Result<UpdatedRun<K, V>, StateError>
    where
        F: FnMut(&K, I, i64, Row<V>) -> (Option<V>, i64),
    {
        let mut updated = UpdatedRun { updates: Vec::new(), dropped: Vec::new() };
        let store = match self {
            Self::Latest(store) => store,
            Self::Versioned(store) => {
                for record in run {
                    let (key, input, timestamp, origin) = record.into_parts();
                    let row = match store.get(&key)? {
                        Some((value, timestamp)) => Row { value: Some(value), timestamp },
                        None => Row { value: None, timestamp: -1 },
                    };
                    let (new, timestamp) = change(&key, input, timestamp, row);
                    match store.put(&key, new.clone(), timestamp)? {
                        PutOutcome::NoKey => updated.dropped.push((origin.offset, DropReason::NullKey)),
                        PutOutcome::TooOld => {
                            updated.dropped.push((origin.offset, DropReason::BeyondHistory))
                        }
                        PutOutcome::Stored { old, is_latest } => {
                            let change = Change { new, old, is_latest };
                            updated.updates.push(Record::caused_by(origin, key, change, timestamp));
                        }
                    }
                }
                return Ok(updated);
            }
        };
        // Read all cache misses of the run in one batch.
        let places = store.places(run.iter().map(|record| &record.key))?;
        for (record, place) in run.into_iter().zip(places) {
            let Some(place) = place else {
                updated.dropped.push((record.offset(), DropReason::NullKey));
                continue;
            };
            let (key, input, timestamp, origin) = record.into_parts();
            let update = store.update(place, &origin, |value, row_timestamp| {
                change(&key, input, timestamp, Row { value, timestamp: row_timestamp })
            });
            if let Update::Forward { change, timestamp } = update {
                updated.updates.push(Record::caused_by(origin, key, change, timestamp));
            }
        }
        Ok(updated)
    }

    /// Returns the updates that were held back, in the order of each key's last update.
    ///
    /// # Errors
    /// [`StateError::Serde`] if a stored key cannot be read back.
    pub(crate) fn take_held_back(&mut self) -> Result<Vec<Record<K, Change<V>>>, StateError> {
        match self {
            Self::Latest(store) => store.take_held_back(),
            Self::Versioned(_) => Ok(Vec::new()),
        }
    }

    /// Loads the values of `keys` into the cache ahead of their lookups.
    ///
    /// # Errors
    /// [`StateError`] if a key cannot be serialized or the store cannot be read.
    pub(crate) fn prefetch<'k>(&mut self, keys: impl Iterator<Item = &'k K>) -> Result<(), StateError> {
        match self {
            Self::Latest(store) => store.places(keys).map(drop),
            Self::Versioned(_) => Ok(()),
        }
    }

    /// Returns the latest value of `key` and its timestamp; `None` for a null key.
    ///
    /// # Errors
    /// As [`prefetch`](Self::prefetch).
    pub(crate) fn get(&mut self, key: &K) -> Result<Option<(V, i64)>, StateError> {
        match self {
            Self::Latest(store) => store.find(key),
            Self::Versioned(store) => store.get(key),
        }
    }

    /// Returns the value that `key` had at `as_of_ms` if the store has versions, otherwise the latest.
    ///
    /// # Errors
    /// As [`prefetch`](Self::prefetch).
    pub(crate) fn get_as_of(&mut self, key: &K, as_of_ms: i64) -> Result<Option<(V, i64)>, StateError> {
        match self {
            Self::Latest(_) => self.get(key),
            Self::Versioned(store) => store.get_as_of(key, as_of_ms),
        }
    }

    fn inner(&self) -> &dyn StateStore {
        match self {
            Self::Latest(store) => store,
            Self::Versioned(store) => store,
        }
    }

    fn inner_mut(&mut self) -> &mut dyn StateStore {
        match self {
            Self::Latest(store) => store,
            Self::Versioned(store) => store,
        }
    }
}

impl<K: Data, V: Data> StateStore for TableStore<K, V> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.inner_mut().stage(changes)
    }

    fn times(&self) -> StoreTimes {
        self.inner().times()
    }

    fn size_bytes(&self) -> usize {
        self.inner().size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        self.inner_mut().evict(limit_bytes);
    }
}
