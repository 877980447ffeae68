//! A consumer of the topic `a` that uses the classic protocol, with an eager or a cooperative assignor.

use bytes::Bytes;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolAssignmentTopicPartition, ConsumerProtocolSubscription,
    ConsumerProtocolSubscriptionTopicPartition,
};
use tidemill_protocol::messages::heartbeat::HeartbeatRequest;
use tidemill_protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse, JoinGroupResponseMember,
};
use tidemill_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::harness::{Coordinator, GROUP, topic_id};
use crate::catalog::image::MetadataImage;
use crate::coordinator_shard::record_bytes::encode;
use crate::group::consumer_group::classic_payloads::{assigned_partitions, decode, owned_partitions};
use crate::group::consumer_group::member::Partitions;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::{Reply, ReplyToken};

const PAYLOAD_VERSION: i16 = 3;

/// The client's next step.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Phase {
    Join,
    /// With the assignments that the client has computed as the leader.
    Sync(Vec<SyncGroupRequestAssignment>),
    Await(ReplyToken),
    /// The client stops consuming these partitions.
    Revoke(Partitions),
    Heartbeat,
}

#[derive(Debug, Clone)]
pub(super) struct ClassicClient {
    /// The JoinGroup request, without its protocols.
    pub(super) request: JoinGroupRequest,
    pub(super) assignor: &'static str,
    /// The user data of the assignments that the client computes.
    pub(super) user_data: Option<Bytes>,
    pub(super) generation: i32,
    pub(super) owned: Partitions,
    pub(super) phase: Phase,
    /// The errors that a consumer does not recover from without losing its partitions.
    pub(super) errors: Vec<ErrorCode>,
    is_cooperative: bool,
    /// The number of partitions that the client has assigned as the leader. It rejoins when the topic grows.
    assigned_count: Option<i32>,
}

impl ClassicClient {
    pub(super) fn new(is_cooperative: bool, instance_id: Option<&str>) -> Self {
        let request = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 30_000,
            group_instance_id: instance_id.map(str::to_owned),
            protocol_type: "consumer".to_owned(),
            ..Default::default()
        };
        Self {
            request,
            assignor: "roundrobin",
            user_data: None,
            generation: -1,
            owned: Partitions::new(),
            phase: Phase::Join,
            errors: Vec::new(),
            is_cooperative,
            assigned_count: None,
        }
    }

    /// Sends a request, receives a response or revokes partitions.
    pub(super) fn step(&mut self, coordinator: &mut Coordinator) {
        match std::mem::replace(&mut self.phase, Phase::Join) {
            Phase::Join => self.phase = Phase::Await(coordinator.submit(self.join())),
            Phase::Sync(assignments) => self.phase = Phase::Await(coordinator.submit(self.sync(assignments))),
            Phase::Revoke(revoked) => self.owned.retain(|partition| !revoked.contains(partition)),
            Phase::Heartbeat
                if self.assigned_count.is_some_and(|count| count < partition_count(&coordinator.image)) => {}
            Phase::Heartbeat => match self.heartbeat(coordinator) {
                ErrorCode::None => self.phase = Phase::Heartbeat,
                error => self.on_error(error),
            },
            Phase::Await(token) => match coordinator.inbox.get(&token).cloned() {
                Some(Some(reply)) => self.on_reply(reply, &coordinator.image),
                Some(None) => self.phase = Phase::Await(token),
                // The connection was lost, so the client rejoins.
                None => {}
            },
        }
    }

    pub(super) fn heartbeat(&self, coordinator: &mut Coordinator) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.request.member_id.clone(),
            group_instance_id: self.request.group_instance_id.clone(),
        };
        let Reply::Heartbeat(response) = coordinator.ask(GroupRequest::Heartbeat(request)) else { panic!() };
        ErrorCode::from_code(response.error_code)
    }

    pub(super) fn join(&mut self) -> GroupRequest {
        if !self.is_cooperative {
            self.owned.clear();
        }
        let partitions = self.owned.iter().map(|(_, index)| *index).collect();
        let subscription = ConsumerProtocolSubscription {
            topics: vec!["a".to_owned()],
            owned_partitions: vec![ConsumerProtocolSubscriptionTopicPartition {
                topic: "a".to_owned(),
                partitions,
            }],
            generation_id: self.generation,
            ..Default::default()
        };
        let metadata = encode(PAYLOAD_VERSION, &subscription, PAYLOAD_VERSION);
        let protocols = vec![JoinGroupRequestProtocol { name: self.assignor.to_owned(), metadata }];
        let request = JoinGroupRequest { protocols, ..self.request.clone() };
        GroupRequest::Join {
            request,
            version: 9,
            client_id: "client".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
        }
    }

    fn sync(&self, assignments: Vec<SyncGroupRequestAssignment>) -> GroupRequest {
        GroupRequest::Sync(SyncGroupRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.request.member_id.clone(),
            group_instance_id: self.request.group_instance_id.clone(),
            protocol_type: Some(self.request.protocol_type.clone()),
            protocol_name: Some(self.assignor.to_owned()),
            assignments,
        })
    }

    fn on_reply(&mut self, reply: Reply, image: &MetadataImage) {
        match reply {
            Reply::Join(response) if response.error_code == 0 => self.on_joined(response, image),
            Reply::Join(response) if response.error_code == ErrorCode::MemberIdRequired.code() => {
                self.request.member_id = response.member_id;
            }
            Reply::Sync(response) if response.error_code == 0 => {
                let assigned = assigned_partitions(&decode(&response.assignment).unwrap_or_default(), image);
                let revoked: Partitions = self.owned.difference(&assigned).copied().collect();
                self.owned.extend(assigned);
                self.phase = if revoked.is_empty() { Phase::Heartbeat } else { Phase::Revoke(revoked) };
            }
            Reply::Join(response) => self.on_error(ErrorCode::from_code(response.error_code)),
            Reply::Sync(response) => self.on_error(ErrorCode::from_code(response.error_code)),
            other => panic!("unexpected reply {other:?}"),
        }
    }

    fn on_joined(&mut self, response: JoinGroupResponse, image: &MetadataImage) {
        let is_leader = response.leader == response.member_id;
        // A restarted static leader does not know which partitions its predecessor has assigned.
        let count = if response.skip_assignment { 0 } else { partition_count(image) };
        self.assigned_count = is_leader.then_some(count);
        self.generation = response.generation_id;
        self.request.member_id = response.member_id;
        self.phase = Phase::Sync(self.assign(&response.members, image));
    }

    /// Assigns in turn, but withholds a partition until its owner has revoked it (KIP-429).
    fn assign(
        &self,
        members: &[JoinGroupResponseMember],
        image: &MetadataImage,
    ) -> Vec<SyncGroupRequestAssignment> {
        let owned: Vec<Partitions> = members
            .iter()
            .map(|member| owned_partitions(&decode(&member.metadata).unwrap(), image))
            .collect();
        let mut assignments = Vec::new();
        for (position, member) in members.iter().enumerate() {
            let is_available = |index: &i32| {
                let owner = owned.iter().position(|partitions| partitions.contains(&(topic_id("a"), *index)));
                owner.is_none_or(|owner| owner == position)
            };
            let share = (0..partition_count(image)).skip(position).step_by(members.len());
            let partitions = share.filter(is_available).collect();
            let assignment = ConsumerProtocolAssignment {
                assigned_partitions: vec![ConsumerProtocolAssignmentTopicPartition {
                    topic: "a".to_owned(),
                    partitions,
                }],
                user_data: self.user_data.clone(),
            };
            assignments.push(SyncGroupRequestAssignment {
                member_id: member.member_id.clone(),
                assignment: encode(PAYLOAD_VERSION, &assignment, PAYLOAD_VERSION),
            });
        }
        assignments
    }

    fn on_error(&mut self, error: ErrorCode) {
        if error != ErrorCode::RebalanceInProgress {
            self.errors.push(error);
            self.owned.clear();
            self.generation = -1;
            self.request.member_id.clear();
        }
    }
}

fn partition_count(image: &MetadataImage) -> i32 {
    image.topic("a").unwrap().partition_count()
}
