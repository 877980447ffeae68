//! DeleteRecords (KIP-107): advances the log start offset of partitions. Offset -1 means the high watermark.
//!
//! The response waits until every replica in the ISR has deleted the records, so that a failover cannot bring them back.

use std::ops::RangeInclusive;
use std::time::Duration;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use tokio::time::Instant;

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::catalog::topics;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::partition::leader::Leader;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=2;
const UP_TO_HIGH_WATERMARK: i64 = -1;
const FOLLOWER_CHECK_INTERVAL: Duration = Duration::from_millis(5);

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DeleteRecordsRequest,
) -> DeleteRecordsResponse {
    let deadline = Instant::now() + Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let allowed = context.authorize_topic(AclOperation::Delete, &topic.name);
        let delete = |index, offset| allowed.and_then(|()| delete_before(broker, &topic.name, index, offset));
        let deleted: Vec<_> =
            blocking(|| topic.partitions.iter().map(|one| delete(one.partition_index, one.offset)).collect());
        let mut partitions = Vec::with_capacity(deleted.len());
        for (wanted, deleted) in topic.partitions.iter().zip(deleted) {
            let start = async { on_followers(&deleted?, deadline).await }.await;
            let low_watermark = start.unwrap_or(-1);
            let error_code = start.err().unwrap_or(ErrorCode::None).code();
            partitions.push(DeleteRecordsPartitionResult {
                partition_index: wanted.partition_index,
                low_watermark,
                error_code,
            });
        }
        topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    DeleteRecordsResponse { topics, ..DeleteRecordsResponse::default() }
}

fn delete_before(broker: &BrokerState, topic: &str, index: i32, offset: i64) -> Result<Leader, ErrorCode> {
    if topics::is_internal(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let partition = broker.leader_by_name(topic, index)?;
    if partition.is_catching_up()? {
        return Err(ErrorCode::LeaderNotAvailable);
    }
    partition.with_log_mut(|log| {
        let high_watermark = partition.high_watermark();
        let offset = if offset == UP_TO_HIGH_WATERMARK { high_watermark } else { offset };
        if !partition.is_current() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if !log.config().cleanup.delete {
            return Err(ErrorCode::PolicyViolation);
        }
        if !(0..=high_watermark).contains(&offset) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        log.delete_records_before(offset).map_err(|error| {
            tracing::error!(topic, partition = index, error = chain(&error), "cannot delete records");
            ErrorCode::KafkaStorageError
        })
    })?;
    partition.wake_fetches();
    Ok(partition)
}

/// Waits until the followers have adopted the leader's log start offset, and returns it.
async fn on_followers(partition: &Leader, deadline: Instant) -> Result<i64, ErrorCode> {
    let start_offset = partition.with_log(|log| log.start_offset());
    while !partition.isr_starts_at(start_offset)? {
        if Instant::now() >= deadline {
            return Err(ErrorCode::RequestTimedOut);
        }
        tokio::time::sleep(FOLLOWER_CHECK_INTERVAL).await;
    }
    Ok(start_offset)
}
