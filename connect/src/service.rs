//! A worker from the outside: it starts, says where it listens, and stops.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tidemill_access::{Access, Authorizer};
use tidemill_connect_api::Connector;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::config::WorkerConfig;
use crate::loggers::{LogFilter, Loggers};
use crate::plugins::Plugins;
use crate::rest;
use crate::worker::Herder;

/// Why a worker does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Its threads cannot be started.
    #[error("cannot start the threads of the worker")]
    Threads(#[source] io::Error),
    /// Nobody can listen there.
    #[error("cannot listen on {address} (listeners)")]
    Listen {
        /// The address.
        address: String,
        /// Why not.
        source: io::Error,
    },
    /// Other workers could not find it.
    #[error(
        "the worker listens on {address}: tell others of its group where to reach it (rest.advertised.host.name)"
    )]
    Advertise {
        /// The address.
        address: SocketAddr,
    },
    /// What it remembers cannot be read.
    #[error("{reason}")]
    Storage {
        /// What went wrong, causes included.
        reason: String,
    },
}

/// What a worker is made of; [`start`](Self::start) makes it.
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

    /// Lets the REST API change what is logged (`/admin/loggers`): `filter` is told in the form
    /// `info,tidemill_connect::worker=debug`.
    pub fn log_filter(mut self, filter: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.log_filter = Some(Box::new(filter));
        self
    }

    /// Has `allows` decide who may ask the REST API for what: it is called before anything comes of a request, and must not block. What
    /// is refused is answered with 403. Without it, everybody may do everything.
    ///
    /// Looking is [`Operation::Describe`](crate::Operation::Describe), all else [`Operation::Alter`](crate::Operation::Alter); of a
    /// connector if the request names one, else of the server. Lists leave out the connectors that may not be described; `/metrics` has
    /// all. The workers of a group hand requests on to each other with their `Authorization` header, and each asks its own `allows`.
    ///
    /// ```no_run
    /// # fn is_valid(_token: &str) -> bool { false }
    /// # fn run(config: tidemill_connect::WorkerConfig) -> Result<(), tidemill_connect::StartError> {
    /// use tidemill_connect::{Operation, Worker};
    ///
    /// // Everybody may look; who wants to change something needs a token.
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

    /// Starts the worker; connectors that were configured before run again.
    ///
    /// # Errors
    /// [`StartError`] if the address is taken or the cluster does not answer.
    pub fn start(self) -> Result<Worker, StartError> {
        let Self { config, connectors, log_filter, authorizer } = self;
        config.warnings.iter().for_each(|warning| tidemill_config::warn(warning));
        let runtime = Runtime::new().map_err(StartError::Threads)?;
        let (herder, address, ends) = runtime.block_on(async {
            let failed = |source| StartError::Listen { address: config.listen.clone(), source };
            let listener = TcpListener::bind(&config.listen).await.map_err(&failed)?;
            let address = listener.local_addr().map_err(&failed)?;
            let worker_id = worker_id(&config, address)?;
            let (plugins, loggers) = (Plugins::new(connectors), Loggers::new(log_filter));
            let herder = Herder::open(config, plugins, loggers, worker_id, authorizer).await;
            let herder =
                herder.map_err(|error| StartError::Storage { reason: crate::worker::explain(&error) })?;
            let following = tokio::spawn(Arc::clone(&herder).follow());
            let (stop, stopped) = oneshot::channel::<()>();
            let stopped = async move { drop(stopped.await) };
            let router = herder.config().request_guard().protect(rest::router(Arc::clone(&herder)), address);
            tokio::spawn(async move {
                if let Err(error) = axum::serve(listener, router).with_graceful_shutdown(stopped).await {
                    tracing::error!(%error, "the REST API does not answer any more");
                }
            });
            Ok((herder, address, (stop, following)))
        })?;
        Ok(Worker { runtime: Some(runtime), herder, address, ends: Some(ends) })
    }
}

/// Returns where other workers reach this one; it is also its name in states.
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
    /// Dropped, the first ends the REST API; the second follows what others change.
    ends: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Worker {
    /// Begins to make a worker. `examples/clock.rs` has a connector of its own.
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

    /// Starts a worker with these connectors; those that were configured before run again.
    ///
    /// # Errors
    /// [`StartError`] if the address is taken or the cluster does not answer.
    pub fn start(config: WorkerConfig, plugins: Plugins) -> Result<Self, StartError> {
        Self::builder(config).plugins(plugins.all().to_vec()).start()
    }

    /// Returns where the REST API listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops all tasks, after their offsets are stored.
    pub fn shutdown(mut self) {
        self.close();
    }

    /// Ends without a word to anybody, as a crash would. For tests.
    #[doc(hidden)]
    pub fn kill(mut self) {
        self.fall_silent();
        if let Some(runtime) = self.runtime.take() {
            runtime.block_on(self.herder.abandon());
            runtime.shutdown_background();
        }
    }

    /// Ends the REST API, and whatever could start tasks again.
    fn fall_silent(&mut self) {
        if let Some((stop, following)) = self.ends.take() {
            drop(stop);
            following.abort();
        }
    }

    fn close(&mut self) {
        self.fall_silent();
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
