//! Fetch: returns whole batches from several partitions, long-polling until `min_bytes` are available.
//!
//! The handler registers a waiter on every partition, then reads. If there is too little data, it waits for a
//! high watermark to advance and reads again, until `max_wait_ms` expires. Record data is not copied: the
//! response holds file regions, which the connection sends. A follower reads up to the end of the log, and waits for an
//! append.
//!
//! Fetch sessions (KIP-227, see `fetch_session` and `fetch_selection`) supply the partitions to read, and remove
//! unchanged partitions from the response afterwards.

use std::ops::RangeInclusive;
use std::time::Duration;

use tidemill_access::AclOperation;
use tidemill_log::Chunk;
use tidemill_protocol::messages::fetch::{
    FetchRequest, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint,
};
use tidemill_protocol::{ErrorCode, Records};

use super::RequestContext;
use super::fetch_reader::{FetchReader, FetchedPartition, ResponseBudget};
use super::fetch_selection::{SelectedPartition, Selection, TopicTargets};
use super::leader_hints::{Hint, LeaderHints};
use super::throttle::Throttle;
use crate::broker_state::{Advertised, BrokerState};
use crate::catalog::security::QuotaKind;
use crate::cluster::read_barrier;
use crate::fetch_session::sessions::FetchSessions;
use crate::partition::leader::{Isolation, Leader};
use crate::partition::partition::PartitionId;
use crate::partition::waiters::FetchWaiter;

pub(super) const VERSIONS: RangeInclusive<i16> = 4..=18;
/// First version that identifies topics by id.
pub(super) const TOPIC_IDS_SINCE: i16 = 13;
/// First version that has the addresses of leaders (KIP-951).
const HINTS_SINCE: i16 = 16;

/// A response and the record data for its deferred `records` fields.
pub(super) struct FetchReply {
    pub(super) response: FetchResponse,
    pub(super) fillings: Vec<Vec<Chunk>>,
}

impl FetchReply {
    fn failed(error: ErrorCode) -> Self {
        Self {
            response: FetchResponse { error_code: error.code(), ..FetchResponse::default() },
            fillings: Vec::new(),
        }
    }
}

/// One round of reading all partitions.
#[derive(Default)]
struct ReadRound {
    response: FetchResponse,
    fillings: Vec<Vec<Chunk>>,
    size_bytes: u64,
    /// The round has an error or a diverging epoch, so the response must be sent immediately.
    urgent: bool,
    /// The partitions that the next request of a session must read again.
    unfinished: Vec<PartitionId>,
}

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    mut request: FetchRequest,
) -> FetchReply {
    if request.replica_state.replica_id >= 0
        && let Some(cluster) = &broker.cluster
        && context.cluster_allows(AclOperation::ClusterAction)
    {
        if request.cluster_id.as_deref().is_some_and(|id| id != broker.cluster_id()) {
            return FetchReply::failed(ErrorCode::InconsistentClusterId);
        }
        // Client quotas do not apply to replication.
        let sessions = cluster.follower_sessions.of(&request, || broker.random.lock().next_u64());
        return read_in_session(broker, context, &request, &sessions).await;
    }
    let mut throttle = Throttle::new(broker, context);
    request.max_bytes = request.max_bytes.min(throttle.fetch_allowance().await);
    let mut reply = throttle.timing(read_in_session(broker, context, &request, &broker.fetch_sessions)).await;
    let partitions = reply.response.responses.iter().flat_map(|topic| &topic.partitions);
    let size_bytes =
        partitions.filter_map(|partition| partition.records.as_ref()).map(Records::size_bytes).sum();
    throttle.count_bytes(QuotaKind::ConsumerByteRate, size_bytes);
    reply.response.throttle_time_ms = throttle.finish();
    reply
}

async fn read_in_session(
    broker: &BrokerState,
    context: &RequestContext,
    request: &FetchRequest,
    sessions: &FetchSessions,
) -> FetchReply {
    let by_id = context.version >= TOPIC_IDS_SINCE;
    match sessions.resume(broker.clock.now().monotonic, request, by_id) {
        Ok(ticket) => {
            let mut reply =
                read(broker, context, request, Selection::new(broker, context, request, &ticket)).await;
            sessions.finish(broker.clock.now().monotonic, ticket, request, &mut reply.response);
            if reply.response.responses.is_empty() {
                reply.fillings.clear();
            }
            reply
        }
        Err(error) => FetchReply::failed(error),
    }
}

/// Reads the selected partitions, waiting for `min_bytes` if necessary.
async fn read(
    broker: &BrokerState,
    context: &RequestContext,
    request: &FetchRequest,
    mut selection: Selection<'_>,
) -> FetchReply {
    let deadline = tokio::time::Instant::now() + milliseconds(request.max_wait_ms);
    let min_bytes = u64::try_from(request.min_bytes).unwrap_or(0);
    let has_partitions = selection.is_in_session() || !selection.topics.is_empty();
    let wait = request.max_wait_ms > 0 && min_bytes > 0 && has_partitions;
    let reader = FetchReader::new(broker, context.version, request);
    let limit = broker.config.network.fetch_max_bytes.min(u32::try_from(request.max_bytes).unwrap_or(0));
    let mut is_last_round = !wait;
    let mut round = loop {
        if wait || selection.is_in_session() {
            let targets = selection.topics.iter().flat_map(|topic| &topic.targets);
            for partition in targets.filter_map(|target| target.partition.as_ref().ok()) {
                partition.park_fetch(&selection.waiter, reader.isolation);
            }
        }
        let round = read_all(&reader, limit, &mut selection.topics);
        if is_last_round || round.urgent || round.size_bytes >= min_bytes {
            break round;
        }
        is_last_round = !may_find_more(broker, &selection.waiter, deadline).await;
        // A new high watermark does not end a follower's wait, but its response must have it.
        if is_last_round && !(selection.is_in_session() && selection.waiter.has_woken()) {
            break round;
        }
        selection.add_changed();
    };
    if selection.is_in_session() {
        selection.waiter.keep_awake(round.unfinished);
    }
    if reader.isolation != Isolation::Follower {
        if round.urgent {
            confirm_out_of_range(broker, &selection.topics, &mut round.response).await;
        }
        count(broker, &selection.topics, &round.response);
    }
    if round.urgent && context.version >= HINTS_SINCE {
        add_hints(LeaderHints::new(broker, &context.endpoint), &mut round.response);
    }
    FetchReply { response: round.response, fillings: round.fillings }
}

/// Waits for more records. Returns false at the deadline or at shutdown.
async fn may_find_more(broker: &BrokerState, waiter: &FetchWaiter, deadline: tokio::time::Instant) -> bool {
    let mut stopping = broker.stopping.clone();
    tokio::select! {
        () = waiter.changed() => true,
        _ = stopping.wait_for(|stopping| *stopping) => false,
        () = tokio::time::sleep_until(deadline) => false,
    }
}

/// Keeps OFFSET_OUT_OF_RANGE for an offset beyond the log end only if no later leader can have that offset.
async fn confirm_out_of_range(broker: &BrokerState, topics: &[TopicTargets], response: &mut FetchResponse) {
    let mut is_caught_up = None;
    for (topic, answers) in topics.iter().zip(&mut response.responses) {
        for (SelectedPartition { wanted, partition, .. }, answer) in
            topic.targets.iter().zip(&mut answers.partitions)
        {
            if answer.error_code != ErrorCode::OffsetOutOfRange.code()
                || wanted.fetch_offset < answer.log_start_offset
            {
                continue;
            }
            if is_caught_up.is_none() {
                is_caught_up = Some(read_barrier::catch_up(broker).await);
            }
            if is_caught_up != Some(true) || !partition.as_ref().is_ok_and(Leader::is_current) {
                *answer = FetchedPartition::refused(wanted.partition, ErrorCode::NotLeaderOrFollower).data;
            }
        }
    }
}

/// Updates the metrics of consumers.
fn count(broker: &BrokerState, topics: &[TopicTargets], response: &FetchResponse) {
    for (topic, answers) in topics.iter().zip(&response.responses) {
        for (target, answer) in topic.targets.iter().zip(&answers.partitions) {
            if answer.error_code != ErrorCode::None.code() {
                broker.metrics.count_failed_fetch();
            }
            let size_bytes = answer.records.as_ref().map_or(0, Records::size_bytes);
            if let Ok(partition) = &target.partition
                && size_bytes > 0
            {
                broker
                    .metrics
                    .count_fetched(partition.topic(), u64::try_from(size_bytes).unwrap_or(u64::MAX));
            }
        }
    }
}

/// Reads every partition once. The first read of a partition also checks the reader's position.
fn read_all(reader: &FetchReader<'_>, limit: u32, topics: &mut [TopicTargets]) -> ReadRound {
    let mut round = ReadRound::default();
    for topic in topics {
        let mut partitions = Vec::with_capacity(topic.targets.len());
        for SelectedPartition { wanted, partition, is_checked } in &mut topic.targets {
            let left = u32::try_from(u64::from(limit).saturating_sub(round.size_bytes)).unwrap_or(u32::MAX);
            let budget = ResponseBudget { left, first: round.size_bytes == 0 };
            let found = match partition {
                Ok(partition) => {
                    let is_first = !std::mem::replace(is_checked, true);
                    let early = is_first.then(|| reader.check_position(partition, wanted)).flatten();
                    let found = early.unwrap_or_else(|| reader.read(partition, wanted, budget));
                    if found.is_behind || found.is_urgent {
                        round.unfinished.push(partition.id());
                    }
                    found
                }
                Err(error) => FetchedPartition::refused(wanted.partition, *error),
            };
            round.size_bytes += u64::from(found.size_bytes);
            if found.size_bytes > 0 {
                round.fillings.push(found.chunks);
            }
            round.urgent |= found.is_urgent;
            partitions.push(found.data);
        }
        let answers = FetchableTopicResponse { topic: topic.name.clone(), topic_id: topic.id, partitions };
        round.response.responses.push(answers);
    }
    round
}

fn add_hints(mut hints: LeaderHints<'_>, response: &mut FetchResponse) {
    for topic in &mut response.responses {
        for partition in &mut topic.partitions {
            let hint =
                hints.find(partition.error_code, topic.topic_id, &topic.topic, partition.partition_index);
            if let Some(Hint { leader_id, leader_epoch }) = hint {
                partition.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            }
        }
    }
    let endpoint = |Advertised { node_id, rack, host, port }| NodeEndpoint { node_id, host, port, rack };
    response.node_endpoints = hints.into_leaders().map(endpoint).collect();
}

fn milliseconds(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}
