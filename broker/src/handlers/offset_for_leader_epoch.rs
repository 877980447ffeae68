//! OffsetForLeaderEpoch: returns the end offset of the largest epoch up to the requested one (KIP-101,
//! KIP-320).

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
};

use super::RequestContext;
use crate::broker_state::BrokerState;

pub(super) const VERSIONS: RangeInclusive<i16> = 2..=4;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let topics = request
        .topics
        .into_iter()
        .map(|topic| {
            let allowed = match context.cluster_allows(AclOperation::ClusterAction) {
                true => Ok(topic.topic.as_str()),
                false => context
                    .authorize_topic(AclOperation::Describe, &topic.topic)
                    .map(|()| topic.topic.as_str()),
            };
            let partitions = topic.partitions.iter().map(|wanted| find(broker, allowed, wanted)).collect();
            OffsetForLeaderTopicResult { topic: topic.topic, partitions }
        })
        .collect();
    OffsetForLeaderEpochResponse { topics, ..OffsetForLeaderEpochResponse::default() }
}

fn find(
    broker: &BrokerState,
    topic: Result<&str, ErrorCode>,
    wanted: &OffsetForLeaderPartition,
) -> EpochEndOffset {
    let mut answer = EpochEndOffset { partition: wanted.partition, ..EpochEndOffset::default() };
    let found = topic.and_then(|topic| {
        let partition = broker.leader_by_name(topic, wanted.partition)?;
        partition.check_epoch(wanted.current_leader_epoch)?;
        let end = partition.end_offset_for_epoch(wanted.leader_epoch);
        if partition.is_current() { Ok(end) } else { Err(ErrorCode::NotLeaderOrFollower) }
    });
    match found {
        Ok(Some(ours)) => {
            answer.leader_epoch = ours.epoch;
            answer.end_offset = ours.offset;
        }
        Ok(None) => {}
        Err(error) => answer.error_code = ErrorCode::code(error),
    }
    answer
}
