//! Optional sharing of broker connections and fetched records between the clients of a process.
//!
//! Short requests from all clients are multiplexed over a few connections. A long-polling request (Fetch,
//! JoinGroup, SyncGroup) would block later requests, so it borrows a connection exclusively and returns it to
//! a pool afterwards. Produce requests are not shared, because they may wait for replication.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use super::brokers::Brokers;
use crate::config::ConnectionConfig;
use crate::connection::{self, BrokerAddress, CallError, Channel};
use crate::consumer::SharedFetches;
use crate::network;
use crate::security::Security;

/// Number of connections per broker for the short requests of all clients.
const CONTROL_CONNECTIONS: usize = 16;
/// How long an idle connection stays in the pool.
const MAX_IDLE: Duration = Duration::from_secs(30);

/// Lets clients share connections, and lets group consumers share fetches from the same offsets.
///
/// Positions, group membership, commits and transactions remain separate for each client. Only clients with
/// equal connection configurations and credentials share.
///
/// ```
/// use tidemill_client::{ConsumerConfig, SharedConnections};
///
/// let mut config = ConsumerConfig::new("localhost:9092");
/// config.connection.share(Some(SharedConnections::default()));
/// // Consumers created from clones of this configuration share connections.
/// assert_eq!(config.connection, config.clone().connection);
/// ```
#[derive(Debug, Clone)]
pub struct SharedConnections {
    /// `None` if this value only carries credentials.
    clusters: Option<Arc<SharedClusters>>,
    security: Option<Arc<Security>>,
}

/// One entry per distinct connection configuration, alive while it has clients.
type SharedClusters = Mutex<Vec<Weak<SharedCluster>>>;

impl Default for SharedConnections {
    fn default() -> Self {
        Self { clusters: Some(Arc::default()), security: None }
    }
}

impl PartialEq for SharedConnections {
    fn eq(&self, other: &Self) -> bool {
        self.clusters.as_ref().map(Arc::as_ptr) == other.clusters.as_ref().map(Arc::as_ptr)
            && self.security.as_ref().map(Arc::as_ptr) == other.security.as_ref().map(Arc::as_ptr)
    }
}

impl Eq for SharedConnections {}

/// The connections and fetches that the clients of one cluster share.
#[derive(Debug)]
pub(super) struct SharedCluster {
    config: ConnectionConfig,
    control: Vec<Arc<Brokers>>,
    clients: AtomicUsize,
    /// By address.
    idle: Mutex<HashMap<String, Vec<IdleChannel>>>,
    pub(super) fetches: SharedFetches,
}

/// A connection in the idle pool.
#[derive(Debug)]
struct IdleChannel {
    channel: Arc<Channel>,
    last_used: Duration,
}

/// One client's reference to the shared state.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) cluster: Arc<SharedCluster>,
    /// The connections that carry this client's short requests.
    pub(super) control: Arc<Brokers>,
}

impl SharedConnections {
    /// Combines the pool of `connections` with `security`. Credentials that `connections` carries are never adopted.
    pub(crate) fn combine(connections: Option<Self>, security: Option<Arc<Security>>) -> Option<Self> {
        let clusters = connections.and_then(|connections| connections.clusters);
        (clusters.is_some() || security.is_some()).then_some(Self { clusters, security })
    }

    pub(crate) fn security(&self) -> Option<&Arc<Security>> {
        self.security.as_ref()
    }

    /// Registers a client. Returns `None` if it shares nothing.
    pub(super) fn join(&self, config: &ConnectionConfig) -> Option<Share> {
        let mut clusters = self.clusters.as_ref()?.lock();
        let mut config = config.clone();
        config.share(None);
        clusters.retain(|known| known.strong_count() > 0);
        let known = clusters.iter().filter_map(Weak::upgrade).find(|known| known.config == config);
        let cluster = known.unwrap_or_else(|| {
            let cluster = Arc::new(SharedCluster::new(config));
            clusters.push(Arc::downgrade(&cluster));
            cluster
        });
        let number = cluster.clients.fetch_add(1, Ordering::Relaxed) % CONTROL_CONNECTIONS;
        Some(Share { control: Arc::clone(&cluster.control[number]), cluster })
    }
}

impl SharedCluster {
    fn new(config: ConnectionConfig) -> Self {
        Self {
            control: (0..CONTROL_CONNECTIONS).map(|_| Arc::new(Brokers::new(config.clone()))).collect(),
            config,
            clients: AtomicUsize::new(0),
            idle: Mutex::default(),
            fetches: SharedFetches::default(),
        }
    }

    /// Returns a connection for exclusive use until it is given back.
    pub(super) async fn lend(&self, address: &BrokerAddress) -> Result<Arc<Channel>, CallError> {
        match self.take_idle(&address.to_string(), network::now().monotonic) {
            Some(channel) => Ok(channel),
            None => connection::open(address, &self.config).await.map(Arc::new),
        }
    }

    fn take_idle(&self, address: &str, now: Duration) -> Option<Arc<Channel>> {
        let mut idle = self.idle.lock();
        let idle = idle.get_mut(address)?;
        // Take the most recently used one, so that the others expire. The peer may have closed an expired
        // one.
        while let Some(IdleChannel { channel, last_used }) = idle.pop() {
            if !channel.is_closed() && now.saturating_sub(last_used) < MAX_IDLE {
                return Some(channel);
            }
        }
        None
    }

    /// Returns a connection with no request in flight to the pool.
    pub(super) fn give_back(&self, channel: Arc<Channel>) {
        let last_used = network::now().monotonic;
        let mut idle = self.idle.lock();
        let idle = idle.entry(channel.address().to_owned()).or_default();
        idle.retain(|known| last_used.saturating_sub(known.last_used) < MAX_IDLE);
        idle.push(IdleChannel { channel, last_used });
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn an_idle_connection_is_reused_until_it_expires() {
        network::handle().unwrap();
        let cluster = SharedCluster::new(ConnectionConfig::new("b:9092"));
        // The other end stays open.
        let (channel, _listener) = network::block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            (
                Arc::new(Channel::start(
                    connection::Transport::plaintext(stream),
                    "b:9092".to_owned(),
                    String::new(),
                    1_000,
                )),
                listener,
            )
        });
        for (idle, is_lent) in [(Duration::ZERO, true), (MAX_IDLE, false)] {
            cluster.give_back(Arc::clone(&channel));
            let taken = cluster.take_idle("b:9092", network::now().monotonic + idle);
            assert_eq!(taken.is_some(), is_lent, "after {idle:?}");
        }
    }
}
