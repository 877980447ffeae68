//! Partition assignors, one per file. [`of_choice`] is the only place that registers them.
//!
//! The group leader runs the assignor on the polling thread, inside `poll`.

mod balance;
mod cooperative_sticky;
mod range;
mod round_robin;
mod sticky;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

pub use cooperative_sticky::CooperativeStickyAssignor;
pub use range::RangeAssignor;
pub use round_robin::RoundRobinAssignor;
pub use sticky::StickyAssignor;

use crate::cluster::Metadata;
use crate::config::AssignorChoice;
use crate::{ConsumerGroupMetadata, TopicPartition};

/// A member's subscription, as passed to the assignor on the group leader.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberSubscription {
    /// Member id, unique in the group.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// Topics it subscribes to.
    pub topics: Vec<Arc<str>>,
    /// Partitions it still owns (cooperative rebalancing).
    pub owned: Vec<TopicPartition>,
    /// The generation in which it was assigned `owned`; -1 if unknown.
    pub generation: i32,
    /// User data from the member's assignor.
    pub user_data: Option<Bytes>,
}

impl MemberSubscription {
    /// Returns the sort key of the member: static members first, by instance id, then the others by member
    /// id.
    #[must_use]
    pub fn order(&self) -> (bool, &str) {
        let instance = self.group_instance_id.as_deref();
        (instance.is_none(), instance.unwrap_or(&self.member_id))
    }
}

/// The assignment of one member.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberAssignment {
    /// The assigned partitions.
    pub partitions: Vec<TopicPartition>,
    /// User data from the leader's assignor for the member's assignor.
    pub user_data: Option<Bytes>,
}

/// The failure of an assignor.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct AssignError {
    /// The error message.
    pub reason: String,
}

/// Assigns the partitions of a group to its members.
pub trait Assignor: fmt::Debug + Send + Sync {
    /// Returns the protocol name, which all members must share.
    fn name(&self) -> &str;

    /// Returns the protocol type, which all members must share. Only `consumer` groups assign partitions.
    fn protocol_type(&self) -> &str {
        "consumer"
    }

    /// Whether members keep their partitions during a rebalance (KIP-429). If so, a partition must not be
    /// assigned to a member while another still owns it.
    fn is_cooperative(&self) -> bool {
        false
    }

    /// Returns the user data to send to the group leader with a subscription to `topics`.
    fn user_data(&self, _topics: &BTreeSet<Arc<str>>) -> Option<Bytes> {
        None
    }

    /// Assigns the partitions in `metadata` to `members`. It runs in the leader's poll and may block it.
    ///
    /// # Errors
    /// [`AssignError`]; the group then rebalances again.
    fn assign(
        &self,
        metadata: &Metadata,
        members: &[MemberSubscription],
    ) -> Result<BTreeMap<String, MemberAssignment>, AssignError>;

    /// Called with this member's assignment after each rebalance.
    fn on_assignment(&self, _assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) {}
}

/// Creates the assignor for a configured strategy.
pub(super) fn of_choice(choice: AssignorChoice) -> Arc<dyn Assignor> {
    match choice {
        AssignorChoice::Range => Arc::new(RangeAssignor),
        AssignorChoice::RoundRobin => Arc::new(RoundRobinAssignor),
        AssignorChoice::Sticky => Arc::new(StickyAssignor::default()),
        AssignorChoice::CooperativeSticky => Arc::new(CooperativeStickyAssignor),
    }
}

/// Returns the members sorted by [`MemberSubscription::order`].
fn in_order(members: &[MemberSubscription]) -> Vec<&MemberSubscription> {
    let mut ordered: Vec<&MemberSubscription> = members.iter().collect();
    ordered.sort_unstable_by(|one, other| one.order().cmp(&other.order()));
    ordered
}

/// Returns the partition count of each existing topic that any member subscribes to.
fn subscribed_topics(metadata: &Metadata, members: &[MemberSubscription]) -> BTreeMap<Arc<str>, i32> {
    let names: BTreeSet<&Arc<str>> = members.iter().flat_map(|member| &member.topics).collect();
    let existing = names.into_iter().filter_map(|name| {
        let count = i32::try_from(metadata.topics.get(name)?.partitions.len()).ok()?;
        (count > 0).then(|| (Arc::clone(name), count))
    });
    existing.collect()
}

/// Turns lists of partitions into assignments; members without any get an empty one.
fn without_user_data(
    members: &[MemberSubscription],
    mut assigned: BTreeMap<String, Vec<TopicPartition>>,
) -> BTreeMap<String, MemberAssignment> {
    let assignment = |member: &MemberSubscription| {
        let mut partitions = assigned.remove(&member.member_id).unwrap_or_default();
        partitions.sort_unstable();
        (member.member_id.clone(), MemberAssignment { partitions, user_data: None })
    };
    members.iter().map(assignment).collect()
}

#[cfg(test)]
pub(in crate::consumer) mod fixtures;
#[cfg(test)]
mod tests;
