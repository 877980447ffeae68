//! The records of consumer groups in `__consumer_offsets`, in Kafka's format. A `None` value makes a tombstone.
//!
//! Compaction can remove a group's first records, so any record may be the first that mentions a group or a member.

use std::collections::BTreeMap;

use tidemill_protocol::Message;
use tidemill_protocol::messages::consumer_group_record::{
    ConsumerGroupCurrentMemberAssignmentKey as AssignmentKey,
    ConsumerGroupCurrentMemberAssignmentValue as AssignmentValue,
    ConsumerGroupMemberMetadataKey as MemberKey, ConsumerGroupMemberMetadataValue as MemberValue,
    ConsumerGroupMetadataKey as EpochKey, ConsumerGroupMetadataValue as EpochValue,
    ConsumerGroupRegularExpressionKey as MatchesKey, ConsumerGroupRegularExpressionValue as MatchesValue,
    ConsumerGroupTargetAssignmentMemberKey as TargetKey,
    ConsumerGroupTargetAssignmentMemberValue as TargetValue,
    ConsumerGroupTargetAssignmentMetadataKey as TargetEpochKey,
    ConsumerGroupTargetAssignmentMetadataValue as TargetEpochValue, TopicPartition, TopicPartitions,
};

use super::group::{ConsumerGroup, RegexMatches};
use super::member::{Assignment, Member, Owned, Partitions, by_topic};
use crate::coordinator_shard::record_bytes::encode;
use crate::group::records::{RecordError, decode_pair};
use crate::group::turn::CoordinatorRecord;

/// The codes of a member's state.
const STABLE: i8 = 0;
const REVOKING: i8 = 1;
const WAITING: i8 = 2;

type Groups = BTreeMap<String, ConsumerGroup>;

fn record(key_type: i16, key: &impl Message, value: Option<&impl Message>) -> CoordinatorRecord {
    CoordinatorRecord { key: encode(key_type, key, 0), value: value.map(|value| encode(0, value, 0)) }
}

pub(super) fn epoch(group: &ConsumerGroup) -> CoordinatorRecord {
    let value = EpochValue { epoch: group.epoch, metadata_hash: group.input_hash };
    record(EpochKey::RECORD_TYPE, &EpochKey { group_id: group.id.clone() }, Some(&value))
}

pub(super) fn target_epoch(group: &ConsumerGroup) -> CoordinatorRecord {
    let value =
        TargetEpochValue { assignment_epoch: group.target_epoch, assignment_timestamp: group.target_ms };
    record(TargetEpochKey::RECORD_TYPE, &TargetEpochKey { group_id: group.id.clone() }, Some(&value))
}

pub(super) fn member(group_id: &str, member_id: &str, metadata: Option<&MemberValue>) -> CoordinatorRecord {
    record(
        MemberKey::RECORD_TYPE,
        &MemberKey { group_id: group_id.to_owned(), member_id: member_id.to_owned() },
        metadata,
    )
}

pub(super) fn target(group_id: &str, member_id: &str, target: Option<&Partitions>) -> CoordinatorRecord {
    let topic = |(topic_id, partitions)| TopicPartition { topic_id, partitions };
    let value = target
        .map(|target| TargetValue { topic_partitions: by_topic(target).into_iter().map(topic).collect() });
    let key = TargetKey { group_id: group_id.to_owned(), member_id: member_id.to_owned() };
    record(TargetKey::RECORD_TYPE, &key, value.as_ref())
}

pub(super) fn assignment(group_id: &str, member_id: &str, current: Option<&Assignment>) -> CoordinatorRecord {
    let topics = |owned: &Owned| {
        let topic = |(topic_id, partitions): (_, Vec<i32>)| {
            let assignment_epochs = Some(partitions.iter().map(|index| owned[&(topic_id, *index)]).collect());
            TopicPartitions { topic_id, partitions, assignment_epochs }
        };
        by_topic(owned.keys()).into_iter().map(topic).collect()
    };
    let value = current.map(|current| AssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: match (current.revoking.is_empty(), current.is_waiting) {
            (false, _) => REVOKING,
            (true, true) => WAITING,
            (true, false) => STABLE,
        },
        assigned_partitions: topics(&current.assigned),
        partitions_pending_revocation: topics(&current.revoking),
    });
    let key = AssignmentKey { group_id: group_id.to_owned(), member_id: member_id.to_owned() };
    record(AssignmentKey::RECORD_TYPE, &key, value.as_ref())
}

pub(super) fn matches(group_id: &str, regex: &str, topics: Option<&[String]>) -> CoordinatorRecord {
    let key = MatchesKey { group_id: group_id.to_owned(), regular_expression: regex.to_owned() };
    let value = topics.map(|topics| MatchesValue { topics: topics.to_vec(), ..MatchesValue::default() });
    record(MatchesKey::RECORD_TYPE, &key, value.as_ref())
}

/// Applies a stored record. Records of other group types are skipped.
pub(in crate::group) fn replay(
    groups: &mut Groups,
    key_type: i16,
    record: CoordinatorRecord,
) -> Result<(), RecordError> {
    match key_type {
        EpochKey::RECORD_TYPE => match decode_pair::<EpochKey, EpochValue>(record)? {
            (key, Some(value)) => {
                let group = group_of(groups, key.group_id);
                group.epoch = value.epoch;
                group.input_hash = value.metadata_hash;
            }
            (key, None) => drop(groups.remove(&key.group_id)),
        },
        TargetEpochKey::RECORD_TYPE => {
            if let (key, Some(value)) = decode_pair::<TargetEpochKey, TargetEpochValue>(record)? {
                let group = group_of(groups, key.group_id);
                group.target_epoch = value.assignment_epoch;
                group.target_ms = value.assignment_timestamp;
            }
        }
        MatchesKey::RECORD_TYPE => match decode_pair::<MatchesKey, MatchesValue>(record)? {
            (key, Some(MatchesValue { topics, .. })) => {
                group_of(groups, key.group_id)
                    .matches
                    .insert(key.regular_expression, RegexMatches { topics, checked_at: None });
            }
            (key, None) => {
                drop(groups.get_mut(&key.group_id).map(|group| group.matches.remove(&key.regular_expression)))
            }
        },
        MemberKey::RECORD_TYPE => match decode_pair::<MemberKey, MemberValue>(record)? {
            (key, Some(value)) => member_of(groups, key.group_id, key.member_id).metadata = value,
            (key, None) => {
                drop(groups.get_mut(&key.group_id).map(|group| group.members.remove(&key.member_id)))
            }
        },
        // The tombstones of a member's assignments precede that of the member, which removes everything.
        TargetKey::RECORD_TYPE => {
            if let (key, Some(value)) = decode_pair::<TargetKey, TargetValue>(record)? {
                let topics = value.topic_partitions.iter();
                member_of(groups, key.group_id, key.member_id).target = topics
                    .flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)))
                    .collect();
            }
        }
        AssignmentKey::RECORD_TYPE => {
            if let (key, Some(value)) = decode_pair::<AssignmentKey, AssignmentValue>(record)? {
                member_of(groups, key.group_id, key.member_id).current = stored_assignment(&value);
            }
        }
        _ => tracing::debug!(key_type, "skipped a record of an unsupported group type"),
    }
    Ok(())
}

fn stored_assignment(value: &AssignmentValue) -> Assignment {
    let owned = |topics: &[TopicPartitions]| {
        let mut owned = Owned::new();
        for topic in topics {
            let epochs = topic
                .assignment_epochs
                .iter()
                .flatten()
                .copied()
                .chain(std::iter::repeat(value.member_epoch));
            owned.extend(topic.partitions.iter().map(|index| (topic.topic_id, *index)).zip(epochs));
        }
        owned
    };
    Assignment {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        assigned: owned(&value.assigned_partitions),
        revoking: owned(&value.partitions_pending_revocation),
        is_waiting: value.state == WAITING,
    }
}

fn group_of(groups: &mut Groups, group_id: String) -> &mut ConsumerGroup {
    groups.entry(group_id).or_insert_with_key(|id| ConsumerGroup::new(id.clone()))
}

fn member_of(groups: &mut Groups, group_id: String, member_id: String) -> &mut Member {
    group_of(groups, group_id).members.entry(member_id).or_default()
}
