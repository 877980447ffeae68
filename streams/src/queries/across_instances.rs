//! The methods of [`Application`] that read the stores of all instances, and serve its own to them.

use std::io;
use std::net::SocketAddr;

use super::server::routes;
use super::shared_store::{SharedKeyValueStore, SharedSessionStore, SharedStore, SharedWindowStore};
use crate::record::Data;
use crate::runtime::Application;
use crate::state::StateError;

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
}
