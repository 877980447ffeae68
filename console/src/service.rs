//! Starts and stops a console.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::middleware::map_response;
use axum::routing::get;
use tidemill_http::metrics::Registry;
use tidemill_http::{Client, Timeouts};
use tidemill_http_server::{RequestMetrics, RunningServer, ServeError, without_delay};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;

use crate::config::ConsoleConfig;
use crate::session::Users;
use crate::{api, pages};

/// Enough for a record of 1 MiB in hexadecimal, and for the longest schema.
const MAX_BODY_BYTES: usize = 4 << 20;
const MAX_BLOCKING_THREADS: usize = 16;
/// Enough for the deepest schema, also in an unoptimised build.
const STACK_BYTES: usize = 16 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a console cannot start.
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
    /// The TLS stores cannot be read.
    #[error(transparent)]
    Serve(#[from] ServeError),
}

/// The state that all requests share.
pub(crate) struct ConsoleState {
    pub(crate) config: ConsoleConfig,
    pub(crate) users: Users,
    /// For the proxy. Its responses may be endless.
    pub(crate) http: Client,
    /// For the schemas of records.
    pub(crate) registry_http: Client,
    /// A permit for each record search or live tail.
    pub(crate) streams: Arc<Semaphore>,
}

/// A running console. Dropping it stops the console.
pub struct Console {
    address: SocketAddr,
    url: String,
    _server: RunningServer,
    runtime: Option<Runtime>,
}

impl ConsoleState {
    fn new(config: ConsoleConfig) -> Self {
        let mut timeouts = Timeouts::default();
        timeouts.connect = Some(CONNECT_TIMEOUT);
        Self {
            users: Users::new(),
            http: config.http.peer_client(timeouts),
            registry_http: config.http.peer_client(Timeouts::total(REGISTRY_TIMEOUT)),
            streams: Arc::new(Semaphore::new(config.max_streams)),
            config,
        }
    }
}

fn router(service: Arc<ConsoleState>) -> Router {
    Router::new()
        .nest("/api", api::router(service))
        .route("/", get(pages::index))
        .route("/{file}", get(pages::file))
        // The console is ready without the servers behind it, because it must be able to show that they are down.
        .route("/health/live", get(async || "live\n"))
        .route("/health/ready", get(async || "ready\n"))
        .route("/metrics", get(async |metrics: RequestMetrics| metrics.respond(&Registry::default())))
        .layer(map_response(pages::secure))
}

impl Console {
    /// Starts the server, without contacting the cluster. Call it outside an async runtime.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(config: ConsoleConfig) -> Result<Self, StartError> {
        config.warnings.iter().for_each(|warning| tidemill_config::warn(warning));
        let failed = |source| StartError::Listen { address: config.listen.clone(), source };
        let mut runtime = Builder::new_multi_thread();
        runtime.worker_threads(1).max_blocking_threads(MAX_BLOCKING_THREADS).thread_stack_size(STACK_BYTES);
        let runtime = runtime.thread_name("console").enable_all().build().map_err(failed)?;
        let listener = runtime.block_on(TcpListener::bind(&config.listen)).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let router = router(Arc::new(ConsoleState::new(config.clone())));
        let server = runtime.block_on(config.http.serve(without_delay(listener), router, MAX_BODY_BYTES))?;
        let url = config.http.url(&address.to_string());
        tracing::info!(%url, "the console is ready");
        Ok(Self { address, url, _server: server, runtime: Some(runtime) })
    }

    /// Returns the address of the server.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL of the home page.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
