//! OffsetCommit. Topics are identified by name, or by id from version 10 on. Unknown partitions are rejected.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestTopic, OffsetCommitResponse, OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
};

use super::coordinator::Coordinator;
use super::topics::{TopicView, partition_error};
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 2..=10;
/// First version that names topics by id.
const TOPIC_IDS_SINCE: i16 = 10;

/// Handles a request.
pub async fn handle(
    groups: &impl Coordinator,
    topics: &impl TopicView,
    mut request: OffsetCommitRequest,
    version: i16,
) -> OffsetCommitResponse {
    let asked = std::mem::take(&mut request.topics);
    let mut response = OffsetCommitResponse::default();
    for topic in asked {
        let (known, answered) = separate(topics, topic, version);
        response.topics.push(answered);
        request.topics.extend(known);
    }
    if request.topics.is_empty() {
        return response;
    }
    let group_id = request.group_id.clone();
    let known = request.topics.clone();
    let codes = match groups.ask(&group_id, GroupRequest::CommitOffsets { request, version }).await {
        Ok(Reply::OffsetCommit(committed)) => codes_of(&committed),
        Ok(other) => unreachable!("unexpected reply to commit: {other:?}"),
        Err(error) => codes_for(&known, error),
    };
    for topic in &mut response.topics {
        for partition in &mut topic.partitions {
            if let Some(code) = codes.get(&(topic.name.clone(), partition.partition_index)) {
                partition.error_code = *code;
            }
        }
        if version >= TOPIC_IDS_SINCE {
            topic.name.clear();
        }
    }
    response
}

type Codes = HashMap<(String, i32), i16>;

fn codes_of(response: &OffsetCommitResponse) -> Codes {
    let topics = response.topics.iter();
    topics
        .flat_map(|topic| topic.partitions.iter().map(|partition| (topic.name.clone(), partition)))
        .map(|(name, partition)| ((name, partition.partition_index), partition.error_code))
        .collect()
}

fn codes_for(topics: &[OffsetCommitRequestTopic], error: ErrorCode) -> Codes {
    topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| (topic.name.clone(), partition)))
        .map(|(name, partition)| ((name, partition.partition_index), error.code()))
        .collect()
}

/// Splits a topic into the existing partitions for the shard to commit, and a response with errors for the
/// rest.
fn separate(
    topics: &impl TopicView,
    mut topic: OffsetCommitRequestTopic,
    version: i16,
) -> (Option<OffsetCommitRequestTopic>, OffsetCommitResponseTopic) {
    if version >= TOPIC_IDS_SINCE {
        topic.name = topics.name_of(topic.topic_id).unwrap_or_default();
    }
    let allowed = if version >= TOPIC_IDS_SINCE && topic.name.is_empty() {
        topics.authorize(None).and(Err(ErrorCode::UnknownTopicId))
    } else {
        topics.authorize(Some(&topic.name))
    };
    let mut answered = OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: Vec::with_capacity(topic.partitions.len()),
    };
    topic.partitions.retain(|partition| {
        let error = partition_error(topics, allowed, &topic.name, partition.partition_index);
        answered.partitions.push(OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code(),
        });
        error == ErrorCode::None
    });
    (Some(topic).filter(|topic| !topic.partitions.is_empty()), answered)
}
