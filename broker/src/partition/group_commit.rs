//! The write path: appends batches to partitions and syncs them with group commit.
//!
//! ```text
//! handlers --shard is idle: append inline------------+
//!     |                                              v
//!     +--bounded queue--> append thread --list of logs with unsynced bytes--> sync thread --> waiters
//! ```
//!
//! Appends accumulate while a sync runs, and the next sync covers all of them. A partition always belongs to
//! the same shard, and a shard appends one batch at a time, so a partition's batches are appended in
//! submission order. Decision record 0005 explains why callers may append inline.

use std::sync::Arc;

use bytes::Bytes;
use prometheus_client::metrics::histogram::Histogram;
use tidemill_environment::Clock;
use tidemill_log::{AppendError, AppendOptions, AppendedInfo};
use tokio::sync::{Semaphore, oneshot};

use super::partition::{MustSync, Partition};
use super::shard::{AppendJob, Shard};
use crate::metrics::requests::BUCKETS_MS;

/// An append failure.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AppendFailure {
    /// The log rejected the batch.
    #[error(transparent)]
    Refused(#[from] AppendError),
    /// The leader changed, the partition was deleted, or the broker is shutting down.
    #[error("the partition is closed")]
    Closed,
}

/// The append and sync threads of all shards.
pub(crate) struct GroupCommit {
    /// Empty on a single-threaded runtime.
    shards: Vec<Shard>,
    clock: Arc<dyn Clock>,
    /// Limits concurrent inline appends.
    callers: Semaphore,
    pub(crate) sync_times_ms: Histogram,
}

/// Options for [`GroupCommit::start`].
pub(crate) struct GroupCommitOptions {
    /// With 0, the caller's runtime does all the work.
    pub(crate) shards: usize,
    /// `queued.max.requests`: batches that may wait for one shard's append thread.
    pub(crate) queue_length: usize,
    /// Maximum concurrent inline appends. The remaining network threads stay free of disk I/O.
    pub(crate) callers: usize,
}

impl GroupCommit {
    /// Starts the threads of every shard.
    ///
    /// # Errors
    /// If a thread cannot be spawned.
    pub(crate) fn start(options: &GroupCommitOptions, clock: &Arc<dyn Clock>) -> std::io::Result<Self> {
        let sync_times_ms = Histogram::new(BUCKETS_MS);
        let shards = (0..options.shards)
            .map(|number| {
                Shard::start(number, options.queue_length, Arc::clone(clock), sync_times_ms.clone())
            })
            .collect::<Result<_, _>>()?;
        Ok(Self { shards, clock: Arc::clone(clock), callers: Semaphore::new(options.callers), sync_times_ms })
    }

    /// Appends batches to the partition: inline if the shard is idle, otherwise on the shard's thread,
    /// waiting while its queue is full.
    ///
    /// Returns once the append order is fixed. The receiver yields the offsets.
    pub(crate) async fn submit(
        &self,
        partition: &Arc<Partition>,
        records: Bytes,
        options: AppendOptions,
    ) -> oneshot::Receiver<Result<AppendedInfo, AppendFailure>> {
        let (answer, answered) = oneshot::channel();
        let job = AppendJob { partition: Arc::clone(partition), records, options, answer };
        if self.shards.is_empty() {
            self.append_without_threads(job);
            return answered;
        }
        let shard = self.shard_of(partition);
        if let Err(job) = self.append_here(shard, job) {
            shard.enqueue(job).await;
        }
        answered
    }

    /// Appends inline, and syncs a moment later in another task.
    fn append_without_threads(&self, job: AppendJob) {
        let AppendJob { partition, records, options, answer } = job;
        let appended = partition.append(records, options, self.clock.now());
        if matches!(appended, Ok((_, MustSync(true)))) {
            let clock = Arc::clone(&self.clock);
            tokio::spawn(async move {
                tokio::time::sleep(std::time::Duration::from_millis(1)).await;
                partition.sync(clock.now().monotonic);
            });
        }
        drop(answer.send(appended.map(|(appended, _)| appended)));
    }

    fn append_here(&self, shard: &Shard, job: AppendJob) -> Result<(), AppendJob> {
        match self.callers.try_acquire() {
            Ok(_permit) => shard.append_here(job),
            Err(_) => Err(job),
        }
    }

    /// Drains the queues, syncs and stops the threads. Blocks; later appends fail.
    pub(crate) fn stop(&self) {
        self.shards.iter().for_each(Shard::stop);
    }

    fn shard_of(&self, partition: &Partition) -> &Shard {
        let id = partition.id();
        let mut spread = u64::from(id.index.unsigned_abs());
        for half in id.topic_id.0.chunks(8) {
            let half = <[u8; 8]>::try_from(half).expect("a uuid has two halves of eight bytes");
            spread = spread.wrapping_mul(31).wrapping_add(u64::from_be_bytes(half));
        }
        let count = u64::try_from(self.shards.len()).expect("usize fits u64");
        &self.shards[usize::try_from(spread % count).expect("below the number of shards")]
    }
}

#[cfg(test)]
mod tests;
