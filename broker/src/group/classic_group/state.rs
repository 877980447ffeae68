//! The state of a classic group, and validation of requests against it.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Buf;
use tidemill_protocol::messages::consumer_protocol::ConsumerProtocolSubscription;
use tidemill_protocol::{ErrorCode, Message, Reader};

use super::members::Members;
use crate::group::timers::TimerKey;
use crate::group::turn::{ReplyToken, Turn};

/// The protocol type of consumers, whose subscriptions the coordinator can read.
pub(in crate::group) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// The rebalance state of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupState {
    /// No members.
    Empty,
    /// Waiting for members to join.
    PreparingRebalance,
    /// Waiting for the leader's assignment.
    CompletingRebalance,
    /// Every member has its assignment.
    Stable,
}

impl GroupState {
    /// Returns the name that DescribeGroups and ListGroups give the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}

/// A group of the classic protocol.
///
/// Invariants: an empty group has no members; a group that completes its rebalance or is stable has members, a
/// leader among them and a protocol; only members are parked.
#[derive(Debug)]
pub struct ClassicGroup {
    pub(super) group_id: String,
    pub(super) state: GroupState,
    /// When the state was entered, wall clock; stored, for the expiry of offsets.
    pub(super) state_since_ms: i64,
    pub(super) generation_id: i32,
    /// `None` for a group that only commits offsets.
    pub(super) protocol_type: Option<String>,
    pub(super) protocol_name: Option<String>,
    pub(super) leader_id: Option<String>,
    pub(super) members: Members,
    /// Member ids that were assigned but have not joined yet (KIP-394).
    pub(super) pending_joins: BTreeSet<String>,
    /// Members of the generation that have not synced yet.
    pub(super) pending_syncs: BTreeSet<String>,
    /// The remaining initial delay, during the first rebalance of an empty group.
    pub(super) initial_delay: Option<InitialDelay>,
    /// The topics subscribed to in the last generation; `None` if the subscriptions cannot be parsed.
    pub(super) subscribed_topics: Option<BTreeSet<String>>,
}

/// How long the first rebalance may still wait for more members (`group.initial.rebalance.delay.ms`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct InitialDelay {
    /// The length of the current wait.
    pub(super) step: Duration,
    /// The time left for extensions.
    pub(super) remaining: Duration,
    /// A member joined during the current wait.
    pub(super) is_extended: bool,
}

impl ClassicGroup {
    /// Creates an empty group.
    #[must_use]
    pub fn new(group_id: String, now_ms: i64) -> Self {
        Self {
            group_id,
            state: GroupState::Empty,
            state_since_ms: now_ms,
            generation_id: 0,
            protocol_type: None,
            protocol_name: None,
            leader_id: None,
            members: Members::default(),
            pending_joins: BTreeSet::new(),
            pending_syncs: BTreeSet::new(),
            initial_delay: None,
            subscribed_topics: None,
        }
    }

    /// Returns the state of the rebalance.
    #[must_use]
    pub fn state(&self) -> GroupState {
        self.state
    }

    /// Returns the number of the current generation.
    #[must_use]
    pub fn generation_id(&self) -> i32 {
        self.generation_id
    }

    /// Returns whether the group has neither members nor pending member ids.
    #[must_use]
    pub fn is_vacant(&self) -> bool {
        self.state == GroupState::Empty && self.pending_joins.is_empty()
    }

    /// Removes and returns the tokens of all parked requests, in unspecified order.
    pub(in crate::group) fn take_parked(&mut self) -> Vec<ReplyToken> {
        let ids = self.members.ids();
        let members = &mut self.members;
        ids.iter().flat_map(|id| [members.take_join(id), members.take_sync(id)]).flatten().collect()
    }

    /// Checks that the member exists and is the current holder of `instance_id` (KIP-345).
    pub(super) fn check_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.members.id_of_instance(instance_id) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if current != member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains(member_id) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Checks that an OffsetCommit may change the group's offsets.
    ///
    /// Commits are allowed in PreparingRebalance, because members must commit before their partitions are
    /// revoked.
    ///
    /// # Errors
    /// The error code that Kafka responds with.
    pub fn check_offset_commit(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation_id: i32,
    ) -> Result<(), ErrorCode> {
        if generation_id < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        if generation_id < 0 && member_id.is_empty() && instance_id.is_none() {
            return Err(ErrorCode::UnknownMemberId);
        }
        self.check_member(member_id, instance_id)?;
        if generation_id != self.generation_id {
            return Err(ErrorCode::IllegalGeneration);
        }
        if self.state == GroupState::CompletingRebalance {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// Checks that a TxnOffsetCommit may change the group's offsets. It is allowed in any rebalance state
    /// (KIP-447).
    ///
    /// Versions 0 to 2 identify no member and are not checked.
    ///
    /// # Errors
    /// The error code that Kafka responds with.
    pub fn check_transactional_commit(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation_id: i32,
    ) -> Result<(), ErrorCode> {
        let is_empty = self.state == GroupState::Empty;
        let names_nobody = member_id.is_empty() && instance_id.is_none();
        if generation_id < 0 && (is_empty || names_nobody) {
            return Ok(());
        }
        self.check_member(member_id, instance_id)?;
        if generation_id == self.generation_id { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
    }

    /// Checks that offsets of the group may be deleted: it is empty, or its subscriptions can be read.
    ///
    /// # Errors
    /// [`ErrorCode::NonEmptyGroup`].
    pub fn check_offset_delete(&self) -> Result<(), ErrorCode> {
        if self.state == GroupState::Empty || self.is_consumer_group() {
            Ok(())
        } else {
            Err(ErrorCode::NonEmptyGroup)
        }
    }

    /// Checks that the group may be deleted.
    ///
    /// # Errors
    /// [`ErrorCode::NonEmptyGroup`].
    pub fn check_delete(&self) -> Result<(), ErrorCode> {
        if self.state == GroupState::Empty { Ok(()) } else { Err(ErrorCode::NonEmptyGroup) }
    }

    /// Returns whether a member subscribes to `topic`. True for a consumer group whose subscriptions cannot
    /// be parsed.
    #[must_use]
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscribed_topics
            .as_ref()
            .map_or_else(|| self.is_consumer_group(), |topics| topics.contains(topic))
    }

    /// Returns when the retention period of the group's offsets starts.
    #[must_use]
    pub fn offset_retention(&self) -> OffsetRetention {
        match (&self.protocol_type, self.state) {
            (None, _) => OffsetRetention::SinceCommit,
            (Some(_), GroupState::Empty) => OffsetRetention::Since(self.state_since_ms),
            (Some(_), GroupState::Stable) if self.is_consumer_group() && self.subscribed_topics.is_some() => {
                OffsetRetention::SinceCommit
            }
            (Some(_), _) => OffsetRetention::Forever,
        }
    }

    pub(in crate::group) fn is_consumer_group(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    pub(super) fn is_leader(&self, member_id: &str) -> bool {
        self.leader_id.as_deref() == Some(member_id)
    }

    pub(super) fn enter(&mut self, state: GroupState, now_ms: i64) {
        self.state = state;
        self.state_since_ms = now_ms;
    }

    /// Removes a member or a pending member id. If it was the leader, the first remaining member takes over.
    pub(super) fn remove(&mut self, member_id: &str) {
        self.members.remove(member_id);
        self.pending_joins.remove(member_id);
        self.pending_syncs.remove(member_id);
        if self.is_leader(member_id) {
            self.leader_id = self.members.iter().next().map(|member| member.member_id.clone());
        }
    }

    pub(super) fn has_all_joined(&self) -> bool {
        self.members.awaiting_join_count() == self.members.len() && self.pending_joins.is_empty()
    }

    /// Parses the subscribed topics from the metadata of all members.
    pub(super) fn read_subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if !self.is_consumer_group() {
            return None;
        }
        let Some(protocol) = &self.protocol_name else {
            return self.members.is_empty().then(BTreeSet::new);
        };
        let mut topics = BTreeSet::new();
        for member in self.members.iter() {
            // Skip the two-byte version. Later versions only append fields, so all can be decoded as version
            // 0.
            let mut subscription = member.metadata(protocol);
            subscription.try_get_i16().ok()?;
            let mut reader = Reader::new(subscription);
            topics.extend(ConsumerProtocolSubscription::decode(&mut reader, 0).ok()?.topics);
        }
        Some(topics)
    }

    /// Restarts a member's session timer.
    pub(super) fn restart_session(&self, turn: &mut Turn<'_>, member_id: &str) {
        if let Some(member) = self.members.get(member_id) {
            turn.schedule(self.session_timer(member_id), member.session_timeout);
        }
    }

    pub(super) fn session_timer(&self, member_id: &str) -> TimerKey {
        TimerKey::Session { group_id: self.group_id.clone(), member_id: member_id.to_owned() }
    }

    pub(super) fn join_timer(&self) -> TimerKey {
        TimerKey::Join { group_id: self.group_id.clone() }
    }

    pub(super) fn sync_timer(&self) -> TimerKey {
        TimerKey::Sync { group_id: self.group_id.clone() }
    }
}

/// When the retention period of a group's offsets starts (`offsets.retention.minutes`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetRetention {
    /// Offsets are in use and do not expire.
    Forever,
    /// From the commit of each offset.
    SinceCommit,
    /// From this wall-clock time, in milliseconds.
    Since(i64),
}
