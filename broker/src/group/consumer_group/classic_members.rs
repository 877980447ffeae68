//! Serves JoinGroup, SyncGroup and Heartbeat to the classic members of a consumer group.
//!
//! ```text
//! Heartbeat   returns REBALANCE_IN_PROGRESS when the member's assignment can advance towards its target
//! JoinGroup   reports the partitions that the member still owns, and advances its assignment
//! SyncGroup   returns that assignment
//! ```
//! The generation id is the member epoch. No member is the leader, and no request waits for other members.

use tidemill_environment::Random;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_group_record::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupMemberMetadataValue,
};
use tidemill_protocol::messages::consumer_protocol::ConsumerProtocolSubscription;
use tidemill_protocol::messages::heartbeat::HeartbeatRequest;
use tidemill_protocol::messages::join_group::JoinGroupResponse;
use tidemill_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::classic_payloads;
use super::group::ConsumerGroup;
use super::member::Member;
use crate::catalog::image::MetadataImage;
use crate::config::consumer_groups::{ConsumerGroupConfig, MigrationPolicy};
use crate::group::classic_group::{CONSUMER_PROTOCOL_TYPE, ClassicProfile, Join, UNKNOWN_MEMBER_ID};
use crate::group::turn::Turn;

/// The inputs of a classic member's request, apart from the request.
#[derive(Clone, Copy)]
pub(in crate::group) struct ClassicContext<'a> {
    pub(in crate::group) config: &'a ConsumerGroupConfig,
    pub(in crate::group) image: &'a MetadataImage,
}

/// Returns a classic member's subscription, unless it is malformed. All protocols of a member have the same topics.
pub(super) fn subscription_of(profile: &ClassicProfile) -> Option<ConsumerProtocolSubscription> {
    classic_payloads::decode(&profile.protocols.first()?.metadata)
}

pub(super) fn metadata_of(
    profile: ClassicProfile,
    subscription: ConsumerProtocolSubscription,
) -> ConsumerGroupMemberMetadataValue {
    let protocols = profile.protocols.into_iter();
    let classic = ClassicMemberMetadata {
        session_timeout_ms: profile.session_timeout_ms,
        supported_protocols: protocols
            .map(|protocol| ClassicProtocol { name: protocol.name, metadata: protocol.metadata })
            .collect(),
    };
    ConsumerGroupMemberMetadataValue {
        instance_id: profile.instance_id,
        rack_id: subscription.rack_id.filter(|rack| !rack.is_empty()),
        client_id: profile.client_id,
        client_host: profile.client_host,
        subscribed_topic_names: subscription.topics,
        subscribed_topic_regex: None,
        rebalance_timeout_ms: profile.rebalance_timeout_ms,
        server_assignor: None,
        classic_member_metadata: Some(classic),
    }
}

impl ConsumerGroup {
    /// Handles a JoinGroup request. After an error, the group is unchanged.
    pub(in crate::group) fn classic_join(
        &mut self,
        turn: &mut Turn<'_>,
        context: ClassicContext<'_>,
        join: &Join<'_>,
        random: &mut dyn Random,
    ) -> Result<JoinGroupResponse, ErrorCode> {
        let profile = join.profile();
        let subscription = subscription_of(&profile).ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let known_id = self.check_classic_join(context.config, join)?;
        let member_id = join.member_id_or_new(random);
        if join.needs_member_id() {
            let error_code = ErrorCode::MemberIdRequired.code();
            return Ok(JoinGroupResponse { error_code, member_id, ..JoinGroupResponse::default() });
        }
        if let Some(previous_id) = known_id.filter(|known_id| *known_id != member_id) {
            self.replace_member(turn, &previous_id, &member_id);
        }
        self.members.entry(member_id.clone()).or_default();

        let protocol_name = profile.protocols.first().map(|protocol| protocol.name.clone());
        let owned = classic_payloads::owned_partitions(&subscription, context.image);
        self.set_metadata(turn, &member_id, metadata_of(profile, subscription));
        self.update_target(turn, context.config, context.image);
        let mut next = self.next_assignment(&member_id, Some(&owned));
        // The predecessor of a static member may have left with a negative epoch, which is not a valid generation.
        next.epoch = next.epoch.max(0);
        let generation_id = next.epoch;
        self.set_assignment(turn, &member_id, next);

        let member = self.members.get_mut(&member_id).expect("the sender is a member");
        member.rebalance_deadline = Some(turn.now.monotonic + member.rebalance_timeout());
        self.restart_session(turn, context.config, &member_id);
        Ok(JoinGroupResponse {
            generation_id,
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
            protocol_name,
            member_id,
            ..JoinGroupResponse::default()
        })
    }

    /// Returns the id of the member that rejoins or is replaced; `None` for a new member.
    ///
    /// As in Kafka, the member ids that were given out are not stored, so a dynamic member may join with any id.
    fn check_classic_join(
        &self,
        config: &ConsumerGroupConfig,
        join: &Join<'_>,
    ) -> Result<Option<String>, ErrorCode> {
        let request = join.request;
        let instance_id = request.group_instance_id.as_deref();
        let known_id = if request.member_id == UNKNOWN_MEMBER_ID {
            self.instance_holder(instance_id).map(|(id, _)| id)
        } else if instance_id.is_some() || self.members.contains_key(&request.member_id) {
            self.classic_member(&request.member_id, instance_id)?;
            Some(&request.member_id)
        } else {
            None
        };
        if known_id.is_none() && self.members.len() >= config.max_size {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let is_first_classic_member = !self.members.values().any(Member::is_classic);
        if is_first_classic_member && config.migration_policy == MigrationPolicy::Disabled {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        // The classic members need a common protocol, so that the group can become a classic group.
        let is_common = |name: &str| {
            let mut others = self.members.iter().filter(|(id, _)| Some(*id) != known_id);
            others.all(|(_, other)| !other.is_classic() || other.classic_protocol(name).is_some())
        };
        let has_common_protocol = request.protocols.iter().any(|protocol| is_common(&protocol.name));
        if request.protocol_type != CONSUMER_PROTOCOL_TYPE || !has_common_protocol {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(known_id.cloned())
    }

    /// Handles a SyncGroup request.
    pub(in crate::group) fn classic_sync(
        &mut self,
        turn: &mut Turn<'_>,
        context: ClassicContext<'_>,
        request: &SyncGroupRequest,
    ) -> Result<SyncGroupResponse, ErrorCode> {
        let member_id = &request.member_id;
        let member = self.classic_member(member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != member.current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        // A member that joined before the upgrade names the classic group's protocol, which need not be its first.
        let is_other_type =
            request.protocol_type.as_deref().is_some_and(|name| name != CONSUMER_PROTOCOL_TYPE);
        let is_other_name =
            request.protocol_name.as_deref().is_some_and(|name| member.classic_protocol(name).is_none());
        if is_other_type || is_other_name {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        // A member that must revoke partitions stays in its epoch, and learns from this response which they are.
        if member.current.epoch < self.epoch && member.current.revoking.is_empty() {
            return Err(self.demand_rejoin(turn, context.config, member_id));
        }
        let assignment = classic_payloads::encode_assignment(member, context.image);
        self.members.get_mut(member_id).expect("the sender is a member").rebalance_deadline = None;
        self.restart_session(turn, context.config, member_id);
        Ok(SyncGroupResponse {
            protocol_type: request.protocol_type.clone(),
            protocol_name: request.protocol_name.clone(),
            assignment,
            ..SyncGroupResponse::default()
        })
    }

    /// Handles a Heartbeat request. It renews the session even if it returns REBALANCE_IN_PROGRESS.
    pub(in crate::group) fn classic_heartbeat(
        &mut self,
        turn: &mut Turn<'_>,
        context: ClassicContext<'_>,
        request: &HeartbeatRequest,
    ) -> Result<(), ErrorCode> {
        let member_id = &request.member_id;
        let member = self.classic_member(member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != member.current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        self.update_target(turn, context.config, context.image);
        let member = &self.members[member_id];
        // A rejoin interrupts an eager consumer, so a waiting member rejoins only when its whole target is free.
        let can_advance = member.current.epoch < self.epoch
            || !member.current.revoking.is_empty()
            || (member.current.is_waiting
                && !member.target.iter().any(|partition| self.is_owned_by_another(member_id, partition)));
        if can_advance {
            return Err(self.demand_rejoin(turn, context.config, member_id));
        }
        self.restart_session(turn, context.config, member_id);
        Ok(())
    }

    /// Gives a member its rebalance timeout to rejoin, and returns the error that makes it rejoin.
    fn demand_rejoin(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        member_id: &str,
    ) -> ErrorCode {
        let member = self.members.get_mut(member_id).expect("the sender is a member");
        let deadline = turn.now.monotonic + member.rebalance_timeout();
        member.rebalance_deadline.get_or_insert(deadline);
        self.restart_session(turn, config, member_id);
        ErrorCode::RebalanceInProgress
    }

    fn classic_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<&Member, ErrorCode> {
        let member = self.identified_member(member_id, instance_id)?;
        if member.is_classic() { Ok(member) } else { Err(ErrorCode::UnknownMemberId) }
    }
}
