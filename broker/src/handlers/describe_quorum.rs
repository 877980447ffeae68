//! DescribeQuorum: the voters and observers of the metadata log (KIP-595, KIP-836). A standalone broker is its only voter.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestTopicData, DescribeQuorumResponse,
    DescribeQuorumResponsePartitionData, DescribeQuorumResponseTopicData, Listener, Node, ReplicaState,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::RequestContext;
use super::refusal::ApiError;
use crate::broker_state::BrokerState;
use crate::catalog::cluster::Address;
use crate::catalog::topics::RESERVED_NAME;
use crate::peer::messages::{ControllerRequest, QuorumStatus, ReplicaProgress};
use crate::quorum::stored::{Voter, VoterId};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;
/// First version that lists the voters' addresses and directories (KIP-853).
const NODES_SINCE: i16 = 2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeQuorumRequest,
) -> DescribeQuorumResponse {
    let status = match quorum_status(broker, context).await {
        Ok(status) => status,
        Err(ApiError { error, message }) => {
            return DescribeQuorumResponse {
                error_code: error.code(),
                error_message: Some(message),
                ..Default::default()
            };
        }
    };
    let of_topic = |topic: DescribeQuorumRequestTopicData| {
        let of_partition = |index: i32| match topic.topic_name == RESERVED_NAME && index == 0 {
            true => metadata_partition(&status, context.version, broker.clock.now().wall_ms),
            false => DescribeQuorumResponsePartitionData {
                partition_index: index,
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
                error_message: Some(ErrorCode::UnknownTopicOrPartition.message().to_owned()),
                ..DescribeQuorumResponsePartitionData::default()
            },
        };
        let partitions = topic.partitions.iter().map(|one| of_partition(one.partition_index)).collect();
        DescribeQuorumResponseTopicData { topic_name: topic.topic_name, partitions }
    };
    let topics = request.topics.into_iter().map(of_topic).collect();
    let name = broker
        .cluster
        .as_ref()
        .map_or(&*context.endpoint.listener, |cluster| &cluster.config.quorum_listener.name);
    let nodes = status.voters.into_iter().filter(|_| context.version >= NODES_SINCE).map(|(id, voter, _)| {
        let Address { host, port } = voter.address;
        Node { node_id: id.node_id, listeners: vec![Listener { name: name.to_owned(), host, port }] }
    });
    DescribeQuorumResponse { topics, nodes: nodes.collect(), ..DescribeQuorumResponse::default() }
}

/// Authorizes the client, and asks the active controller.
pub(super) async fn quorum_status(
    broker: &BrokerState,
    context: &RequestContext,
) -> Result<QuorumStatus, ApiError> {
    context.authorize_cluster(AclOperation::Describe)?;
    if let Some(cluster) = &broker.cluster {
        let mut status: QuorumStatus = cluster
            .client
            .call_within(ControllerRequest::DescribeQuorum, cluster.config.session_timeout)
            .await?;
        for (id, voter, _) in &mut status.voters {
            voter.address = cluster.config.voter_address(id.node_id, &voter.address);
        }
        return Ok(status);
    }
    let image = broker.metadata.image();
    let own = broker.advertised(&image, broker.node_id, &context.endpoint);
    let address =
        own.map(|own| Address { host: own.host, port: u16::try_from(own.port).unwrap_or_default() });
    let id = VoterId { node_id: broker.node_id, directory: Uuid::ZERO };
    let voter = Voter { address: address.unwrap_or_default(), has_standalone_data: true };
    let end = image.end_offset().unsigned_abs();
    Ok(QuorumStatus {
        leader: broker.node_id,
        term: image.leader_epoch().unsigned_abs().into(),
        committed_end: end,
        voters: vec![(id, voter, ReplicaProgress { end, silent_ms: Some(0) })],
        observers: Vec::new(),
    })
}

fn metadata_partition(
    status: &QuorumStatus,
    version: i16,
    now_ms: i64,
) -> DescribeQuorumResponsePartitionData {
    let state = |replica_id: i32, directory: Uuid, progress: &ReplicaProgress| {
        let heard_at_ms =
            progress.silent_ms.map_or(-1, |silent_ms| now_ms.saturating_sub_unsigned(silent_ms));
        ReplicaState {
            replica_id,
            replica_directory_id: if version >= NODES_SINCE { directory } else { Uuid::ZERO },
            log_end_offset: progress.end.cast_signed(),
            last_fetch_timestamp: heard_at_ms,
            last_caught_up_timestamp: if progress.end >= status.committed_end { heard_at_ms } else { -1 },
        }
    };
    DescribeQuorumResponsePartitionData {
        leader_id: status.leader,
        leader_epoch: i32::try_from(status.term).unwrap_or(i32::MAX),
        high_watermark: status.committed_end.cast_signed(),
        current_voters: status
            .voters
            .iter()
            .map(|(id, _, progress)| state(id.node_id, id.directory, progress))
            .collect(),
        observers: status.observers.iter().map(|(id, progress)| state(*id, Uuid::ZERO, progress)).collect(),
        ..DescribeQuorumResponsePartitionData::default()
    }
}
