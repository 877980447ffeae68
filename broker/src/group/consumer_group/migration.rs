//! Converts a group with members from the classic protocol to the consumer protocol (upgrade), and back (downgrade).
//!
//! The conversions are pure. `coordinator::migration` stores their results.

use std::collections::BTreeSet;

use tidemill_protocol::messages::consumer_protocol::ConsumerProtocolAssignment;
use tidemill_protocol::messages::group_metadata_record::{GroupMetadataValue, MemberMetadata};

use super::classic_members::{metadata_of, subscription_of};
use super::classic_payloads;
use super::group::ConsumerGroup;
use super::member::{Assignment, Member, Partitions};
use crate::catalog::image::MetadataImage;
use crate::group::classic_group::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, ClassicMember};

/// The assignors of the Java client and of librdkafka, whose members need no user data in their assignments.
const STANDARD_ASSIGNORS: [&str; 4] = ["range", "roundrobin", "sticky", "cooperative-sticky"];

/// The reason why a classic group cannot be upgraded.
#[derive(Debug, thiserror::Error)]
pub(in crate::group) enum UpgradeError {
    #[error("group.consumer.migration.policy does not allow an upgrade")]
    Policy,
    #[error("its members are not consumers")]
    NotConsumers,
    #[error("the subscription or assignment of member {member_id} is malformed")]
    Malformed { member_id: String },
    #[error("its assignor {assignor} sends user data, which the broker cannot compute")]
    CustomAssignor { assignor: String },
}

impl ConsumerGroup {
    /// Returns a consumer group with the members of a classic group, in the epoch of its generation.
    ///
    /// A member keeps every partition that it may be consuming. These are its last assignment, and the partitions
    /// that it reported in its last JoinGroup: a cooperative member consumes those during a rebalance, even after
    /// an assignment without them was computed. If two members may have a partition, the assignment decides.
    pub(in crate::group) fn upgraded_from(
        group_id: &str,
        classic: &ClassicGroup,
        image: &MetadataImage,
    ) -> Result<Self, UpgradeError> {
        if classic.members().next().is_some() && !classic.is_consumer_group() {
            return Err(UpgradeError::NotConsumers);
        }
        let epoch = classic.generation_id();
        let assignments: Vec<Partitions> = classic
            .members()
            .map(|member| last_assignment(classic, member, image))
            .collect::<Result<_, _>>()?;
        let mut taken: Partitions = assignments.iter().flatten().copied().collect();
        let mut group = Self { epoch, target_epoch: epoch, ..Self::new(group_id.to_owned()) };
        for (member, assignment) in classic.members().zip(assignments) {
            let profile = member.profile();
            let subscription = subscription_of(&profile).ok_or_else(|| malformed(member))?;
            let mut current = Assignment { epoch, previous_epoch: epoch, ..Assignment::default() };
            current.assigned.extend(assignment.iter().map(|partition| (*partition, epoch)));
            for partition in classic_payloads::owned_partitions(&subscription, image).difference(&assignment)
            {
                if taken.insert(*partition) {
                    current.assigned.insert(*partition, epoch);
                } else {
                    current.revoking.insert(*partition, epoch);
                }
            }
            let target = current.assigned.keys().copied().collect();
            let metadata = metadata_of(profile, subscription);
            let converted = Member { metadata, current, target, rebalance_deadline: None };
            group.members.insert(member.id().to_owned(), converted);
        }
        Ok(group)
    }

    /// Returns the record of a classic group with the same members, if all are classic members in the same epoch.
    ///
    /// That epoch becomes the generation, so that every member can still commit its offsets before it rejoins. The
    /// record has no leader, because no member has computed the assignment.
    pub(in crate::group) fn downgraded(
        &self,
        image: &MetadataImage,
        now_ms: i64,
    ) -> Option<GroupMetadataValue> {
        if !self.members.values().all(Member::is_classic) {
            return None;
        }
        let epochs: BTreeSet<i32> = self.members.values().map(|member| member.current.epoch).collect();
        let generation = *epochs.first().filter(|_| epochs.len() == 1)?;
        let is_common =
            |name: &str| self.members.values().all(|member| member.classic_protocol(name).is_some());
        let candidates = self.members.values().next()?.classic_protocols();
        let protocol = &candidates.iter().find(|protocol| is_common(&protocol.name))?.name;
        let mut members = Vec::with_capacity(self.members.len());
        for (member_id, member) in &self.members {
            let metadata = &member.metadata;
            members.push(MemberMetadata {
                member_id: member_id.clone(),
                group_instance_id: metadata.instance_id.clone(),
                client_id: metadata.client_id.clone(),
                client_host: metadata.client_host.clone(),
                rebalance_timeout: metadata.rebalance_timeout_ms,
                session_timeout: metadata.classic_member_metadata.as_ref()?.session_timeout_ms,
                subscription: member.classic_protocol(protocol)?.metadata.clone(),
                assignment: classic_payloads::encode_assignment(member, image),
            });
        }
        Some(GroupMetadataValue {
            protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
            generation,
            protocol: Some(protocol.clone()),
            leader: None,
            current_state_timestamp: now_ms,
            members,
        })
    }
}

fn last_assignment(
    group: &ClassicGroup,
    member: &ClassicMember,
    image: &MetadataImage,
) -> Result<Partitions, UpgradeError> {
    if member.assignment().is_empty() {
        return Ok(Partitions::new());
    }
    let assignment: ConsumerProtocolAssignment =
        classic_payloads::decode(member.assignment()).ok_or_else(|| malformed(member))?;
    let assignor = group.protocol_name().unwrap_or_default();
    let has_user_data = assignment.user_data.as_ref().is_some_and(|data| !data.is_empty());
    if has_user_data && !STANDARD_ASSIGNORS.contains(&assignor) {
        return Err(UpgradeError::CustomAssignor { assignor: assignor.to_owned() });
    }
    Ok(classic_payloads::assigned_partitions(&assignment, image))
}

fn malformed(member: &ClassicMember) -> UpgradeError {
    UpgradeError::Malformed { member_id: member.id().to_owned() }
}
