//! Sends commit and abort markers to the partitions of decided transactions.
//!
//! ```text
//! shard --decided, durable--> writer of the shard --marker--> leader of every partition --all durable--> shard
//! ```
//! A marker is retried until it is durable or its partition is deleted. Each shard has one writer, which runs
//! one task per transaction (`marker_tasks`). When a shard is reloaded, its old tasks are stopped before new
//! ones start, because a late marker would end the producer's next transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use tidemill_protocol::ErrorCode;
use tokio::task::{AbortHandle, JoinSet};

use super::coordinator::{DecidedTransaction, TransactionReply, TransactionRequest, TransactionShard};
use super::marker_log::{self, Marker, MarkerWrite};
use super::marker_tasks::MarkerTasks;
use super::transactional_id::TopicPartition;
use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::cluster::read_barrier;
use crate::coordinator_shard::shards::ShardHandle;
use crate::peer::messages::PeerRequest;

/// The first backoff before retrying a marker write or a request to a shard.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
/// Limit of the exponential backoff. A log that rejects writes may do so until the broker is restarted.
const MAX_RETRY_BACKOFF: Duration = Duration::from_secs(3);

/// The marker writer of one shard in one coordinator epoch.
struct MarkerWriter {
    broker: Arc<BrokerState>,
    shard: ShardHandle<TransactionShard>,
    attempts: AtomicU64,
}

/// Runs a writer for every shard on this broker, for the life of the broker.
pub(crate) async fn write_all(broker: Arc<BrokerState>) {
    let mut running = broker.transactions.running();
    let mut tasks = JoinSet::new();
    let mut writers: BTreeMap<(i32, i32), AbortHandle> = BTreeMap::new();
    loop {
        let shards = running.borrow_and_update().clone();
        let has_ended = |(index, epoch): &(i32, i32), _: &mut _| {
            shards.get(index).is_none_or(|shard| shard.epoch != *epoch)
        };
        writers.extract_if(.., has_ended).for_each(|(_, writer)| writer.abort());
        for (index, shard) in shards {
            writers.entry((index, shard.epoch)).or_insert_with(|| {
                tasks.spawn(
                    Arc::new(MarkerWriter {
                        broker: Arc::clone(&broker),
                        shard,
                        attempts: AtomicU64::new(0),
                    })
                    .run(),
                )
            });
        }
        while tasks.try_join_next().is_some() {}
        if running.changed().await.is_err() {
            return;
        }
    }
}

impl MarkerWriter {
    /// Never returns.
    async fn run(self: Arc<Self>) {
        let mut tasks = MarkerTasks::new(|decided| Arc::clone(&self).complete(decided), RETRY_BACKOFF);
        let mut shard_life = None;
        loop {
            let next = self.shard.ask(TransactionRequest::NextDecided);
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
                // The shard is loading or has ended.
                _ => {
                    tasks.end_all().await;
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
            }
        }
    }

    /// Writes a transaction's marker to all its partitions, then reports completion to the shard.
    async fn complete(self: Arc<Self>, decided: DecidedTransaction) {
        let DecidedTransaction { transactional_id, handed, producer, committed, partitions } = decided;
        let marker = Marker { producer, committed, coordinator_epoch: self.shard.epoch };
        let mut missing = partitions;
        let mut pause = RETRY_BACKOFF;
        loop {
            let mut images = self.broker.metadata.subscribe();
            let failed = self.write_once(marker, &mut missing).await;
            if missing.is_empty() {
                break;
            }
            if let Some((TopicPartition { topic, index }, error)) =
                failed.filter(|_| pause == MAX_RETRY_BACKOFF)
            {
                tracing::warn!(%topic, partition = index, transactional_id, error = error.name(), "retrying a marker write");
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
            // New metadata may have a new leader.
            if tokio::time::timeout(pause, images.changed()).await.is_err() {
                pause = (pause * 2).min(MAX_RETRY_BACKOFF);
            }
        }
        // If the shard was discarded, its successor hands the transaction out again.
        let _ = self.shard.ask(TransactionRequest::MarkersWritten { transactional_id, handed }).await;
    }

    /// Sends the marker to the leaders of the `missing` partitions, and removes the partitions that need no retry. Returns
    /// one of the errors.
    async fn write_once(
        &self,
        marker: Marker,
        missing: &mut BTreeSet<TopicPartition>,
    ) -> Option<(TopicPartition, ErrorCode)> {
        let image = self.without_deleted(missing).await;
        let mut by_leader = BTreeMap::<i32, Vec<_>>::new();
        let mut failed = None;
        for partition in missing.iter() {
            let state = image.topic(&partition.topic).and_then(|topic| topic.partition(partition.index));
            match state.and_then(|state| Some((state.leader?, state.leader_epoch))) {
                Some((leader, epoch)) => {
                    by_leader.entry(leader).or_default().push((partition.clone(), epoch))
                }
                None => failed = Some((partition.clone(), ErrorCode::LeaderNotAvailable)),
            }
        }
        let attempt = self.attempts.fetch_add(1, Ordering::Relaxed);
        let sends = by_leader.iter().map(|(leader, partitions)| {
            self.send(*leader, MarkerWrite { marker, attempt, partitions: partitions.clone() })
        });
        for (partitions, errors) in by_leader.values().zip(join_all(sends).await) {
            for ((partition, _), error) in partitions.iter().zip(errors) {
                if self.is_settled(partition, marker, error) {
                    missing.remove(partition);
                } else {
                    failed = Some((partition.clone(), error));
                }
            }
        }
        failed
    }

    fn is_settled(&self, partition: &TopicPartition, marker: Marker, error: ErrorCode) -> bool {
        let TopicPartition { topic, index } = partition;
        let is_outdated = match error {
            // The producer has a later epoch, so this transaction has ended in the partition.
            ErrorCode::InvalidProducerEpoch => true,
            // In a cluster, a successor has taken over, and this coordinator must not complete anything.
            ErrorCode::TransactionCoordinatorFenced => self.broker.cluster.is_none(),
            _ => false,
        };
        if is_outdated {
            tracing::warn!(%topic, partition = index, ?marker, error = error.name(), "skipped an outdated marker");
        }
        is_outdated || error == ErrorCode::None
    }

    /// Removes the deleted partitions, and returns the current image. A partition that this broker has not heard of yet is
    /// not deleted, so the controller must confirm the image.
    async fn without_deleted(&self, partitions: &mut BTreeSet<TopicPartition>) -> Arc<MetadataImage> {
        let exists = |image: &MetadataImage, partition: &TopicPartition| {
            image.topic(&partition.topic).is_some_and(|topic| topic.partition(partition.index).is_some())
        };
        let image = self.broker.metadata.image();
        if partitions.iter().all(|partition| exists(&image, partition))
            || !read_barrier::catch_up(&self.broker).await
        {
            return image;
        }
        let image = self.broker.metadata.image();
        for TopicPartition { topic, index } in
            partitions.extract_if(.., |partition| !exists(&image, partition))
        {
            tracing::info!(%topic, partition = index, "skipped the marker of a partition that was deleted");
        }
        image
    }

    async fn send(&self, leader: i32, request: MarkerWrite) -> Vec<ErrorCode> {
        if leader == self.broker.node_id {
            return marker_log::write_in_order(&self.broker, request).await;
        }
        let count = request.partitions.len();
        match self.broker.call_broker::<Vec<i16>>(leader, &PeerRequest::WriteMarkers(request)).await {
            Some(codes) => codes.into_iter().map(ErrorCode::from_code).collect(),
            None => vec![ErrorCode::BrokerNotAvailable; count],
        }
    }
}
