//! ElectLeaders: the one broker leads every partition, so no election is ever needed (KIP-183, KIP-460).

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};

use super::RequestContext;
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    let allowed = context.authorize_cluster(AclOperation::Alter);
    // Version 0 has no error code for the whole request.
    let error_code = allowed.err().filter(|_| context.version > 0).unwrap_or(ErrorCode::None).code();
    let image = broker.metadata.image();
    let Some(asked) = request.topic_partitions else {
        // For a request for all partitions, Kafka lists every topic and omits partitions that need no
        // election.
        let of_topic = |topic: &std::sync::Arc<crate::catalog::image::TopicImage>| ReplicaElectionResult {
            topic: topic.name.to_string(),
            ..ReplicaElectionResult::default()
        };
        let replica_election_results = image.topics().filter(|_| allowed.is_ok()).map(of_topic).collect();
        return ElectLeadersResponse {
            error_code,
            replica_election_results,
            ..ElectLeadersResponse::default()
        };
    };
    let replica_election_results = asked
        .into_iter()
        .map(|topic| {
            let count = image.topic(&topic.topic).map_or(0, |topic| topic.partition_count());
            let of_partition = |partition_id: i32| {
                let error = match allowed {
                    Err(error) => error,
                    Ok(()) if (0..count).contains(&partition_id) => ErrorCode::ElectionNotNeeded,
                    Ok(()) => ErrorCode::UnknownTopicOrPartition,
                };
                PartitionResult {
                    partition_id,
                    error_code: error.code(),
                    error_message: Some(error.message().to_owned()),
                }
            };
            ReplicaElectionResult {
                topic: topic.topic,
                partition_result: topic.partitions.into_iter().map(of_partition).collect(),
            }
        })
        .collect();
    ElectLeadersResponse { error_code, replica_election_results, ..ElectLeadersResponse::default() }
}
