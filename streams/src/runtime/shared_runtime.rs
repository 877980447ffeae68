//! [`SharedRuntime`]: threads, connections and state memory shared by the applications of one process.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use tidemill_client::SharedConnections;

use super::config::StreamsConfig;
use super::thread::overlay_memory::OverlayMemory;
use super::thread::shared_threads::SharedThreads;
use crate::state::StateMemory;

/// How long one application may occupy a thread before an extra thread is started for the others.
const MAX_TURN: Duration = Duration::from_secs(1);

/// Lets many applications share threads, connections, fetched records and state memory.
///
/// Each application keeps its own consumer group, offsets, transactions and failures. An idle one uses almost
/// no resources.
///
/// ```
/// use tidemill_streams::{SharedRuntime, StreamsConfig};
///
/// let runtime = SharedRuntime::new(8, 512 * 1024 * 1024);
/// let mut config = StreamsConfig::new("counting", "localhost:9092");
/// config.runtime = Some(runtime.clone());
/// ```
#[derive(Clone)]
pub struct SharedRuntime {
    threads: Arc<SharedThreads>,
    connections: SharedConnections,
    databases: StateMemory,
    overlays: Arc<OverlayMemory>,
}

impl SharedRuntime {
    /// Creates a runtime with `max_threads` stream threads and a state memory budget of `state_memory_bytes`,
    /// both for all its applications together. A thread that is blocked for more than a second does not count
    /// towards the limit.
    #[must_use]
    pub fn new(max_threads: usize, state_memory_bytes: usize) -> Self {
        // Split the budget as for a single application.
        let one = StreamsConfig { state_memory_bytes, ..StreamsConfig::new("", "") };
        Self {
            threads: Arc::new(SharedThreads::new(max_threads, MAX_TURN)),
            connections: SharedConnections::default(),
            databases: StateMemory::for_many(one.database_bytes()),
            overlays: Arc::new(OverlayMemory::new(one.overlay_limit_bytes())),
        }
    }

    /// Runs a stream thread; see [`SharedThreads::run`].
    pub(super) fn run(&self, running: impl Future<Output = ()> + Send + 'static) -> Receiver<()> {
        self.threads.run(running)
    }

    pub(super) fn connections(&self) -> SharedConnections {
        self.connections.clone()
    }

    pub(super) fn databases(&self) -> StateMemory {
        self.databases.clone()
    }

    pub(super) fn overlays(&self) -> Arc<OverlayMemory> {
        Arc::clone(&self.overlays)
    }
}

impl fmt::Debug for SharedRuntime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("SharedRuntime")
    }
}
