//! Appends transaction markers to the partitions that this broker leads.
//!
//! A marker that arrives late would end its producer's next transaction. Three checks prevent that. The log rejects an
//! earlier coordinator epoch. This broker rejects an attempt that is older than one it has seen. A request names the
//! partition's leader epoch, so it fails after a restart or a leader change, when that memory is lost or elsewhere.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_log::{AppendOrigin, AppendedInfo};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::{BatchBuilder, BatchOptions, EndTransactionMarker, ProducerIdentity};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::transactional_id::{Producer, TopicPartition};
use crate::broker_state::BrokerState;
use crate::coordinator_shard::step::OffsetsMarker;
use crate::group::offsets_topic;
use crate::handlers::errors;
use crate::partition::group_commit::AppendFailure;
use crate::partition::leader::Leader;

/// Sequence number of a control batch.
const NO_SEQUENCE: i32 = -1;
/// How long a request waits for its markers to be committed.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long a producer's last attempt is remembered. TCP gives up on a request much sooner.
const ATTEMPT_RETENTION: Duration = Duration::from_secs(60 * 60);

/// The outcome of a producer's transaction, for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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

/// One attempt of a coordinator to write a marker to the partitions of one broker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct MarkerWrite {
    pub(crate) marker: Marker,
    /// Increases within a coordinator epoch.
    pub(crate) attempt: u64,
    /// Each with its leader epoch.
    pub(crate) partitions: Vec<(TopicPartition, i32)>,
}

/// The latest attempt for each producer id.
#[derive(Debug, Default)]
pub(crate) struct MarkerAttempts(Mutex<AttemptsByProducer>);

#[derive(Debug, Default)]
struct AttemptsByProducer {
    latest: BTreeMap<i64, (Instant, Arc<tokio::sync::Mutex<MarkerAttempt>>)>,
    /// The size at which expired entries are next removed.
    prune_at: usize,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MarkerAttempt {
    coordinator_epoch: i32,
    number: u64,
}

impl MarkerAttempts {
    fn of(&self, producer_id: i64) -> Arc<tokio::sync::Mutex<MarkerAttempt>> {
        let mut all = self.0.lock();
        if all.latest.len() >= all.prune_at {
            all.latest.retain(|_, (used_at, _)| used_at.elapsed() < ATTEMPT_RETENTION);
            all.prune_at = all.latest.len() * 2 + 1;
        }
        let (used_at, latest) =
            all.latest.entry(producer_id).or_insert_with(|| (Instant::now(), Arc::default()));
        *used_at = Instant::now();
        Arc::clone(latest)
    }
}

/// Carries out a coordinator's attempt, unless a later one has arrived. Returns an error code for each partition.
pub(crate) async fn write_in_order(broker: &BrokerState, request: MarkerWrite) -> Vec<ErrorCode> {
    let MarkerWrite { marker, attempt, partitions } = request;
    let attempt = MarkerAttempt { coordinator_epoch: marker.coordinator_epoch, number: attempt };
    let latest = broker.marker_attempts.of(marker.producer.id);
    // Held until the markers are appended, so that a later attempt cannot overtake this one.
    let mut latest = latest.lock().await;
    if attempt < *latest {
        return vec![ErrorCode::TransactionCoordinatorFenced; partitions.len()];
    }
    *latest = attempt;
    write(broker, marker, &partitions).await
}

/// Writes a marker to all `partitions` concurrently, and returns an error code for each once it is committed. A leader epoch
/// of -1 matches any.
pub(crate) async fn write(
    broker: &BrokerState,
    marker: Marker,
    partitions: &[(TopicPartition, i32)],
) -> Vec<ErrorCode> {
    let mut in_flight = Vec::with_capacity(partitions.len());
    for (partition, leader_epoch) in partitions {
        in_flight.push(submit(broker, marker, partition, *leader_epoch).await);
    }
    let deadline = Instant::now() + TIMEOUT;
    let mut results = Vec::with_capacity(in_flight.len());
    for submitted in in_flight {
        let finished = timeout_at(deadline, async { submitted?.finish(broker, marker).await }).await;
        results.push(finished.unwrap_or(Err(ErrorCode::RequestTimedOut)).err().unwrap_or(ErrorCode::None));
    }
    results
}

/// A marker that is not committed yet.
enum InFlight {
    /// Submitted to a regular partition, which fixes its append order.
    Appending { partition: Leader, appended: oneshot::Receiver<Result<AppendedInfo, AppendFailure>> },
    /// A partition of `__consumer_offsets`: its shard writes the marker.
    Offsets { index: i32 },
}

async fn submit(
    broker: &BrokerState,
    marker: Marker,
    partition: &TopicPartition,
    leader_epoch: i32,
) -> Result<InFlight, ErrorCode> {
    let TopicPartition { topic, index } = partition;
    let partition = broker.leader_by_name(topic, *index)?;
    partition.check_epoch(leader_epoch)?;
    if **topic == *offsets_topic::TOPIC {
        return Ok(InFlight::Offsets { index: *index });
    }
    partition.check_min_isr()?;
    let batch = marker.batch(broker.clock.now().wall_ms);
    let options = partition.append_options(AppendOrigin::Coordinator);
    let appended = broker.group_commit.submit(&partition, batch, options).await;
    Ok(InFlight::Appending { partition, appended })
}

impl InFlight {
    async fn finish(self, broker: &BrokerState, marker: Marker) -> Result<(), ErrorCode> {
        match self {
            Self::Offsets { index } => broker.groups.end_transaction(index, marker.into()).await,
            Self::Appending { partition, appended } => {
                let appended = appended.await.unwrap_or(Err(AppendFailure::Closed));
                let appended = appended.map_err(|failure| errors::of_append(&failure))?;
                match partition.when_durable(appended.last_offset + 1).await {
                    Ok(durable) => durable.map_err(errors::of_closed),
                    Err(_) => Err(ErrorCode::NotLeaderOrFollower),
                }
            }
        }
    }
}
