//! CreateTopics: creates each topic independently. With `validate_only`, nothing is stored.

use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};

use super::{RequestContext, configs, errors};
use crate::broker_state::BrokerState;
use crate::catalog::topics::{MAX_PARTITIONS_PER_REQUEST, NewTopic, RESERVED_NAME};
use crate::error_chain::chain;

pub(super) const VERSIONS: RangeInclusive<i16> = 2..=7;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: CreateTopicsRequest,
) -> CreateTopicsResponse {
    let validate_only = request.validate_only;
    let partitions = |topic: &CreatableTopic| match topic.num_partitions {
        -1 if topic.assignments.is_empty() => broker.config.topics.num_partitions.into(),
        -1 => i64::try_from(topic.assignments.len()).expect("assignment count fits in i64"),
        count => i64::from(count.max(0)),
    };
    let total: i64 = request.topics.iter().map(partitions).sum();
    // A single oversized topic gets the per-topic error instead.
    if total > MAX_PARTITIONS_PER_REQUEST && request.topics.len() > 1 {
        let message = format!(
            "the request has {total} partitions; create at most {MAX_PARTITIONS_PER_REQUEST} per request"
        );
        let refuse = |topic: CreatableTopic| refused(topic.name, ErrorCode::PolicyViolation, message.clone());
        let topics = request.topics.into_iter().map(refuse).collect();
        return CreateTopicsResponse { topics, ..CreateTopicsResponse::default() };
    }
    // As in Kafka, a topic that appears twice in a request is rejected, because the request is ambiguous.
    let names: Vec<String> = request.topics.iter().map(|topic| topic.name.clone()).collect();
    let mut topics: Vec<CreatableTopicResult> = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        if topics.iter().any(|done| done.name == topic.name) {
            continue;
        }
        let result = if names.iter().filter(|name| **name == topic.name).count() > 1 {
            let message = format!("topic {:?} is named more than once in this request", topic.name);
            refused(topic.name, ErrorCode::InvalidRequest, message)
        } else {
            create(broker, context, topic, validate_only).await
        };
        topics.push(result);
    }
    CreateTopicsResponse { topics, ..CreateTopicsResponse::default() }
}

async fn create(
    broker: &BrokerState,
    context: &RequestContext,
    topic: CreatableTopic,
    validate_only: bool,
) -> CreatableTopicResult {
    let name = topic.name.clone();
    // A reserved name is invalid for every client.
    if name != RESERVED_NAME
        && let Err(error) = context.authorize_cluster_or_topic(AclOperation::Create, &name)
    {
        return refused(name, error, error.message().to_owned());
    }
    let overrides = match configs::checked_topic_overrides(broker, &topic.configs) {
        Ok(overrides) => overrides,
        Err(refused_config) => return refused(name, refused_config.error, refused_config.message),
    };
    let wanted = NewTopic {
        name: topic.name,
        partitions: (topic.num_partitions != -1).then_some(topic.num_partitions),
        replication_factor: (topic.replication_factor != -1).then_some(topic.replication_factor),
        assignments: topic.assignments.into_iter().map(|one| (one.partition_index, one.broker_ids)).collect(),
        overrides,
    };
    match broker.create_topic(&wanted, validate_only).await {
        Err(error) => refused(name, errors::of_commit(&error), chain(&error)),
        Ok(Err(error)) => refused(name, errors::of_topic(&error), error.to_string()),
        Ok(Ok(()))
            if context.permissions.allows(AclOperation::DescribeConfigs, ResourceType::Topic, &name) =>
        {
            created(broker, name, &wanted)
        }
        Ok(Ok(())) => CreatableTopicResult {
            topic_id: created(broker, name.clone(), &wanted).topic_id,
            name,
            topic_config_error_code: ErrorCode::TopicAuthorizationFailed.code(),
            ..CreatableTopicResult::default()
        },
    }
}

fn created(broker: &BrokerState, name: String, wanted: &NewTopic) -> CreatableTopicResult {
    let image = broker.metadata.image();
    let described = configs::describe_topic_values(broker, &wanted.overrides);
    let configs = described
        .into_iter()
        .map(|config| CreatableTopicConfigs {
            name: config.name,
            value: config.value,
            read_only: config.read_only,
            config_source: config.source.wire_id(),
            is_sensitive: config.sensitive,
        })
        .collect();
    let mut result = CreatableTopicResult { name, configs: Some(configs), ..CreatableTopicResult::default() };
    // Absent with validate_only.
    if let Some(topic) = image.topic(&result.name) {
        result.topic_id = topic.id;
        result.num_partitions = topic.partition_count();
        let factor = topic.partitions.first().map_or(0, |state| state.replication_factor());
        result.replication_factor = i16::try_from(factor).expect("replica count fits in i16");
    } else {
        result.num_partitions = wanted.partitions.unwrap_or(broker.config.topics.num_partitions);
        result.replication_factor =
            wanted.replication_factor.unwrap_or(broker.config.topics.replication_factor);
    }
    result
}

fn refused(name: String, error: ErrorCode, message: String) -> CreatableTopicResult {
    CreatableTopicResult {
        name,
        error_code: error.code(),
        error_message: Some(message),
        configs: None,
        ..CreatableTopicResult::default()
    }
}
