//! The interactive query methods of [`Application`]: local store handles and store metadata.

use std::collections::BTreeMap;

use super::location::KeyLocation;
use crate::record::Data;
use crate::runtime::{Application, StateHost};
use crate::state::{
    ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, StateError,
};

impl Application {
    /// Returns a read-only handle on the committed state of the local partitions of a key-value store.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn key_value_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyKeyValueStore<K, V>, StateError> {
        self.topology().key_value_store(name, self.published())
    }

    /// Returns the changelog lag, in records, of each local partition of a store that is a standby
    /// (`num.standby.replicas`) or still restoring.
    ///
    /// Lags are refreshed every second and are `i64::MAX` until known. To read these partitions, use
    /// [`ReadOnlyKeyValueStore::with_stale_stores`].
    #[must_use]
    pub fn standby_lags(&self, store: &str) -> BTreeMap<i32, i64> {
        self.published().lags(store)
    }

    /// Alias of [`standby_lags`](Self::standby_lags).
    #[doc(hidden)]
    #[must_use]
    pub fn copy_lags(&self, store: &str) -> BTreeMap<i32, i64> {
        self.standby_lags(store)
    }

    /// Returns the partitions of a store whose tasks are active in this instance. To read only one, use
    /// [`ReadOnlyKeyValueStore::with_partition`].
    #[must_use]
    pub fn open_partitions(&self, store: &str) -> Vec<i32> {
        self.published().open_partitions(store)
    }

    /// Returns the instances that have an `application.server`, with their tasks.
    #[must_use]
    pub fn hosts(&self) -> Vec<StateHost> {
        self.locations().hosts()
    }

    /// Returns the active and standby instances of each partition of a store, in partition order.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`].
    pub fn store_locations(&self, store: &str) -> Result<Vec<KeyLocation>, StateError> {
        self.locations().of_partitions(store)
    }

    /// Returns a read-only handle on the committed state of the local partitions of a window store.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn window_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyWindowStore<K, V>, StateError> {
        self.topology().window_store(name, self.published())
    }

    /// Returns a read-only handle on the committed state of the local partitions of a session store.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn session_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlySessionStore<K, V>, StateError> {
        self.topology().session_store(name, self.published())
    }

    /// Returns a read-only handle on the committed state of the local partitions of a versioned store.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn versioned_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<ReadOnlyVersionedStore<K, V>, StateError> {
        self.topology().versioned_store(name, self.published())
    }
}
