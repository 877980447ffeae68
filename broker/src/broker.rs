//! Broker startup and shutdown.
//!
//! Startup locks and checks the data directory, replays the metadata log and opens every partition log before
//! it accepts connections. Shutdown stops reading requests, responds to those in flight, drains the storage
//! threads, closes every log and writes the clean shutdown marker.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::SystemClock;
use tidemill_log::Disk;
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::cluster::node::Startup;
use crate::config::broker_config::BrokerConfig;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::data_dir::{DataDirError, DirectoryLock};
use crate::environment::{Environment, Tcp};
use crate::network::listener::Acceptor;
use crate::opening::{self, StartupPlan};
use crate::partition::background::BackgroundThreads;
use crate::security::authorizer::warn_if_exposed;
use crate::tasks::{DRAIN_LIMIT, Tasks};
use crate::{disk, http};

/// An error that prevents the broker from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// Metadata cannot be read or written.
    #[error("cannot use the cluster metadata in {path}")]
    Metadata {
        /// The data directory.
        path: PathBuf,
        /// The underlying error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A partition log cannot be opened.
    #[error("cannot open a partition log")]
    Partition(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The address cannot be bound, or the listener's TLS or SASL settings cannot be used.
    #[error("cannot listen on {address}{}", listen_hint(source))]
    Listen {
        /// The address as configured.
        address: String,
        /// The operating system's error, or the fault in the settings.
        source: io::Error,
    },
    /// The listener uses an unsupported security protocol. No longer returned, as all protocols are supported.
    #[error("listener {name} uses security protocol {}, which is not supported", protocol.name())]
    Protocol {
        /// The listener.
        name: String,
        /// The configured protocol.
        protocol: SecurityProtocol,
    },
    /// Only one data directory can be used.
    #[error("log.dirs lists {found} directories; only one is supported")]
    SeveralLogDirs {
        /// The number of configured directories.
        found: usize,
    },
    /// A thread cannot be spawned.
    #[error("cannot start the broker's threads")]
    Threads(#[source] io::Error),
}

fn listen_hint(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::InvalidData { "" } else { ": choose another with --listen HOST:PORT" }
}

/// A running broker. Dropping it stops it.
pub struct Broker {
    running: Option<Box<RunningBroker>>,
    address: SocketAddr,
    http_address: Option<SocketAddr>,
}

struct RunningBroker {
    network: Runtime,
    /// In a cluster, the runtime of the quorum and the heartbeats.
    control: Option<Runtime>,
    tasks: Tasks,
    background: BackgroundThreads,
    lock: DirectoryLock,
}

impl Broker {
    /// Starts a broker. A standalone broker accepts connections when this returns. A node of a cluster must first reach the
    /// quorum; see [`Self::wait_until_ready`].
    ///
    /// # Errors
    /// [`StartError`] naming the directory, address or setting at fault. Nothing is left running.
    pub fn start(config: BrokerConfig) -> Result<Self, StartError> {
        let mut plan = StartupPlan::new(config)?;
        let network = runtime("network", plan.config.network.threads)?;
        let control = plan.cluster.as_ref().map(|_| runtime("control", 1)).transpose()?;
        let control_handle = control.as_ref().unwrap_or(&network).handle().clone();
        // Bind first, so that a port conflict is detected before anything is opened or modified.
        let mut acceptors = Vec::new();
        for (number, listener) in plan.listeners.iter_mut().enumerate() {
            let _inside =
                if number < plan.config.listeners.len() { network.enter() } else { control_handle.enter() };
            acceptors.push(bind(listener, plan.config.network.listen_backlog)?);
        }
        let inside = network.enter();
        let http_listener = plan.config.http_listener.as_deref().map(bind_http).transpose()?;
        let http_address = http_listener.as_ref().and_then(|listener| listener.local_addr().ok());
        let &(_, address) = acceptors.first().ok_or_else(|| StartError::Listen {
            address: "listeners".into(),
            source: io::ErrorKind::AddrNotAvailable.into(),
        })?;
        let lock = DirectoryLock::acquire(&plan.data_dir)?;
        let environment = Environment {
            clock: Arc::new(SystemClock::new()),
            seed: rand::random(),
            storage: Arc::new(Disk::new(opening::open_log_files())),
            network: Arc::new(Tcp),
            io_threads: std::thread::available_parallelism().map_or(1, usize::from),
        };
        let (stopping, stop) = watch::channel(false);
        let state = Arc::new(opening::open(plan, environment, stop.clone())?);
        let background = BackgroundThreads::start(&state).map_err(StartError::Threads)?;
        for ((_, bound), secured) in acceptors.iter().zip(&state.listeners) {
            warn_if_exposed(&secured.config, *bound, &state.config.fixed);
        }
        let acceptors = acceptors.into_iter().map(|(socket, _)| Acceptor::Tcp(socket)).collect();
        let mut tasks = Tasks::start(Arc::clone(&state), acceptors, &control_handle, stopping);
        if let Some((socket, address)) = http_listener.zip(http_address) {
            tasks.add(http::run(socket, address, Arc::clone(&state), stop.clone()));
        }
        tasks.add(disk::space::watch(Arc::clone(&state.disk), stop));
        let message = if state.cluster.is_some() { "joining the cluster" } else { "broker is ready" };
        tracing::info!(%address, node_id = state.node_id, cluster_id = state.cluster_id(), "{message}");
        drop(inside);
        Ok(Self {
            running: Some(Box::new(RunningBroker { network, control, tasks, background, lock })),
            address,
            http_address,
        })
    }

    /// Waits up to `timeout` for a node of a cluster to catch up with the metadata and, if it is a broker, to be unfenced.
    /// Returns whether it is ready. A standalone broker always is.
    ///
    /// # Errors
    /// [`StartError::Partition`] if a log cannot be opened. The node will not become ready.
    pub fn wait_until_ready(&self, timeout: Duration) -> Result<bool, StartError> {
        let Some(RunningBroker { network, tasks, .. }) = self.running.as_deref() else { return Ok(false) };
        let Some(cluster) = &tasks.broker().cluster else { return Ok(true) };
        let mut startup = cluster.startup.subscribe();
        network.block_on(async {
            drop(
                tokio::time::timeout(timeout, startup.wait_for(|startup| *startup != Startup::Waiting)).await,
            );
        });
        match startup.borrow().clone() {
            Startup::Failed(message) => Err(StartError::Partition(message.into())),
            startup => Ok(startup == Startup::Ready),
        }
    }

    /// Returns whether the node serves clients, as opposed to being only a controller.
    #[must_use]
    pub fn has_broker_role(&self) -> bool {
        self.running.as_ref().is_some_and(|running| !running.tasks.broker().config.listeners.is_empty())
    }

    /// Returns the bound address of the first listener, with the actual port if port 0 was configured.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address of the metrics and health endpoints, if `http.listener` is set.
    #[must_use]
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// Returns the address as a `bootstrap.servers` value.
    #[must_use]
    pub fn bootstrap_servers(&self) -> String {
        self.address.to_string()
    }

    /// Completes in-flight requests, syncs all logs and marks the data directory as cleanly shut down.
    pub fn shutdown(mut self) {
        self.stop();
    }

    fn stop(&mut self) {
        let Some(running) = self.running.take() else { return };
        let RunningBroker { network, control, tasks, background, lock } = *running;
        drop(background);
        let state = network.block_on(tasks.stop());
        for runtime in control.into_iter().chain([network]) {
            runtime.shutdown_timeout(DRAIN_LIMIT);
        }
        match Arc::into_inner(state) {
            Some(state) => opening::close(state),
            None => tracing::warn!("a request outlived the shutdown; the next start will check every log"),
        }
        drop(lock);
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.stop();
    }
}

fn runtime(name: &str, threads: usize) -> Result<Runtime, StartError> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(threads.max(1)).thread_name(name).enable_all().build().map_err(StartError::Threads)
}

/// Opens a listener's socket, and replaces port 0 with the actual one.
fn bind(listener: &mut Listener, backlog: u32) -> Result<(TcpListener, SocketAddr), StartError> {
    let host = if listener.host.is_empty() { "0.0.0.0" } else { &listener.host };
    let bind = || {
        let address = (host, listener.port)
            .to_socket_addrs()?
            .next()
            .ok_or_else(|| io::Error::new(io::ErrorKind::AddrNotAvailable, "host resolves to no address"))?;
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let address = socket.local_addr()?;
        Ok((socket.listen(backlog)?, address))
    };
    let bound = bind()
        .map_err(|source| StartError::Listen { address: format!("{host}:{}", listener.port), source })?;
    listener.port = bound.1.port();
    Ok(bound)
}

fn bind_http(address: &str) -> Result<TcpListener, StartError> {
    let bind = || {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    };
    bind().map_err(|source| StartError::Listen { address: address.to_owned(), source })
}
