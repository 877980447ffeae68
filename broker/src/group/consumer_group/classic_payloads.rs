//! The subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup.
//!
//! Each is a two-byte version followed by its fields. Topics are given by name, whereas a consumer group uses ids.

use bytes::{Buf, Bytes};
use tidemill_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolAssignmentTopicPartition, ConsumerProtocolSubscription,
};
use tidemill_protocol::{Message, Reader};

use super::member::{Member, Partitions, by_topic};
use crate::catalog::image::MetadataImage;
use crate::coordinator_shard::record_bytes::encode;

/// Returns the version of a payload, limited to the newest known one. Later versions only append fields.
fn split_version<M: Message>(payload: &Bytes) -> Option<(i16, Bytes)> {
    let mut fields = payload.clone();
    let version = fields.try_get_i16().ok().filter(|version| *version >= 0)?;
    Some((version.min(*M::VERSIONS.end()), fields))
}

/// Decodes a payload. Some clients declare a version and write only the fields of version 0.
pub(super) fn decode<M: Message>(payload: &Bytes) -> Option<M> {
    let (version, fields) = split_version::<M>(payload)?;
    let decode_as = |version| M::decode(&mut Reader::new(fields.clone()), version).ok();
    decode_as(version).or_else(|| decode_as(0))
}

/// Returns the partitions that the sender of a subscription keeps during the rebalance. An eager consumer keeps none.
pub(super) fn owned_partitions(
    subscription: &ConsumerProtocolSubscription,
    image: &MetadataImage,
) -> Partitions {
    let topics = subscription.owned_partitions.iter();
    topics.flat_map(|owned| partitions_of(&owned.topic, &owned.partitions, image)).collect()
}

pub(super) fn assigned_partitions(
    assignment: &ConsumerProtocolAssignment,
    image: &MetadataImage,
) -> Partitions {
    let topics = assignment.assigned_partitions.iter();
    topics.flat_map(|assigned| partitions_of(&assigned.topic, &assigned.partitions, image)).collect()
}

fn partitions_of(topic: &str, indexes: &[i32], image: &MetadataImage) -> Partitions {
    let Some(topic) = image.topic(topic) else { return Partitions::new() };
    let existing = indexes.iter().filter(|index| topic.partition(**index).is_some());
    existing.map(|index| (topic.id, *index)).collect()
}

/// Encodes a classic member's current assignment in the version of its subscription.
pub(super) fn encode_assignment(member: &Member, image: &MetadataImage) -> Bytes {
    let mut assignment = ConsumerProtocolAssignment::default();
    for (topic_id, partitions) in by_topic(member.current.assigned.keys()) {
        if let Some(topic) = image.topic_by_id(topic_id) {
            let topic = topic.name.to_string();
            assignment
                .assigned_partitions
                .push(ConsumerProtocolAssignmentTopicPartition { topic, partitions });
        }
    }
    let subscription = member.classic_protocols().first().map(|protocol| &protocol.metadata);
    let version = subscription.and_then(split_version::<ConsumerProtocolAssignment>);
    let version = version.map_or(0, |(version, _)| version);
    encode(version, &assignment, version)
}
