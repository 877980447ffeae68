//! Writes commit and abort markers to the partitions of decided transactions.
//!
//! ```text
//! shard --decided, durable--> writer of the shard --control batch--> every partition --all durable--> shard
//! ```
//! A marker is retried until it is durable or its partition is deleted. Each shard has one writer, which runs
//! one task per transaction (`marker_tasks`). When a shard is reloaded, its old tasks are stopped before new
//! ones start, because a late marker would end the producer's next transaction.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemill_log::{AppendOptions, AppendOrigin, AppendedInfo};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::{BatchBuilder, BatchOptions, EndTransactionMarker, ProducerIdentity};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::coordinator::{DecidedTransaction, TransactionReply, TransactionRequest};
use super::marker_tasks::MarkerTasks;
use super::transactional_id::{Producer, TopicPartition};
use crate::broker_state::BrokerState;
use crate::coordinator_shard::step::OffsetsMarker;
use crate::group::offsets_topic;
use crate::handlers::errors;
use crate::partition::group_commit::AppendFailure;
use crate::partition::partition::Partition;

/// Backoff before retrying a marker write or a request to a shard.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// Limit of the exponential backoff. A log that rejects writes may do so until the broker is restarted.
const MAX_RETRY_BACKOFF: Duration = Duration::from_secs(3);
/// Sequence number of a control batch.
const NO_SEQUENCE: i32 = -1;

/// The outcome of a producer's transaction, for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(crate) producer: Producer,
    pub(crate) committed: bool,
    pub(crate) coordinator_epoch: i32,
}

impl Marker {
    fn batch(self, now_ms: i64) -> Bytes {
        let Self { producer, committed, coordinator_epoch } = self;
        let producer =
            ProducerIdentity { id: producer.id, epoch: producer.epoch, base_sequence: NO_SEQUENCE };
        let mut batch = BatchBuilder::new(BatchOptions {
            producer: Some(producer),
            transactional: true,
            control: true,
            ..BatchOptions::default()
        });
        let marker = EndTransactionMarker { committed, coordinator_epoch };
        let appended = batch.try_append(now_ms, Some(&marker.key()), Some(&marker.value()), &[]);
        assert!(appended.is_some(), "an empty batch accepts a record of any size");
        batch.build().expect("building an uncompressed batch cannot fail")
    }
}

impl From<Marker> for OffsetsMarker {
    fn from(marker: Marker) -> Self {
        let Marker { producer, committed, coordinator_epoch } = marker;
        Self { producer_id: producer.id, producer_epoch: producer.epoch, coordinator_epoch, committed }
    }
}

/// A marker that has been submitted but is not yet durable.
pub(crate) enum MarkerInFlight {
    /// Submitted to a regular partition, which fixes its append order.
    Appending { partition: Arc<Partition>, appended: oneshot::Receiver<Result<AppendedInfo, AppendFailure>> },
    /// A partition of `__consumer_offsets`: its shard writes the marker.
    Offsets { index: i32, marker: Marker },
    /// The submission failed.
    Failed(ErrorCode),
}

impl BrokerState {
    /// Submits a marker to its partition.
    pub(crate) async fn submit_marker(&self, partition: &TopicPartition, marker: Marker) -> MarkerInFlight {
        let (topic, index) = partition;
        if **topic == *offsets_topic::TOPIC {
            return MarkerInFlight::Offsets { index: *index, marker };
        }
        match self.partition_by_name(topic, *index) {
            Ok(partition) => {
                let leader_epoch = partition.leader_epoch();
                let options = AppendOptions { origin: AppendOrigin::Coordinator, leader_epoch };
                let batch = marker.batch(self.clock.now().wall_ms);
                let appended = self.group_commit.submit(&partition, batch, options).await;
                MarkerInFlight::Appending { partition, appended }
            }
            Err(error) => MarkerInFlight::Failed(error),
        }
    }

    /// Waits until a marker is durable.
    ///
    /// # Errors
    /// The error code of the failed append or sync.
    pub(crate) async fn finish_marker(&self, marker: MarkerInFlight) -> Result<(), ErrorCode> {
        match marker {
            MarkerInFlight::Failed(error) => Err(error),
            MarkerInFlight::Offsets { index, marker } => {
                self.groups.end_transaction(index, marker.into()).await
            }
            MarkerInFlight::Appending { partition, appended } => {
                let appended = appended.await.unwrap_or(Err(AppendFailure::Closed));
                let appended = appended.map_err(|failure| errors::of_append(&failure))?;
                match partition.when_durable(appended.last_offset + 1).await {
                    Ok(durable) => durable.map_err(errors::of_closed),
                    Err(_) => Err(ErrorCode::NotLeaderOrFollower),
                }
            }
        }
    }

    /// Returns whether a partition still exists in the metadata.
    fn has_partition(&self, (topic, index): &TopicPartition) -> bool {
        self.metadata.image().topic(topic).is_some_and(|topic| (0..topic.partition_count()).contains(index))
    }
}

/// Writes the markers of every shard until the broker stops.
pub(crate) async fn write_all(broker: Arc<BrokerState>) {
    let mut stopping = broker.stopping.clone();
    let mut started = broker.transactions.started();
    tokio::select! {
        _ = started.wait_for(|started| *started) => {}
        _ = stopping.wait_for(|stopping| *stopping) => return,
    }
    let mut writers = JoinSet::new();
    for index in 0..broker.transactions.shard_count() {
        writers.spawn(write_of_shard(Arc::clone(&broker), index));
    }
    tokio::select! {
        () = async { while writers.join_next().await.is_some() {} } => {}
        _ = stopping.wait_for(|stopping| *stopping) => {}
    }
}

/// Writes the markers of one shard. Never returns.
async fn write_of_shard(broker: Arc<BrokerState>, index: i32) {
    let write = |decided| write_markers(Arc::clone(&broker), index, decided);
    let mut tasks = MarkerTasks::new(write, RETRY_BACKOFF);
    let mut shard_life = None;
    loop {
        let next = broker.transactions.ask_at(index, TransactionRequest::NextDecided);
        tokio::pin!(next);
        // Never cancel the request: its reply may carry transactions that are handed out only once.
        let answer = loop {
            tokio::select! {
                answer = &mut next => break answer,
                Some(()) = tasks.tend() => {}
            }
        };
        match answer {
            Ok(TransactionReply::Decided(decided)) => {
                if shard_life.replace(decided.shard_life) != Some(decided.shard_life) {
                    tasks.end_all().await;
                }
                decided.transactions.into_iter().for_each(|decided| tasks.begin(decided));
            }
            // The shard is loading or the broker is shutting down.
            _ => {
                tasks.end_all().await;
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        }
    }
}

/// Writes a transaction's marker to all its partitions, then reports completion to the shard.
async fn write_markers(broker: Arc<BrokerState>, index: i32, decided: DecidedTransaction) {
    let DecidedTransaction { transactional_id, handed, producer, committed, partitions } = decided;
    let marker = Marker { producer, committed, coordinator_epoch: broker.metadata_leader_epoch() };
    let mut missing = partitions;
    let mut pause = RETRY_BACKOFF;
    loop {
        missing = write_once(&broker, marker, missing).await;
        if missing.is_empty() {
            break;
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(MAX_RETRY_BACKOFF);
    }
    let written = TransactionRequest::MarkersWritten { transactional_id, handed };
    // If the shard was discarded, its successor hands the transaction out again.
    let _ = broker.transactions.ask_at(index, written).await;
}

/// Writes a marker to all `partitions` concurrently and returns those that need a retry.
async fn write_once(
    broker: &BrokerState,
    marker: Marker,
    partitions: BTreeSet<TopicPartition>,
) -> BTreeSet<TopicPartition> {
    let mut in_flight = Vec::with_capacity(partitions.len());
    for partition in partitions {
        let submitted = broker.submit_marker(&partition, marker).await;
        in_flight.push((partition, submitted));
    }
    let mut missing = BTreeSet::new();
    for (partition, submitted) in in_flight {
        let Err(error) = broker.finish_marker(submitted).await else { continue };
        let (topic, index) = (&partition.0, partition.1);
        match error {
            ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced => {
                // The partition has seen a newer epoch, so it will never accept this marker.
                tracing::error!(%topic, partition = index, ?marker, error = error.name(), "skipped a marker");
            }
            _ if !broker.has_partition(&partition) => {
                tracing::info!(%topic, partition = index, "skipped the marker of a partition that was deleted");
            }
            _ => {
                tracing::warn!(%topic, partition = index, error = error.name(), "retrying a marker write");
                missing.insert(partition);
            }
        }
    }
    missing
}
