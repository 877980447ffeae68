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

use tidemill_environment::{Clock, SystemClock};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::broker_state::BrokerState;
use crate::config::broker_config::BrokerConfig;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::data_dir::DataDirError;
use crate::network::listener;
use crate::partition::background::BackgroundThreads;
use crate::security::authorizer::warn_if_exposed;
use crate::security::listeners::RELOAD_INTERVAL;
use crate::{disk_space, http, opening, transaction};

/// How long shutdown waits for in-flight requests.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);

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
    runtime: Option<Runtime>,
    state: Option<Arc<BrokerState>>,
    stopping: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
    background: Option<BackgroundThreads>,
    address: SocketAddr,
    http_address: Option<SocketAddr>,
}

impl Broker {
    /// Starts a broker and returns once it accepts connections.
    ///
    /// # Errors
    /// [`StartError`] naming the directory, address or setting at fault. Nothing is left running.
    pub fn start(config: BrokerConfig) -> Result<Self, StartError> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(config.network.threads.max(1))
            .thread_name("network")
            .enable_all()
            .build()
            .map_err(StartError::Threads)?;
        // Bind first, so that a port conflict is detected before anything is opened or modified.
        let (listeners, http_listener) = {
            let _inside = runtime.enter();
            let listeners = bind_all(&config.listeners, config.network.listen_backlog)?;
            (listeners, config.http_listener.as_deref().map(bind_http).transpose()?)
        };
        let http_address = http_listener.as_ref().and_then(|listener| listener.local_addr().ok());
        let address =
            listeners.first().map(TcpListener::local_addr).and_then(Result::ok).ok_or_else(|| {
                StartError::Listen {
                    address: "listeners".into(),
                    source: io::ErrorKind::AddrNotAvailable.into(),
                }
            })?;
        let (stopping, stop) = watch::channel(false);
        let state = Arc::new(opening::open(config, clock, stop.clone())?);
        {
            let _inside = runtime.enter();
            // These fail if the internal topics do not exist yet; the first FindCoordinator request creates
            // them.
            let _ = state.start_groups();
            let _ = state.start_transactions();
        }
        let background = BackgroundThreads::start(&state).map_err(StartError::Threads)?;
        let mut tasks = Vec::new();
        for (socket, secured) in listeners.into_iter().zip(&state.listeners) {
            warn_if_exposed(&secured.config, socket.local_addr().unwrap_or(address), &state.config.fixed);
            tasks.push(runtime.spawn(listener::run(
                socket,
                Arc::clone(secured),
                Arc::clone(&state),
                stop.clone(),
            )));
        }
        if let Some((socket, address)) = http_listener.zip(http_address) {
            tasks.push(runtime.spawn(http::run(socket, address, Arc::clone(&state), stop.clone())));
        }
        tasks.push(runtime.spawn(disk_space::watch(state.data_dir_path().to_owned(), stop)));
        let retention = |broker: &BrokerState| broker.partitions.apply_retention(broker.clock.now());
        tasks.push(runtime.spawn(repeat(
            Arc::clone(&state),
            state.config.topics.retention_check_interval,
            retention,
        )));
        tasks.push(runtime.spawn(repeat(Arc::clone(&state), RELOAD_INTERVAL, BrokerState::reload_listeners)));
        tasks.push(runtime.spawn(transaction::markers::write_all(Arc::clone(&state))));
        tracing::info!(%address, node_id = state.node_id, cluster_id = state.cluster_id(), "broker is ready");
        let (runtime, state, background) = (Some(runtime), Some(state), Some(background));
        Ok(Self { runtime, state, stopping, tasks, background, address, http_address })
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
        let (Some(runtime), Some(state)) = (self.runtime.take(), self.state.take()) else {
            return;
        };
        drop(self.background.take());
        // Sending fails only if every task has already ended.
        let _ = self.stopping.send(true);
        let tasks = std::mem::take(&mut self.tasks);
        // Stop the coordinators before the connections, so that members waiting in a rebalance get a
        // response.
        runtime.block_on(state.groups.stop());
        runtime.block_on(state.transactions.stop());
        runtime.block_on(async {
            let drained = async {
                for task in tasks {
                    // A task that panicked has reported it.
                    let _ = task.await;
                }
            };
            if tokio::time::timeout(DRAIN_LIMIT, drained).await.is_err() {
                tracing::warn!(limit = ?DRAIN_LIMIT, "timed out waiting for in-flight requests");
            }
        });
        runtime.shutdown_timeout(DRAIN_LIMIT);
        match Arc::into_inner(state) {
            Some(state) => state.close(),
            None => tracing::warn!("a request outlived the shutdown; the next start will check every log"),
        }
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.stop();
    }
}

impl BrokerState {
    /// Syncs and closes all logs. No request may be running.
    fn close(self) {
        self.group_commit.stop();
        let mut clean = self.partitions.close_all();
        if let Err(error) = self.metadata.close() {
            tracing::error!(
                error = crate::error_chain::chain(&error),
                "cannot close the metadata log cleanly"
            );
            clean = false;
        }
        if clean && let Err(error) = self.data_dir.mark_clean() {
            tracing::error!(error = crate::error_chain::chain(&error), "the next start will check every log");
        }
    }
}

fn bind_all(listeners: &[Listener], backlog: u32) -> Result<Vec<TcpListener>, StartError> {
    listeners.iter().map(|listener| bind(listener, backlog)).collect()
}

fn bind(listener: &Listener, backlog: u32) -> Result<TcpListener, StartError> {
    let host = if listener.host.is_empty() { "0.0.0.0" } else { &listener.host };
    let bind = || {
        let address = (host, listener.port)
            .to_socket_addrs()?
            .next()
            .ok_or_else(|| io::Error::new(io::ErrorKind::AddrNotAvailable, "host resolves to no address"))?;
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(backlog)
    };
    bind().map_err(|source| StartError::Listen { address: format!("{host}:{}", listener.port), source })
}

fn bind_http(address: &str) -> Result<TcpListener, StartError> {
    let bind = || {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    };
    bind().map_err(|source| StartError::Listen { address: address.to_owned(), source })
}

/// Runs a blocking `job` at each interval until shutdown.
async fn repeat(broker: Arc<BrokerState>, interval: Duration, job: fn(&BrokerState)) {
    let mut stop = broker.stopping.clone();
    while !*stop.borrow() {
        tokio::select! {
            () = tokio::time::sleep(interval) => {
                let broker = Arc::clone(&broker);
                if let Err(error) = tokio::task::spawn_blocking(move || job(&broker)).await {
                    tracing::error!(%error, "a periodic job panicked; retrying at the next interval");
                }
            }
            _ = stop.changed() => {}
        }
    }
}
