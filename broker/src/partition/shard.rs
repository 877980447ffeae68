//! An append shard: a set of partitions whose batches are appended one at a time, inline or by the shard's
//! thread.
//!
//! An append holds the `turn` lock. A caller appends inline only if the lock is free and the queue is empty,
//! so it never overtakes a queued batch or waits for another caller's disk I/O.

use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;

use bytes::Bytes;
use parking_lot::Mutex;
use prometheus_client::metrics::histogram::Histogram;
use tidemill_environment::Clock;
use tidemill_log::{AppendOptions, AppendedInfo};
use tokio::sync::{mpsc, oneshot};

use super::group_commit::AppendFailure;
use super::partition::{MustSync, Partition};
use super::sync_list::SyncList;
use super::waiters::Closed;

/// Larger batches go to the append thread, because validating and copying them would delay the caller's other
/// work.
const MAX_BYTES_HERE: usize = 2 * 1024 * 1024;
/// The same limit for compressed batches, which must be decompressed for validation.
const MAX_COMPRESSED_BYTES_HERE: usize = 128 * 1024;

/// A pending append.
pub(super) struct AppendJob {
    pub(super) partition: Arc<Partition>,
    pub(super) records: Bytes,
    pub(super) options: AppendOptions,
    pub(super) answer: oneshot::Sender<Result<AppendedInfo, AppendFailure>>,
}

/// A shard's threads and their job queue.
pub(super) struct Shard {
    jobs: mpsc::Sender<AppendThreadMessage>,
    lane: Arc<AppendLane>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// A message to the append thread.
enum AppendThreadMessage {
    Append(AppendJob, QueuedBatchGuard),
    /// Exit after the jobs queued before this one.
    Stop,
}

/// State shared by inline appends and the append thread.
struct AppendLane {
    turn: Mutex<AppendTurn>,
    /// Batches that were handed to the thread and are not appended yet.
    waiting: AtomicUsize,
    syncs: SyncList,
    clock: Arc<dyn Clock>,
}

/// Held while a batch is appended.
#[derive(Default)]
struct AppendTurn {
    stopped: bool,
}

/// Counts a batch as queued until it is appended or dropped.
struct QueuedBatchGuard(Arc<AppendLane>);

impl QueuedBatchGuard {
    fn new(lane: &Arc<AppendLane>) -> Self {
        lane.waiting.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(lane))
    }
}

impl Drop for QueuedBatchGuard {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Shard {
    pub(super) fn start(
        number: usize,
        queue_length: usize,
        clock: Arc<dyn Clock>,
        sync_times_ms: Histogram,
    ) -> std::io::Result<Self> {
        let (jobs, queue) = mpsc::channel(queue_length.max(1));
        let lane = Arc::new(AppendLane {
            turn: Mutex::default(),
            waiting: AtomicUsize::new(0),
            syncs: SyncList::default(),
            clock,
        });
        let for_appends = Arc::clone(&lane);
        let for_syncs = Arc::clone(&lane);
        let appends = std::thread::Builder::new()
            .name(format!("append-{number}"))
            .spawn(move || for_appends.append_all(queue))?;
        let syncs = std::thread::Builder::new()
            .name(format!("sync-{number}"))
            .spawn(move || for_syncs.syncs.run(&*for_syncs.clock, &sync_times_ms))?;
        Ok(Self { jobs, lane, threads: Mutex::new(vec![appends, syncs]) })
    }

    /// Appends inline. Returns the job if the batch is too large, or if the shard is busy or has queued jobs.
    pub(super) fn append_here(&self, job: AppendJob) -> Result<(), AppendJob> {
        let limit = if is_compressed(&job.records) { MAX_COMPRESSED_BYTES_HERE } else { MAX_BYTES_HERE };
        if job.records.len() > limit {
            return Err(job);
        }
        let Some(turn) = self.lane.turn.try_lock() else {
            return Err(job);
        };
        if turn.stopped || self.lane.waiting.load(Ordering::Acquire) > 0 {
            return Err(job);
        }
        self.lane.append(job);
        Ok(())
    }

    /// Hands a job to the append thread, waiting while its queue is full.
    pub(super) async fn enqueue(&self, job: AppendJob) {
        let waiting = QueuedBatchGuard::new(&self.lane);
        if let Err(mpsc::error::SendError(AppendThreadMessage::Append(refused, _))) =
            self.jobs.send(AppendThreadMessage::Append(job, waiting)).await
        {
            // The caller may have dropped the receiver.
            let _ = refused.answer.send(Err(AppendFailure::Closed));
        }
    }

    /// Drains the queue, syncs and stops the threads.
    pub(super) fn stop(&self) {
        // A closed queue means that the thread has already exited.
        let _ = self.jobs.blocking_send(AppendThreadMessage::Stop);
        // Join the append thread first, so that its last appends are still synced.
        for thread in self.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!("a storage thread panicked");
            }
            // No appends happen from here on, so the sync list only shrinks.
            self.lane.turn.lock().stopped = true;
            self.lane.syncs.stop();
        }
    }
}

/// The codec is in bits 0 to 2 of the two-byte attributes field at offset 21. A batch that is too short to
/// have it fails validation later.
fn is_compressed(records: &[u8]) -> bool {
    records.get(22).is_some_and(|attributes| attributes & 0b111 != 0)
}

impl AppendLane {
    fn append_all(&self, mut queue: mpsc::Receiver<AppendThreadMessage>) {
        while let Some(AppendThreadMessage::Append(job, waiting)) = queue.blocking_recv() {
            let turn = self.turn.lock();
            self.append(job);
            drop((waiting, turn));
        }
    }

    /// Appends one batch. The caller holds the `turn` lock.
    fn append(&self, job: AppendJob) {
        let AppendJob { partition, records, options, answer } = job;
        let append = || partition.append(records, options, self.clock.now());
        let result = if partition.is_closed() {
            Err(AppendFailure::Closed)
        } else {
            // A panic on one batch must not stop the shard's other partitions.
            match panic::catch_unwind(AssertUnwindSafe(append)) {
                Ok(result) => result,
                Err(_) => {
                    partition.close(Closed::Gone);
                    tracing::error!(topic = %partition.topic(), partition = partition.id().index,
                        "an append panicked; the partition is closed until the broker is restarted");
                    Err(AppendFailure::Closed)
                }
            }
        };
        let result = result.map(|(appended, MustSync(must_sync))| {
            if must_sync {
                self.syncs.add(partition);
            }
            appended
        });
        // The receiver is dropped if the connection closed. The batch stays appended, as in Kafka.
        let _ = answer.send(result);
    }
}
