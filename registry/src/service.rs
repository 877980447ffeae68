//! Starts and stops a registry instance.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tidemill_http_server::{RunningServer, ServeError, without_delay};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

use crate::config::RegistryConfig;
use crate::error::ApiError;
use crate::rest::{self, RestState};
use crate::store::Store;

/// The number of requests that are processed at once. It bounds the memory of parsed schemas.
const MAX_CONCURRENT_REQUESTS: usize = 16;
/// The interval at which an idle instance applies the changes of the others.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// Enough for the deepest schema, also in an unoptimised build.
const STACK_BYTES: usize = 16 << 20;

/// Why a registry cannot start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The address cannot be bound, or no thread can be started.
    #[error("cannot listen on {address}")]
    Listen {
        /// The configured address.
        address: String,
        /// The cause.
        source: io::Error,
    },
    /// The topic cannot be created or read.
    #[error("cannot open the schemas topic: {reason}")]
    Topic {
        /// The cause.
        reason: String,
    },
    /// The TLS stores or the cluster's ACLs cannot be read.
    #[error(transparent)]
    Serve(#[from] ServeError),
}

/// A running registry instance. Dropping it stops the instance.
pub struct Registry {
    address: SocketAddr,
    url: String,
    _server: RunningServer,
    runtime: Option<Runtime>,
}

async fn follow(service: Arc<RestState>) {
    loop {
        tokio::time::sleep(FOLLOW_INTERVAL).await;
        let service = Arc::clone(&service);
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || service.store.follow()).await {
            tracing::debug!(%error, "cannot read the schemas topic");
        }
    }
}

impl Registry {
    /// Reads the schemas topic, which it creates if necessary, and starts the REST API. Call it outside an async runtime.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(config: RegistryConfig) -> Result<Self, StartError> {
        config.warnings.iter().for_each(|warning| tidemill_config::warn(warning));
        let failed = |source| StartError::Listen { address: config.listen.clone(), source };
        let mut runtime = Builder::new_multi_thread();
        runtime
            .worker_threads(1)
            .max_blocking_threads(MAX_CONCURRENT_REQUESTS)
            .thread_stack_size(STACK_BYTES);
        let runtime = runtime.thread_name("registry").enable_all().build().map_err(failed)?;
        let listener = runtime.block_on(TcpListener::bind(&config.listen)).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let store = Store::open(&config).map_err(|error| match error {
            ApiError::Store(reason) => StartError::Topic { reason },
            error => StartError::Topic { reason: error.to_string() },
        })?;
        let service = Arc::new(RestState { store, rules: config.rules, name: config.group.clone() });
        runtime.spawn(follow(Arc::clone(&service)));
        let router = rest::router(service);
        let server =
            runtime.block_on(config.http.serve(without_delay(listener), router, rest::MAX_BODY_BYTES))?;
        let url = config.http.url(&address.to_string());
        tracing::info!(%url, topic = config.topic, "the Schema Registry is ready");
        Ok(Self { address, url, _server: server, runtime: Some(runtime) })
    }

    /// Returns the address of the REST API.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the value for `schema.registry.url`.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        // A request that waits for the cluster has not been acknowledged, so it need not finish.
        self.runtime.take().into_iter().for_each(|runtime| runtime.shutdown_timeout(Duration::from_secs(1)));
    }
}
