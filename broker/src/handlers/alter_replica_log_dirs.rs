//! AlterReplicaLogDirs (KIP-113). There is one data directory: moving to it is a no-op, and other targets
//! fail.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};

use super::RequestContext;
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    let here = broker.data_dir_path().display().to_string();
    let allowed = context.authorize_cluster(AclOperation::Alter);
    let outcome = |path: &str, topic: &str, index: i32| {
        if let Err(error) = allowed {
            error
        } else if path != here {
            ErrorCode::LogDirNotFound
        } else if !has_replica(broker, topic, index) {
            ErrorCode::ReplicaNotAvailable
        } else {
            ErrorCode::None
        }
    };
    let mut results = Vec::new();
    for dir in request.dirs {
        for topic in dir.topics {
            let partitions = topic
                .partitions
                .into_iter()
                .map(|partition_index| AlterReplicaLogDirPartitionResult {
                    partition_index,
                    error_code: outcome(&dir.path, &topic.name, partition_index).code(),
                })
                .collect();
            results.push(AlterReplicaLogDirTopicResult { topic_name: topic.name, partitions });
        }
    }
    AlterReplicaLogDirsResponse { results, ..AlterReplicaLogDirsResponse::default() }
}

fn has_replica(broker: &BrokerState, topic: &str, index: i32) -> bool {
    let image = broker.metadata.image();
    image
        .topic(topic)
        .and_then(|topic| topic.partition(index))
        .is_some_and(|state| state.replicas.contains(&broker.node_id))
}
