//! Limits the open connections across all listeners (`max.connections`).

use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::BrokerConfig;
use crate::broker_state::BrokerState;

/// How often a waiting listener checks whether a connection has closed or the limit was raised.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// File descriptors for listeners, unsynced segments and the rest of the process.
const SPARE_DESCRIPTORS: usize = 64;

/// Counts open connections.
#[derive(Debug)]
pub(crate) struct ConnectionLimit {
    /// The connections that the file descriptor limit allows.
    possible: usize,
    free: Arc<Semaphore>,
}

impl ConnectionLimit {
    /// Leaves `log_files` file descriptors to the logs, so that connections cannot make writes fail.
    pub(crate) fn new(config: &BrokerConfig, log_files: usize) -> Self {
        let descriptors = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
        let possible = descriptors
            .unwrap_or(usize::MAX)
            .saturating_sub(log_files + SPARE_DESCRIPTORS)
            .clamp(1, Semaphore::MAX_PERMITS);
        if possible < config.network.max_connections {
            tracing::warn!(
                "the open file limit allows {possible} connections, fewer than max.connections; raise it with ulimit -n"
            );
        }
        Self { possible, free: Arc::new(Semaphore::new(possible)) }
    }

    /// Waits until another connection may be served; `None` if the broker stops first.
    pub(super) async fn acquire(&self, broker: &BrokerState) -> Option<OwnedSemaphorePermit> {
        let mut has_warned = false;
        while !*broker.stopping.borrow() {
            let altered = broker.layers(&broker.metadata.image()).altered_integer("max.connections");
            let limit = altered.unwrap_or(broker.config.network.max_connections).min(self.possible);
            if let Ok(place) = Arc::clone(&self.free).try_acquire_owned()
                && self.possible - self.free.available_permits() <= limit
            {
                return Some(place);
            }
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(limit, "max.connections is reached; new connections wait until one closes");
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        None
    }
}
