//! AlterPartitionReassignments (KIP-455): starts, replaces or cancels the move of partitions to other brokers.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::catalog::partition_change::PartitionChange;
use crate::catalog::topics;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let allowed = context.authorize_cluster(AclOperation::Alter).map_err(ApiError::from);
    let AlterPartitionReassignmentsRequest { allow_replication_factor_change, topics, .. } = request;
    let entries: Vec<_> = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|wanted| (topic.name.as_str(), wanted)))
        .collect();
    let distinct: BTreeSet<_> =
        entries.iter().map(|(topic, wanted)| (topic, wanted.partition_index)).collect();
    let results = commit_entries(broker, &entries, |image, (topic, wanted)| {
        allowed.clone()?;
        if distinct.len() < entries.len() {
            return Err(ApiError::invalid("a request may name each partition only once"));
        }
        Ok((
            reassign(broker, image, topic, wanted, allow_replication_factor_change)?.into_iter().collect(),
            (),
        ))
    });
    let mut results = results.await.into_iter().map(code_and_message);
    let responses = topics.iter().map(|topic| {
        let partitions =
            topic.partitions.iter().zip(&mut results).map(|(wanted, (error_code, error_message))| {
                ReassignablePartitionResponse {
                    partition_index: wanted.partition_index,
                    error_code,
                    error_message,
                }
            });
        ReassignableTopicResponse { name: topic.name.clone(), partitions: partitions.collect() }
    });
    let responses = responses.collect();
    let (error_code, error_message) = code_and_message(allowed);
    AlterPartitionReassignmentsResponse {
        allow_replication_factor_change,
        error_code,
        error_message,
        responses,
        throttle_time_ms: 0,
    }
}

/// A null replica list cancels a reassignment.
fn reassign(
    broker: &BrokerState,
    image: &MetadataImage,
    topic: &str,
    wanted: &ReassignablePartition,
    allows_factor_change: bool,
) -> Result<Option<Change>, ApiError> {
    let change =
        image.topic(topic).and_then(|topic| PartitionChange::new(image, topic, wanted.partition_index));
    let mut change = change.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    match &wanted.replicas {
        None => change.cancel_reassignment()?,
        Some(replicas) => {
            topics::check_assignment(replicas, &broker.candidates(image))?;
            let current = change.state().target_replicas().len();
            if !allows_factor_change && replicas.len() != current {
                let message =
                    format!("the replication factor would change from {current} to {}", replicas.len());
                return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
            }
            change.reassign(replicas);
        }
    }
    Ok(change.finish())
}
