//! One partition: its log, its high watermark, and the requests that wait for the high watermark to advance.
//!
//! Appends are serialized (see `group_commit`), and reads may come from any thread. A reader holds the log's
//! lock only to look up file positions. The data is sent as file regions after the lock is released.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard, RwLock};
use tidemill_environment::Now;
use tidemill_log::{
    AbortedTransaction, AppendError, AppendOptions, AppendedInfo, LogRead, PartitionLog, ReadError,
    SyncError, ValidatedBatches,
};
use tidemill_protocol::Uuid;
use tokio::sync::oneshot;

use super::waiters::{Closed, FetchWaiter, Waiters};
use crate::config::broker_config::FlushBeforeAck;
use crate::config::flush_policy::FlushPolicy;
use crate::error_chain::chain;

/// A partition's identity inside the broker. Names can be reused, ids cannot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct PartitionId {
    pub(crate) topic_id: Uuid,
    pub(crate) index: i32,
}

/// Which batches a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Isolation {
    /// Everything below the high watermark.
    ReadUncommitted,
    /// Everything below the last stable offset.
    ReadCommitted,
}

/// A partition this broker leads.
#[derive(Debug)]
pub(crate) struct Partition {
    id: PartitionId,
    topic: Arc<str>,
    leader_epoch: i32,
    flush_before_ack: FlushBeforeAck,
    flush_policy: Mutex<FlushPolicy>,
    log: RwLock<PartitionLog>,
    high_watermark: AtomicI64,
    waiters: Mutex<Waiters>,
    /// Set while the partition is in its shard's sync list.
    awaits_sync: AtomicBool,
    closed: AtomicBool,
    /// Set after an append fails with a storage error and cleared on success, so that the failure is logged
    /// once.
    writes_fail: AtomicBool,
    /// Set after a failed sync.
    failed: AtomicBool,
    /// Held while the cleaner writes into the partition's directory.
    background: Mutex<()>,
}

/// Options for [`Partition::new`].
pub(crate) struct PartitionOptions {
    pub(crate) id: PartitionId,
    pub(crate) topic: Arc<str>,
    pub(crate) leader_epoch: i32,
    pub(crate) flush_before_ack: FlushBeforeAck,
}

/// The result of a read, with the partition's offsets at that time.
#[derive(Debug)]
pub(crate) struct PartitionRead {
    pub(crate) read: LogRead,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start_offset: i64,
    /// Aborted transactions that a read_committed consumer must skip, ordered by first offset.
    pub(crate) aborted_transactions: Option<Vec<AbortedTransaction>>,
}

/// Options for [`Partition::read`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadOptions {
    pub(crate) fetch_offset: i64,
    pub(crate) max_bytes: u32,
    pub(crate) isolation: Isolation,
    /// Return the first batch even if it exceeds `max_bytes` (KIP-74).
    pub(crate) at_least_one: bool,
}

/// Whether a partition must be put on its shard's list of logs to sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MustSync(pub(super) bool);

impl Partition {
    /// Wraps an opened log. Its contents have been recovered, so the high watermark starts at the log end
    /// offset.
    pub(crate) fn new(options: PartitionOptions, log: PartitionLog) -> Self {
        let PartitionOptions { id, topic, leader_epoch, flush_before_ack } = options;
        Self {
            id,
            topic,
            leader_epoch,
            flush_before_ack,
            flush_policy: Mutex::default(),
            high_watermark: AtomicI64::new(log.end_offset()),
            log: RwLock::new(log),
            waiters: Mutex::default(),
            awaits_sync: AtomicBool::new(false),
            closed: AtomicBool::new(false),
            writes_fail: AtomicBool::new(false),
            failed: AtomicBool::new(false),
            background: Mutex::default(),
        }
    }

    pub(crate) fn id(&self) -> PartitionId {
        self.id
    }

    pub(crate) fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    pub(crate) fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    pub(crate) fn flush_policy(&self) -> FlushPolicy {
        *self.flush_policy.lock()
    }

    pub(super) fn set_flush_policy(&self, policy: FlushPolicy) {
        *self.flush_policy.lock() = policy;
    }

    /// The first offset that a consumer may not see yet.
    pub(crate) fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Ordering::Acquire)
    }

    /// Calls `look` with the log under a read lock.
    pub(crate) fn with_log<T>(&self, look: impl FnOnce(&PartitionLog) -> T) -> T {
        look(&self.log.read())
    }

    /// Calls `change` with the log under the write lock. Not for appends.
    pub(crate) fn with_log_mut<T>(&self, change: impl FnOnce(&mut PartitionLog) -> T) -> T {
        change(&mut self.log.write())
    }

    /// Appends batches and returns whether the caller must add the partition to its shard's sync list.
    ///
    /// The caller must hold the shard's append lock. Batches are validated before the log is locked, so that
    /// readers do not wait for decompression.
    pub(super) fn append(
        &self,
        records: Bytes,
        options: AppendOptions,
        now: Now,
    ) -> Result<(AppendedInfo, MustSync), AppendError> {
        let config = self.with_log(|log| log.config().clone());
        let batches = ValidatedBatches::new(records, options.origin, &config, now)?;
        let (appended, end_offset, closed_segments) = {
            let mut log = self.log.write();
            let appended = log.append_validated(batches, options, now);
            self.log_write_state(&appended);
            (appended?, log.end_offset(), log.has_unsynced_closed_segments())
        };
        let wanted = match self.flush_before_ack {
            FlushBeforeAck::Never if self.flush_policy() == FlushPolicy::Unset => {
                self.raise_high_watermark(end_offset);
                closed_segments
            }
            FlushBeforeAck::All | FlushBeforeAck::Never => true,
        };
        // Only the first append adds the partition to the list, where it stays until the sync begins.
        Ok((appended, MustSync(wanted && !self.awaits_sync.swap(true, Ordering::AcqRel))))
    }

    /// Syncs what was appended before the call and makes it visible.
    pub(super) fn sync(&self) {
        // Cleared first: an append during the sync puts the partition on the list again.
        self.awaits_sync.store(false, Ordering::Release);
        let ticket = {
            let mut log = self.log.write();
            // The directory may belong to a recreated topic by now.
            if self.is_closed() {
                return;
            }
            log.forget_finished_transactions(self.high_watermark());
            log.begin_sync()
        };
        let outcome = ticket.run();
        let synced = {
            let mut log = self.log.write();
            log.complete_sync(outcome).map(|()| log.synced_offset())
        };
        match synced {
            Ok(synced_offset) => self.raise_high_watermark(synced_offset),
            Err(_) if self.is_closed() => {}
            Err(error) => self.fail(&error),
        }
    }

    /// Waits until everything below `end_offset` may be acknowledged.
    pub(crate) fn when_durable(&self, end_offset: i64) -> oneshot::Receiver<Result<(), Closed>> {
        let mut waiters = self.waiters.lock();
        let waiter = waiters.park_durable(end_offset);
        // Checked under the waiters' lock, so that an advance between the check and the park is not missed.
        if self.closed.load(Ordering::Acquire) {
            waiters.close(Closed::Gone);
        } else if self.high_watermark() >= end_offset {
            waiters.advance(self.high_watermark());
        }
        waiter
    }

    /// Parks a fetch until the high watermark advances. Call it before reading, so that no wake-up is missed.
    pub(crate) fn park_fetch(&self, waiter: &Arc<FetchWaiter>) {
        self.waiters.lock().park_fetch(waiter);
    }

    /// Reads whole batches that `isolation` lets the reader see.
    pub(crate) fn read(&self, options: ReadOptions) -> Result<PartitionRead, ReadError> {
        let log = self.log.read();
        let high_watermark = self.high_watermark();
        let last_stable_offset = log.last_stable_offset(high_watermark);
        let end_offset = match options.isolation {
            Isolation::ReadUncommitted => high_watermark,
            Isolation::ReadCommitted => last_stable_offset,
        };
        let read = log.read(options.fetch_offset, options.max_bytes, end_offset, options.at_least_one)?;
        // Under the same lock, because retention removes transaction index entries together with their
        // records.
        let aborted_transactions = match options.isolation {
            Isolation::ReadUncommitted => None,
            Isolation::ReadCommitted => {
                Some(log.aborted_transactions(options.fetch_offset..read.end_offset)?)
            }
        };
        let log_start_offset = log.start_offset();
        Ok(PartitionRead { read, high_watermark, last_stable_offset, log_start_offset, aborted_transactions })
    }

    /// Fails every waiting request and all later appends and waits. Returns once no append is running.
    pub(crate) fn close(&self, reason: Closed) {
        self.closed.store(true, Ordering::Release);
        drop(self.log.write());
        self.waiters.lock().close(reason);
    }

    /// Returns a guard that excludes other background writers from the partition's directory.
    pub(super) fn background_gate(&self) -> MutexGuard<'_, ()> {
        self.background.lock()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Returns whether a sync has failed, after which the log rejects writes.
    pub(crate) fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Logs the first append that the disk rejects, and the first that succeeds afterwards.
    fn log_write_state(&self, appended: &Result<AppendedInfo, AppendError>) {
        match appended {
            Err(AppendError::Storage(error)) if !self.writes_fail.swap(true, Ordering::Relaxed) => {
                tracing::error!(topic = %self.topic, partition = self.id.index, error = chain(error),
                    "cannot write; producers get KAFKA_STORAGE_ERROR until the cause is fixed");
            }
            Ok(_) if self.writes_fail.swap(false, Ordering::Relaxed) => {
                tracing::info!(topic = %self.topic, partition = self.id.index, "writes succeed again");
            }
            _ => {}
        }
    }

    /// Consumes the partition and returns its log.
    pub(super) fn into_log(self) -> PartitionLog {
        self.log.into_inner()
    }

    fn raise_high_watermark(&self, offset: i64) {
        let before = self.high_watermark.fetch_max(offset, Ordering::AcqRel);
        if offset > before {
            self.waiters.lock().advance(offset);
        }
    }

    fn fail(&self, error: &SyncError) {
        tracing::error!(topic = %self.topic, partition = self.id.index, %error,
            "sync failed: the log rejects writes until the broker is restarted");
        self.failed.store(true, Ordering::Release);
        self.waiters.lock().close(Closed::SyncFailed);
    }
}
