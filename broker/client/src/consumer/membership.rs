//! The state machine of a group member in the classic rebalance protocol.
//!
//! ```text
//!            first poll                 JoinGroup        SyncGroup
//! Waiting ─────────────> Preparing ──> Joining ──┬────> Syncing ──> Adopting ──> Stable
//!                          ^  owner revokes      └─> Leading ─^       owner applies  │
//!                          │  partitions             owner assigns    assignment     │
//!                          └──────── rebalance, lost membership, new topics ─────────┘
//! ```
//!
//! The *owner* is the application thread or task that polls. Heartbeats and other coordinator requests run in
//! the background; work that involves partitions, listeners or assignors waits for the owner's poll
//! ([`OwnerWork`]). If the owner does not poll for `max.poll.interval.ms`, the member leaves the group, and
//! the next poll reports its partitions as lost. Requests are numbered, and responses to obsolete requests
//! are dropped.
//!
//! JoinGroup is sent only after the owner has released the partitions that the member cannot keep: all of
//! them under the eager protocol or after a lost membership, and otherwise those of the topics that were
//! unsubscribed before the rejoin began. A cooperative member revokes the partitions that its new assignment
//! lacks, and then rejoins so that they can be reassigned (KIP-429).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemill_environment::SeededRandom;
use tidemill_protocol::ErrorCode;

use crate::TopicPartition;
use crate::connection::Backoff;

/// Settings of a member.
#[derive(Debug, Clone)]
pub(super) struct MembershipSettings {
    /// `group.instance.id`.
    pub(super) instance_id: Option<String>,
    /// Whether every assignor lets members keep partitions through a rebalance.
    pub(super) cooperative: bool,
    pub(super) heartbeat_interval: Duration,
    pub(super) max_poll_interval: Duration,
    pub(super) backoff: Backoff,
}

/// The state of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MemberPhase {
    /// The owner has not polled since it subscribed or since a failure was reported.
    Waiting,
    Preparing,
    Joining,
    Leading,
    Syncing,
    Adopting,
    Stable,
    /// Rejected with a non-retriable error.
    Failed(ErrorCode),
}

/// A member as listed in the leader's JoinGroup response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct JoinedMember {
    pub(super) member_id: String,
    pub(super) group_instance_id: Option<String>,
    pub(super) metadata: Bytes,
}

/// A completed join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CompletedJoin {
    pub(super) generation: i32,
    pub(super) member_id: String,
    pub(super) protocol: String,
    pub(super) is_leader: bool,
    pub(super) skip_assignment: bool,
    pub(super) members: Vec<JoinedMember>,
}

/// Why a call to the coordinator failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MemberError {
    /// An error code from the coordinator. JoinGroup may also return the member id to use.
    Code { code: ErrorCode, member_id: Option<String> },
    /// No response.
    Unreachable,
}

/// A request to send to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MemberEffect {
    Join { number: u64, member_id: String, generation: i32, owned: Vec<TopicPartition> },
    Sync { number: u64, identity: MemberGeneration, protocol: String, assignments: Vec<(String, Bytes)> },
    Heartbeat { number: u64, identity: MemberGeneration },
    Leave { member_id: String },
}

/// The member's id and generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MemberGeneration {
    pub(super) generation: i32,
    pub(super) member_id: String,
}

/// Work that must run in the owner's poll. The number is passed back with the result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OwnerWork {
    /// Commit and revoke partitions.
    Revoke { number: u64, partitions: Vec<TopicPartition> },
    /// Drop partitions that other members may already own.
    Lose { number: u64, partitions: Vec<TopicPartition> },
    /// Run the assignor as the group leader.
    Assign { number: u64, protocol: String, members: Vec<JoinedMember> },
    /// Apply the new assignment.
    Adopt { number: u64, assignment: Bytes },
}

impl OwnerWork {
    fn number(&self) -> u64 {
        match self {
            Self::Revoke { number, .. }
            | Self::Lose { number, .. }
            | Self::Assign { number, .. }
            | Self::Adopt { number, .. } => *number,
        }
    }
}

/// The state machine.
#[derive(Debug)]
pub(super) struct Membership {
    pub(super) settings: MembershipSettings,
    pub(super) phase: MemberPhase,
    pub(super) identity: MemberGeneration,
    /// The identity of the last join. Transactions of an evicted member must send it, so that they are
    /// fenced.
    pub(super) joined_as: MemberGeneration,
    pub(super) protocol: String,
    pub(super) topics: Option<BTreeSet<Arc<str>>>,
    pub(super) owned: BTreeSet<TopicPartition>,
    pub(super) work: Option<OwnerWork>,
    /// Number of the work that the owner is executing.
    pub(super) busy: Option<u64>,
    pub(super) leading: bool,
    /// The members of a static leader that has got its earlier assignment back, until it has checked that assignment.
    pub(super) unassigned_members: Option<Vec<JoinedMember>>,
    pub(super) assignments: Vec<(String, Bytes)>,
    pub(super) rejoin: bool,
    /// Number of the latest request or work. Earlier numbers are obsolete.
    pub(super) number: u64,
    pub(super) heartbeat: Option<u64>,
    pub(super) heartbeats: u64,
    pub(super) last_poll: Duration,
    pub(super) last_beat: Duration,
    /// The latest time at which the coordinator is known to have considered it a member.
    pub(super) confirmed: Duration,
    pub(super) not_before: Duration,
    pub(super) failures: u32,
    pub(super) effects: Vec<MemberEffect>,
    pub(super) random: SeededRandom,
}

impl Membership {
    /// Creates a member that joins at its first poll.
    pub(super) fn new(settings: MembershipSettings, random: SeededRandom) -> Self {
        Self {
            settings,
            phase: MemberPhase::Waiting,
            identity: MemberGeneration { generation: -1, member_id: String::new() },
            joined_as: MemberGeneration { generation: -1, member_id: String::new() },
            protocol: String::new(),
            topics: None,
            owned: BTreeSet::new(),
            work: None,
            busy: None,
            leading: false,
            unassigned_members: None,
            assignments: Vec::new(),
            rejoin: false,
            number: 0,
            heartbeat: None,
            heartbeats: 0,
            last_poll: Duration::ZERO,
            last_beat: Duration::ZERO,
            confirmed: Duration::ZERO,
            not_before: Duration::ZERO,
            failures: 0,
            effects: Vec::new(),
            random,
        }
    }

    /// Sets the subscribed topics, and rejoins if they changed.
    pub(super) fn set_topics(&mut self, topics: BTreeSet<Arc<str>>) {
        if self.topics.as_ref() != Some(&topics) {
            self.topics = Some(topics);
            self.request_rejoin();
        }
    }

    /// Returns the subscribed topics.
    pub(super) fn topics(&self) -> BTreeSet<Arc<str>> {
        self.topics.clone().unwrap_or_default()
    }

    /// Returns the current identity, or `None` if it is not a member.
    pub(super) fn identity(&self) -> Option<&MemberGeneration> {
        (self.identity.generation >= 0).then_some(&self.identity)
    }

    /// Returns the identity of the last join.
    pub(super) fn joined_as(&self) -> &MemberGeneration {
        &self.joined_as
    }

    /// Returns the partitions it owns.
    pub(super) fn owned(&self) -> &BTreeSet<TopicPartition> {
        &self.owned
    }

    /// Returns the assignor of its generation.
    pub(super) fn protocol(&self) -> &str {
        &self.protocol
    }

    /// Whether it is a member with no rebalance work pending.
    pub(super) fn is_stable(&self) -> bool {
        self.phase == MemberPhase::Stable && self.work.is_none()
    }

    /// Returns the error with which the coordinator rejected the member.
    pub(super) fn failure(&self) -> Option<ErrorCode> {
        match self.phase {
            MemberPhase::Failed(code) => Some(code),
            _ => None,
        }
    }

    /// Requests a rebalance as soon as possible.
    pub(super) fn request_rejoin(&mut self) {
        match self.phase {
            MemberPhase::Waiting | MemberPhase::Preparing | MemberPhase::Failed(_) => {}
            MemberPhase::Stable => self.prepare(),
            MemberPhase::Joining | MemberPhase::Leading | MemberPhase::Syncing | MemberPhase::Adopting => {
                self.rejoin = true
            }
        }
    }

    /// Records a poll.
    pub(super) fn on_poll(&mut self, now: Duration) {
        self.last_poll = now;
        if self.phase == MemberPhase::Waiting {
            self.prepare();
        }
    }

    /// Clears a failure, so that the next poll rejoins. FENCED_INSTANCE_ID is permanent.
    pub(super) fn clear_failure(&mut self) {
        if matches!(self.phase, MemberPhase::Failed(code) if code != ErrorCode::FencedInstanceId) {
            self.phase = MemberPhase::Waiting;
        }
    }

    /// Takes the pending work for the owner.
    pub(super) fn take_work(&mut self) -> Option<OwnerWork> {
        let work = self.work.take()?;
        self.busy = Some(self.number);
        Some(work)
    }

    /// Puts back work that the owner did not finish.
    pub(super) fn return_work(&mut self, work: OwnerWork) {
        if work.number() == self.number && self.busy == Some(self.number) {
            self.busy = None;
            self.work = Some(work);
        }
    }

    /// Whether work is pending for the owner.
    pub(super) fn has_work(&self) -> bool {
        self.work.is_some()
    }

    /// Whether the member is the group leader.
    pub(super) fn is_leader(&self) -> bool {
        self.leading
    }

    /// Called when the owner has revoked or dropped the partitions of work `number`.
    pub(super) fn on_given_up(&mut self, number: u64, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.owned.remove(partition);
        }
        if number == self.number && self.phase == MemberPhase::Preparing {
            self.phase = MemberPhase::Waiting;
            self.prepare();
        }
    }

    /// Called when the owner has computed the group's assignments.
    pub(super) fn on_distributed(&mut self, number: u64, assignments: Vec<(String, Bytes)>) {
        if number == self.number && self.phase == MemberPhase::Leading {
            self.assignments = assignments;
            self.sync();
        }
    }

    /// Called when the assignor has failed.
    pub(super) fn on_not_distributed(&mut self, number: u64, now: Duration) {
        if number == self.number && self.phase == MemberPhase::Leading {
            self.back_off(now);
            self.prepare();
        }
    }

    /// Called when the owner has applied its assignment. `gave_up` means that it revoked partitions, which
    /// requires a rejoin.
    pub(super) fn on_adopted(&mut self, number: u64, owned: BTreeSet<TopicPartition>, gave_up: bool) {
        self.owned = owned;
        if number == self.number && self.phase == MemberPhase::Adopting {
            self.phase = MemberPhase::Stable;
            if std::mem::take(&mut self.rejoin) || gave_up {
                self.prepare();
            }
        }
    }

    /// Returns the requests to send now, and the time at which to drain again at the latest.
    pub(super) fn drain(&mut self, now: Duration) -> (Vec<MemberEffect>, Duration) {
        let active = !matches!(self.phase, MemberPhase::Waiting | MemberPhase::Failed(_));
        let poll_deadline = self.last_poll + self.settings.max_poll_interval;
        if active && now >= poll_deadline {
            self.on_poll_timeout();
        }
        let mut wake_at = if active { poll_deadline } else { now + self.settings.heartbeat_interval };
        let ready = self.work.is_none() && self.busy != Some(self.number) && self.topics.is_some();
        if self.phase == MemberPhase::Preparing && ready {
            if self.not_before <= now {
                self.join();
            } else {
                wake_at = wake_at.min(self.not_before);
            }
        }
        let beats = matches!(
            self.phase,
            MemberPhase::Preparing | MemberPhase::Leading | MemberPhase::Adopting | MemberPhase::Stable
        );
        if beats && self.identity.generation >= 0 && self.heartbeat.is_none() {
            let next = self.last_beat + self.settings.heartbeat_interval;
            if next <= now {
                self.beat(now);
            } else {
                wake_at = wake_at.min(next);
            }
        }
        (std::mem::take(&mut self.effects), wake_at)
    }

    /// Makes a static member leave like a dynamic one.
    pub(super) fn become_dynamic(&mut self) {
        self.settings.instance_id = None;
    }

    /// Whether it must leave, but the coordinator may have registered it under an id that it has not received yet.
    pub(super) fn awaits_id_to_leave(&self) -> bool {
        self.settings.instance_id.is_none()
            && self.phase == MemberPhase::Joining
            && self.identity.member_id.is_empty()
    }

    /// Leaves the group. A static member sends no LeaveGroup and remains registered.
    pub(super) fn leave(&mut self) -> Option<MemberEffect> {
        let member_id = std::mem::take(&mut self.identity.member_id);
        self.abandon();
        self.phase = MemberPhase::Waiting;
        let is_dynamic = self.settings.instance_id.is_none();
        (is_dynamic && !member_id.is_empty()).then_some(MemberEffect::Leave { member_id })
    }

    fn join(&mut self) {
        self.phase = MemberPhase::Joining;
        self.number += 1;
        self.rejoin = false;
        let owned = if self.settings.cooperative { self.owned.iter().cloned().collect() } else { Vec::new() };
        self.effects.push(MemberEffect::Join {
            number: self.number,
            member_id: self.identity.member_id.clone(),
            generation: self.identity.generation,
            owned,
        });
    }

    pub(super) fn sync(&mut self) {
        self.phase = MemberPhase::Syncing;
        self.number += 1;
        self.effects.push(MemberEffect::Sync {
            number: self.number,
            identity: self.identity.clone(),
            protocol: self.protocol.clone(),
            assignments: std::mem::take(&mut self.assignments),
        });
    }

    fn beat(&mut self, now: Duration) {
        // Heartbeats have their own numbers, so that they do not make rebalance requests obsolete.
        self.heartbeats += 1;
        self.heartbeat = Some(self.heartbeats);
        self.last_beat = now;
        let identity = self.identity.clone();
        self.effects.push(MemberEffect::Heartbeat { number: self.heartbeats, identity });
    }

    /// Starts a rejoin, first scheduling any partitions that the owner must revoke or has lost.
    pub(super) fn prepare(&mut self) {
        self.phase = MemberPhase::Preparing;
        self.number += 1;
        self.work = None;
        let lost = self.identity.generation < 0;
        let gone = self.owned.iter().filter(|partition| {
            let subscribed = self.topics.as_ref().is_some_and(|topics| topics.contains(&partition.topic));
            lost || !self.settings.cooperative || !subscribed
        });
        let partitions: Vec<TopicPartition> = gone.cloned().collect();
        if partitions.is_empty() {
            return;
        }
        let number = self.number;
        self.work = Some(if lost {
            OwnerWork::Lose { number, partitions }
        } else {
            OwnerWork::Revoke { number, partitions }
        });
    }

    /// Leaves the group after `max.poll.interval.ms`. The next poll reports the partitions as lost.
    fn on_poll_timeout(&mut self) {
        tracing::warn!(
            max_poll_interval = ?self.settings.max_poll_interval,
            "no poll within max.poll.interval.ms; leaving the group"
        );
        let left = self.leave();
        self.effects.extend(left);
    }

    /// Discards the membership. The next poll reports the owned partitions as lost.
    pub(super) fn abandon(&mut self) {
        self.identity = MemberGeneration { generation: -1, member_id: String::new() };
        self.number += 1;
        self.work = None;
        self.heartbeat = None;
        self.rejoin = false;
        self.leading = false;
    }
}
