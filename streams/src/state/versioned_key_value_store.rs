//! The versioned store handle of the Processor API.

use super::StateError;
use super::versioned_store::{PutOutcome, VersionedStore};
use crate::record::Data;

/// A versioned store of one task: the values that each key has had, each valid from its timestamp until that of the next.
///
/// Processors get it from their context; see [`StoreBuilder::versioned`](crate::StoreBuilder::versioned).
pub struct VersionedKeyValueStore<'a, K, V>(&'a mut VersionedStore<K, V>);

impl<'a, K: Data, V: Data> VersionedKeyValueStore<'a, K, V> {
    /// Creates a handle on a store.
    pub(crate) fn new(store: &'a mut VersionedStore<K, V>) -> Self {
        Self(store)
    }

    /// Returns the latest value of `key` and its timestamp in milliseconds.
    ///
    /// # Errors
    /// [`StateError`] if the key cannot be serialized or the store cannot be read.
    pub fn get(&mut self, key: &K) -> Result<Option<(V, i64)>, StateError> {
        self.0.get(key)
    }

    /// Returns the value of `key` at `as_of_ms` and its timestamp. Before the history retention, only the
    /// latest value can be found.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn get_as_of(&mut self, key: &K, as_of_ms: i64) -> Result<Option<(V, i64)>, StateError> {
        self.0.get_as_of(key, as_of_ms)
    }

    /// Stores a version of `key` that is valid from `timestamp`, in milliseconds. Returns false, and stores
    /// nothing, if that is before the history retention.
    ///
    /// # Errors
    /// As [`get`](Self::get); [`StateError::NullKey`] if the key is null.
    pub fn put(&mut self, key: &K, value: V, timestamp: i64) -> Result<bool, StateError> {
        self.set(key, Some(value), timestamp)
    }

    /// Stores a tombstone that is valid from `timestamp`; earlier versions remain. Returns the same as
    /// [`put`](Self::put).
    ///
    /// # Errors
    /// As [`put`](Self::put).
    pub fn delete(&mut self, key: &K, timestamp: i64) -> Result<bool, StateError> {
        self.set(key, None, timestamp)
    }

    fn set(&mut self, key: &K, value: Option<V>, timestamp: i64) -> Result<bool, StateError> {
        match self.0.put(key, value, timestamp)? {
            PutOutcome::NoKey => Err(StateError::NullKey { store: self.0.name().to_owned() }),
            PutOutcome::TooOld => Ok(false),
            PutOutcome::Stored { .. } => Ok(true),
        }
    }
}
