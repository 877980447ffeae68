//! A member of a consumer group, and the reconciliation of its assignment with its target.
//!
//! Reconciliation (KIP-848) revokes before it assigns:
//!
//! 1. While the member may still own a partition outside its target, it keeps its epoch and gets no new
//!    partition. A heartbeat that omits the owned partitions confirms no revocation.
//! 2. The member then moves to the target epoch and gets the target partitions that no other member owns.
//! 3. Later heartbeats assign the remaining partitions as their previous owners revoke them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_protocol::Uuid;
use tidemill_protocol::messages::consumer_group_record::{ClassicProtocol, ConsumerGroupMemberMetadataValue};

/// A topic id and a partition index.
pub(super) type Partition = (Uuid, i32);
pub(super) type Partitions = BTreeSet<Partition>;
/// Partitions, each with the member epoch in which the member got it (KIP-1251).
pub(super) type Owned = BTreeMap<Partition, i32>;

/// The epoch of a static member that has left and keeps its partitions until its session expires.
pub(super) const AWAY_EPOCH: i32 = -2;

#[derive(Debug, Clone, Default)]
pub(super) struct Member {
    pub(super) metadata: ConsumerGroupMemberMetadataValue,
    pub(super) current: Assignment,
    pub(super) target: Partitions,
    /// The monotonic time by which the member must have revoked its partitions. A classic member must instead have
    /// sent its next JoinGroup or SyncGroup.
    pub(super) rebalance_deadline: Option<Duration>,
}

/// A member's current assignment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Assignment {
    pub(super) epoch: i32,
    pub(super) previous_epoch: i32,
    pub(super) assigned: Owned,
    /// The partitions that the member was told to revoke, and may still be consuming.
    pub(super) revoking: Owned,
    /// Whether another member still owns a part of the target.
    pub(super) is_waiting: bool,
}

impl Member {
    pub(super) fn regex(&self) -> Option<&str> {
        self.metadata.subscribed_topic_regex.as_deref().filter(|regex| !regex.is_empty())
    }

    pub(super) fn is_classic(&self) -> bool {
        self.metadata.classic_member_metadata.is_some()
    }

    /// Returns the protocols of a classic member in order of preference; none for other members.
    pub(super) fn classic_protocols(&self) -> &[ClassicProtocol] {
        self.metadata.classic_member_metadata.as_ref().map_or(&[], |classic| &classic.supported_protocols)
    }

    pub(super) fn classic_protocol(&self, name: &str) -> Option<&ClassicProtocol> {
        self.classic_protocols().iter().find(|protocol| protocol.name == name)
    }

    /// Returns the session timeout that a classic member has chosen.
    pub(super) fn classic_session_timeout(&self) -> Option<Duration> {
        self.metadata.classic_member_metadata.as_ref().map(|classic| duration(classic.session_timeout_ms))
    }

    pub(super) fn rebalance_timeout(&self) -> Duration {
        duration(self.metadata.rebalance_timeout_ms)
    }

    /// Returns the next assignment on the way to the target. `reported` has the partitions that the member says it owns.
    pub(super) fn reconcile(
        &self,
        target_epoch: i32,
        reported: Option<&Partitions>,
        is_owned_by_another: impl Fn(&Partition) -> bool,
    ) -> Assignment {
        let current = &self.current;
        let may_own_any = |partitions: &Owned| {
            partitions.keys().any(|one| reported.is_none_or(|owned| owned.contains(one)))
        };
        if current.has_converged(target_epoch) || may_own_any(&current.revoking) {
            return current.clone();
        }
        let (mut assigned, revoking): (Owned, Owned) = current
            .assigned
            .iter()
            .map(|(one, epoch)| (*one, *epoch))
            .partition(|(one, _)| self.target.contains(one));
        if may_own_any(&revoking) {
            return Assignment { assigned, revoking, is_waiting: false, ..*current };
        }
        for partition in &self.target {
            if !assigned.contains_key(partition) && !is_owned_by_another(partition) {
                assigned.insert(*partition, target_epoch);
            }
        }
        Assignment {
            epoch: target_epoch,
            previous_epoch: if current.epoch == target_epoch {
                current.previous_epoch
            } else {
                current.epoch
            },
            is_waiting: assigned.len() < self.target.len(),
            assigned,
            revoking: Owned::new(),
        }
    }
}

impl Assignment {
    pub(super) fn has_converged(&self, target_epoch: i32) -> bool {
        self.epoch == target_epoch && self.revoking.is_empty() && !self.is_waiting
    }

    /// Returns the epoch since which the member has owned a partition.
    pub(super) fn owned_since(&self, partition: &Partition) -> Option<i32> {
        self.assigned.get(partition).or(self.revoking.get(partition)).copied()
    }

    /// Returns whether a heartbeat's epoch is valid. The previous one is, if only the response with the new one was lost.
    pub(super) fn accepts(&self, epoch: i32, reported: Option<&Partitions>) -> bool {
        let owns_nothing_else =
            reported.is_some_and(|owned| owned.iter().all(|one| self.assigned.contains_key(one)));
        epoch == self.epoch || (epoch < self.epoch && epoch == self.previous_epoch && owns_nothing_else)
    }
}

fn duration(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}

/// Groups partition indexes by topic.
pub(super) fn by_topic<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> BTreeMap<Uuid, Vec<i32>> {
    let mut topics = BTreeMap::<Uuid, Vec<i32>>::new();
    partitions.into_iter().for_each(|(topic, index)| topics.entry(*topic).or_default().push(*index));
    topics
}
