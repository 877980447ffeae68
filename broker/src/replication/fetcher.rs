//! Copies the records of all partitions that one other broker leads, with one Fetch request at a time.
//!
//! A request reports each partition's log end offset and the leader epoch of its last batch. If the leader's
//! log agrees up to there, the leader takes that offset as the follower's progress and returns the following
//! batches. Otherwise it returns the diverging epoch, and the follower truncates and fetches again (KIP-595).
//!
//! # Invariants
//!
//! * Fetched records are appended, and synced if the partition requires it, before the next request reports
//!   them.
//! * A response changes a log only while this broker still follows in the leader epoch of the request.
//! * A follower's high watermark never exceeds its log end offset.
//! * A partition that fails or is throttled leaves the fetch session for a time, and the others continue. A
//!   failed request delays all partitions, and the next one is a full request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic, ReplicaState,
};
use tidemill_protocol::{ErrorCode, Records};
use tokio::sync::watch;

use super::follower::{self, FollowError};
use super::session::FollowerSession;
use super::throttle::ThrottleSide;
use crate::broker_state::BrokerState;
use crate::catalog::cluster::Address;
use crate::catalog::image::MetadataImage;
use crate::cluster::node::Cluster;
use crate::error_chain::chain;
use crate::partition::partition::{Partition, PartitionId};
use crate::peer::connection::{PeerConnection, PeerError};
use crate::peer::messages::Rejection;

/// The first Fetch version with the follower's broker epoch (KIP-903).
const FETCH_VERSION: i16 = 15;
/// The first backoff after an error. Most errors mean that the leader has not seen the latest metadata yet.
const MIN_BACKOFF: Duration = Duration::from_millis(10);
/// The number of consecutive failures after which an ordinary error is logged.
const FAILURES_TO_LOG: u32 = 8;
/// The interval between checks whether a throttled replica may fetch again.
const THROTTLE_CHECK: Duration = Duration::from_millis(50);

/// A partition, and the leader epoch in which this broker follows it.
#[derive(Debug, Clone)]
pub(super) struct FollowedPartition {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: i32,
}

impl PartialEq for FollowedPartition {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.partition, &other.partition) && self.epoch == other.epoch
    }
}

/// The assignment of a fetcher.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct FetcherAssignment {
    pub(super) address: Address,
    pub(super) broker_epoch: i64,
    /// Sorted by id.
    pub(super) partitions: Vec<FollowedPartition>,
}

#[derive(Debug, Default)]
struct FetchBackoff {
    failures: u32,
    until: Duration,
}

impl FetchBackoff {
    /// Returns whether the failure should be logged.
    fn fail(&mut self, now: Duration, max: Duration) -> bool {
        self.until = now + (MIN_BACKOFF * 2_u32.pow(self.failures.min(16))).min(max.max(MIN_BACKOFF));
        self.failures = self.failures.saturating_add(1);
        self.failures == FAILURES_TO_LOG
    }
}

struct ReplicaFetcher<'a> {
    broker: &'a BrokerState,
    cluster: &'a Cluster,
    leader: i32,
    work: FetcherAssignment,
    connection: Option<PeerConnection>,
    backoff: FetchBackoff,
    backoffs: BTreeMap<PartitionId, FetchBackoff>,
    session: FollowerSession,
    /// The position of the partition that comes first in the next full request, which is the one that always gets a batch.
    first: usize,
}

/// Runs until the sender of `work` is dropped.
pub(super) async fn run(broker: Arc<BrokerState>, leader: i32, mut work: watch::Receiver<FetcherAssignment>) {
    let Some(cluster) = &broker.cluster else { return };
    let mut session = FollowerSession::default();
    loop {
        session.reset();
        let mut fetcher = ReplicaFetcher {
            broker: &broker,
            cluster,
            leader,
            work: work.borrow_and_update().clone(),
            connection: None,
            backoff: FetchBackoff::default(),
            backoffs: BTreeMap::new(),
            session,
            first: 0,
        };
        // New work abandons the waiting request and its connection, but never a response that is being applied.
        loop {
            tokio::select! {
                biased;
                changed = work.changed() => if changed.is_ok() { break } else { return },
                response = fetcher.fetch() => fetcher.apply(response).await,
            }
        }
        session = fetcher.session;
    }
}

impl ReplicaFetcher<'_> {
    fn now(&self) -> Duration {
        self.broker.clock.now().monotonic
    }

    /// Returns the next response.
    async fn fetch(&mut self) -> FetchResponse {
        loop {
            if let Some(pause) = self.backoff.until.checked_sub(self.now()) {
                tokio::time::sleep(pause).await;
            }
            let (request, wait) = self.request();
            if self.session.is_empty() {
                self.session.reset();
                tokio::time::sleep(wait).await;
                continue;
            }
            let limit = wait + self.cluster.config.max_lag / 2;
            let sent = tokio::time::timeout(limit, self.send(&request)).await;
            match sent.unwrap_or(Err(PeerError::Timeout(limit))).inspect_err(|_| self.session.reset()) {
                Ok(response) => {
                    self.backoff = FetchBackoff::default();
                    self.session.advance(response.session_id);
                    return response;
                }
                Err(error) if self.backoff.fail(self.now(), self.cluster.config.fetch_backoff) => {
                    tracing::warn!(
                        "cannot replicate from broker {} at {}: {error}",
                        self.leader,
                        self.work.address
                    );
                }
                Err(_) => {}
            }
        }
    }

    async fn send(&mut self, request: &FetchRequest) -> Result<FetchResponse, PeerError> {
        let role = self.cluster.broker.as_ref().expect("only brokers have replicas");
        let mut connection = match self.connection.take().filter(|connection| !connection.has_expired()) {
            Some(connection) => connection,
            None => role.peers.connect(&self.work.address).await?,
        };
        let response = connection.call(request, FETCH_VERSION).await?;
        self.connection = Some(connection);
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(response),
            error => Err(Rejection::refused(error, error.name()).into()),
        }
    }

    /// Returns the time for which a partition must not be fetched, if any.
    fn pause_of(&self, partition: &Partition, image: &MetadataImage, now: Duration) -> Option<Duration> {
        let id = partition.id();
        if let Some(pause) = self.backoffs.get(&id).and_then(|backoff| backoff.until.checked_sub(now)) {
            Some(pause + Duration::from_millis(1))
        } else if self.cluster.throttles.is_exceeded(ThrottleSide::Follower, now)
            && ThrottleSide::Follower.rate(self.broker, image, id, self.broker.node_id).is_some()
        {
            Some(THROTTLE_CHECK)
        } else {
            partition.has_failed().then_some(Duration::MAX)
        }
    }

    /// Returns the next request of the session, and the time until a paused partition may be fetched again.
    fn request(&mut self) -> (FetchRequest, Duration) {
        let config = &self.cluster.config;
        let now = self.now();
        let image = self.broker.metadata.image();
        let mut wait = config.fetch_wait;
        let mut topics = Vec::<FetchTopic>::new();
        let mut forgotten_topics_data = Vec::new();
        for position in self.session.take_pending(self.work.partitions.len(), self.first) {
            let FollowedPartition { partition, epoch } = &self.work.partitions[position];
            let PartitionId { topic_id, index } = partition.id();
            if let Some(pause) = self.pause_of(partition, &image, now) {
                wait = wait.min(pause);
                if self.session.pause(position) {
                    forgotten_topics_data.push(ForgottenTopic {
                        topic_id,
                        partitions: vec![index],
                        ..Default::default()
                    });
                }
                continue;
            }
            self.session.include(position);
            let wanted = partition.with_log(|log| FetchPartition {
                partition: index,
                current_leader_epoch: *epoch,
                fetch_offset: log.end_offset(),
                last_fetched_epoch: log.latest_epoch().unwrap_or(-1),
                log_start_offset: log.start_offset(),
                partition_max_bytes: config.fetch_partition_bytes,
                ..FetchPartition::default()
            });
            match topics.last_mut().filter(|topic| topic.topic_id == topic_id) {
                Some(topic) => topic.partitions.push(wanted),
                None => {
                    topics.push(FetchTopic { topic_id, partitions: vec![wanted], ..FetchTopic::default() })
                }
            }
        }
        let request = FetchRequest {
            cluster_id: Some(self.broker.cluster_id().to_owned()),
            replica_state: ReplicaState {
                replica_id: self.broker.node_id,
                replica_epoch: self.work.broker_epoch,
            },
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: config.fetch_response_bytes,
            session_id: self.session.id,
            session_epoch: self.session.epoch,
            topics,
            forgotten_topics_data,
            ..FetchRequest::default()
        };
        (request, wait)
    }

    async fn apply(&mut self, response: FetchResponse) {
        let image = self.broker.metadata.image();
        for topic in response.responses {
            for data in topic.partitions {
                let id = PartitionId { topic_id: topic.topic_id, index: data.partition_index };
                let Ok(position) =
                    self.work.partitions.binary_search_by_key(&id, |followed| followed.partition.id())
                else {
                    continue;
                };
                self.session.touch(position);
                let size_bytes = data.records.as_ref().map_or(0, Records::size_bytes);
                if size_bytes > 0 {
                    self.first = position + 1;
                    if let Some(rate) =
                        ThrottleSide::Follower.rate(self.broker, &image, id, self.broker.node_id)
                    {
                        self.cluster.throttles.record(ThrottleSide::Follower, size_bytes, rate, self.now());
                    }
                }
                let followed = &self.work.partitions[position];
                let Err(error) = follower::apply(self.broker, followed, data).await else {
                    self.backoffs.remove(&id);
                    continue;
                };
                let now = self.now();
                let backoff = self.backoffs.entry(id).or_default();
                let is_unusual = backoff.failures == 0
                    && !matches!(error, FollowError::Leader(_) | FollowError::EpochEnded);
                if backoff.fail(now, self.cluster.config.fetch_backoff) || is_unusual {
                    tracing::warn!(topic = %followed.partition.topic(), partition = id.index, leader = self.leader,
                        error = chain(&error), "cannot replicate a partition; retrying");
                }
            }
        }
    }
}
