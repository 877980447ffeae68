//! Requests parked on a partition until its high watermark moves.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::partition::PartitionId;

/// A fetch, or a fetch session, that waits for data on any of several partitions; each of them wakes it.
#[derive(Debug, Default)]
pub(crate) struct FetchWaiter {
    changed: Notify,
    partitions: Mutex<AwaitedPartitions>,
}

#[derive(Debug, Default)]
struct AwaitedPartitions {
    /// The partitions that will wake the waiter.
    parked: BTreeSet<PartitionId>,
    /// The partitions that have woken it, or that have more to read.
    woken: BTreeSet<PartitionId>,
}

impl FetchWaiter {
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Waits until a partition woke this waiter since the last call.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(crate) fn has_woken(&self) -> bool {
        !self.partitions.lock().woken.is_empty()
    }

    /// Returns the partitions that must be read again.
    pub(crate) fn take_woken(&self) -> BTreeSet<PartitionId> {
        std::mem::take(&mut self.partitions.lock().woken)
    }

    /// Notes partitions that must be read again, although nothing new may arrive.
    pub(crate) fn keep_awake(&self, partitions: Vec<PartitionId>) {
        self.partitions.lock().woken.extend(partitions);
    }

    fn wake(&self, partition: PartitionId) {
        let mut partitions = self.partitions.lock();
        partitions.parked.remove(&partition);
        partitions.woken.insert(partition);
        drop(partitions);
        self.changed.notify_one();
    }
}

/// The requests parked on one partition. The owner provides locking and timeouts.
#[derive(Debug)]
pub(crate) struct Waiters {
    partition: PartitionId,
    fetches: Vec<Weak<FetchWaiter>>,
    /// Fetches of followers, which wait for an append.
    followers: Vec<Weak<FetchWaiter>>,
    durable: Vec<DurableWaiter>,
}

#[derive(Debug)]
struct DurableWaiter {
    /// Exclusive: released when the high watermark reaches it.
    end_offset: i64,
    release: oneshot::Sender<Result<(), Closed>>,
}

/// The partition was closed before the awaited offset became durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Closed {
    /// A sync failed. Writes since the last successful sync may be lost.
    #[error("the log could not be synced")]
    SyncFailed,
    /// The ISR is smaller than `min.insync.replicas`. The records may still be committed later.
    #[error("the partition has fewer in-sync replicas than min.insync.replicas")]
    NotEnoughReplicas,
    /// The leader changed, the topic was deleted, or the broker is shutting down.
    #[error("the partition was closed")]
    Gone,
}

impl Waiters {
    pub(crate) fn new(partition: PartitionId) -> Self {
        Self { partition, fetches: Vec::new(), followers: Vec::new(), durable: Vec::new() }
    }

    /// Parks a fetch. Completed fetches are pruned at a later park or wake.
    pub(crate) fn park_fetch(&mut self, waiter: &Arc<FetchWaiter>) {
        park(&mut self.fetches, waiter, self.partition);
    }

    /// Parks a follower's fetch.
    pub(crate) fn park_follower(&mut self, waiter: &Arc<FetchWaiter>) {
        park(&mut self.followers, waiter, self.partition);
    }

    pub(crate) fn wake_followers(&mut self) {
        wake(&mut self.followers, self.partition);
    }

    /// Parks until `end_offset` is durable; the receiver fails if the partition is dropped.
    pub(crate) fn park_durable(&mut self, end_offset: i64) -> oneshot::Receiver<Result<(), Closed>> {
        let (release, released) = oneshot::channel();
        if self.durable.len() == self.durable.capacity() {
            self.durable.retain(|waiter| !waiter.release.is_closed());
        }
        self.durable.push(DurableWaiter { end_offset, release });
        released
    }

    /// Releases the waiters that `high_watermark` satisfies, and wakes the fetches of consumers. Followers get the new value
    /// with their next response.
    pub(crate) fn advance(&mut self, high_watermark: i64) {
        for waiter in self.durable.extract_if(.., |waiter| waiter.end_offset <= high_watermark) {
            // The receiver is dropped if the connection closed.
            let _ = waiter.release.send(Ok(()));
        }
        for follower in self.followers.iter().filter_map(Weak::upgrade) {
            follower.partitions.lock().woken.insert(self.partition);
        }
        wake(&mut self.fetches, self.partition);
    }

    /// Releases all waiters with an error.
    pub(crate) fn close(&mut self, reason: Closed) {
        for waiter in self.durable.drain(..) {
            let _ = waiter.release.send(Err(reason));
        }
        self.wake_all();
    }

    /// Wakes the fetches of consumers and followers.
    pub(crate) fn wake_all(&mut self) {
        wake(&mut self.fetches, self.partition);
        self.wake_followers();
    }
}

/// A session that is still parked here could not park on the replica's successor.
impl Drop for Waiters {
    fn drop(&mut self) {
        self.wake_all();
    }
}

fn park(parked: &mut Vec<Weak<FetchWaiter>>, waiter: &Arc<FetchWaiter>, partition: PartitionId) {
    if !waiter.partitions.lock().parked.insert(partition) {
        return;
    }
    // Amortised: the list at most doubles between two clean-ups.
    if parked.len() == parked.capacity() {
        parked.retain(|parked| parked.strong_count() > 0);
    }
    parked.push(Arc::downgrade(waiter));
}

fn wake(parked: &mut Vec<Weak<FetchWaiter>>, partition: PartitionId) {
    parked.drain(..).filter_map(|parked| parked.upgrade()).for_each(|waiter| waiter.wake(partition));
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTITION: PartitionId = PartitionId { topic_id: tidemill_protocol::Uuid::ZERO, index: 3 };

    #[test]
    fn a_session_is_parked_once_and_records_the_partition_that_woke_it() {
        let mut waiters = Waiters::new(PARTITION);
        let waiter = FetchWaiter::new();
        for _ in 0..2 {
            (0..10).for_each(|_| waiters.park_fetch(&waiter));
            assert_eq!(waiters.fetches.len(), 1);
            assert!(waiter.take_woken().is_empty());
            waiters.advance(1);
            assert_eq!(waiter.take_woken(), [PARTITION].into());
        }
    }

    #[test]
    fn a_follower_reads_a_partition_again_after_its_high_watermark_has_moved() {
        let mut waiters = Waiters::new(PARTITION);
        let follower = FetchWaiter::new();
        waiters.park_follower(&follower);
        waiters.advance(1);
        assert_eq!(follower.take_woken(), [PARTITION].into());
    }

    #[test]
    fn a_session_parks_again_on_a_replica_that_has_returned() {
        let waiter = FetchWaiter::new();
        Waiters::new(PARTITION).park_fetch(&waiter);
        waiter.take_woken();
        let mut returned = Waiters::new(PARTITION);
        returned.park_fetch(&waiter);
        returned.advance(1);
        assert_eq!(waiter.take_woken(), [PARTITION].into());
    }

    #[test]
    fn a_durable_waiter_is_released_exactly_when_the_watermark_covers_it() {
        let mut waiters = Waiters::new(PARTITION);
        let mut released = waiters.park_durable(5);
        waiters.advance(4);
        assert!(released.try_recv().is_err());
        waiters.advance(5);
        assert_eq!(released.try_recv().unwrap(), Ok(()));
    }

    #[test]
    fn close_reports_its_reason_to_durability_waiters() {
        let mut waiters = Waiters::new(PARTITION);
        let mut released = waiters.park_durable(5);
        waiters.close(Closed::SyncFailed);
        assert_eq!(released.try_recv().unwrap(), Err(Closed::SyncFailed));
    }

    #[test]
    fn completed_fetch_waiters_are_purged() {
        let mut waiters = Waiters::new(PARTITION);
        for _ in 0..10_000 {
            waiters.park_fetch(&FetchWaiter::new());
        }
        assert!(waiters.fetches.len() <= 8, "{} are still parked", waiters.fetches.len());
    }

    #[tokio::test]
    async fn a_wake_before_the_wait_is_not_lost() {
        let mut waiters = Waiters::new(PARTITION);
        let waiter = FetchWaiter::new();
        waiters.park_fetch(&waiter);
        waiters.advance(1);
        waiter.changed().await;
    }
}
