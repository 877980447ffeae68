//! A handle on a partition for one leader epoch of this broker. Every operation fails once that epoch has ended.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use tidemill_log::{AbortedTransaction, AppendOptions, AppendOrigin, EpochOffset, LogRead, ReadError};
use tidemill_protocol::ErrorCode;
use tokio::sync::oneshot;

use super::fault::Fault;
use super::leadership::{FollowerFetch, LeaderOffsets, Leadership};
use super::partition::{Partition, Role};
use super::waiters::{Closed, FetchWaiter};
use crate::catalog::cluster::PartitionImage;

/// Which batches a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Isolation {
    /// Everything below the high watermark.
    ReadUncommitted,
    /// Everything below the last stable offset.
    ReadCommitted,
    /// The whole log.
    Follower,
}

/// The result of a read, with the partition's offsets at that time.
#[derive(Debug)]
pub(crate) struct PartitionRead {
    pub(crate) read: LogRead,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start_offset: i64,
    /// The end of the records that the reader may see.
    pub(crate) visible_end_offset: i64,
    /// Aborted transactions that a read_committed consumer must skip, ordered by first offset.
    pub(crate) aborted_transactions: Option<Vec<AbortedTransaction>>,
}

/// Options for [`Leader::read`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadOptions {
    pub(crate) fetch_offset: i64,
    pub(crate) max_bytes: u32,
    pub(crate) isolation: Isolation,
    /// Return the first batch even if it exceeds `max_bytes` (KIP-74).
    pub(crate) at_least_one: bool,
}

/// A partition that this broker led when the handle was created.
#[derive(Debug, Clone)]
pub(crate) struct Leader {
    partition: Arc<Partition>,
    epoch: i32,
}

impl Deref for Leader {
    type Target = Arc<Partition>;

    fn deref(&self) -> &Arc<Partition> {
        &self.partition
    }
}

impl Leader {
    /// Returns a handle if this broker leads the partition.
    pub(crate) fn of(partition: Arc<Partition>) -> Option<Self> {
        let Role::Leader { epoch } = partition.role() else { return None };
        Some(Self { partition, epoch })
    }

    pub(crate) fn leader_epoch(&self) -> i32 {
        self.epoch
    }

    /// Returns whether the epoch continues. If it does, everything that was read before this call was read as its leader.
    pub(crate) fn is_current(&self) -> bool {
        self.role() == Role::Leader { epoch: self.epoch }
    }

    /// Returns the options of an append in this epoch.
    pub(crate) fn append_options(&self, origin: AppendOrigin) -> AppendOptions {
        AppendOptions { origin, leader_epoch: self.epoch }
    }

    /// Fences clients whose leader epoch is stale or from the future (KIP-320). -1 skips the check.
    pub(crate) fn check_epoch(&self, claimed: i32) -> Result<(), ErrorCode> {
        match claimed {
            -1 => Ok(()),
            older if older < self.epoch => Err(ErrorCode::FencedLeaderEpoch),
            newer if newer > self.epoch => Err(ErrorCode::UnknownLeaderEpoch),
            _ => Ok(()),
        }
    }

    /// Checks that the ISR is large enough to commit a write.
    pub(crate) fn check_min_isr(&self) -> Result<(), ErrorCode> {
        if self.look(Leadership::is_under_min_isr)? { Err(ErrorCode::NotEnoughReplicas) } else { Ok(()) }
    }

    /// Returns the partition's committed metadata.
    pub(crate) fn state(&self) -> Result<Arc<PartitionImage>, ErrorCode> {
        self.look(|leadership| Arc::clone(leadership.state()))
    }

    /// Returns whether the high watermark may still be below the previous leader's (KIP-207).
    pub(crate) fn is_catching_up(&self) -> Result<bool, ErrorCode> {
        self.look(|leadership| self.high_watermark() < leadership.epoch_start_offset())
    }

    /// Returns whether all followers in the ISR have deleted their records below `offset`.
    pub(crate) fn isr_starts_at(&self, offset: i64) -> Result<bool, ErrorCode> {
        self.look(|leadership| leadership.isr_starts_at(offset))
    }

    fn look<T>(&self, look: impl FnOnce(&Leadership) -> T) -> Result<T, ErrorCode> {
        let leadership = self.leadership();
        let own = leadership.as_ref().filter(|leadership| leadership.state().leader_epoch == self.epoch);
        own.map(look).ok_or(ErrorCode::NotLeaderOrFollower)
    }

    /// Records a follower's position, which may advance the high watermark. Returns whether there is a new ISR proposal.
    pub(crate) fn note_fetch(&self, fetch: FollowerFetch, now: Duration) -> bool {
        let noted = self.lead(now, |log, leadership| {
            let offsets =
                LeaderOffsets { end_offset: log.end_offset(), high_watermark: self.high_watermark() };
            self.is_current() && leadership.note_fetch(fetch, offsets, now)
        });
        noted.unwrap_or(false)
    }

    /// Returns the largest epoch up to `epoch` that has records here, and its end offset (KIP-101).
    pub(crate) fn end_offset_for_epoch(&self, epoch: i32) -> Option<EpochOffset> {
        self.with_log(|log| {
            // The log knows only the epochs that have records.
            let latest = EpochOffset { epoch: log.latest_epoch().unwrap_or(epoch), offset: log.end_offset() };
            log.end_offset_for_epoch(epoch).or((0..=self.epoch).contains(&epoch).then_some(latest))
        })
    }

    /// Waits until everything below `end_offset` may be acknowledged.
    pub(crate) fn when_durable(&self, end_offset: i64) -> oneshot::Receiver<Result<(), Closed>> {
        // Both locks are held from the checks to the parking, so that no change in between is missed.
        let leadership = self.leadership();
        let own = leadership.as_ref().filter(|leadership| leadership.state().leader_epoch == self.epoch);
        let mut waiters = self.waiters();
        let outcome = match own {
            None => Err(Closed::Gone),
            Some(_) if self.is_closed() => Err(Closed::Gone),
            Some(_) if self.high_watermark() >= end_offset => Ok(()),
            Some(_) if self.has_failed() => Err(Closed::SyncFailed),
            Some(leadership) if leadership.is_under_min_isr() => Err(Closed::NotEnoughReplicas),
            Some(_) => return waiters.park_durable(end_offset),
        };
        let (release, released) = oneshot::channel();
        release.send(outcome).expect("the receiver is alive");
        released
    }

    /// Parks a fetch until there may be more to read. Call it before reading, so that no wake-up is missed.
    pub(crate) fn park_fetch(&self, waiter: &Arc<FetchWaiter>, isolation: Isolation) {
        match isolation {
            Isolation::Follower => self.waiters().park_follower(waiter),
            Isolation::ReadUncommitted | Isolation::ReadCommitted => self.waiters().park_fetch(waiter),
        }
    }

    /// Makes all waiting fetches read the log again.
    pub(crate) fn wake_fetches(&self) {
        self.waiters().wake_all();
    }

    /// Reads whole batches that `isolation` lets the reader see. The result is valid if [`Self::is_current`] holds afterwards.
    pub(crate) fn read(&self, options: ReadOptions) -> Result<PartitionRead, ReadError> {
        let read = self.with_log(|log| {
            let high_watermark = self.high_watermark();
            let last_stable_offset = log.last_stable_offset(high_watermark);
            let end_offset = match options.isolation {
                Isolation::ReadUncommitted => high_watermark,
                Isolation::ReadCommitted => last_stable_offset,
                Isolation::Follower => log.end_offset(),
            };
            let read = log.read(options.fetch_offset, options.max_bytes, end_offset, options.at_least_one)?;
            // Under the same lock, because retention removes transaction index entries together with their records.
            let aborted_transactions = (options.isolation == Isolation::ReadCommitted)
                .then(|| log.aborted_transactions(options.fetch_offset..read.end_offset))
                .transpose()?;
            let log_start_offset = log.start_offset();
            Ok(PartitionRead {
                read,
                high_watermark,
                last_stable_offset,
                log_start_offset,
                visible_end_offset: end_offset,
                aborted_transactions,
            })
        });
        read.inspect_err(|error| self.note_failed_read(error, options.fetch_offset))
    }

    /// Records a failed read from `offset`, unless the reader is at fault.
    pub(crate) fn note_failed_read(&self, error: &ReadError, offset: i64) {
        if let Some(fault) = Fault::of_read(error, offset) {
            self.note_fault(fault);
        }
    }
}
