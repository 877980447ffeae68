//! The public API of a worker: building, starting and stopping it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tidemill_access::{Access, Authorizer};
use tidemill_connect_api::Connector;
use tidemill_http::Client;
use tidemill_http_server::{RunningServer, without_delay};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use crate::config::WorkerConfig;
use crate::loggers::{LogFilter, Loggers};
use crate::plugins::Plugins;
use crate::rest;
use crate::worker::{Herder, WorkerAddress};

/// An error that prevents a worker from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The worker's runtime threads cannot be started.
    #[error("cannot start the worker's threads")]
    Threads(#[source] io::Error),
    /// The REST listener cannot be bound.
    #[error("cannot listen on {address} (listeners)")]
    Listen {
        /// The configured listener address.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// A distributed worker listens on a wildcard address and has no advertised host name.
    #[error(
        "the worker listens on the wildcard address {address}; set rest.advertised.host.name so that the \
         other workers can reach it"
    )]
    Advertise {
        /// The listener address.
        address: SocketAddr,
    },
    /// The worker cannot connect to the cluster or read its stored state.
    #[error("{reason}")]
    Storage {
        /// The error message, including its causes.
        reason: String,
    },
}

/// Configures a worker; [`start`](Self::start) runs it.
#[must_use]
pub struct WorkerBuilder {
    config: WorkerConfig,
    connectors: Vec<Arc<dyn Connector>>,
    log_filter: Option<LogFilter>,
    authorizer: Authorizer,
}

impl WorkerBuilder {
    /// Adds a connector.
    pub fn plugin(mut self, connector: impl Connector + 'static) -> Self {
        self.connectors.push(Arc::new(connector));
        self
    }

    /// Adds connectors.
    pub fn plugins(mut self, connectors: impl IntoIterator<Item = Arc<dyn Connector>>) -> Self {
        self.connectors.extend(connectors);
        self
    }

    /// Enables changing log levels through `/admin/loggers`. On each change, `filter` receives directives
    /// such as `info,tidemill_connect::worker=debug`.
    pub fn log_filter(mut self, filter: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.log_filter = Some(Box::new(filter));
        self
    }

    /// Sets the authorizer of the REST API. `allows` is called before each request is handled and must not
    /// block. A denied request gets status 403. It applies in addition to the ACLs that
    /// `authentication.method` enables.
    ///
    /// `GET` and `HEAD` requests are [`Operation::Describe`](crate::Operation::Describe), and all others are
    /// [`Operation::Alter`](crate::Operation::Alter). The resource is the connector if the request names one,
    /// and otherwise the server. Listings omit connectors that the caller may not describe, but `/metrics`
    /// includes all of them. A request that is forwarded to another worker keeps its `Authorization` header
    /// and is authorized again there.
    ///
    /// ```no_run
    /// # fn is_valid(_token: &str) -> bool { false }
    /// # fn run(config: tidemill_connect::WorkerConfig) -> Result<(), tidemill_connect::StartError> {
    /// use tidemill_connect::{Operation, Worker};
    ///
    /// // Reads are open to all clients; changes need a token.
    /// let worker = Worker::builder(config).authorizer(|access| {
    ///     access.operation == Operation::Describe || access.authorization.is_some_and(is_valid)
    /// });
    /// println!("http://{}/connectors", worker.start()?.address());
    /// # Ok(())
    /// # }
    /// ```
    pub fn authorizer(mut self, allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) -> Self {
        self.authorizer = Authorizer::new(allows);
        self
    }

    /// Starts the worker and resumes the connectors in its stored configuration.
    ///
    /// # Errors
    /// [`StartError`] if the listener cannot be bound or the cluster is unreachable.
    pub fn start(self) -> Result<Worker, StartError> {
        let Self { config, connectors, log_filter, authorizer } = self;
        config.warnings.iter().for_each(|warning| tidemill_config::warn(warning));
        let runtime = Runtime::new().map_err(StartError::Threads)?;
        let (herder, address, ends) = runtime.block_on(async {
            let failed = |source| StartError::Listen { address: config.listen.clone(), source };
            let listener = TcpListener::bind(&config.listen).await.map_err(&failed)?;
            let address = listener.local_addr().map_err(&failed)?;
            let worker_address = WorkerAddress { listener: address, id: worker_id(&config, address)? };
            let plugins = Plugins::new(connectors);
            let loggers = Loggers::new(log_filter);
            let herder = Herder::open(config, plugins, loggers, worker_address, authorizer).await;
            let herder =
                herder.map_err(|error| StartError::Storage { reason: crate::worker::explain(&error) })?;
            let http = herder.config().http();
            let server = match http
                .serve(without_delay(listener), rest::router(Arc::clone(&herder)), rest::MAX_BODY_BYTES)
                .await
            {
                Ok(server) => server,
                Err(error) => {
                    herder.stop().await;
                    return Err(StartError::Storage { reason: error.to_string() });
                }
            };
            let following = tokio::spawn(Arc::clone(&herder).follow());
            Ok((herder, address, (server, following)))
        })?;
        let local_client = ends.0.local_client().clone();
        Ok(Worker { local_client, runtime: Some(runtime), herder, address, ends: Some(ends) })
    }
}

/// Returns the advertised `host:port`, which is also the `worker_id` in statuses.
fn worker_id(config: &WorkerConfig, address: SocketAddr) -> Result<String, StartError> {
    let (host, port) = &config.advertised;
    if host.is_none() && config.group.is_some() && address.ip().is_unspecified() {
        return Err(StartError::Advertise { address });
    }
    let host = host.clone().unwrap_or_else(|| match address {
        SocketAddr::V4(address) => address.ip().to_string(),
        SocketAddr::V6(address) => format!("[{}]", address.ip()),
    });
    Ok(format!("{host}:{}", port.unwrap_or(address.port())))
}

/// A running worker. Dropping it stops it.
pub struct Worker {
    runtime: Option<Runtime>,
    herder: Arc<Herder>,
    address: SocketAddr,
    local_client: Client,
    /// The REST server, and the task that applies configuration and assignment
    /// changes.
    ends: Option<(RunningServer, JoinHandle<()>)>,
}

impl Worker {
    /// Returns a builder for a worker. See `examples/clock.rs` for a custom connector.
    ///
    /// ```no_run
    /// # fn run(my_connector: impl tidemill_connect_api::Connector + 'static) -> Result<(), Box<dyn std::error::Error>> {
    /// use tidemill_connect::{Worker, WorkerConfig};
    ///
    /// let worker = Worker::builder(WorkerConfig::new("localhost:9092")?).plugin(my_connector).start()?;
    /// println!("http://{}/connectors", worker.address());
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(config: WorkerConfig) -> WorkerBuilder {
        WorkerBuilder { config, connectors: Vec::new(), log_filter: None, authorizer: Authorizer::default() }
    }

    /// Starts a worker with the given plugins and resumes the connectors in its stored configuration.
    ///
    /// # Errors
    /// [`StartError`] if the listener cannot be bound or the cluster is unreachable.
    pub fn start(config: WorkerConfig, plugins: Plugins) -> Result<Self, StartError> {
        Self::builder(config).plugins(plugins.all().to_vec()).start()
    }

    /// Returns the address of the REST API.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL of the REST API.
    #[must_use]
    pub fn url(&self) -> String {
        self.herder.config().http().url(&self.address.to_string())
    }

    /// Returns a client for [`url`](Self::url) that needs no user, even if the worker authenticates its callers.
    #[must_use]
    pub fn local_client(&self) -> &Client {
        &self.local_client
    }

    /// Stops all tasks gracefully, committing their offsets.
    pub fn shutdown(mut self) {
        self.close();
    }

    /// Stops without committing offsets or leaving the group, to simulate a crash in tests.
    #[doc(hidden)]
    pub fn kill(mut self) {
        self.stop_serving();
        if let Some(runtime) = self.runtime.take() {
            runtime.block_on(self.herder.abandon());
            runtime.shutdown_background();
        }
    }

    /// Stops the REST server and the background task that could start tasks again.
    fn stop_serving(&mut self) {
        if let Some((server, following)) = self.ends.take() {
            drop(server);
            following.abort();
        }
    }

    fn close(&mut self) {
        self.stop_serving();
        if let Some(runtime) = self.runtime.take() {
            runtime.block_on(self.herder.stop());
            runtime.shutdown_background();
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.close();
    }
}
