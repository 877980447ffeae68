//! The logs of a shard that have unsynced bytes, and the thread that syncs them.

use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use prometheus_client::metrics::histogram::Histogram;
use tidemill_environment::Clock;

use super::partition::Partition;
use super::waiters::Closed;

/// Logs with unsynced bytes. Each appears at most once, so the length is bounded by the partition count.
#[derive(Debug, Default)]
pub(super) struct SyncList {
    state: Mutex<SyncState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct SyncState {
    partitions: Vec<Arc<Partition>>,
    stopping: bool,
}

impl SyncList {
    pub(super) fn add(&self, partition: Arc<Partition>) {
        self.state.lock().partitions.push(partition);
        self.changed.notify_one();
    }

    pub(super) fn stop(&self) {
        self.state.lock().stopping = true;
        self.changed.notify_one();
    }

    /// Syncs the listed logs until the list is stopped and empty.
    pub(super) fn run(&self, clock: &dyn Clock, times_ms: &Histogram) {
        loop {
            let batch = {
                let mut state = self.state.lock();
                while state.partitions.is_empty() && !state.stopping {
                    self.changed.wait(&mut state);
                }
                std::mem::take(&mut state.partitions)
            };
            if batch.is_empty() {
                return;
            }
            for partition in &batch {
                let begun = clock.now().monotonic;
                sync(partition, begun);
                times_ms.observe(clock.now().monotonic.saturating_sub(begun).as_secs_f64() * 1e3);
            }
        }
    }
}

/// Syncs one partition. A panic must not stop the syncs of the shard's other partitions.
fn sync(partition: &Partition, now: Duration) {
    if panic::catch_unwind(AssertUnwindSafe(|| partition.sync(now))).is_err() {
        // The state on disk is unknown, so acknowledge nothing further.
        partition.close(Closed::SyncFailed);
        tracing::error!(topic = %partition.topic(), partition = partition.id().index,
            "a sync panicked; the partition is closed until the broker is restarted");
    }
}
