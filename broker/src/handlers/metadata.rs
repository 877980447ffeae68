//! Metadata: returns brokers, topics, partitions and leaders, and auto-creates requested topics if allowed.
//!
//! A null topic list (an empty one in version 0) means all topics, and an empty list means none. An
//! auto-created topic is included in the same response, so the client need not retry.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::{RequestContext, errors};
use crate::broker_state::{Advertised, BrokerState};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::metadata::CommitError;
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
    let mut wanted = request.topics.unwrap_or_default();
    // As in Kafka, an id takes precedence. The Java client sends it with an empty name.
    wanted.iter_mut().filter(|topic| !topic.topic_id.is_zero()).for_each(|topic| topic.name = None);
    let creations = create_missing(broker, context, &wanted, allow_creation).await;
    // One image for brokers and topics, so that every leader is listed.
    let image = broker.metadata.image();
    let brokers = broker.active_brokers(&image, &context.endpoint);
    let describe = |topic: &TopicImage| describe(broker, &image, &brokers, topic);
    let mut topics: Vec<_> = if all {
        let visible = image.topics().filter(|topic| context.may_describe(ResourceType::Topic, &topic.name));
        visible.map(|topic| describe(topic)).collect()
    } else {
        let answer = |wanted| {
            find(&image, context, &wanted, &creations)
                .map_or_else(|error| failed(context, wanted, error), describe)
        };
        wanted.into_iter().map(answer).collect()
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
    let listed =
        |Advertised { node_id, rack, host, port }| MetadataResponseBroker { node_id, host, port, rack };
    let mut response = MetadataResponse {
        controller_id: broker.admin_broker(&brokers),
        brokers: brokers.into_iter().map(listed).collect(),
        cluster_id: Some(broker.cluster_id().to_owned()),
        topics,
        ..MetadataResponse::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = context.cluster_operations();
    }
    response
}

fn find<'a>(
    image: &'a MetadataImage,
    context: &RequestContext,
    wanted: &MetadataRequestTopic,
    failed_creations: &BTreeMap<String, ErrorCode>,
) -> Result<&'a TopicImage, ErrorCode> {
    let Some(name) = &wanted.name else {
        let topic = image.topic_by_id(wanted.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        return context.authorize_topic(AclOperation::Describe, &topic.name).map(|()| &**topic);
    };
    context.authorize_topic(AclOperation::Describe, name)?;
    image.topic(name).map(|topic| &**topic).ok_or_else(|| match failed_creations.get(name) {
        Some(error) => *error,
        None if topics::check_name(name).is_err() => ErrorCode::InvalidTopicException,
        None => ErrorCode::UnknownTopicOrPartition,
    })
}

fn failed(context: &RequestContext, wanted: MetadataRequestTopic, error: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: error.code(),
        topic_id: if wanted.name.is_some() { Uuid::ZERO } else { wanted.topic_id },
        // The name is not nullable before version 12.
        name: wanted.name.or((context.version < 12).then(String::new)),
        ..MetadataResponseTopic::default()
    }
}

/// Creates the unknown topics with the broker's defaults, if that is allowed. Returns the errors by topic.
async fn create_missing(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: &[MetadataRequestTopic],
    allow_creation: bool,
) -> BTreeMap<String, ErrorCode> {
    let mut failed = BTreeMap::new();
    let mut has_controller = true;
    for name in wanted
        .iter()
        .filter_map(|topic| topic.name.as_ref())
        .filter(|_| allow_creation && broker.config.topics.auto_create)
    {
        if broker.metadata.image().topic(name).is_some() || !context.may_describe(ResourceType::Topic, name) {
            continue;
        }
        let created = match context.authorize_cluster_or_topic(AclOperation::Create, name) {
            Ok(()) if has_controller => create(broker, name).await,
            Ok(()) => Err(ErrorCode::LeaderNotAvailable),
            denied => denied,
        };
        if let Err(error) = created {
            has_controller &= error != ErrorCode::LeaderNotAvailable;
            failed.insert(name.clone(), error);
        }
    }
    failed
}

/// Succeeds if the topic was created concurrently.
async fn create(broker: &BrokerState, name: &str) -> Result<(), ErrorCode> {
    match broker.create_topic(&NewTopic { name: name.to_owned(), ..NewTopic::default() }, false).await {
        Ok(Ok(()) | Err(TopicError::Exists { .. })) => Ok(()),
        Ok(Err(error)) => Err(errors::of_topic(&error)),
        Err(CommitError::Unconfirmed { .. }) => Err(ErrorCode::LeaderNotAvailable),
        Err(error) => Err(errors::of_commit(&error)),
    }
}

fn describe(
    broker: &BrokerState,
    image: &MetadataImage,
    brokers: &[Advertised],
    topic: &TopicImage,
) -> MetadataResponseTopic {
    let partitions = topic.indexed_partitions().map(|(index, state)| {
        let leader = state.leader.filter(|leader| brokers.iter().any(|listed| listed.node_id == *leader));
        MetadataResponsePartition {
            error_code: leader.map_or(ErrorCode::LeaderNotAvailable, |_| ErrorCode::None).code(),
            partition_index: index,
            leader_id: leader.unwrap_or(-1),
            leader_epoch: state.leader_epoch,
            replica_nodes: state.replicas.clone(),
            isr_nodes: state.isr.clone(),
            offline_replicas: broker.offline_replicas(image, topic.id, index, state),
        }
    });
    MetadataResponseTopic {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        is_internal: topic.is_internal(),
        partitions: partitions.collect(),
        ..MetadataResponseTopic::default()
    }
}
