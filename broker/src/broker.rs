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

use parking_lot::Mutex;
use tidemill_environment::{Clock, Random, SeededRandom, SystemClock};
use tidemill_log::{Disk, LogConfig, Storage};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::broker_state::BrokerState;
use crate::catalog::change::{Change, TopicId};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::metadata::{CommitError, Metadata};
use crate::catalog::metadata_log::{MetadataLog, MetadataLogError};
use crate::catalog::producer_ids::ProducerIds;
use crate::catalog::topics::RESERVED_NAME;
use crate::config::broker_config::BrokerConfig;
use crate::config::flush_policy::FlushPolicy;
use crate::config::layers::BrokerLayers;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::topic_config::TopicConfig;
use crate::data_dir::{DataDir, DataDirError};
use crate::disk_space;
use crate::fetch_session::sessions::FetchSessions;
use crate::group::service::GroupService;
use crate::http;
use crate::metrics::Metrics;
use crate::network::connection_limit::ConnectionLimit;
use crate::network::connections_by_address::ConnectionsByAddress;
use crate::network::frame_buffers::FrameBuffers;
use crate::network::listener;
use crate::network::request_memory::RequestMemory;
use crate::partition::background::BackgroundThreads;
use crate::partition::group_commit::{GroupCommit, GroupCommitOptions};
use crate::partition::partitions::{LogConfigOf, OpenPartitionError, Partitions, PartitionsOptions};
use crate::partition::strays;
use crate::transaction::{self, service::TransactionService};

/// How long shutdown waits for in-flight requests.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);

/// Upper bound on cached log file handles.
const MAX_OPEN_LOG_FILES: usize = 8_192;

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
    /// The address cannot be bound.
    #[error("cannot listen on {address}: choose another with --listen HOST:PORT")]
    Listen {
        /// The address as configured.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The listener uses an unsupported security protocol.
    #[error("listener {name} uses security protocol {}; only PLAINTEXT is supported", protocol.name())]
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
        let state = Arc::new(open(config, clock, stop.clone())?);
        {
            let _inside = runtime.enter();
            // These fail if the internal topics do not exist yet; the first FindCoordinator request creates
            // them.
            let _ = state.start_groups();
            let _ = state.start_transactions();
        }
        let background = BackgroundThreads::start(&state).map_err(StartError::Threads)?;
        let mut tasks: Vec<_> = listeners
            .into_iter()
            .zip(state.config.listeners.iter().map(|listener| Arc::from(listener.name.as_str())))
            .map(|(socket, name)| {
                runtime.spawn(listener::run(socket, name, Arc::clone(&state), stop.clone()))
            })
            .collect();
        if let Some((socket, address)) = http_listener.zip(http_address) {
            tasks.push(runtime.spawn(http::run(socket, address, Arc::clone(&state), stop.clone())));
        }
        tasks.push(runtime.spawn(disk_space::watch(state.data_dir_path().to_owned(), stop.clone())));
        tasks.push(runtime.spawn(run_retention(Arc::clone(&state), stop)));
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
    if listener.protocol != SecurityProtocol::Plaintext {
        return Err(StartError::Protocol { name: listener.name.clone(), protocol: listener.protocol });
    }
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

/// Opens the data directory, the metadata log and all partitions.
fn open(
    config: BrokerConfig,
    clock: Arc<dyn Clock>,
    stopping: watch::Receiver<bool>,
) -> Result<BrokerState, StartError> {
    let [path] = config.log_dirs.as_slice() else {
        return Err(StartError::SeveralLogDirs { found: config.log_dirs.len() });
    };
    let mut random = SeededRandom::new(rand::random());
    let data_dir = DataDir::open(path, config.node_id, config.cluster_id.as_deref(), &mut random)?;
    let clean = data_dir.was_clean();
    let metadata_error = |source: Box<dyn std::error::Error + Send + Sync>| StartError::Metadata {
        path: data_dir.path().to_owned(),
        source,
    };
    let storage: Arc<dyn Storage> = Arc::new(Disk::new(open_log_files()));
    let (log, image) = MetadataLog::open(Arc::clone(&storage), data_dir.path(), clean, clock.now())
        .map_err(|error: MetadataLogError| metadata_error(error.into()))?;
    let metadata = Metadata::new(log, image);
    strays::clean_up(&*storage, data_dir.path(), &metadata.image())
        .map_err(|error| metadata_error(error.into()))?;
    metadata
        .commit(clock.now(), |image| (changes_at_start(image, clean), ()), None)
        .map_err(|error: CommitError| metadata_error(error.into()))?;
    let partitions = Partitions::new(PartitionsOptions {
        node_id: config.node_id,
        storage,
        data_dir: data_dir.path().to_owned(),
        clock: Arc::clone(&clock),
        flush_before_ack: config.topics.flush_before_ack,
        log_config_of: log_config_of(&config),
    });
    partitions
        .open_all(&metadata.image(), clean)
        .map_err(|error: OpenPartitionError| StartError::Partition(error.into()))?;
    let shards = std::thread::available_parallelism().map_or(1, usize::from);
    let commit_options = GroupCommitOptions {
        shards,
        queue_length: config.network.queued_max_requests,
        // Keep one network thread free of disk I/O.
        callers: config.network.threads.saturating_sub(1),
    };
    let group_commit = GroupCommit::start(&commit_options, &clock).map_err(StartError::Threads)?;
    let groups = GroupService::new(config.groups, Arc::clone(&clock));
    let fetch_sessions = FetchSessions::new(config.network.max_fetch_sessions, random.next_u64());
    let transactions = TransactionService::new(config.transactions, Arc::clone(&clock));
    Ok(BrokerState {
        node_id: config.node_id,
        clock,
        random: Mutex::new(Box::new(random)),
        metadata,
        partitions,
        group_commit: Arc::new(group_commit),
        groups,
        fetch_sessions,
        transactions,
        producer_ids: ProducerIds::default(),
        metrics: Metrics::new(),
        frame_buffers: FrameBuffers::default(),
        request_memory: RequestMemory::new(&config),
        connection_limit: ConnectionLimit::new(&config, open_log_files()),
        connections_by_address: ConnectionsByAddress::default(),
        data_dir,
        stopping,
        config,
    })
}

fn changes_at_start(image: &MetadataImage, clean: bool) -> Vec<Change> {
    let mut changes = Vec::new();
    if !clean && image.end_offset() > 0 {
        // Records that were visible before the crash may be lost. A new epoch lets clients detect that
        // (KIP-101).
        changes.push(Change::LeaderEpochsRaised);
    }
    // Release 0.1 allowed this name, and would open the metadata log as the topic's partition.
    if let Some(topic) = image.topic(RESERVED_NAME) {
        tracing::warn!("removing the topic {RESERVED_NAME} because its name is reserved; its files are kept");
        changes.push(Change::TopicDeleted { id: TopicId(topic.id) });
    }
    changes
}

/// Returns the size of the log file handle cache: half of the open-file limit, leaving the rest for
/// connections.
fn open_log_files() -> usize {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let half =
        limit.map_or(MAX_OPEN_LOG_FILES, |limit| usize::try_from(limit / 2).unwrap_or(MAX_OPEN_LOG_FILES));
    half.min(MAX_OPEN_LOG_FILES)
}

/// Returns the function that derives a topic's log configuration from its overrides and the broker defaults.
fn log_config_of(config: &BrokerConfig) -> LogConfigOf {
    let node_id = config.node_id;
    let fixed = config.fixed.clone();
    let producer_expiration = config.producer_id_expiration;
    Box::new(move |topic: &TopicImage, image: &MetadataImage| {
        let layers = BrokerLayers {
            dynamic_broker: image.broker_overrides(node_id),
            dynamic_default: image.cluster_overrides(),
            fixed: &fixed,
        };
        let altered = layers.altered_integer("producer.id.expiration.ms");
        let producer_expiration = altered.map_or(producer_expiration, Duration::from_millis);
        let log_config = match TopicConfig::new(&topic.overrides, layers) {
            Ok(topic_config) => crate::partition::log_config::of(&topic_config, producer_expiration),
            Err(error) => {
                // The value was validated when it was set, so the validation rules must have changed since.
                tracing::error!(topic = %topic.name, %error, "invalid topic configuration; using defaults");
                LogConfig::default()
            }
        };
        (log_config, FlushPolicy::of(&topic.overrides, layers))
    })
}

async fn run_retention(broker: Arc<BrokerState>, mut stop: watch::Receiver<bool>) {
    let interval = broker.config.topics.retention_check_interval;
    while !*stop.borrow() {
        tokio::select! {
            () = tokio::time::sleep(interval) => {
                let broker = Arc::clone(&broker);
                let apply = move || broker.partitions.apply_retention(broker.clock.now());
                let check = tokio::task::spawn_blocking(apply);
                if let Err(error) = check.await {
                    tracing::error!(%error, "retention check panicked; retrying at the next interval");
                }
            }
            _ = stop.changed() => {}
        }
    }
}
