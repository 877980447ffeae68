//! Builds the ConsumerGroupDescribe, DescribeGroups and ListGroups entries of a consumer group.

use tidemill_protocol::Uuid;
use tidemill_protocol::messages::consumer_group_describe as wire;
use tidemill_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolAssignmentTopicPartition, ConsumerProtocolSubscription,
};
use tidemill_protocol::messages::describe_groups::{DescribedGroup, DescribedGroupMember};
use tidemill_protocol::messages::list_groups::ListedGroup;

use super::group::ConsumerGroup;
use super::member::{AWAY_EPOCH, Member, Partition, by_topic};
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::coordinator_shard::record_bytes::encode;
use crate::group::classic_group::CONSUMER_PROTOCOL_TYPE;

/// The member types, by the client's protocol (KIP-1099).
const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;

fn state(group: &ConsumerGroup) -> &'static str {
    let has_converged = |member: &Member| {
        member.current.epoch == AWAY_EPOCH || member.current.has_converged(group.target_epoch)
    };
    if group.is_empty() {
        "Empty"
    } else if group.target_epoch < group.epoch {
        "Assigning"
    } else if group.members.values().all(has_converged) {
        "Stable"
    } else {
        "Reconciling"
    }
}

pub(in crate::group) fn list(group: &ConsumerGroup) -> ListedGroup {
    ListedGroup {
        group_id: group.id.clone(),
        protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
        group_state: state(group).to_owned(),
        group_type: "Consumer".to_owned(),
    }
}

/// Describes the group. The topics have only their ids.
pub(in crate::group) fn describe(
    group: &ConsumerGroup,
    config: &ConsumerGroupConfig,
) -> wire::DescribedGroup {
    fn assignment<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> wire::Assignment {
        let topic = |(topic_id, partitions)| wire::TopicPartitions {
            topic_id,
            topic_name: String::new(),
            partitions,
        };
        wire::Assignment { topic_partitions: by_topic(partitions).into_iter().map(topic).collect() }
    }
    let member = |(id, member): (&String, &Member)| {
        let metadata = member.metadata.clone();
        wire::Member {
            member_id: id.clone(),
            instance_id: metadata.instance_id,
            rack_id: metadata.rack_id,
            member_epoch: member.current.epoch,
            client_id: metadata.client_id,
            client_host: metadata.client_host,
            subscribed_topic_names: metadata.subscribed_topic_names,
            subscribed_topic_regex: metadata.subscribed_topic_regex,
            assignment: assignment(member.current.assigned.keys()),
            target_assignment: assignment(&member.target),
            member_type: if member.is_classic() { CLASSIC_MEMBER } else { CONSUMER_MEMBER },
        }
    };
    wire::DescribedGroup {
        group_id: group.id.clone(),
        group_state: state(group).to_owned(),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        assignor_name: group.assignor(config).name().to_owned(),
        members: group.members.iter().map(member).collect(),
        ..wire::DescribedGroup::default()
    }
}

/// Describes the group in classic terms, so that tools that know only DescribeGroups see its members.
pub(in crate::group) fn describe_as_classic(
    group: &ConsumerGroup,
    config: &ConsumerGroupConfig,
) -> DescribedGroup {
    let topic = |(topic_id, partitions): (Uuid, Vec<i32>)| {
        let (name, _) = group.topic_ids.iter().find(|(_, id)| **id == topic_id)?;
        Some(ConsumerProtocolAssignmentTopicPartition { topic: name.clone(), partitions })
    };
    let member = |(id, member): (&String, &Member)| {
        let metadata = member.metadata.clone();
        let subscription =
            ConsumerProtocolSubscription { topics: metadata.subscribed_topic_names, ..Default::default() };
        let assigned_partitions =
            by_topic(member.current.assigned.keys()).into_iter().filter_map(topic).collect();
        DescribedGroupMember {
            member_id: id.clone(),
            group_instance_id: metadata.instance_id,
            client_id: metadata.client_id,
            client_host: metadata.client_host,
            member_metadata: encode(0, &subscription, 0),
            member_assignment: encode(
                0,
                &ConsumerProtocolAssignment { assigned_partitions, ..Default::default() },
                0,
            ),
        }
    };
    let group_state = match state(group) {
        "Assigning" => "PreparingRebalance",
        "Reconciling" => "CompletingRebalance",
        state => state,
    };
    DescribedGroup {
        group_id: group.id.clone(),
        group_state: group_state.to_owned(),
        protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
        protocol_data: group.assignor(config).name().to_owned(),
        members: group.members.iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}
