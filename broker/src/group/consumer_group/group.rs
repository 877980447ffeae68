//! The state of a consumer group: its members, its epochs and its target assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use tidemill_protocol::messages::consumer_group_record::ConsumerGroupMemberMetadataValue;
use tidemill_protocol::{ErrorCode, Uuid};

use super::assignor::{Assignor, Subscriber};
use super::member::{Assignment, Member, Partition, Partitions};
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
    pub(super) matches: BTreeMap<String, RegexMatches>,
    /// The ids of the subscribed topics that exist. Not stored.
    pub(super) topic_ids: BTreeMap<String, Uuid>,
    /// The metadata offset at which the input was last hashed; `None` if the members have changed since. Not stored.
    pub(super) checked_at: Option<i64>,
}

#[derive(Debug, Default)]
pub(super) struct RegexMatches {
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

    pub(in crate::group) fn member_count(&self) -> usize {
        self.members.len()
    }

    pub(in crate::group) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| self.topics_of(member).any(|name| name == topic))
    }

    pub(in crate::group) fn offset_retention(&self) -> OffsetRetention {
        if self.is_empty() { OffsetRetention::Since(self.target_ms) } else { OffsetRetention::SinceCommit }
    }

    /// Returns the static member that has this instance id.
    pub(super) fn instance_holder(&self, instance_id: Option<&str>) -> Option<(&String, &Member)> {
        let instance_id = instance_id?;
        self.members.iter().find(|(_, member)| member.metadata.instance_id.as_deref() == Some(instance_id))
    }

    /// Returns a member, if it is also the current holder of `instance_id`.
    pub(super) fn identified_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<&Member, ErrorCode> {
        let member = self.members.get(member_id);
        let has_instance = |member: &&Member| member.metadata.instance_id.as_deref() == instance_id;
        match member.filter(|member| instance_id.is_none() || has_instance(member)) {
            Some(member) => Ok(member),
            None if self.instance_holder(instance_id).is_some() => Err(ErrorCode::FencedInstanceId),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Checks the sender of an offset request. An older epoch suffices if the member has owned all `partitions` since
    /// then, except for a classic member.
    pub(in crate::group) fn check_member<'a>(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        epoch: i32,
        mut partitions: impl Iterator<Item = (&'a str, i32)>,
    ) -> Result<(), ErrorCode> {
        let member = self.identified_member(member_id, instance_id)?;
        let current = &member.current;
        if member.is_classic() && epoch != current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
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
        let assignor = self.assignor(config);
        let mut hasher = DefaultHasher::new();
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
        self.epoch = self.target_epoch.max(self.epoch - 1) + 1;
        self.input_hash = input_hash;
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
        self.target_epoch = self.epoch;
        self.target_ms = turn.now.wall_ms;
        turn.append(records::target_epoch(self));
    }

    pub(super) fn is_owned_by_another(&self, member_id: &str, partition: &Partition) -> bool {
        self.members
            .iter()
            .any(|(id, other)| id != member_id && other.current.owned_since(partition).is_some())
    }

    /// Returns a member's next assignment. `reported` has the partitions that it owns; `None` if they are unchanged.
    pub(super) fn next_assignment(&self, member_id: &str, reported: Option<&Partitions>) -> Assignment {
        let is_owned_by_another = |partition: &Partition| self.is_owned_by_another(member_id, partition);
        self.members[member_id].reconcile(self.target_epoch, reported, is_owned_by_another)
    }

    pub(super) fn set_assignment(&mut self, turn: &mut Turn<'_>, member_id: &str, next: Assignment) {
        if let Some(member) = self.members.get_mut(member_id).filter(|member| member.current != next) {
            turn.append(records::assignment(&self.id, member_id, Some(&next)));
            member.current = next;
            member.rebalance_deadline = None;
        }
    }

    pub(super) fn set_metadata(
        &mut self,
        turn: &mut Turn<'_>,
        member_id: &str,
        metadata: ConsumerGroupMemberMetadataValue,
    ) {
        if let Some(member) = self.members.get_mut(member_id).filter(|member| member.metadata != metadata) {
            turn.append(records::member(&self.id, member_id, Some(&metadata)));
            member.metadata = metadata;
            self.checked_at = None;
            self.drop_unused_matches(turn);
        }
    }

    /// Gives a static member's partitions and target to its successor.
    pub(super) fn replace_member(&mut self, turn: &mut Turn<'_>, previous_id: &str, member_id: &str) {
        let member = self.take_member(turn, previous_id).expect("the predecessor is a member");
        self.write_member(turn, member_id, &member);
        self.members.insert(member_id.to_owned(), Member { rebalance_deadline: None, ..member });
    }

    fn write_member(&self, turn: &mut Turn<'_>, member_id: &str, member: &Member) {
        turn.append(records::member(&self.id, member_id, Some(&member.metadata)));
        turn.append(records::target(&self.id, member_id, Some(&member.target)));
        turn.append(records::assignment(&self.id, member_id, Some(&member.current)));
    }

    /// Appends the records of a group that an upgrade has created.
    pub(in crate::group) fn write_records(&mut self, turn: &mut Turn<'_>) {
        turn.append(records::epoch(self));
        for (member_id, member) in &self.members {
            self.write_member(turn, member_id, member);
        }
        self.finish_target(turn);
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

    fn take_member(&mut self, turn: &mut Turn<'_>, member_id: &str) -> Option<Member> {
        let member = self.members.remove(member_id)?;
        self.checked_at = None;
        turn.append(records::assignment(&self.id, member_id, None));
        turn.append(records::target(&self.id, member_id, None));
        turn.append(records::member(&self.id, member_id, None));
        turn.cancel(TimerKey::Session { group_id: self.id.clone(), member_id: member_id.to_owned() });
        Some(member)
    }

    fn drop_unused_matches(&mut self, turn: &mut Turn<'_>) {
        let is_used = |regex: &str| self.members.values().any(|member| member.regex() == Some(regex));
        for (regex, _) in self.matches.extract_if(.., |regex, _| !is_used(regex)) {
            turn.append(records::matches(&self.id, &regex, None));
        }
    }

    /// Appends the tombstones of the group and its members.
    pub(in crate::group) fn delete(mut self, turn: &mut Turn<'_>) {
        while let Some(member_id) = self.members.keys().next().cloned() {
            self.take_member(turn, &member_id);
        }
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

    /// Schedules the member's removal for the end of its session, or for its rebalance deadline if that is earlier.
    pub(super) fn restart_session(
        &mut self,
        turn: &mut Turn<'_>,
        config: &ConsumerGroupConfig,
        member_id: &str,
    ) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        let now = turn.now.monotonic;
        if !member.is_classic() {
            let deadline = member.rebalance_deadline.unwrap_or(now + member.rebalance_timeout());
            member.rebalance_deadline = (!member.current.revoking.is_empty()).then_some(deadline);
        }
        let session_timeout = member.classic_session_timeout().unwrap_or(config.session_timeout);
        let left = member.rebalance_deadline.map_or(Duration::MAX, |deadline| deadline.saturating_sub(now));
        let key = TimerKey::Session { group_id: self.id.clone(), member_id: member_id.to_owned() };
        turn.schedule(key, left.min(session_timeout));
    }
}
