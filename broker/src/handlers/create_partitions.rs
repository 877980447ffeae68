//! CreatePartitions: increases the partition count of existing topics.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit};
use crate::broker_state::BrokerState;
use crate::catalog::topics::{self, TopicError};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=3;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let mut mentions: HashMap<String, usize> = HashMap::new();
    request.topics.iter().for_each(|topic| *mentions.entry(topic.name.clone()).or_default() += 1);
    let mut results = Vec::new();
    for topic in request.topics {
        let grown = match mentions.remove(&topic.name) {
            None => continue,
            Some(1) => grow(broker, context, &topic, request.validate_only).await,
            Some(_) => Err(ApiError::invalid("the topic is named more than once in this request")),
        };
        let (error_code, error_message) = code_and_message(grown);
        results.push(CreatePartitionsTopicResult { name: topic.name, error_code, error_message });
    }
    CreatePartitionsResponse { results, ..CreatePartitionsResponse::default() }
}

async fn grow(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: &CreatePartitionsTopic,
    validate_only: bool,
) -> Result<(), ApiError> {
    context.authorize_topic(AclOperation::Alter, &wanted.name)?;
    if broker.cluster.is_some() && topics::is_internal(&wanted.name) {
        return Err(ApiError::invalid(
            "a coordinator's topic cannot grow, because ids would move to partitions without their state",
        ));
    }
    let assignments: Option<Vec<Vec<i32>>> =
        wanted.assignments.as_ref().map(|all| all.iter().map(|one| one.broker_ids.clone()).collect());
    let grown = commit(broker, |image| {
        let topic = image.topic(&wanted.name).ok_or(TopicError::Unknown)?;
        let brokers = broker.candidates(image);
        let changes =
            topics::grow(image, topic, wanted.count, assignments.as_deref(), broker.placement(&brokers))?;
        broker.check_partition_limit(image, &changes)?;
        Ok((if validate_only { Vec::new() } else { changes }, ()))
    });
    grown.await
}
