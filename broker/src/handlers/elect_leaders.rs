//! ElectLeaders (KIP-183, KIP-460): elects the preferred replica or, for an offline partition, the one with the longest log.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};

use super::RequestContext;
use super::refusal::{ApiError, code_and_message, commit_entries};
use crate::broker_state::BrokerState;
use crate::catalog::change::TopicId;
use crate::catalog::partition_change::PartitionChange;
use crate::cluster::proposals;
use crate::peer::messages::{ControllerRequest, PartitionKey};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
const UNCLEAN_ATTEMPTS: usize = 6;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    let allowed = context.authorize_cluster(AclOperation::Alter);
    let is_for_all = request.topic_partitions.is_none();
    let asked: Vec<(String, Vec<i32>)> = match request.topic_partitions {
        Some(topics) => topics.into_iter().map(|topic| (topic.topic, topic.partitions)).collect(),
        None => {
            let image = broker.metadata.image();
            let topics = image.topics().filter(|_| allowed.is_ok());
            topics.map(|topic| (topic.name.to_string(), (0..topic.partition_count()).collect())).collect()
        }
    };
    let distinct: BTreeSet<_> = asked
        .iter()
        .flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.as_str(), *index)))
        .collect();
    let partitions = Vec::from_iter(distinct);
    let results = match (allowed, request.election_type) {
        (Ok(()), PREFERRED) => elect_preferred(broker, &partitions).await,
        (Ok(()), UNCLEAN) => elect_unclean(broker, &partitions).await,
        _ => vec![Err(allowed.err().unwrap_or(ErrorCode::InvalidRequest).into()); partitions.len()],
    };
    let results: BTreeMap<_, _> = partitions.into_iter().zip(results).collect();
    let replica_election_results = asked.iter().map(|(topic, indexes)| {
        let results = indexes.iter().map(|&partition_id| {
            let (error_code, error_message) =
                code_and_message(results[&(topic.as_str(), partition_id)].clone());
            PartitionResult { partition_id, error_code, error_message }
        });
        // For a request for all partitions, Kafka lists every topic and omits partitions that need no election.
        let listed =
            results.filter(|result| !is_for_all || result.error_code != ErrorCode::ElectionNotNeeded.code());
        ReplicaElectionResult { topic: topic.clone(), partition_result: listed.collect() }
    });
    // Version 0 has no error code for the whole request.
    let error_code = allowed.err().filter(|_| context.version > 0).unwrap_or(ErrorCode::None).code();
    ElectLeadersResponse {
        error_code,
        replica_election_results: replica_election_results.collect(),
        throttle_time_ms: 0,
    }
}

async fn elect_preferred(broker: &BrokerState, partitions: &[(&str, i32)]) -> Vec<Result<(), ApiError>> {
    let elected = commit_entries(broker, partitions, |image, (topic, index)| {
        let change = image.topic(topic).and_then(|topic| PartitionChange::new(image, topic, *index));
        let mut change = change.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        change.elect_preferred()?;
        Ok((change.finish().into_iter().collect(), ()))
    });
    elected.await
}

/// Only the controller knows the length of the replicas' logs, so it decides.
async fn elect_unclean(broker: &BrokerState, partitions: &[(&str, i32)]) -> Vec<Result<(), ApiError>> {
    let offline = commit_entries(broker, partitions, |image, &(topic, index)| {
        let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        match topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?.leader {
            Some(_) => Err(ErrorCode::ElectionNotNeeded.into()),
            None => Ok((Vec::new(), PartitionKey { topic: TopicId(topic.id), index })),
        }
    });
    let offline = offline.await;
    let asked = ask_controller(broker, offline.iter().flatten().copied().collect()).await;
    let image = broker.metadata.image();
    let has_leader = |key: &PartitionKey| {
        image.partition(key.topic.0, key.index).is_some_and(|state| state.leader.is_some())
    };
    let needs_reasons = asked.is_ok() && !offline.iter().flatten().all(has_leader);
    let obstacles = if needs_reasons { describe_obstacles(broker).await } else { None };
    let outcome = |key: PartitionKey| {
        asked.clone()?;
        if has_leader(&key) {
            return Ok(());
        }
        let reason = match &obstacles {
            Some(obstacles) => obstacles.get(&key).map_or(
                "no running replica has an open log, or a broker of release 0.2 cannot open its log; in that case, stop or \
                 upgrade that broker",
                String::as_str,
            ),
            None => {
                "no running replica has an open log, or one lacks segments and the active controller runs release 0.2; in \
                 that case, upgrade the controllers"
            }
        };
        Err(ApiError::new(ErrorCode::EligibleLeadersNotAvailable, reason))
    };
    offline.into_iter().map(|key| key.and_then(outcome)).collect()
}

/// Returns the reasons why partitions wait for the operator, or `None` if the controller does not give them.
async fn describe_obstacles(broker: &BrokerState) -> Option<BTreeMap<PartitionKey, String>> {
    let cluster = broker.cluster.as_ref()?;
    let call = cluster.client.call(ControllerRequest::DescribeObstacles, cluster.config.session_timeout);
    let reasons: Vec<(PartitionKey, String)> = call.await.ok()?;
    Some(reasons.into_iter().collect())
}

/// A replica reports its log with a heartbeat, so the request is repeated for a few heartbeat intervals.
async fn ask_controller(broker: &BrokerState, mut partitions: Vec<PartitionKey>) -> Result<(), ApiError> {
    let Some(cluster) = &broker.cluster else { return Ok(()) };
    for _ in 0..UNCLEAN_ATTEMPTS {
        let request = ControllerRequest::ElectUnclean { partitions: partitions.clone() };
        let end_offset = cluster.client.call_within(request, proposals::TIMEOUT).await?;
        drop(tokio::time::timeout(proposals::TIMEOUT, broker.metadata.reaches(end_offset)).await);
        let image = broker.metadata.image();
        partitions.retain(|key| {
            image.partition(key.topic.0, key.index).is_some_and(|state| state.leader.is_none())
        });
        if partitions.is_empty() {
            break;
        }
        tokio::time::sleep(cluster.config.heartbeat_interval).await;
    }
    Ok(())
}
