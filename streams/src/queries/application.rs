//! The interactive query methods of [`Application`]: store handles and store metadata.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use super::location::KeyLocation;
use super::server::routes;
use super::shared_store::{SharedKeyValueStore, SharedSessionStore, SharedStore, SharedWindowStore};
use crate::record::Data;
use crate::runtime::{Application, StateHost};
use crate::state::{
    ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, StateError,
};

impl Application {
    /// Returns the routes of a [`QueryServer`](crate::QueryServer) for an axum server that listens on `address`. Nest them
    /// under a path, and append that path to `application.server`, as in `10.0.0.1:8080/streams`.
    ///
    /// They have the same origin checks and authentication. Authentication needs the caller's address, so serve them with
    /// `into_make_service_with_connect_info::<SocketAddr>()`. TLS is left to the server.
    ///
    /// ```no_run
    /// # async fn serve(application: &tidemill_streams::Application) -> std::io::Result<()> {
    /// let listener = tokio::net::TcpListener::bind("127.0.0.1:8080").await?;
    /// let routes = axum::Router::new().nest("/streams", application.query_router(listener.local_addr()?).await?);
    /// axum::serve(listener, routes).await
    /// # }
    /// ```
    ///
    /// # Errors
    /// If authentication is enabled and the cluster's ACLs cannot be read.
    pub async fn query_router(&self, address: SocketAddr) -> io::Result<axum::Router> {
        self.finder().http.protect(routes(self), address).await.map_err(io::Error::other)
    }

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

    /// Returns a handle on a key-value store across all instances. Remote keys are fetched from the
    /// [`QueryServer`](crate::QueryServer) at the owner's `application.server`.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn shared_key_value_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<SharedKeyValueStore<K, V>, StateError> {
        let serdes = self.topology().key_value_serdes(name)?;
        Ok(SharedKeyValueStore(SharedStore::new(name, serdes, self.finder())))
    }

    /// Returns a handle on a window store across all instances; see
    /// [`shared_key_value_store`](Self::shared_key_value_store).
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn shared_window_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<SharedWindowStore<K, V>, StateError> {
        let serdes = self.topology().window_serdes(name)?;
        Ok(SharedWindowStore(SharedStore::new(name, serdes, self.finder())))
    }

    /// Returns a handle on a session store across all instances; see
    /// [`shared_key_value_store`](Self::shared_key_value_store).
    ///
    /// # Errors
    /// [`StateError::UnknownStore`] or [`StateError::WrongType`].
    pub fn shared_session_store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<SharedSessionStore<K, V>, StateError> {
        let serdes = self.topology().session_serdes(name)?;
        Ok(SharedSessionStore(SharedStore::new(name, serdes, self.finder())))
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
        self.finder().locations().hosts()
    }

    /// Returns the active and standby instances of each partition of a store, in partition order.
    ///
    /// # Errors
    /// [`StateError::UnknownStore`].
    pub fn store_locations(&self, store: &str) -> Result<Vec<KeyLocation>, StateError> {
        self.finder().locations().of_partitions(store)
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
