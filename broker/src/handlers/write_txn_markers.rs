//! WriteTxnMarkers: writes markers directly to partitions, bypassing the transaction coordinator.
//! Administrators use it to abort hanging transactions (KIP-664, `kafka-transactions.sh abort`).

use std::ops::RangeInclusive;
use std::sync::Arc;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::transaction::marker_log::{self, Marker};
use crate::transaction::records;
use crate::transaction::transactional_id::{Producer, TopicPartition};

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=2;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: WriteTxnMarkersRequest,
) -> WriteTxnMarkersResponse {
    let allowed = match context.cluster_allows(AclOperation::Alter) {
        true => Ok(()),
        false => context.authorize_cluster(AclOperation::ClusterAction),
    };
    let mut markers = Vec::with_capacity(request.markers.len());
    for marker in request.markers {
        markers.push(write(broker, marker, allowed).await);
    }
    WriteTxnMarkersResponse { markers }
}

async fn write(
    broker: &BrokerState,
    request: WritableTxnMarker,
    allowed: Result<(), ErrorCode>,
) -> WritableTxnMarkerResult {
    let marker = Marker {
        producer: Producer { id: request.producer_id, epoch: request.producer_epoch },
        committed: request.transaction_result,
        coordinator_epoch: request.coordinator_epoch,
    };
    // A future epoch would fence the current coordinator and leave its transactions open.
    let image = broker.metadata.image();
    let coordinators = image.topic(records::TOPIC).into_iter().flat_map(|topic| &topic.partitions);
    let latest_epoch = coordinators.map(|state| state.leader_epoch).max().unwrap_or(image.leader_epoch());
    let allowed = allowed
        .and((marker.coordinator_epoch <= latest_epoch).then_some(()).ok_or(ErrorCode::InvalidRequest));
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let name: Arc<str> = topic.name.as_str().into();
        let targets: Vec<_> = topic
            .partition_indexes
            .iter()
            .map(|index| (TopicPartition { topic: Arc::clone(&name), index: *index }, -1))
            .collect();
        let errors = match allowed {
            Ok(()) => marker_log::write(broker, marker, &targets).await,
            Err(error) => vec![error; targets.len()],
        };
        let result = |(partition_index, error): (i32, ErrorCode)| WritableTxnMarkerPartitionResult {
            partition_index,
            error_code: error.code(),
        };
        let partitions = topic.partition_indexes.into_iter().zip(errors).map(result).collect();
        topics.push(WritableTxnMarkerTopicResult { name: topic.name, partitions });
    }
    WritableTxnMarkerResult { producer_id: request.producer_id, topics }
}
