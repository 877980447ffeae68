//! ConsumerGroupHeartbeat, with which a member joins, subscribes, acknowledges assignments and leaves.

use std::sync::Arc;

use regex::{Regex, RegexBuilder};
use tidemill_access::{AclOperation, Permissions, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_group_heartbeat::{
    self as wire, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
    ConsumerGroupHeartbeatResponseTopicPartitions,
};
use tidemill_protocol::messages::consumer_group_record::ConsumerGroupMemberMetadataValue;

use super::group::ConsumerGroup;
use super::member::{AWAY_EPOCH, Assignment, Partitions, by_topic};
use super::records;
use crate::catalog::image::MetadataImage;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::group::records::MAX_TEXT_BYTES;
use crate::group::turn::Turn;

const JOIN_EPOCH: i32 = 0;
/// The memory limit of a compiled regular expression.
const MAX_REGEX_BYTES: usize = 1 << 20;

/// A request and its context.
#[derive(Debug, Clone)]
pub(crate) struct Heartbeat {
    pub(crate) request: ConsumerGroupHeartbeatRequest,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) image: Arc<MetadataImage>,
    /// A regular expression matches only topics that the client may describe.
    pub(crate) permissions: Permissions,
}

/// The error of a heartbeat.
#[derive(Debug)]
pub(crate) struct HeartbeatError {
    pub(crate) error: ErrorCode,
    pub(crate) message: Option<String>,
}

impl HeartbeatError {
    pub(crate) fn new(error: ErrorCode, message: impl ToString) -> Self {
        Self { error, message: Some(message.to_string()) }
    }
}

impl From<ErrorCode> for HeartbeatError {
    fn from(error: ErrorCode) -> Self {
        Self { error, message: None }
    }
}

impl From<HeartbeatError> for ConsumerGroupHeartbeatResponse {
    fn from(refusal: HeartbeatError) -> Self {
        Self { error_code: refusal.error.code(), error_message: refusal.message, ..Self::default() }
    }
}

impl Heartbeat {
    pub(in crate::group) fn is_joining(&self) -> bool {
        self.request.member_epoch == JOIN_EPOCH
    }

    /// Checks everything that does not depend on the group.
    pub(in crate::group) fn check(&self, config: &ConsumerGroupConfig) -> Result<(), HeartbeatError> {
        let request = &self.request;
        if !config.is_enabled {
            return Err(HeartbeatError::new(
                ErrorCode::UnsupportedVersion,
                "group.coordinator.rebalance.protocols does not include consumer",
            ));
        }
        if let Some(problem) = self.malformation() {
            return Err(HeartbeatError::new(ErrorCode::InvalidRequest, problem));
        }
        let names: Vec<&str> = config.assignors.iter().map(|assignor| assignor.name()).collect();
        if let Some(name) = request.server_assignor.as_deref().filter(|name| !names.contains(name)) {
            let message = format!(
                "the assignor {name} is not supported; set group.remote.assignor to {}",
                names.join(" or ")
            );
            return Err(HeartbeatError::new(ErrorCode::UnsupportedAssignor, message));
        }
        match request.subscribed_topic_regex.as_deref().map(compile) {
            Some(Err(error)) => Err(HeartbeatError::new(ErrorCode::InvalidRegularExpression, error)),
            _ => Ok(()),
        }
    }

    fn malformation(&self) -> Option<&'static str> {
        let request = &self.request;
        let ids = [Some(&request.group_id), Some(&request.member_id), request.instance_id.as_ref()];
        let others =
            [request.rack_id.as_ref(), request.subscribed_topic_regex.as_ref(), Some(&self.client_id)];
        let mut texts =
            ids.into_iter().chain(others).flatten().chain(request.subscribed_topic_names.iter().flatten());
        if ids.into_iter().flatten().any(|id| id.trim().is_empty()) {
            Some("the group id, member id and instance id must not be empty")
        } else if texts.any(|text| text.len() > MAX_TEXT_BYTES) {
            Some("an id, a topic name or the regular expression is longer than 32000 bytes")
        } else if request.member_epoch < AWAY_EPOCH
            || (request.member_epoch == AWAY_EPOCH && request.instance_id.is_none())
        {
            Some("the member epoch must be at least -1, or -2 with an instance id")
        } else if self.is_joining()
            && !(self.is_complete() && self.reported().is_some_and(|owned| owned.is_empty()))
        {
            Some(
                "a joining member must send a rebalance timeout, a subscription and an empty list of partitions",
            )
        } else {
            None
        }
    }

    /// Returns whether no field is omitted. A client sends such a request after it may have missed a response.
    fn is_complete(&self) -> bool {
        let request = &self.request;
        request.rebalance_timeout_ms >= 0
            && request.topic_partitions.is_some()
            && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
    }

    /// Returns the partitions that the member owns; `None` if they are unchanged.
    fn reported(&self) -> Option<Partitions> {
        let topics = self.request.topic_partitions.as_ref()?.iter();
        Some(topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index))).collect())
    }

    /// Returns the member's metadata after this request, which omits unchanged fields unless the member is joining.
    fn metadata(&self, known: &ConsumerGroupMemberMetadataValue) -> ConsumerGroupMemberMetadataValue {
        let known =
            if self.is_joining() { ConsumerGroupMemberMetadataValue::default() } else { known.clone() };
        let request = self.request.clone();
        let text = |new: Option<String>, known: Option<String>| new.or(known).filter(|text| !text.is_empty());
        ConsumerGroupMemberMetadataValue {
            instance_id: text(request.instance_id, known.instance_id),
            rack_id: text(request.rack_id, known.rack_id),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscribed_topic_names: request.subscribed_topic_names.unwrap_or(known.subscribed_topic_names),
            subscribed_topic_regex: text(request.subscribed_topic_regex, known.subscribed_topic_regex),
            rebalance_timeout_ms: if request.rebalance_timeout_ms < 0 {
                known.rebalance_timeout_ms
            } else {
                request.rebalance_timeout_ms
            },
            server_assignor: text(request.server_assignor, known.server_assignor),
            classic_member_metadata: None,
        }
    }
}

/// Compiles a regular expression that must match whole topic names.
fn compile(regex: &str) -> Result<Regex, regex::Error> {
    let build = |text: &str| RegexBuilder::new(text).size_limit(MAX_REGEX_BYTES).build();
    build(&tidemill_text::without_quotes(regex)).and_then(|_| build(&tidemill_text::whole_pattern(regex)))
}

impl ConsumerGroup {
    /// Handles a heartbeat that has passed [`Heartbeat::check`]. After a refusal, the group is unchanged.
    pub(in crate::group) fn heartbeat(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        heartbeat: &Heartbeat,
    ) -> Result<ConsumerGroupHeartbeatResponse, HeartbeatError> {
        let ConsumerGroupHeartbeatRequest { member_id, member_epoch, .. } = &heartbeat.request;
        let reported = heartbeat.reported();
        if heartbeat.is_joining() {
            self.admit(turn, config, heartbeat)?;
        } else {
            self.check_sender(heartbeat, reported.as_ref())?;
        }
        let mut response = ConsumerGroupHeartbeatResponse {
            member_id: Some(member_id.clone()),
            member_epoch: *member_epoch,
            ..Default::default()
        };
        if *member_epoch == AWAY_EPOCH {
            let current = &self.members[member_id].current;
            let away = Assignment { epoch: AWAY_EPOCH, revoking: Default::default(), ..current.clone() };
            self.set_assignment(turn, member_id, away);
        } else if *member_epoch < JOIN_EPOCH {
            self.remove_member(turn, member_id);
        } else {
            self.update_subscription(turn, heartbeat);
            self.update_target(turn, config, &heartbeat.image);
            let member = &self.members[member_id];
            let next = self.next_assignment(member_id, reported.as_ref());
            if heartbeat.is_complete() || !next.assigned.keys().eq(member.current.assigned.keys()) {
                let topic = |(topic_id, partitions)| ConsumerGroupHeartbeatResponseTopicPartitions {
                    topic_id,
                    partitions,
                };
                let topic_partitions = by_topic(next.assigned.keys()).into_iter().map(topic).collect();
                response.assignment = Some(wire::Assignment { topic_partitions });
            }
            response.member_epoch = next.epoch;
            response.heartbeat_interval_ms =
                i32::try_from(config.heartbeat_interval.as_millis()).unwrap_or(i32::MAX);
            self.set_assignment(turn, member_id, next);
        }
        self.restart_session(turn, config, member_id);
        Ok(response)
    }

    fn check_sender(
        &self,
        heartbeat: &Heartbeat,
        reported: Option<&Partitions>,
    ) -> Result<(), HeartbeatError> {
        let request = &heartbeat.request;
        let member = self.identified_member(&request.member_id, request.instance_id.as_deref())?;
        if member.is_classic() {
            return Err(ErrorCode::UnknownMemberId.into());
        }
        let current = &member.current;
        if request.member_epoch < JOIN_EPOCH || current.accepts(request.member_epoch, reported) {
            return Ok(());
        }
        let message =
            format!("the member has epoch {}, not {}; it must rejoin", current.epoch, request.member_epoch);
        Err(HeartbeatError::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// Checks that a member may join, and returns the id of the static member that it replaces.
    ///
    /// A classic static member does not leave when it stops, so its successor need not wait for that.
    pub(in crate::group) fn check_admission(
        &self,
        config: &ConsumerGroupConfig,
        heartbeat: &Heartbeat,
    ) -> Result<Option<String>, HeartbeatError> {
        let request = &heartbeat.request;
        let holder = self.instance_holder(request.instance_id.as_deref());
        match holder.filter(|(id, _)| **id != request.member_id) {
            Some((id, holder)) if holder.is_classic() || holder.current.epoch == AWAY_EPOCH => {
                Ok(Some(id.clone()))
            }
            Some((id, _)) => {
                let message =
                    format!("member {id} has this group.instance.id until it leaves or its session expires");
                Err(HeartbeatError::new(ErrorCode::UnreleasedInstanceId, message))
            }
            None if self.members.len() >= config.max_size
                && !self.members.contains_key(&request.member_id) =>
            {
                let message = format!(
                    "the group has the {} members that group.consumer.max.size allows",
                    config.max_size
                );
                Err(HeartbeatError::new(ErrorCode::GroupMaxSizeReached, message))
            }
            None => Ok(None),
        }
    }

    /// Makes sure that a joining member exists. A static one takes over the partitions of its predecessor.
    fn admit(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        heartbeat: &Heartbeat,
    ) -> Result<(), HeartbeatError> {
        let member_id = &heartbeat.request.member_id;
        if let Some(previous_id) = self.check_admission(config, heartbeat)? {
            self.replace_member(turn, &previous_id, member_id);
        }
        self.members.entry(member_id.clone()).or_default();
        Ok(())
    }

    fn update_subscription(&mut self, turn: &mut Turn<'_>, heartbeat: &Heartbeat) {
        let member_id = &heartbeat.request.member_id;
        let metadata = heartbeat.metadata(&self.members[member_id].metadata);
        let regex = metadata.subscribed_topic_regex.clone();
        self.set_metadata(turn, member_id, metadata);
        let (Some(regex), image) = (regex, &heartbeat.image) else { return };
        let known = self.matches.entry(regex.clone()).or_default();
        if known.checked_at.replace(image.changed_at()) != Some(image.changed_at())
            && let Ok(compiled) = compile(&regex)
        {
            let is_match = |name: &String| {
                compiled.is_match(name)
                    && heartbeat.permissions.allows(AclOperation::Describe, ResourceType::Topic, name)
            };
            let topics: Vec<String> =
                image.topics().map(|topic| topic.name.to_string()).filter(is_match).collect();
            if topics != known.topics {
                turn.append(records::matches(&self.id, &regex, Some(&topics)));
                known.topics = topics;
                self.checked_at = None;
            }
        }
    }
}
