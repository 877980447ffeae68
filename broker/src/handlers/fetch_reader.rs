//! Reads one partition of a Fetch request, for a consumer or a follower.

use tidemill_log::{Chunk, LogConfig, ReadError, TopicCompression};
use tidemill_protocol::messages::fetch::{
    AbortedTransaction, EpochEndOffset, FetchPartition, FetchRequest, PartitionData, ReplicaState,
};
use tidemill_protocol::records::Compression;
use tidemill_protocol::{ErrorCode, Records};

use super::errors;
use crate::broker_state::BrokerState;
use crate::cluster::node::Cluster;
use crate::partition::leader::{Isolation, Leader, PartitionRead, ReadOptions};
use crate::partition::leadership::FollowerFetch;
use crate::partition::partition::Partition;
use crate::replication::throttle::ThrottleSide;

/// First version that supports Zstandard (KIP-110).
const ZSTD_SINCE: i16 = 10;

/// The sender of a Fetch request.
pub(super) struct FetchReader<'a> {
    broker: &'a BrokerState,
    version: i16,
    pub(super) isolation: Isolation,
    follower: Option<(&'a Cluster, ReplicaState)>,
}

/// The remaining response size, and whether the response is still empty.
#[derive(Clone, Copy)]
pub(super) struct ResponseBudget {
    pub(super) left: u32,
    pub(super) first: bool,
}

/// The answer for one partition.
pub(super) struct FetchedPartition {
    pub(super) data: PartitionData,
    pub(super) chunks: Vec<Chunk>,
    pub(super) size_bytes: u32,
    /// Whether the response must be sent without waiting for more records.
    pub(super) is_urgent: bool,
    /// Whether the reader is behind, whether or not the answer has records.
    pub(super) is_behind: bool,
}

impl FetchedPartition {
    pub(super) fn refused(partition_index: i32, error: ErrorCode) -> Self {
        let records = Some(Records::Deferred(0));
        Self::urgent(PartitionData {
            partition_index,
            error_code: error.code(),
            high_watermark: -1,
            records,
            ..Default::default()
        })
    }

    fn urgent(data: PartitionData) -> Self {
        Self { data, chunks: Vec::new(), size_bytes: 0, is_urgent: true, is_behind: false }
    }
}

impl<'a> FetchReader<'a> {
    pub(super) fn new(broker: &'a BrokerState, version: i16, request: &FetchRequest) -> Self {
        let follower = broker.cluster.as_ref().filter(|_| request.replica_state.replica_id >= 0);
        let isolation = match (follower, request.isolation_level) {
            (Some(_), _) => Isolation::Follower,
            (None, 1) => Isolation::ReadCommitted,
            (None, _) => Isolation::ReadUncommitted,
        };
        Self {
            broker,
            version,
            isolation,
            follower: follower.map(|cluster| (cluster, request.replica_state.clone())),
        }
    }

    /// Checks the reader's position, and records that of a follower. Returns the answer if there is nothing to read from it.
    pub(super) fn check_position(
        &self,
        partition: &Leader,
        wanted: &FetchPartition,
    ) -> Option<FetchedPartition> {
        let refuse = |error| Some(FetchedPartition::refused(wanted.partition, error));
        if let Err(error) = partition.check_epoch(wanted.current_leader_epoch) {
            return refuse(error);
        }
        // As in Kafka, only the topic's codec is checked. Batches that a producer compressed are sent as is.
        if self.version < ZSTD_SINCE && partition.with_log(|log| stores_zstd(log.config())) {
            return refuse(ErrorCode::UnsupportedCompressionType);
        }
        let diverging = diverging(partition, wanted);
        #[cfg(test)]
        let diverging = crate::simulation::Bug::MissingTruncation.instead(diverging, None);
        if let Some(diverging_epoch) = diverging {
            let data = PartitionData { diverging_epoch, ..empty(partition, wanted.partition) };
            return if partition.is_current() {
                Some(FetchedPartition::urgent(data))
            } else {
                refuse(ErrorCode::NotLeaderOrFollower)
            };
        }
        let &(cluster, ReplicaState { replica_id: id, replica_epoch: broker_epoch }) =
            self.follower.as_ref()?;
        if wanted.current_leader_epoch < 0
            || partition.lost_offsets() > 0
            || !partition.state().is_ok_and(|state| state.replicas.contains(&id))
        {
            return refuse(ErrorCode::NotLeaderOrFollower);
        }
        let is_active = self.broker.metadata.image().is_active_in(id, broker_epoch);
        let fetch = FollowerFetch {
            id,
            broker_epoch,
            is_active,
            start_offset: wanted.log_start_offset,
            end_offset: wanted.fetch_offset,
        };
        let is_in_range =
            partition.with_log(|log| (log.start_offset()..=log.end_offset()).contains(&wanted.fetch_offset));
        if is_in_range && partition.note_fetch(fetch, self.broker.clock.now().monotonic) {
            cluster.isr_proposed.notify_one();
        }
        None
    }

    /// Reads from a position that [`Self::check_position`] has accepted.
    pub(super) fn read(
        &self,
        partition: &Leader,
        wanted: &FetchPartition,
        budget: ResponseBudget,
    ) -> FetchedPartition {
        let now = self.broker.clock.now().monotonic;
        let throttle = self.follower.as_ref().and_then(|(cluster, replica)| {
            let rate = ThrottleSide::Leader.rate(
                self.broker,
                &self.broker.metadata.image(),
                partition.id(),
                replica.replica_id,
            )?;
            Some((&cluster.throttles, rate))
        });
        let is_throttled =
            throttle.is_some_and(|(throttles, _)| throttles.is_exceeded(ThrottleSide::Leader, now));
        let read = partition.read(ReadOptions {
            fetch_offset: wanted.fetch_offset,
            max_bytes: if is_throttled {
                0
            } else {
                budget.left.min(u32::try_from(wanted.partition_max_bytes).unwrap_or(0))
            },
            isolation: self.isolation,
            at_least_one: budget.first && !is_throttled,
        });
        let read = read.map_err(|error| (empty(partition, wanted.partition), error));
        if !partition.is_current() || partition.is_closed() {
            return FetchedPartition::refused(wanted.partition, ErrorCode::NotLeaderOrFollower);
        }
        let PartitionRead {
            read,
            high_watermark,
            mut last_stable_offset,
            log_start_offset,
            visible_end_offset,
            aborted_transactions,
        } = match read {
            Ok(read) => read,
            Err((data, error)) => {
                log_read_error(partition, &error);
                return FetchedPartition::urgent(PartitionData {
                    error_code: errors::of_read(&error).code(),
                    ..data
                });
            }
        };
        let size_bytes = read.size_bytes;
        if let Some((throttles, rate)) = throttle {
            throttles.record(ThrottleSide::Leader, size_bytes as usize, rate, now);
        }
        if self.follower.is_some() {
            // Followers have no use for the field, but need this offset for compaction.
            last_stable_offset = partition.copied_by_all();
        }
        let entry = |aborted: tidemill_log::AbortedTransaction| AbortedTransaction {
            producer_id: aborted.producer_id,
            first_offset: aborted.first_offset,
        };
        let data = PartitionData {
            partition_index: wanted.partition,
            high_watermark,
            last_stable_offset,
            log_start_offset,
            aborted_transactions: aborted_transactions
                .map(|aborted| aborted.into_iter().map(entry).collect()),
            records: Some(Records::Deferred(size_bytes)),
            ..PartitionData::default()
        };
        // DeleteRecords waits for the followers to learn the new start.
        let is_urgent = self.follower.is_some() && wanted.log_start_offset < log_start_offset;
        let is_behind = wanted.fetch_offset < visible_end_offset;
        FetchedPartition { data, chunks: read.chunks, size_bytes, is_urgent, is_behind }
    }
}

/// Returns the point where the client's log diverges from this one, if it does (KIP-595).
fn diverging(partition: &Leader, wanted: &FetchPartition) -> Option<EpochEndOffset> {
    if wanted.last_fetched_epoch < 0 {
        return None;
    }
    let ours = partition.end_offset_for_epoch(wanted.last_fetched_epoch)?;
    let parts = ours.epoch < wanted.last_fetched_epoch || ours.offset < wanted.fetch_offset;
    parts.then_some(EpochEndOffset { epoch: ours.epoch, end_offset: ours.offset })
}

fn stores_zstd(config: &LogConfig) -> bool {
    matches!(config.compression, TopicCompression::Codec { codec: Compression::Zstd, .. })
}

fn empty(partition: &Partition, index: i32) -> PartitionData {
    let high_watermark = partition.high_watermark();
    let (log_start_offset, last_stable_offset) =
        partition.with_log(|log| (log.start_offset(), log.last_stable_offset(high_watermark)));
    PartitionData {
        partition_index: index,
        high_watermark,
        last_stable_offset,
        log_start_offset,
        records: Some(Records::Deferred(0)),
        ..PartitionData::default()
    }
}

fn log_read_error(partition: &Partition, error: &ReadError) {
    if !matches!(error, ReadError::OffsetOutOfRange { .. }) {
        tracing::error!(topic = %partition.topic(), partition = partition.id().index,
            error = crate::error_chain::chain(error), "cannot read the log");
    }
}
