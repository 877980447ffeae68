//! Applies a leader's answer for one partition to a follower's log: truncates where the logs diverge (KIP-595), appends the
//! records, and adopts the leader's high watermark and log start offset.

use bytes::Bytes;
use tidemill_environment::Now;
use tidemill_log::{AppendOptions, AppendOrigin, MaintenanceError, PartitionLog};
use tidemill_protocol::messages::fetch::{EpochEndOffset, PartitionData};
use tidemill_protocol::records::RecordBatch;
use tidemill_protocol::{ErrorCode, Records};

use super::fetcher::FollowedPartition;
use crate::broker_state::BrokerState;
use crate::environment::blocking;
use crate::partition::group_commit::AppendFailure;

/// The reason why a follower must fetch a partition again later.
#[derive(Debug, thiserror::Error)]
pub(super) enum FollowError {
    #[error("the leader responds with {}", .0.name())]
    Leader(ErrorCode),
    #[error("the leader epoch has ended")]
    EpochEnded,
    #[error(transparent)]
    Append(AppendFailure),
    #[error(transparent)]
    Log(#[from] MaintenanceError),
}

pub(super) async fn apply(
    broker: &BrokerState,
    followed: &FollowedPartition,
    data: PartitionData,
) -> Result<(), FollowError> {
    let &FollowedPartition { ref partition, epoch } = followed;
    let repair = |change: &dyn Fn(&mut PartitionLog, Now) -> Result<(), MaintenanceError>| {
        blocking(|| partition.repair(epoch, |log| change(log, broker.clock.now()))).map_err(FollowError::Log)
    };
    match ErrorCode::from_code(data.error_code) {
        ErrorCode::None => {}
        ErrorCode::OffsetOutOfRange => {
            return repair(&|log, now| match log.end_offset() < data.log_start_offset {
                true => log.truncate_fully_and_start_at(data.log_start_offset, now),
                false => truncate(followed, log, data.high_watermark, now),
            });
        }
        error => return Err(FollowError::Leader(error)),
    }
    if data.diverging_epoch != EpochEndOffset::default() {
        let EpochEndOffset { epoch: common_epoch, end_offset } = data.diverging_epoch;
        return repair(&|log, now| {
            // If this log lacks that epoch, the next fetch goes back further.
            let own_end = log.end_offset_for_epoch(common_epoch).map_or(end_offset, |own| own.offset);
            truncate(followed, log, end_offset.min(own_end), now)
        });
    }
    if let Some(Records::Inline(records)) = data.records
        && let Ok(first) = RecordBatch::peek_header(&records)
    {
        let can_skip = partition.can_skip_compacted(epoch);
        #[cfg(test)]
        let can_skip = crate::simulation::Bug::TrustedBackup.instead(can_skip, true);
        if !can_skip && is_compacted(records.clone(), partition.with_log(PartitionLog::end_offset)) {
            tracing::info!(topic = %partition.topic(), partition = partition.id().index,
                "copying the whole log, because the leader has compacted records that this replica lacks");
            return repair(&|log, now| log.truncate_fully_and_start_at(data.log_start_offset, now));
        }
        // The leader's log may start inside a batch, which is copied whole.
        if partition
            .with_log(|log| log.start_offset() == log.end_offset() && first.base_offset < log.end_offset())
        {
            repair(&|log, now| log.truncate_fully_and_start_at(first.base_offset, now))?;
        }
        append(broker, followed, records).await?;
    }
    // The next fetch reports the log end offset as durable.
    if partition.syncs() && partition.with_log(|log| log.synced_offset() < log.end_offset()) {
        broker.disk.run(|| partition.sync(broker.clock.now().monotonic)).await;
    }
    // For followers, the leader puts the offset that all replicas have copied in place of the last stable offset.
    partition.follow_leader(epoch, data.high_watermark, data.last_stable_offset);
    let start_offset = data.log_start_offset.min(partition.high_watermark());
    if partition.with_log(|log| log.start_offset() < start_offset) {
        repair(&|log, _| log.delete_records_before(start_offset))?;
    }
    Ok(())
}

/// Returns whether some offset from `next_offset` to the end of the batches has no record.
fn is_compacted(mut batches: Bytes, mut next_offset: i64) -> bool {
    while let Ok(Some(batch)) = RecordBatch::decode_next(&mut batches) {
        let header = batch.header();
        if header.base_offset > next_offset || header.record_count <= header.last_offset_delta {
            return true;
        }
        next_offset = header.end_offset();
    }
    false
}

async fn append(
    broker: &BrokerState,
    followed: &FollowedPartition,
    records: Bytes,
) -> Result<(), FollowError> {
    // A leader that was deposed while it sent the response may have sent its successor's batches (KAFKA-18723).
    let mut rest = records.clone();
    while let Ok(Some(batch)) = RecordBatch::decode_next(&mut rest) {
        if batch.header().partition_leader_epoch > followed.epoch {
            return Err(FollowError::EpochEnded);
        }
    }
    let options = AppendOptions { origin: AppendOrigin::Replica, leader_epoch: followed.epoch };
    match broker.group_commit.submit(&followed.partition, records, options).await.await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(AppendFailure::Closed)) | Err(_) => Err(FollowError::EpochEnded),
        Ok(Err(failure)) => Err(FollowError::Append(failure)),
    }
}

fn truncate(
    followed: &FollowedPartition,
    log: &mut PartitionLog,
    offset: i64,
    now: Now,
) -> Result<(), MaintenanceError> {
    let partition = &followed.partition;
    let topic = partition.topic();
    let index = partition.id().index;
    let end_offset = log.end_offset();
    if offset < partition.high_watermark() {
        tracing::warn!(%topic, partition = index, offset, high_watermark = partition.high_watermark(),
            "truncating committed records that the leader does not have");
    } else {
        tracing::info!(%topic, partition = index, offset, end_offset, "truncating uncommitted records");
    }
    log.truncate_to(offset, now)
}
