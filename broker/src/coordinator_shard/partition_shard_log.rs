//! Implements `ShardLog` on a local partition of a coordinator's internal topic.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_log::{Admission, AppendError, AppendOrigin, ValidationError};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::EndTransactionMarker;

use super::shard_log::{ShardLog, ShardLogError, StoredBatches, WhenDurable};
use super::step::{OffsetsMarker, ProducerCheck};
use crate::error_chain::chain;
use crate::handlers::errors;
use crate::partition::group_commit::{AppendFailure, GroupCommit};
use crate::partition::leader::{Isolation, Leader, ReadOptions};

/// Read size while loading a shard, in bytes.
const READ_BYTES: u32 = 5 * 1024 * 1024;

/// A partition in one leader epoch, and the threads that write it.
pub(crate) struct PartitionShardLog {
    partition: Leader,
    group_commit: Arc<GroupCommit>,
}

impl PartitionShardLog {
    pub(crate) fn new(partition: Leader, group_commit: Arc<GroupCommit>) -> Self {
        Self { partition, group_commit }
    }
}

impl ShardLog for PartitionShardLog {
    async fn append(&self, batch: Bytes) -> Result<i64, ShardLogError> {
        self.partition.check_min_isr().map_err(unavailable)?;
        let options = self.partition.append_options(AppendOrigin::Coordinator);
        let appended = self.group_commit.submit(&self.partition, batch, options).await;
        // The channel closes without a result if the append thread is shutting down.
        let appended = appended.await.unwrap_or(Err(AppendFailure::Closed));
        appended.map(|appended| appended.last_offset + 1).map_err(|failure| match failure {
            AppendFailure::Refused(AppendError::Invalid(
                ValidationError::TooLarge { .. } | ValidationError::LargerThanSegment { .. },
            )) => ShardLogError::TooLarge,
            failure => ShardLogError::Unavailable { reason: chain(&failure) },
        })
    }

    fn check(&self, check: ProducerCheck) -> Result<(), ErrorCode> {
        let checked = match check {
            ProducerCheck::Records { producer, asked_at } => {
                let admission = Admission { asked_at, begins_at_zero: false };
                self.partition.with_log(|log| log.check_transactional(producer.id, producer.epoch, admission))
            }
            ProducerCheck::Marker(OffsetsMarker { producer_id, producer_epoch, .. }) if producer_id < 0 => {
                tracing::warn!(producer_id, producer_epoch, "rejected a marker with an invalid producer id");
                return Err(ErrorCode::InvalidProducerIdMapping);
            }
            ProducerCheck::Marker(marker) => {
                let OffsetsMarker { committed, coordinator_epoch, .. } = marker;
                let content = EndTransactionMarker { committed, coordinator_epoch };
                self.partition
                    .with_log(|log| log.check_marker(marker.producer_id, marker.producer_epoch, &content))
            }
        };
        checked.map_err(|error| match errors::of_producer(&error) {
            ErrorCode::NotEnoughReplicas => ErrorCode::CoordinatorNotAvailable,
            error => error,
        })
    }

    fn end_offset(&self) -> i64 {
        self.partition.with_log(|log| log.end_offset())
    }

    fn when_durable(&self, end_offset: i64) -> WhenDurable {
        let durable = self.partition.when_durable(end_offset);
        Box::pin(async move {
            let unavailable = |reason: String| ShardLogError::Unavailable { reason };
            let durable = durable.await.map_err(|_| unavailable("the partition is closed".to_owned()))?;
            #[cfg(test)]
            let durable = match durable {
                Err(crate::partition::waiters::Closed::Gone)
                    if crate::simulation::Bug::UnfencedCoordinator.instead(false, true) =>
                {
                    // The caller may wait again at once, which would stop the simulated clock.
                    tokio::time::sleep(std::time::Duration::from_millis(5)).await;
                    Ok(())
                }
                durable => durable,
            };
            durable.map_err(|closed| unavailable(closed.to_string()))
        })
    }

    fn high_watermark(&self) -> i64 {
        // In a later epoch, the offsets below the high watermark may hold another coordinator's records.
        let high_watermark = self.partition.high_watermark();
        let deposed = -1;
        #[cfg(test)]
        let deposed = crate::simulation::Bug::UnfencedCoordinator.instead(deposed, i64::MAX);
        if self.partition.is_current() { high_watermark } else { deposed }
    }

    fn start_offset(&self) -> i64 {
        self.partition.with_log(|log| log.start_offset())
    }

    fn read_from(&self, offset: i64) -> Result<Option<StoredBatches>, ShardLogError> {
        let damaged = |reason: String| ShardLogError::Damaged { offset, reason };
        let options = ReadOptions {
            fetch_offset: offset,
            max_bytes: READ_BYTES,
            isolation: Isolation::ReadUncommitted,
            at_least_one: true,
        };
        let read = self.partition.read(options);
        if !self.partition.is_current() {
            return Err(unavailable(ErrorCode::NotLeaderOrFollower));
        }
        let read = read.map_err(|error| damaged(chain(&error)))?.read;
        let end_offset = read.end_offset;
        if end_offset <= offset {
            return Ok(None);
        }
        let bytes = read.into_bytes().map_err(|error| damaged(chain(&error)))?;
        Ok(Some(StoredBatches { bytes, end_offset }))
    }
}

fn unavailable(error: ErrorCode) -> ShardLogError {
    ShardLogError::Unavailable { reason: error.name().to_owned() }
}
