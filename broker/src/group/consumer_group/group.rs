//! The state of a consumer group: its members, its epochs and its target assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use tidemill_protocol::{ErrorCode, Uuid};

use super::assignor::{Assignor, Subscriber};
use super::member::Member;
use super::records;
use crate::catalog::image::MetadataImage;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::group::classic_group::OffsetRetention;
use crate::group::timers::TimerKey;
use crate::group::turn::Turn;

/// A group of the consumer protocol.
#[derive(Debug, Default)]
pub(in crate::group) struct ConsumerGroup {
    pub(super) id: String,
    pub(super) epoch: i32,
    /// The hash of the assignor's input in this epoch. A release that hashes differently causes one needless epoch.
    pub(super) input_hash: i64,
    /// The group epoch for which the targets were computed.
    pub(super) target_epoch: i32,
    /// The wall-clock time of the target assignment; in an empty group, the time at which the last member left.
    pub(super) target_ms: i64,
    pub(super) members: BTreeMap<String, Member>,
    /// The topics that match each subscribed regular expression.
    pub(super) matches: BTreeMap<String, Matches>,
    /// The ids of the subscribed topics that exist. Not stored.
    pub(super) topic_ids: BTreeMap<String, Uuid>,
    /// The metadata offset at which the input was last hashed; `None` if the members have changed since. Not stored.
    pub(super) checked_at: Option<i64>,
}

#[derive(Debug, Default)]
pub(super) struct Matches {
    pub(super) topics: Vec<String>,
    /// The metadata offset of the last evaluation. Not stored.
    pub(super) checked_at: Option<i64>,
}

impl ConsumerGroup {
    pub(in crate::group) fn new(id: String) -> Self {
        Self { id, ..Self::default() }
    }

    pub(in crate::group) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(in crate::group) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| self.topics_of(member).any(|name| name == topic))
    }

    pub(in crate::group) fn offset_retention(&self) -> OffsetRetention {
        if self.is_empty() { OffsetRetention::Since(self.target_ms) } else { OffsetRetention::SinceCommit }
    }

    /// Checks the sender of an offset request. An older epoch suffices if the member has owned all `partitions` since then.
    pub(in crate::group) fn check_member<'a>(
        &self,
        member_id: &str,
        epoch: i32,
        mut partitions: impl Iterator<Item = (&'a str, i32)>,
    ) -> Result<(), ErrorCode> {
        let current = &self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)?.current;
        let was_owned = |(topic, index): (&str, i32)| {
            let since = self.topic_ids.get(topic).and_then(|id| current.owned_since(&(*id, index)));
            since.is_some_and(|since| since <= epoch)
        };
        let is_valid = epoch == current.epoch || (epoch < current.epoch && partitions.all(was_owned));
        if is_valid { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }

    /// Returns the assignor that most members ask for.
    pub(super) fn assignor(&self, config: &ConsumerGroupConfig) -> Assignor {
        let votes = |assignor: &Assignor| {
            let wanted = self.members.values().map(|member| member.metadata.server_assignor.as_deref());
            wanted.filter(|name| *name == Some(assignor.name())).count()
        };
        config.assignors.iter().rev().copied().max_by_key(votes).unwrap_or(Assignor::Uniform)
    }

    fn topics_of<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a String> {
        let matched = member.regex().and_then(|regex| self.matches.get(regex));
        member
            .metadata
            .subscribed_topic_names
            .iter()
            .chain(matched.into_iter().flat_map(|matched| &matched.topics))
    }

    /// Starts a new epoch with a new target assignment, if the members, their subscriptions or the topics have changed.
    pub(super) fn update_target(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        image: &MetadataImage,
    ) {
        if self.checked_at.replace(image.changed_at()) == Some(image.changed_at()) {
            return;
        }
        let names: BTreeSet<&String> =
            self.members.values().flat_map(|member| self.topics_of(member)).collect();
        let topics: Vec<_> = names.into_iter().filter_map(|name| image.topic(name)).collect();
        let sizes: BTreeMap<Uuid, i32> =
            topics.iter().map(|topic| (topic.id, topic.partition_count())).collect();
        self.topic_ids = topics.iter().map(|topic| (topic.name.to_string(), topic.id)).collect();

        // A static member is known by its instance id, so that its restart changes nothing.
        let mut members: Vec<_> = self
            .members
            .iter()
            .map(|(id, one)| (one.metadata.instance_id.as_ref().unwrap_or(id), id, one))
            .collect();
        members.sort_by_key(|(name, ..)| *name);
        let (assignor, mut hasher) = (self.assignor(config), DefaultHasher::new());
        (assignor, &sizes).hash(&mut hasher);
        let mut subscribers = Vec::new();
        for (name, _, member) in &members {
            let topics: BTreeSet<Uuid> =
                self.topics_of(member).filter_map(|name| self.topic_ids.get(name)).copied().collect();
            (name, &topics).hash(&mut hasher);
            subscribers.push(Subscriber { topics, previous: &member.target });
        }
        let input_hash = hasher.finish().cast_signed();
        if input_hash == self.input_hash && self.target_epoch == self.epoch {
            return;
        }
        let ids = members.iter().map(|(_, id, _)| String::clone(id));
        let mut targets: BTreeMap<String, _> = ids.zip(assignor.assign(&subscribers, &sizes)).collect();
        // The epoch is written first and the target epoch last, so that a partly written assignment is computed again.
        (self.epoch, self.input_hash) = (self.target_epoch.max(self.epoch - 1) + 1, input_hash);
        turn.append(records::epoch(self));
        for (id, member) in &mut self.members {
            if let Some(target) = targets.remove(id).filter(|target| *target != member.target) {
                turn.append(records::target(&self.id, id, Some(&target)));
                member.target = target;
            }
        }
        self.finish_target(turn);
    }

    fn finish_target(&mut self, turn: &mut Turn<'_>) {
        (self.target_epoch, self.target_ms) = (self.epoch, turn.now.wall_ms);
        turn.append(records::target_epoch(self));
    }

    /// Removes a member that has left or timed out. The next heartbeat computes the new target assignment.
    pub(in crate::group) fn remove_member(&mut self, turn: &mut Turn<'_>, member_id: &str) {
        if self.take_member(turn, member_id).is_none() {
            return;
        }
        self.drop_unused_matches(turn);
        self.epoch += 1;
        // The same member may return with the same subscription, but without a target.
        self.input_hash = 0;
        turn.append(records::epoch(self));
        if self.is_empty() {
            self.finish_target(turn);
        }
    }

    pub(super) fn take_member(&mut self, turn: &mut Turn<'_>, member_id: &str) -> Option<Member> {
        let member = self.members.remove(member_id)?;
        self.checked_at = None;
        turn.append(records::assignment(&self.id, member_id, None));
        turn.append(records::target(&self.id, member_id, None));
        turn.append(records::member(&self.id, member_id, None));
        turn.cancel(TimerKey::Session { group_id: self.id.clone(), member_id: member_id.to_owned() });
        Some(member)
    }

    pub(super) fn drop_unused_matches(&mut self, turn: &mut Turn<'_>) {
        let is_used = |regex: &str| self.members.values().any(|member| member.regex() == Some(regex));
        for (regex, _) in self.matches.extract_if(.., |regex, _| !is_used(regex)) {
            turn.append(records::matches(&self.id, &regex, None));
        }
    }

    /// Appends the tombstones of an empty group.
    pub(in crate::group) fn delete(mut self, turn: &mut Turn<'_>) {
        self.drop_unused_matches(turn);
        for record in [records::target_epoch(&self), records::epoch(&self)] {
            turn.append(crate::group::turn::CoordinatorRecord { value: None, ..record });
        }
    }

    /// Starts the sessions after loading.
    pub(in crate::group) fn on_loaded(&mut self, turn: &mut Turn<'_>, config: &ConsumerGroupConfig) {
        for member_id in self.members.keys().cloned().collect::<Vec<_>>() {
            self.restart_session(turn, config, &member_id);
        }
    }

    /// Schedules the member's removal for the end of its session, or for its revocation deadline if that is earlier.
    pub(super) fn restart_session(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        member_id: &str,
    ) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        let now = turn.now.monotonic;
        let timeout = Duration::from_millis(u64::try_from(member.metadata.rebalance_timeout_ms).unwrap_or(0));
        member.revocation_deadline = (!member.current.revoking.is_empty())
            .then(|| member.revocation_deadline.unwrap_or(now + timeout));
        let left = member.revocation_deadline.map_or(Duration::MAX, |deadline| deadline.saturating_sub(now));
        let key = TimerKey::Session { group_id: self.id.clone(), member_id: member_id.to_owned() };
        turn.schedule(key, left.min(config.session_timeout));
    }
}
