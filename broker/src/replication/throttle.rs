//! Limits the traffic of replicas that are catching up (KIP-73). A replica in the ISR is never throttled.

use std::time::Duration;

use parking_lot::Mutex;

use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::partition::partition::PartitionId;

/// The time whose quota may be used at once after a pause.
const BURST: Duration = Duration::from_secs(1);

/// The end of a transfer at which a limit applies.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ThrottleSide {
    Leader,
    Follower,
}

impl ThrottleSide {
    /// Returns this broker's limit in bytes per second, if it applies to the traffic of `follower` in a partition.
    pub(crate) fn rate(
        self,
        broker: &BrokerState,
        image: &MetadataImage,
        id: PartitionId,
        follower: i32,
    ) -> Option<u64> {
        let (rate_key, replicas_key) = match self {
            Self::Leader => ("leader.replication.throttled.rate", "leader.replication.throttled.replicas"),
            Self::Follower => {
                ("follower.replication.throttled.rate", "follower.replication.throttled.replicas")
            }
        };
        let topic = image.topic_by_id(id.topic_id)?;
        let state = topic.partition(id.index).filter(|state| !state.isr.contains(&follower))?;
        let own = format!("{}:{}", id.index, broker.node_id);
        let mut listed = topic.overrides.get(replicas_key).into_iter().flat_map(|list| list.split(','));
        let is_throttled =
            state.adding.contains(&follower) || listed.any(|entry| ["*", &own].contains(&entry.trim()));
        broker
            .layers(image)
            .integer(rate_key)
            .ok()
            .filter(|rate| is_throttled && *rate < i64::MAX.unsigned_abs())
    }
}

/// For each side, the time until which the transferred bytes have used up the quota.
#[derive(Debug, Default)]
pub(crate) struct Throttles([Mutex<Duration>; 2]);

impl Throttles {
    pub(crate) fn is_exceeded(&self, side: ThrottleSide, now: Duration) -> bool {
        *self.0[side as usize].lock() > now
    }

    /// Charges a transfer at `rate` bytes per second.
    pub(crate) fn record(&self, side: ThrottleSide, size_bytes: usize, rate: u64, now: Duration) {
        let mut used_until = self.0[side as usize].lock();
        *used_until = (*used_until).max(now.saturating_sub(BURST))
            + Duration::from_secs_f64(size_bytes as f64 / rate as f64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_beyond_the_burst_throttle_only_their_own_side() {
        let throttles = Throttles::default();
        let at = Duration::from_secs;
        throttles.record(ThrottleSide::Leader, 5000, 1000, at(100));
        assert!(throttles.is_exceeded(ThrottleSide::Leader, at(103)));
        assert!(!throttles.is_exceeded(ThrottleSide::Leader, at(104)));
        assert!(!throttles.is_exceeded(ThrottleSide::Follower, at(100)));
    }
}
