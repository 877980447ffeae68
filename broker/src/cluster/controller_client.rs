//! Sends requests to the active controller, whichever voter that is.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use crate::catalog::cluster::Address;
use crate::config::cluster_config::ClusterConfig;
use crate::peer::connection::PeerError;
use crate::peer::messages::{ControllerRequest, PeerRequest, Rejection};
use crate::peer::pool::Peers;

/// The backoff after a request that no controller has served.
pub(crate) const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// A failed request to the controller.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ControllerError {
    /// No voter served the request. It may still take effect.
    #[error(
        "no quorum: no voter serves this node as the active controller; {voters}. A majority of the voters must run; if \
         that many have lost or restored their disks, see `tidemill storage recover-quorum --help`"
    )]
    NoQuorum { voters: String },
    /// The active controller declined.
    #[error("the controller rejects this node's request: {0}")]
    Rejected(Rejection),
}

/// A client that remembers the active controller.
pub(crate) struct ControllerClient {
    peers: Peers,
    config: Arc<ClusterConfig>,
    active: Arc<Mutex<Option<Address>>>,
}

impl ControllerClient {
    pub(crate) fn new(peers: Peers, config: Arc<ClusterConfig>) -> Self {
        Self { peers, config, active: Arc::default() }
    }

    /// Returns a client with its own connections.
    pub(crate) fn separate(&self) -> Self {
        Self {
            peers: self.peers.separate(),
            config: Arc::clone(&self.config),
            active: Arc::clone(&self.active),
        }
    }

    pub(crate) fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Tries each voter once, starting with the last active one. `timeout` applies to each attempt.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<T, ControllerError> {
        let request = PeerRequest::Controller(request);
        let mut failures = BTreeMap::new();
        let mut untried: VecDeque<Address> =
            self.config.voters.iter().map(|voter| voter.address.clone()).collect();
        loop {
            // Another request may have found the new controller meanwhile.
            let known = self.active.lock().clone().filter(|address| !failures.contains_key(address));
            let Some(address) = known.or_else(|| untried.pop_front()) else { break };
            if failures.contains_key(&address) {
                continue;
            }
            let error = match self.peers.call(&address, &request, timeout).await {
                Ok(response) => {
                    *self.active.lock() = Some(address);
                    return Ok(response);
                }
                Err(error) => error,
            };
            match &error {
                PeerError::Rejected(Rejection::NotController { leader: Some((id, stored)) }) => {
                    untried.push_front(self.config.voter_address(*id, stored));
                }
                PeerError::Rejected(
                    rejection @ (Rejection::Refused { .. }
                    | Rejection::StaleEpoch
                    | Rejection::NotRegistered
                    | Rejection::OutdatedDirectory
                    | Rejection::QuorumBehind),
                ) => {
                    return Err(ControllerError::Rejected(rejection.clone()));
                }
                _ => {}
            }
            self.active.lock().take_if(|active| *active == address);
            failures.insert(address, error);
        }
        Err(ControllerError::NoQuorum { voters: self.describe(&failures) })
    }

    /// Repeats a request until a controller serves it or `limit` has passed.
    pub(crate) async fn call_within<T: DeserializeOwned>(
        &self,
        request: ControllerRequest,
        limit: Duration,
    ) -> Result<T, ControllerError> {
        let mut last = ControllerError::NoQuorum { voters: format!("no response within {limit:?}") };
        let attempts = async {
            loop {
                match self.call(request.clone(), self.config.election_timeout * 3).await {
                    Err(error @ ControllerError::NoQuorum { .. }) => last = error,
                    outcome => return outcome,
                }
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        };
        tokio::time::timeout(limit, attempts).await.unwrap_or(Err(last))
    }

    fn describe(&self, failures: &BTreeMap<Address, PeerError>) -> String {
        let describe = |(address, error): (&Address, &PeerError)| {
            let configured = self.config.voters.iter().find(|voter| voter.address == *address);
            format!("voter {}: {error}", configured.map_or_else(|| address.to_string(), ToString::to_string))
        };
        let mut parts: Vec<String> = failures.iter().map(describe).collect();
        if self.config.voters.len() == 1 && !self.config.is_controller {
            parts.push("if the only voter is also a broker, it needs cluster.enable=true".to_owned());
        }
        parts.join("; ")
    }
}
