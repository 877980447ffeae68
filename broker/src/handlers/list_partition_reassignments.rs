//! ListPartitionReassignments (KIP-455): the partitions that are moving to other brokers.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, OngoingPartitionReassignment,
    OngoingTopicReassignment,
};

use super::RequestContext;
use super::refusal::{ApiError, commit};
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    match list(broker, context, &request).await {
        Ok(topics) => ListPartitionReassignmentsResponse { topics, ..Default::default() },
        Err(ApiError { error, message }) => ListPartitionReassignmentsResponse {
            error_code: error.code(),
            error_message: Some(message),
            ..Default::default()
        },
    }
}

async fn list(
    broker: &BrokerState,
    context: &RequestContext,
    request: &ListPartitionReassignmentsRequest,
) -> Result<Vec<OngoingTopicReassignment>, ApiError> {
    context.authorize_cluster(AclOperation::Describe)?;
    // An image from before a reassignment would show it as complete.
    commit(broker, |_| Ok((Vec::new(), ()))).await?;
    let is_wanted = |name: &str, index: i32| {
        let wanted = request.topics.as_ref();
        wanted.is_none_or(|topics| {
            topics.iter().any(|topic| topic.name == name && topic.partition_indexes.contains(&index))
        })
    };
    let image = broker.metadata.image();
    let topics = image.topics().map(|topic| {
        let moving = topic
            .indexed_partitions()
            .filter(|(index, state)| state.is_reassigning() && is_wanted(&topic.name, *index));
        let partitions = moving.map(|(partition_index, state)| OngoingPartitionReassignment {
            partition_index,
            replicas: state.replicas.clone(),
            adding_replicas: state.adding.clone(),
            removing_replicas: state.removing.clone(),
        });
        OngoingTopicReassignment { name: topic.name.to_string(), partitions: partitions.collect() }
    });
    Ok(topics.filter(|topic| !topic.partitions.is_empty()).collect())
}
