//! A leader's view of its followers: their progress, the high watermark, and the ISR changes to propose. No I/O.
//!
//! * The high watermark advances to the lowest log end offset of the leader, the ISR, and any follower that
//!   is about to join it. If the partition syncs, the leader counts with its synced offset. The high watermark
//!   does not advance while the ISR is below `min.insync.replicas`, capped at the replication factor (KIP-966).
//! * A follower is proposed for the ISR when its broker is active and it has reached both the high watermark
//!   and the start of the leader epoch. It then has every record that any leader has committed.
//! * A follower is proposed for removal when it lacks records and has not caught up for
//!   `replica.lag.time.max.ms`. A fetch counts as caught up if it reaches the leader's log end offset as of
//!   this or the previous fetch.
//! * At most one proposal is pending, until the partition epoch changes.
//!
//! The ISR changes only through the controller. While a proposal is pending, the high watermark waits for the members of
//! both the old and the proposed ISR, so either outcome is safe (KIP-497).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::catalog::cluster::{PartitionImage, without};

#[cfg(test)]
mod tests;

/// How long the high watermark waits for a follower outside the ISR that has kept up. Under continuous writes, it could
/// otherwise stay one batch behind for ever.
const JOIN_WINDOW: Duration = Duration::from_millis(500);

/// The state of one leader epoch.
#[derive(Debug)]
pub(crate) struct Leadership {
    node_id: i32,
    state: Arc<PartitionImage>,
    min_isr: usize,
    /// The log end offset when the epoch began. The previous leader may have committed everything below it.
    epoch_start_offset: i64,
    followers: BTreeMap<i32, FollowerState>,
    /// The ISR that was proposed for the current partition epoch.
    proposed: Option<Vec<i32>>,
}

#[derive(Debug, Default)]
struct FollowerState {
    /// `None` until its first fetch.
    progress: Option<FollowerFetch>,
    /// The last time at which the leader had no record that the follower has not copied since.
    caught_up_at: Option<Duration>,
    /// The time of the last fetch, and the leader's log end offset then.
    last_fetch: Option<(Duration, i64)>,
}

/// The position that a follower reports with a fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FollowerFetch {
    pub(crate) id: i32,
    pub(crate) broker_epoch: i64,
    /// Whether the broker is active in that epoch, and may therefore join the ISR.
    pub(crate) is_active: bool,
    pub(crate) start_offset: i64,
    pub(crate) end_offset: i64,
}

/// The leader's own offsets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderOffsets {
    pub(crate) end_offset: i64,
    pub(crate) high_watermark: i64,
}

/// An ISR that a leader asks the controller for. A leader of release 0.2 resigns by leaving itself out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IsrProposal {
    pub(crate) partition_epoch: i32,
    pub(crate) isr: Vec<i32>,
    /// The broker epoch of each new member. A broker that has restarted since may have lost its log (KIP-903).
    pub(crate) joining: Vec<(i32, i64)>,
}

impl Leadership {
    /// Starts a leader epoch on a log that ends at `end_offset`.
    pub(crate) fn new(node_id: i32, state: Arc<PartitionImage>, end_offset: i64) -> Self {
        Self {
            node_id,
            state,
            min_isr: 1,
            epoch_start_offset: end_offset,
            followers: BTreeMap::new(),
            proposed: None,
        }
    }

    /// Applies the partition's committed state, which must have the same leader epoch.
    pub(crate) fn follow(&mut self, state: Arc<PartitionImage>, min_isr: usize, now: Duration) {
        if state.partition_epoch != self.state.partition_epoch {
            self.proposed = None;
        }
        self.followers.retain(|id, _| state.replicas.contains(id));
        for id in without(&state.replicas, &[self.node_id]) {
            let follower = self.followers.entry(id).or_default();
            if state.isr.contains(&id) {
                follower.caught_up_at.get_or_insert(now);
            } else if self.state.isr.contains(&id) {
                follower.caught_up_at = None;
            }
        }
        self.state = state;
        self.min_isr = min_isr;
    }

    pub(crate) fn state(&self) -> &Arc<PartitionImage> {
        &self.state
    }

    pub(crate) fn epoch_start_offset(&self) -> i64 {
        self.epoch_start_offset
    }

    /// Raises the offset that a follower must reach to join the ISR.
    pub(super) fn set_epoch_start_offset(&mut self, offset: i64) {
        self.epoch_start_offset = offset;
    }

    pub(crate) fn is_under_min_isr(&self) -> bool {
        self.state.isr.len() < self.min_isr
    }

    /// Records a fetch whose offset is consistent with the leader's log. Returns whether it led to a new proposal.
    pub(crate) fn note_fetch(
        &mut self,
        mut fetch: FollowerFetch,
        leader: LeaderOffsets,
        now: Duration,
    ) -> bool {
        let Some(follower) = self.followers.get_mut(&fetch.id) else { return false };
        // A request may arrive after a later one. Only a follower outside the ISR can really have given up records.
        match follower.progress {
            Some(known) if known.broker_epoch > fetch.broker_epoch => return false,
            Some(known) if known.broker_epoch == fetch.broker_epoch && self.state.isr.contains(&fetch.id) => {
                fetch.end_offset = fetch.end_offset.max(known.end_offset);
            }
            _ => {}
        }
        let earlier = follower.last_fetch.replace((now, leader.end_offset));
        if fetch.end_offset >= leader.end_offset {
            follower.caught_up_at = Some(now);
        } else if let Some((at, _)) = earlier.filter(|(_, end_offset)| fetch.end_offset >= *end_offset) {
            follower.caught_up_at = follower.caught_up_at.max(Some(at));
        }
        follower.progress = Some(fetch);

        let has_all_committed = fetch.end_offset >= leader.high_watermark.max(self.epoch_start_offset);
        let joins = has_all_committed
            && fetch.is_active
            && self.proposed.is_none()
            && !self.state.isr.contains(&fetch.id);
        if joins {
            follower.caught_up_at = Some(now);
            self.proposed = Some([self.state.isr.as_slice(), &[fetch.id]].concat());
        }
        joins
    }

    /// Returns the offset up to which records are committed, given the leader's own durable end. `None` if the high
    /// watermark must not advance: a follower has not reported yet, or the ISR is too small (KIP-966).
    pub(crate) fn committed_offset(&self, own_end_offset: i64, now: Duration) -> Option<i64> {
        if self.is_under_min_isr() {
            return None;
        }
        let mut committed = own_end_offset;
        for (id, follower) in &self.followers {
            let is_member =
                self.state.isr.contains(id) || self.proposed.as_ref().is_some_and(|isr| isr.contains(id));
            let is_joining = follower.progress.is_some_and(|progress| progress.is_active)
                && follower.caught_up_at.is_some_and(|at| now.saturating_sub(at) < JOIN_WINDOW);
            if is_member || is_joining {
                committed = committed.min(follower.progress?.end_offset);
            }
        }
        Some(committed)
    }

    /// Proposes to remove the followers that have not caught up for `max_lag`.
    pub(crate) fn remove_lagging(&mut self, end_offset: i64, max_lag: Duration, now: Duration) {
        let is_lagging = |follower: &FollowerState| {
            follower.progress.is_none_or(|progress| progress.end_offset < end_offset)
                && follower.caught_up_at.is_some_and(|at| now.saturating_sub(at) > max_lag)
        };
        let lagging = self.followers.iter().filter(|(_, follower)| is_lagging(follower));
        let isr = without(&self.state.isr, &lagging.map(|(id, _)| *id).collect::<Vec<_>>());
        if self.proposed.is_none() && isr != self.state.isr {
            self.proposed = Some(isr);
        }
    }

    /// Returns the pending proposal. It stays pending until the partition epoch changes.
    pub(crate) fn proposal(&self) -> Option<IsrProposal> {
        let isr = self.proposed.clone()?;
        let epoch_of = |id: i32| Some((id, self.followers.get(&id)?.progress?.broker_epoch));
        let joining = without(&isr, &self.state.isr).into_iter().filter_map(epoch_of).collect();
        Some(IsrProposal { partition_epoch: self.state.partition_epoch, isr, joining })
    }

    /// Returns the offset that all followers, in sync or not, are known to have reached.
    pub(crate) fn copied_by_all(&self) -> i64 {
        let ends = self
            .followers
            .values()
            .map(|follower| follower.progress.map_or(0, |progress| progress.end_offset));
        ends.min().unwrap_or(i64::MAX)
    }

    /// Returns whether all followers in the ISR have deleted their records below `offset`.
    pub(crate) fn isr_starts_at(&self, offset: i64) -> bool {
        let mut members = self.followers.iter().filter(|(id, _)| self.state.isr.contains(id));
        members.all(|(_, follower)| follower.progress.is_some_and(|progress| progress.start_offset >= offset))
    }
}
