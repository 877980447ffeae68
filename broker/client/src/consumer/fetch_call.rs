//! Sends Fetch requests, without fetch sessions (KIP-227 allows that) and with topic ids where the broker
//! supports them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidemill_environment::Random;
use tidemill_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use tidemill_protocol::primitives::Records;
use tidemill_protocol::{ErrorCode, Uuid};

use super::buffered::AbortedTransaction;
use super::fetch_plan::FetchTarget;
use super::fetcher::FetchResult;
use super::shared_fetches::FetchKey;
use crate::TopicPartition;
use crate::cluster::{Cluster, Lane, Metadata};
use crate::config::ConsumerConfig;
use crate::connection::CallError;
use crate::list_offsets::isolation_code;
use crate::network;

/// First version of Fetch that identifies topics by id.
const TOPIC_IDS_SINCE: i16 = 13;
/// First version of Fetch that carries the epoch of the last fetched record.
const LAST_FETCHED_EPOCH_SINCE: i16 = 12;
/// Epoch of a request outside any session.
const NO_SESSION: i32 = -1;

/// The result for each partition of a Fetch response.
pub(super) type Answers = HashMap<TopicPartition, FetchResult>;

/// Fetches `targets` from `node`, waiting up to `max_wait` for records. Group consumers that share
/// connections also share responses. Consumers without a group, such as restore consumers, read data that no
/// other consumer reads.
pub(super) async fn fetch(
    cluster: &Cluster,
    config: &ConsumerConfig,
    node: i32,
    targets: &[FetchTarget],
    max_wait: Duration,
) -> Result<Answers, CallError> {
    let ask = ask(cluster, config, node, targets, max_wait);
    let shared = cluster.shared_fetches().filter(|_| config.group_id.is_some());
    let fetch_key = shared.and_then(|_| FetchKey::new(config, &cluster.metadata(), node, targets, max_wait));
    match shared.zip(fetch_key) {
        Some((shared, fetch_key)) => shared.fetch(fetch_key, ask).await,
        None => ask.await,
    }
}

async fn ask(
    cluster: &Cluster,
    config: &ConsumerConfig,
    node: i32,
    targets: &[FetchTarget],
    max_wait: Duration,
) -> Result<Answers, CallError> {
    let channel = cluster.lend(node, Lane::Data).await?;
    let view = cluster.metadata();
    let topics = topics(targets, &view);
    let ids_known = topics.iter().all(|topic| !topic.topic_id.is_zero());
    let version = channel.version::<FetchRequest>(if ids_known { i16::MAX } else { TOPIC_IDS_SINCE - 1 })?;
    let mut request = fetch_request(config, max_wait);
    request.topics = with_partitions(topics, targets, config, version);
    rotate(&mut request.topics, &mut network::random());
    let call = channel.call(&request, version, cluster.request_timeout());
    let answer = cluster.while_registered(node, call).await?;
    cluster.give_back(Lane::Data, channel);
    if answer.throttle_time_ms > 0 && answer.responses.is_empty() {
        // The broker reads nothing from this connection until the throttle time has passed.
        tokio::time::sleep(Duration::from_millis(answer.throttle_time_ms.unsigned_abs().into())).await;
        return Ok(all_failed(targets, ErrorCode::ThrottlingQuotaExceeded));
    }
    Ok(read_response(answer, &view))
}

/// Returns the same error for every partition.
pub(super) fn all_failed(targets: &[FetchTarget], code: ErrorCode) -> Answers {
    targets.iter().map(|target| (target.partition.clone(), answer(PartitionData::default(), code))).collect()
}

/// Starts the request at a random partition: the broker fills `fetch.max.bytes` in request order.
fn rotate(topics: &mut [FetchTopic], random: &mut dyn Random) {
    let mut index_below = |length: usize| usize::try_from(random.below(length.max(1) as u64)).unwrap_or(0);
    topics.rotate_left(index_below(topics.len()));
    for topic in topics {
        let first = index_below(topic.partitions.len());
        topic.partitions.rotate_left(first);
    }
}

/// The topics of the request, without their partitions.
fn topics(targets: &[FetchTarget], view: &Metadata) -> Vec<FetchTopic> {
    let names: BTreeMap<&Arc<str>, Uuid> = targets
        .iter()
        .map(|target| (&target.partition.topic, view.topic_id(&target.partition.topic)))
        .collect();
    let topic = |(name, topic_id): (&Arc<str>, Uuid)| FetchTopic {
        topic: name.to_string(),
        topic_id,
        partitions: Vec::new(),
    };
    names.into_iter().map(topic).collect()
}

fn with_partitions(
    mut topics: Vec<FetchTopic>,
    targets: &[FetchTarget],
    config: &ConsumerConfig,
    version: i16,
) -> Vec<FetchTopic> {
    let partition_max_bytes = i32::try_from(config.max_partition_fetch_bytes).unwrap_or(i32::MAX);
    for target in targets {
        // The topics are sorted: they come out of an ordered map.
        let found = topics.binary_search_by(|topic| topic.topic.as_str().cmp(&target.partition.topic));
        let Some(topic) = found.ok().and_then(|index| topics.get_mut(index)) else {
            continue;
        };
        topic.partitions.push(FetchPartition {
            partition: target.partition.partition,
            current_leader_epoch: target.leader_epoch,
            fetch_offset: target.position.offset,
            last_fetched_epoch: if version >= LAST_FETCHED_EPOCH_SINCE { target.position.epoch } else { -1 },
            partition_max_bytes,
            ..FetchPartition::default()
        });
    }
    topics
}

fn fetch_request(config: &ConsumerConfig, max_wait: Duration) -> FetchRequest {
    FetchRequest {
        replica_id: -1,
        max_wait_ms: i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: i32::try_from(config.fetch_min_bytes).unwrap_or(i32::MAX),
        max_bytes: i32::try_from(config.fetch_max_bytes).unwrap_or(i32::MAX),
        isolation_level: isolation_code(config.isolation_level),
        session_id: 0,
        session_epoch: NO_SESSION,
        ..FetchRequest::default()
    }
}

fn read_response(response: FetchResponse, view: &Metadata) -> Answers {
    let mut answers = HashMap::new();
    let whole = ErrorCode::from_code(response.error_code);
    for topic in response.responses {
        let name = if topic.topic.is_empty() {
            view.topic_name(topic.topic_id).map(Arc::clone)
        } else {
            Some(Arc::from(topic.topic))
        };
        let Some(name) = name else { continue };
        for row in topic.partitions {
            let partition = TopicPartition::new(Arc::clone(&name), row.partition_index);
            answers.insert(partition, answer(row, whole));
        }
    }
    answers
}

fn answer(row: PartitionData, whole: ErrorCode) -> FetchResult {
    let code = ErrorCode::from_code(row.error_code);
    let aborted = row.aborted_transactions.unwrap_or_default().into_iter();
    FetchResult {
        code: if whole == ErrorCode::None { code } else { whole },
        high_watermark: row.high_watermark,
        last_stable_offset: row.last_stable_offset,
        diverging_end: (row.diverging_epoch.end_offset >= 0).then_some(row.diverging_epoch.end_offset),
        aborted: aborted
            .map(|row| AbortedTransaction { producer_id: row.producer_id, first_offset: row.first_offset })
            .collect(),
        records: match row.records {
            Some(Records::Inline(bytes)) => bytes,
            Some(Records::Deferred(_)) | None => Bytes::new(),
        },
    }
}

#[cfg(test)]
mod tests {
    use tidemill_protocol::{Message, Writer};

    use super::super::partition_state::Position;
    use super::*;

    #[test]
    fn a_request_can_be_encoded_in_every_version() {
        let config = ConsumerConfig::new("localhost:9092");
        let position = Position { offset: 7, epoch: 3 };
        let targets = [FetchTarget {
            partition: TopicPartition::new("t", 0),
            generation: 1,
            position,
            leader_epoch: 3,
        }];
        for version in FetchRequest::VERSIONS {
            let mut request = fetch_request(&config, Duration::ZERO);
            request.topics =
                with_partitions(topics(&targets, &Metadata::default()), &targets, &config, version);
            assert!(request.encode(&mut Writer::default(), version).is_ok(), "version {version}");
        }
    }
}
