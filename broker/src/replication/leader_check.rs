//! Checks that leaders serve their partitions. The metadata names a dead leader until its session has expired.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use crate::catalog::image::MetadataImage;
use crate::cluster::node::Cluster;
use crate::partition::partition::PartitionId;

const VERSION: i16 = 4;
/// The limit for a connection, a login and the request.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the partitions whose leader confirms the leader epoch of `image`.
pub(crate) async fn served(
    cluster: &Cluster,
    image: &MetadataImage,
    partitions: &[PartitionId],
) -> BTreeSet<PartitionId> {
    let mut requests: BTreeMap<i32, OffsetForLeaderEpochRequest> = BTreeMap::new();
    for id in partitions {
        if let Some(topic) = image.topic_by_id(id.topic_id)
            && let Some(state) = topic.partition(id.index)
            && let Some(leader) = state.leader
        {
            let partition = OffsetForLeaderPartition {
                partition: id.index,
                current_leader_epoch: state.leader_epoch,
                leader_epoch: state.leader_epoch,
            };
            let topic = OffsetForLeaderTopic { topic: topic.name.to_string(), partitions: vec![partition] };
            requests.entry(leader).or_default().topics.push(topic);
        }
    }
    let responses =
        join_all(requests.iter().map(|(leader, request)| call(cluster, image, *leader, request))).await;
    let mut served = BTreeSet::new();
    for result in responses.iter().flatten().flat_map(|response| &response.topics) {
        let Some(topic) = image.topic(&result.topic) else { continue };
        let confirmed = result.partitions.iter().filter(|end| end.error_code == ErrorCode::None.code());
        served.extend(confirmed.map(|end| PartitionId { topic_id: topic.id, index: end.partition }));
    }
    served
}

async fn call(
    cluster: &Cluster,
    image: &MetadataImage,
    leader: i32,
    request: &OffsetForLeaderEpochRequest,
) -> Option<OffsetForLeaderEpochResponse> {
    let peers = &cluster.broker.as_ref()?.peers;
    let address = &image.brokers().get(&leader)?.registration.inter_broker;
    let response = async { peers.connect(address).await?.call(request, VERSION).await };
    tokio::time::timeout(TIMEOUT, response).await.ok()?.ok()
}
