//! DeleteTopics: by name or, from version 6, by id. The name can be reused as soon as the response is sent.

use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::catalog::change::{Change, TopicId};

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=6;
/// First version that identifies topics by id.
const TOPIC_IDS_SINCE: i16 = 6;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DeleteTopicsRequest,
) -> DeleteTopicsResponse {
    let wanted = if context.version >= TOPIC_IDS_SINCE {
        request.topics
    } else {
        let named = |name| DeleteTopicState { name: Some(name), ..DeleteTopicState::default() };
        request.topic_names.into_iter().map(named).collect()
    };
    let mut responses = Vec::with_capacity(wanted.len());
    for topic in wanted {
        responses.push(delete(broker, context, topic).await);
    }
    DeleteTopicsResponse { responses, ..DeleteTopicsResponse::default() }
}

async fn delete(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: DeleteTopicState,
) -> DeletableTopicResult {
    let result = find_and_delete(broker, context, &wanted).await;
    let (error, deleted) = match result {
        Ok((name, id)) => (ErrorCode::None, Some((name, id))),
        Err(error) => (error, None),
    };
    let (name, topic_id) = match deleted {
        Some((name, id)) => (Some(name), id),
        None => {
            let by_id =
                broker.metadata.image().topic_by_id(wanted.topic_id).map(|topic| topic.name.to_string());
            (
                wanted.name.or(by_id.filter(|name| context.may_describe(ResourceType::Topic, name))),
                wanted.topic_id,
            )
        }
    };
    DeletableTopicResult {
        name,
        topic_id,
        error_code: error.code(),
        error_message: (error != ErrorCode::None).then(|| error.message().to_owned()),
    }
}

async fn find_and_delete(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: &DeleteTopicState,
) -> Result<(String, Uuid), ErrorCode> {
    if !broker.config.topics.delete_enabled {
        return Err(ErrorCode::TopicDeletionDisabled);
    }
    if wanted.name.is_some() && !wanted.topic_id.is_zero() {
        return Err(ErrorCode::InvalidRequest);
    }
    let decided = broker.change_metadata(|image| {
        let found = match &wanted.name {
            // Only a client that may describe a topic learns that it does not exist.
            Some(name) => match context.cluster_allows(AclOperation::Delete) {
                true => Ok(()),
                false => context.authorize_topic(AclOperation::Describe, name),
            }
            .and(image.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)),
            None => image.topic_by_id(wanted.topic_id).ok_or(ErrorCode::UnknownTopicId),
        };
        match found.and_then(|topic| {
            context.authorize_cluster_or_topic(AclOperation::Delete, &topic.name).map(|()| topic)
        }) {
            // The coordinators of a cluster keep their state there.
            Ok(topic) if topic.is_internal() && broker.cluster.is_some() => {
                (Vec::new(), Err(ErrorCode::InvalidRequest))
            }
            Ok(topic) => {
                (vec![Change::TopicDeleted { id: TopicId(topic.id) }], Ok((topic.name.to_string(), topic.id)))
            }
            Err(error) => (Vec::new(), Err(error)),
        }
    });
    decided.await.map_err(|error| errors::of_commit(&error))?
}
