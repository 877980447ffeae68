//! Sends private requests to one listener of other nodes. A listener serves one request per connection at a time, so
//! concurrent requests use several connections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::connection::{PeerConnection, PeerError, malformed};
use super::messages::{Envelope, PREFIX, PeerRequest, Rejection};
use crate::catalog::cluster::Address;
use crate::environment::Network;
use crate::security::outgoing::OutgoingSecurity;

/// The limit on concurrent requests to one node. Further requests wait.
const MAX_CONNECTIONS: usize = 64;
/// An unused connection is closed after this time.
const IDLE_LIMIT: Duration = Duration::from_secs(30);

/// The connections to one listener of all other nodes.
pub(crate) struct Peers {
    cluster_id: String,
    network: Arc<dyn Network>,
    security: Arc<OutgoingSecurity>,
    nodes: Mutex<BTreeMap<Address, Arc<NodeConnections>>>,
}

struct NodeConnections {
    permits: Semaphore,
    /// With the time of their last use, oldest first.
    idle: Mutex<Vec<(Instant, PeerConnection)>>,
}

impl Peers {
    pub(crate) fn new(cluster_id: &str, network: Arc<dyn Network>, security: Arc<OutgoingSecurity>) -> Self {
        Self { cluster_id: cluster_id.to_owned(), network, security, nodes: Mutex::default() }
    }

    /// Returns a pool with the same settings and its own connections, for requests that must not wait for others.
    pub(crate) fn separate(&self) -> Self {
        Self::new(&self.cluster_id, Arc::clone(&self.network), Arc::clone(&self.security))
    }

    pub(crate) fn security(&self) -> &OutgoingSecurity {
        &self.security
    }

    pub(crate) fn network(&self) -> &dyn Network {
        &*self.network
    }

    /// Opens a connection that is not part of the pool.
    pub(crate) async fn connect(&self, address: &Address) -> Result<PeerConnection, PeerError> {
        PeerConnection::open(&*self.network, address, &self.security.current()).await
    }

    /// Sends a request. After an error other than [`PeerError::Rejected`], it may still take effect, even much later.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        address: &Address,
        request: &PeerRequest,
        timeout: Duration,
    ) -> Result<T, PeerError> {
        let node = Arc::clone(self.nodes.lock().entry(address.clone()).or_insert_with(|| {
            Arc::new(NodeConnections { permits: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::default() })
        }));
        let exchange = async {
            let _permit = node.permits.acquire().await;
            let mut connection = match node.take_idle() {
                Some(connection) => connection,
                None => self.connect(address).await?,
            };
            let response = connection.exchange(&self.encode(request)?).await?;
            node.idle.lock().push((Instant::now(), connection));
            Ok(response)
        };
        let response =
            tokio::time::timeout(timeout, exchange).await.unwrap_or(Err(PeerError::Timeout(timeout)));
        // The other connections are probably broken as well.
        let response = response.inspect_err(|_| node.idle.lock().clear())?;
        Ok(serde_json::from_slice::<Result<T, Rejection>>(&response).map_err(malformed)??)
    }

    fn encode(&self, request: &PeerRequest) -> Result<Vec<u8>, PeerError> {
        let body = serde_json::to_vec(&Envelope { cluster_id: self.cluster_id.clone(), request })
            .map_err(malformed)?;
        let size = i32::try_from(PREFIX.len() + body.len()).map_err(malformed)?;
        Ok([size.to_be_bytes().as_slice(), &PREFIX, &body].concat())
    }
}

impl NodeConnections {
    fn take_idle(&self) -> Option<PeerConnection> {
        let mut idle = self.idle.lock();
        idle.retain(|(since, connection)| since.elapsed() < IDLE_LIMIT && !connection.has_expired());
        idle.pop().map(|(_, connection)| connection)
    }
}
