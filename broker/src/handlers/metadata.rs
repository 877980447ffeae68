//! Metadata: returns brokers, topics, partitions and leaders, and auto-creates requested topics if allowed.
//!
//! A null topic list (an empty one in version 0) means all topics, and an empty list means none. An
//! auto-created topic is included in the same response, so the client need not retry.

use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::topics::{self, NewTopic, TopicError};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=13;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: MetadataRequest,
) -> MetadataResponse {
    let all = match &request.topics {
        None => true,
        Some(topics) => context.version == 0 && topics.is_empty(),
    };
    let allow_creation = request.allow_auto_topic_creation || context.version < 4;
    let mut topics = if all {
        let image = broker.metadata.image();
        let visible = image.topics().filter(|topic| context.may_describe(ResourceType::Topic, &topic.name));
        visible.map(|topic| describe(broker, topic)).collect()
    } else {
        named(broker, context, request.topics.unwrap_or_default(), allow_creation)
    };
    if request.include_topic_authorized_operations {
        for topic in
            topics.iter_mut().filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.code())
        {
            if let Some(name) = &topic.name {
                topic.topic_authorized_operations =
                    context.permissions.authorized_operations(ResourceType::Topic, name);
            }
        }
    }
    let advertised = broker.advertised(&context.endpoint);
    let mut response = MetadataResponse {
        brokers: vec![MetadataResponseBroker {
            node_id: broker.node_id,
            host: advertised.host,
            port: advertised.port,
            rack: broker.config.rack.clone(),
        }],
        cluster_id: Some(broker.cluster_id().to_owned()),
        controller_id: broker.node_id,
        topics,
        ..MetadataResponse::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = context.cluster_operations();
    }
    response
}

fn named(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: Vec<MetadataRequestTopic>,
    allow_creation: bool,
) -> Vec<MetadataResponseTopic> {
    let answer = |wanted: MetadataRequestTopic| {
        let image = broker.metadata.image();
        let Some(name) = &wanted.name else {
            let found = image.topic_by_id(wanted.topic_id).ok_or(ErrorCode::UnknownTopicId);
            return match found.and_then(|topic| {
                context.authorize_topic(AclOperation::Describe, &topic.name).map(|()| topic)
            }) {
                Ok(topic) => describe(broker, topic),
                Err(error) => MetadataResponseTopic {
                    error_code: error.code(),
                    // The name is not nullable before version 12.
                    name: (context.version < 12).then(String::new),
                    topic_id: wanted.topic_id,
                    ..MetadataResponseTopic::default()
                },
            };
        };
        let described =
            context.authorize_topic(AclOperation::Describe, name).and_then(|()| match image.topic(name) {
                Some(topic) => Ok(describe(broker, topic)),
                None => create_missing(broker, context, name, allow_creation),
            });
        described.unwrap_or_else(|error| MetadataResponseTopic {
            error_code: error.code(),
            name: wanted.name,
            topic_id: Uuid::ZERO,
            ..MetadataResponseTopic::default()
        })
    };
    wanted.into_iter().map(answer).collect()
}

fn create_missing(
    broker: &BrokerState,
    context: &RequestContext,
    name: &str,
    allow_creation: bool,
) -> Result<MetadataResponseTopic, ErrorCode> {
    let creates = allow_creation && broker.config.topics.auto_create;
    if creates {
        context.authorize_cluster_or_topic(AclOperation::Create, name)?;
    }
    topics::check_name(name).map_err(|_| ErrorCode::InvalidTopicException)?;
    let image = if creates { Some(create(broker, name)?) } else { None };
    let topic =
        image.as_ref().and_then(|image| image.topic(name)).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(describe(broker, topic))
}

/// Creates a topic with the broker's defaults. Succeeds if it was created concurrently.
fn create(broker: &BrokerState, name: &str) -> Result<std::sync::Arc<MetadataImage>, ErrorCode> {
    let topic = NewTopic { name: name.to_owned(), ..NewTopic::default() };
    let created = tokio::task::block_in_place(|| broker.create_topic(&topic, false));
    match created.map_err(|error| errors::of_commit(&error))? {
        Ok(()) | Err(TopicError::Exists { .. }) => Ok(broker.metadata.image()),
        Err(error) => Err(errors::of_topic(&error)),
    }
}

fn describe(broker: &BrokerState, topic: &TopicImage) -> MetadataResponseTopic {
    let partitions = (0..)
        .zip(&topic.partitions)
        .map(|(index, replicas)| {
            let failed = broker.has_failed(topic.id, index);
            MetadataResponsePartition {
                error_code: 0,
                partition_index: index,
                leader_id: broker.node_id,
                leader_epoch: broker.metadata_leader_epoch(),
                replica_nodes: replicas.clone(),
                isr_nodes: replicas.clone(),
                offline_replicas: if failed { replicas.clone() } else { Vec::new() },
            }
        })
        .collect();
    MetadataResponseTopic {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        is_internal: topic.is_internal(),
        partitions,
        ..MetadataResponseTopic::default()
    }
}
