//! The rebalance listener trait.

use super::BlockingConsumer;
use crate::TopicPartition;

/// Rebalance callbacks, like Java's `ConsumerRebalanceListener`. They run on the polling thread, inside
/// `poll` and `close`.
///
/// A callback may query the consumer, seek and commit. It must not poll, which would deadlock.
pub trait RebalanceListener: Send + Sync {
    /// Called after partitions were assigned. Positions may be set here before the first record is fetched.
    fn on_assigned(&self, _consumer: &BlockingConsumer, _partitions: &[TopicPartition]) {}

    /// Called before partitions are revoked. Offsets can still be committed.
    fn on_revoked(&self, _consumer: &BlockingConsumer, _partitions: &[TopicPartition]) {}

    /// Called after partitions were lost. Another member may own them, so it is too late to commit.
    fn on_lost(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.on_revoked(consumer, partitions);
    }
}

/// A listener that does nothing.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct NoListener;

impl RebalanceListener for NoListener {}
