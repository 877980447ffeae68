//! DescribeTopicPartitions: paginated topic metadata (KIP-966).
//!
//! Topics are returned in name order. A page holds up to `response_partition_limit` partitions, capped by
//! `max.request.partition.size.limit`, and includes a cursor for the next page.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponseCursor as NextCursor, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::catalog::image::{MetadataImage, TopicImage};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let image = broker.metadata.image();
    let (first_topic, first_index) =
        request.cursor.map_or((String::new(), 0), |cursor| (cursor.topic_name, cursor.partition_index));
    let names: BTreeSet<String> = if request.topics.is_empty() {
        let names = image.topics_from(&first_topic).map(|topic| topic.name.to_string());
        names.filter(|name| context.may_describe(ResourceType::Topic, name)).collect()
    } else {
        request.topics.into_iter().map(|topic| topic.name).filter(|name| *name >= first_topic).collect()
    };
    let largest_page = i32::try_from(broker.config.network.max_response_partitions).unwrap_or(i32::MAX);
    let mut left = request.response_partition_limit.min(largest_page).max(1);
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names {
        if let Err(error) = context.authorize_topic(AclOperation::Describe, &name) {
            response.topics.push(failed(name, error));
            continue;
        }
        let topic_authorized_operations =
            context.permissions.authorized_operations(ResourceType::Topic, &name);
        let Some(topic) = image.topic(&name) else {
            response
                .topics
                .push(DescribeTopicPartitionsResponseTopic { topic_authorized_operations, ..unknown(name) });
            continue;
        };
        let start = if name == first_topic { first_index.max(0) } else { 0 };
        if left == 0 {
            response.next_cursor = Some(NextCursor { topic_name: name, partition_index: start });
            break;
        }
        let end = topic.partition_count().min(start.saturating_add(left));
        left -= (end - start).max(0);
        response.topics.push(DescribeTopicPartitionsResponseTopic {
            topic_authorized_operations,
            ..describe(broker, &image, topic, start..end)
        });
        if end < topic.partition_count() {
            response.next_cursor = Some(NextCursor { topic_name: name, partition_index: end });
            break;
        }
    }
    response
}

fn describe(
    broker: &BrokerState,
    image: &MetadataImage,
    topic: &TopicImage,
    indexes: std::ops::Range<i32>,
) -> DescribeTopicPartitionsResponseTopic {
    let first = usize::try_from(indexes.start).unwrap_or(usize::MAX);
    let partitions = indexes
        .zip(topic.partitions.iter().skip(first))
        .map(|(partition_index, state)| DescribeTopicPartitionsResponsePartition {
            error_code: 0,
            partition_index,
            leader_id: state.leader.unwrap_or(-1),
            leader_epoch: state.leader_epoch,
            replica_nodes: state.replicas.clone(),
            isr_nodes: state.isr.clone(),
            eligible_leader_replicas: Some(state.elr.clone()),
            last_known_elr: Some(state.last_known_elr.clone()),
            offline_replicas: broker.offline_replicas(image, topic.id, partition_index, state),
        })
        .collect();
    DescribeTopicPartitionsResponseTopic {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        is_internal: topic.is_internal(),
        partitions,
        ..DescribeTopicPartitionsResponseTopic::default()
    }
}

fn unknown(name: String) -> DescribeTopicPartitionsResponseTopic {
    let error = match crate::catalog::topics::check_name(&name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    };
    failed(name, error)
}

fn failed(name: String, error: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code: error.code(),
        name: Some(name),
        topic_id: Uuid::ZERO,
        ..DescribeTopicPartitionsResponseTopic::default()
    }
}
