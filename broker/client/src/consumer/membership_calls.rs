//! Sends the JoinGroup, SyncGroup, Heartbeat and LeaveGroup requests of a member.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::heartbeat::HeartbeatRequest;
use tidemill_protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
};
use tidemill_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use tidemill_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::group_protocol::{Subscription, encode_subscription};
use super::membership::{CompletedJoin, JoinedMember, MemberEffect, MemberError, MemberGeneration};
use super::state::ConsumerCore;
use crate::TopicPartition;
use crate::cluster::{CoordinatorCall, CoordinatorError, CoordinatorLink, Lane};
use crate::network;

/// Time that the coordinator gets to respond, in addition to the rebalance timeout.
const JOIN_GRACE: Duration = Duration::from_secs(5);
/// Time after which a JoinGroup without a response is assumed to have reached the coordinator.
const JOIN_WAIT: Duration = Duration::from_secs(2);

/// Executes one effect of the membership state machine.
pub(super) async fn execute(shared: Arc<ConsumerCore>, effect: MemberEffect) {
    let Some(group) = &shared.group else { return };
    match effect {
        MemberEffect::Join { number, member_id, generation, owned } => {
            let answer = join(&shared, group, member_id, generation, owned).await;
            shared.change_member(|member, now| member.on_join(number, answer, now));
        }
        MemberEffect::Sync { number, identity, protocol, assignments } => {
            let answer = sync(&shared, group, identity, protocol, assignments).await;
            shared.change_member(|member, now| member.on_sync(number, answer, now));
        }
        MemberEffect::Heartbeat { number, identity } => {
            let answer = heartbeat(&shared, group, identity).await;
            shared.change_member(|member, now| member.on_heartbeat(number, answer, now));
        }
        MemberEffect::Leave { member_id } => leave(&shared, group, member_id).await,
    }
    shared.ready.notify_one();
}

/// JoinGroup and SyncGroup wait for other members, so they use their own connection.
fn member_call(shared: &ConsumerCore, timeout: Duration) -> CoordinatorCall {
    CoordinatorCall {
        limit: i16::MAX,
        timeout: timeout.max(shared.cluster.request_timeout()),
        lane: Lane::Group,
    }
}

async fn join(
    shared: &ConsumerCore,
    group: &CoordinatorLink,
    member_id: String,
    generation: i32,
    owned: Vec<TopicPartition>,
) -> Result<CompletedJoin, MemberError> {
    let config = &shared.config;
    let request = JoinGroupRequest {
        group_id: group.key.clone(),
        session_timeout_ms: millis(config.session_timeout),
        rebalance_timeout_ms: millis(config.max_poll_interval),
        member_id,
        group_instance_id: config.group_instance_id.clone(),
        protocol_type: protocol_type(shared),
        protocols: protocols(shared, generation, &owned),
        reason: None,
    };
    let timeout = config.max_poll_interval + JOIN_GRACE;
    let answer = group.call(member_call(shared, timeout), |_| request).await;
    let answer: JoinGroupResponse = answer.map_err(|error| unreachable(&error))?;
    let member_id = answer.member_id.clone();
    check(group, answer.error_code, Some(member_id))?;
    let members = answer.members.into_iter().map(|member| JoinedMember {
        member_id: member.member_id,
        group_instance_id: member.group_instance_id,
        metadata: member.metadata,
    });
    let joined = CompletedJoin {
        generation: answer.generation_id,
        is_leader: answer.leader == answer.member_id,
        member_id: answer.member_id,
        protocol: answer.protocol_name.unwrap_or_default(),
        skip_assignment: answer.skip_assignment,
        members: members.collect(),
    };
    tracing::info!(
        group_id = %group.key, generation = joined.generation, leader = joined.is_leader,
        assignor = %joined.protocol, "joined the group"
    );
    Ok(joined)
}

fn protocol_type(shared: &ConsumerCore) -> String {
    shared.assignors.first().map_or("consumer", |assignor| assignor.protocol_type()).to_owned()
}

/// Returns the subscription for each assignor.
fn protocols(
    shared: &ConsumerCore,
    generation: i32,
    owned: &[TopicPartition],
) -> Vec<JoinGroupRequestProtocol> {
    let topics = shared.state.lock().membership.as_ref().map(|member| member.topics()).unwrap_or_default();
    let protocol = |assignor: &Arc<dyn super::Assignor>| {
        let subscription = Subscription {
            topics: topics.iter().map(ToString::to_string).collect(),
            user_data: assignor.user_data(&topics),
            owned: owned.to_vec(),
            generation,
            rack: None,
        };
        let metadata = encode_subscription(&subscription).inspect_err(|error| {
            tracing::warn!(assignor = assignor.name(), %error, "cannot encode the subscription");
        });
        Some(JoinGroupRequestProtocol { name: assignor.name().to_owned(), metadata: metadata.ok()? })
    };
    shared.assignors.iter().filter_map(protocol).collect()
}

async fn sync(
    shared: &ConsumerCore,
    group: &CoordinatorLink,
    identity: MemberGeneration,
    protocol: String,
    assignments: Vec<(String, Bytes)>,
) -> Result<Bytes, MemberError> {
    let row = |(member_id, assignment)| SyncGroupRequestAssignment { member_id, assignment };
    let request = SyncGroupRequest {
        group_id: group.key.clone(),
        generation_id: identity.generation,
        member_id: identity.member_id,
        group_instance_id: shared.config.group_instance_id.clone(),
        protocol_type: Some(protocol_type(shared)),
        protocol_name: Some(protocol),
        assignments: assignments.into_iter().map(row).collect(),
    };
    let timeout = shared.config.max_poll_interval + JOIN_GRACE;
    let answer = group.call(member_call(shared, timeout), |_| request).await;
    let answer = answer.map_err(|error| unreachable(&error))?;
    check(group, answer.error_code, None)?;
    Ok(answer.assignment)
}

async fn heartbeat(
    shared: &ConsumerCore,
    group: &CoordinatorLink,
    identity: MemberGeneration,
) -> Result<(), MemberError> {
    let request = HeartbeatRequest {
        group_id: group.key.clone(),
        generation_id: identity.generation,
        member_id: identity.member_id,
        group_instance_id: shared.config.group_instance_id.clone(),
    };
    let answer = group.call(group.ordinary(i16::MAX), |_| request).await;
    let answer = answer.map_err(|error| unreachable(&error))?;
    check(group, answer.error_code, None)
}

/// Sends LeaveGroup. If it fails, the coordinator removes the member after the session timeout.
pub(super) async fn leave(shared: &ConsumerCore, group: &CoordinatorLink, member_id: String) {
    let build = |version| {
        let batched = version >= 3;
        let member = MemberIdentity {
            member_id: member_id.clone(),
            group_instance_id: shared.config.group_instance_id.clone(),
            reason: None,
        };
        LeaveGroupRequest {
            group_id: group.key.clone(),
            member_id: if batched { String::new() } else { member_id.clone() },
            members: if batched { vec![member] } else { Vec::new() },
        }
    };
    if let Err(error) = group.call(group.ordinary(i16::MAX), build).await {
        tracing::debug!(group_id = %group.key, %error, "the LeaveGroup request failed");
    }
}

fn check(group: &CoordinatorLink, code: i16, member_id: Option<String>) -> Result<(), MemberError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => {
            group.notice(code);
            Err(MemberError::Code { code, member_id })
        }
    }
}

fn unreachable(error: &CoordinatorError) -> MemberError {
    tracing::debug!(%error, "a request to the group coordinator failed");
    match error {
        CoordinatorError::Refused(code) => MemberError::Code { code: *code, member_id: None },
        CoordinatorError::Call(call) if call.is_authentication() => {
            tidemill_config::warn(call);
            MemberError::Code { code: ErrorCode::SaslAuthenticationFailed, member_id: None }
        }
        _ if error.is_retriable() => MemberError::Unreachable,
        _ => MemberError::Code { code: ErrorCode::UnsupportedVersion, member_id: None },
    }
}

fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// Leaves the group directly, without waiting for the driver.
///
/// A static member is registered by its first JoinGroup, whose response has its id. If the coordinator still holds that
/// request after [`JOIN_WAIT`], the member leaves by its instance id alone.
pub(super) async fn leave_group(shared: &ConsumerCore, close_timeout: Duration) {
    let awaits_id = || {
        shared.config.group_instance_id.is_some()
            && shared.state.lock().membership.as_ref().is_some_and(|member| member.awaits_id_to_leave())
    };
    let joined = async {
        while awaits_id() {
            shared.ready.notified().await;
        }
    };
    let is_held =
        tokio::time::timeout(JOIN_WAIT.min(close_timeout / 2), joined).await.is_err() && awaits_id();
    let leave_effect = shared.state.lock().membership.as_mut().and_then(|member| member.leave());
    let leave_effect = leave_effect.or(is_held.then(|| MemberEffect::Leave { member_id: String::new() }));
    if let (Some(MemberEffect::Leave { member_id }), Some(group)) = (leave_effect, &shared.group) {
        let timeout = shared.cluster.request_timeout();
        let leaving = leave(shared, group, member_id);
        if tokio::time::timeout(timeout, leaving).await.is_err() {
            tracing::debug!(waited = ?timeout, now = ?network::now().monotonic, "the LeaveGroup request timed out");
        }
    }
}
