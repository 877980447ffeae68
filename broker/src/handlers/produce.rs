//! Produce: submits batches to their partitions, then waits for the durability that `acks` requires.
//!
//! Version 0 is advertised because older librdkafka otherwise disables compression (KAFKA-18659). Versions 0
//! to 2 cannot carry format 2 batches, so they close the connection, as in Kafka 4. With acks=0 there is no
//! response, and an error closes the connection.
//!
//! Batches from one connection stay in order: while a request waits for the transaction coordinator, the next
//! one waits too.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use tidemill_access::AclOperation;
use tidemill_log::{AppendError, AppendOrigin, AppendedInfo, ValidationError};
use tidemill_protocol::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceData,
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use tidemill_protocol::records::{Compression, RecordBatch};
use tidemill_protocol::{ErrorCode, Records, Uuid};
use tokio::sync::oneshot;

use super::leader_hints::{Hint, LeaderHints};
use super::{RequestContext, errors};
use crate::broker_state::{Advertised, BrokerState, Endpoint};
use crate::catalog::image::MetadataImage;
use crate::catalog::topics;
use crate::cluster::read_barrier;
use crate::config::flush_policy::FlushPolicy;
use crate::error_chain::chain;
use crate::partition::group_commit::AppendFailure;
use crate::partition::leader::Leader;
use crate::partition::partition::PartitionId;
use crate::transaction::admission::TransactionalProduce;

pub(super) const ADVERTISED: RangeInclusive<i16> = 0..=13;
/// First version that identifies topics by id.
const TOPIC_IDS_SINCE: i16 = 13;
/// First version that names the current leader (KIP-951).
const HINTS_SINCE: i16 = 10;
/// First version that supports Zstandard (KIP-110).
const ZSTD_SINCE: i16 = 7;

/// How to complete a Produce request.
pub(super) enum ProduceOutcome {
    Respond(ProduceResponse),
    NoResponse,
    Close,
}

/// A request whose batches have been submitted, which fixes their append order.
pub(super) struct SubmittedProduce {
    acks: Acks,
    timeout: Duration,
    /// `None` if the response cannot have leader hints.
    endpoint: Option<Endpoint>,
    topics: Vec<SubmittedTopic>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Acks {
    None,
    Leader,
    All,
}

struct SubmittedTopic {
    name: String,
    topic_id: Uuid,
    partitions: Vec<(i32, Result<SubmittedBatch, PartitionError>)>,
}

/// A batch that has not been submitted yet.
struct PendingBatch {
    partition: Leader,
    records: Bytes,
    /// `None` until the transaction coordinator has admitted the batch.
    origin: Option<AppendOrigin>,
}

impl PendingBatch {
    /// Resolves the batch's origin. `admitted` holds the coordinator's results, in batch order.
    fn admit(
        self,
        admitted: &mut Result<std::vec::IntoIter<AppendOrigin>, ErrorCode>,
    ) -> Result<(Self, AppendOrigin), PartitionError> {
        let origin = match (self.origin, admitted) {
            (Some(origin), _) => origin,
            (None, Ok(origins)) => origins.next().unwrap_or(AppendOrigin::Client),
            (None, Err(error)) => return Err((*error).into()),
        };
        Ok((self, origin))
    }
}

struct SubmittedBatch {
    partition: Leader,
    size_bytes: usize,
    appended: oneshot::Receiver<Result<AppendedInfo, AppendFailure>>,
}

/// The error for one partition of the request.
struct PartitionError {
    error: ErrorCode,
    message: Option<String>,
    record_errors: Vec<BatchIndexAndErrorMessage>,
}

impl From<ErrorCode> for PartitionError {
    fn from(error: ErrorCode) -> Self {
        Self { error, message: None, record_errors: Vec::new() }
    }
}

/// Submits every batch to its partition. Transactional batches are first verified with the coordinator.
pub(super) async fn submit(
    broker: &BrokerState,
    context: &RequestContext,
    request: ProduceRequest,
) -> SubmittedProduce {
    let version = context.version;
    let may_transact = authorize_transaction(context, &request);
    let acks = match request.acks {
        0 => Ok(Acks::None),
        1 => Ok(Acks::Leader),
        -1 => Ok(Acks::All),
        _ => Err(ErrorCode::InvalidRequiredAcks),
    };
    let mut transaction = None;
    let mut found = Vec::with_capacity(request.topic_data.len());
    {
        let image = broker.metadata.image();
        for topic in request.topic_data {
            let id = may_transact
                .and_then(|()| find_topic(&image, context, &topic))
                .and_then(|id| acks.map(|_| id));
            let mut partitions = Vec::with_capacity(topic.partition_data.len());
            for data in topic.partition_data {
                let index = data.index;
                let target = id
                    .map_err(PartitionError::from)
                    .and_then(|id| find_partition(broker, id, data, version, acks?));
                let target = target.and_then(|target| {
                    note_transaction(target, &mut transaction, version, request.transactional_id.as_deref())
                });
                partitions.push((index, target));
            }
            found.push((topic.name, topic.topic_id, partitions));
        }
    }
    let admitted = match transaction {
        Some(transaction) => transaction.admit(broker).await,
        None => Ok(Vec::new()),
    };
    let mut admitted = admitted.map(Vec::into_iter);
    let mut topics = Vec::with_capacity(found.len());
    for (name, topic_id, found) in found {
        let mut partitions = Vec::with_capacity(found.len());
        for (index, target) in found {
            let submitted = match target.and_then(|target| target.admit(&mut admitted)) {
                Ok((target, origin)) => Ok(append(broker, target, origin).await),
                Err(refusal) => Err(refusal),
            };
            partitions.push((index, submitted));
        }
        topics.push(SubmittedTopic { name, topic_id, partitions });
    }
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let endpoint = (version >= HINTS_SINCE && broker.cluster.is_some()).then(|| context.endpoint.clone());
    SubmittedProduce { acks: acks.unwrap_or(Acks::Leader), timeout, endpoint, topics }
}

/// Authorizes the transactional id if any batch is transactional.
fn authorize_transaction(context: &RequestContext, request: &ProduceRequest) -> Result<(), ErrorCode> {
    let is_transactional = |data: &PartitionProduceData| {
        matches!(&data.records, Some(Records::Inline(records))
            if RecordBatch::peek_header(records).is_ok_and(|header| header.attributes.is_transactional()))
    };
    if !request.topic_data.iter().flat_map(|topic| &topic.partition_data).any(is_transactional) {
        return Ok(());
    }
    let id = request.transactional_id.as_deref().ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    context.authorize_transaction(AclOperation::Write, id)
}

/// Registers a transactional batch for verification. Other batches pass through unchanged.
fn note_transaction(
    target: PendingBatch,
    transaction: &mut Option<TransactionalProduce>,
    version: i16,
    transactional_id: Option<&str>,
) -> Result<PendingBatch, PartitionError> {
    let Ok(header) = RecordBatch::peek_header(&target.records) else {
        // The log's validation will report the error.
        return Ok(target);
    };
    if !header.attributes.is_transactional() || !header.has_producer_id() {
        return Ok(target);
    }
    let transaction = transaction
        .get_or_insert_with(|| TransactionalProduce::new(version, transactional_id.map(str::to_owned)));
    let origin = transaction.note(&header, &target.partition)?;
    Ok(PendingBatch { origin, ..target })
}

async fn append(broker: &BrokerState, target: PendingBatch, origin: AppendOrigin) -> SubmittedBatch {
    let PendingBatch { partition, records, .. } = target;
    let size_bytes = records.len();
    let options = partition.append_options(origin);
    let appended = broker.group_commit.submit(&partition, records, options).await;
    SubmittedBatch { partition, size_bytes, appended }
}

/// Returns the topic's id, or the reason why clients may not write to it.
fn find_topic(
    image: &MetadataImage,
    context: &RequestContext,
    topic: &TopicProduceData,
) -> Result<Uuid, ErrorCode> {
    let found = if context.version >= TOPIC_IDS_SINCE {
        let found = image.topic_by_id(topic.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        context.authorize_topic(AclOperation::Write, &found.name)?;
        found
    } else {
        context.authorize_topic(AclOperation::Write, &topic.name)?;
        topics::check_name(&topic.name).map_err(|_| ErrorCode::InvalidTopicException)?;
        image.topic(&topic.name).ok_or(ErrorCode::UnknownTopicOrPartition)?
    };
    if found.is_internal() {
        return Err(ErrorCode::InvalidTopicException);
    }
    Ok(found.id)
}

fn find_partition(
    broker: &BrokerState,
    topic_id: Uuid,
    data: PartitionProduceData,
    version: i16,
    acks: Acks,
) -> Result<PendingBatch, PartitionError> {
    let id = PartitionId { topic_id, index: data.index };
    let partition = broker.leader(id)?;
    if acks == Acks::All {
        partition.check_min_isr()?;
    }
    let Some(Records::Inline(records)) = data.records else {
        let message = Some("the request contains no records for this partition".to_owned());
        return Err(PartitionError { error: ErrorCode::InvalidRecord, message, record_errors: Vec::new() });
    };
    if version < ZSTD_SINCE && is_zstd(&records) {
        return Err(ErrorCode::UnsupportedCompressionType.into());
    }
    Ok(PendingBatch { partition, records, origin: Some(AppendOrigin::Client) })
}

impl SubmittedProduce {
    /// Waits as `acks` requires and builds the response.
    pub(super) async fn answer(self, broker: &BrokerState, throttle_time_ms: i32) -> ProduceOutcome {
        let deadline = tokio::time::Instant::now() + self.timeout;
        let mut failed = false;
        let mut responses = Vec::with_capacity(self.topics.len());
        for topic in self.topics {
            let mut partition_responses = Vec::with_capacity(topic.partitions.len());
            for (index, submitted) in topic.partitions {
                let result = match submitted {
                    Ok(appending) => finish(broker, appending, self.acks, deadline).await,
                    Err(refusal) => Err(refusal),
                };
                if let Err(refusal) = &result {
                    failed = true;
                    broker.metrics.count_failed_produce();
                    tracing::debug!(
                        topic = topic.name,
                        partition = index,
                        error = refusal.error.name(),
                        "rejected a batch"
                    );
                }
                partition_responses.push(partition_response(index, result));
            }
            responses.push(TopicProduceResponse {
                name: topic.name,
                topic_id: topic.topic_id,
                partition_responses,
            });
        }
        match self.acks {
            Acks::None if failed => ProduceOutcome::Close,
            Acks::None => ProduceOutcome::NoResponse,
            Acks::Leader | Acks::All => {
                let mut response =
                    ProduceResponse { responses, throttle_time_ms, ..ProduceResponse::default() };
                if let Some(endpoint) = self.endpoint.filter(|_| failed) {
                    add_hints(LeaderHints::new(broker, &endpoint), &mut response);
                }
                ProduceOutcome::Respond(response)
            }
        }
    }
}

fn add_hints(mut hints: LeaderHints<'_>, response: &mut ProduceResponse) {
    for topic in &mut response.responses {
        for partition in &mut topic.partition_responses {
            let hint = hints.find(partition.error_code, topic.topic_id, &topic.name, partition.index);
            if let Some(Hint { leader_id, leader_epoch }) = hint {
                partition.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            }
        }
    }
    let endpoint = |Advertised { node_id, rack, host, port }| NodeEndpoint { node_id, host, port, rack };
    response.node_endpoints = hints.into_leaders().map(endpoint).collect();
}

/// Waits for one batch.
async fn finish(
    broker: &BrokerState,
    appending: SubmittedBatch,
    acks: Acks,
    deadline: tokio::time::Instant,
) -> Result<AppendedInfo, PartitionError> {
    let SubmittedBatch { partition, size_bytes, appended } = appending;
    let appended = match appended.await.unwrap_or(Err(AppendFailure::Closed)) {
        Ok(appended) => appended,
        Err(failure) => {
            let refusal = refusal_of(&failure);
            let may_be_stale =
                matches!(refusal.error, ErrorCode::OutOfOrderSequenceNumber | ErrorCode::InvalidTxnState);
            let is_final = !may_be_stale || read_barrier::confirm(broker, &partition).await;
            return Err(if is_final { refusal } else { ErrorCode::NotLeaderOrFollower.into() });
        }
    };
    if !appended.duplicate {
        let records = u64::try_from(appended.last_offset - appended.base_offset + 1).unwrap_or(0);
        broker.metrics.count_produced(partition.topic(), records, u64::try_from(size_bytes).unwrap_or(0));
    }
    if acks == Acks::All || (acks == Acks::Leader && partition.flush_policy() == FlushPolicy::BeforeEveryAck)
    {
        let durable = partition.when_durable(appended.last_offset + 1);
        match tokio::time::timeout_at(deadline, durable).await {
            Ok(Ok(Ok(()))) => {}
            Ok(Ok(Err(closed))) => return Err(errors::of_closed(closed).into()),
            Ok(Err(_)) => return Err(ErrorCode::NotLeaderOrFollower.into()),
            Err(_) => return Err(ErrorCode::RequestTimedOut.into()),
        }
    }
    Ok(appended)
}

fn is_zstd(records: &Bytes) -> bool {
    RecordBatch::peek_header(records)
        .is_ok_and(|header| header.attributes.compression() == Ok(Compression::Zstd))
}

fn refusal_of(failure: &AppendFailure) -> PartitionError {
    let faults = match failure {
        AppendFailure::Refused(AppendError::Invalid(
            ValidationError::InvalidRecord { faults, .. } | ValidationError::InvalidTimestamp { faults, .. },
        )) => faults.as_slice(),
        AppendFailure::Refused(_) | AppendFailure::Closed => &[],
    };
    let record_errors = faults
        .iter()
        .map(|fault| BatchIndexAndErrorMessage {
            batch_index: fault.batch_index,
            batch_index_error_message: Some(fault.message.clone()),
        })
        .collect();
    PartitionError { error: errors::of_append(failure), message: Some(chain(failure)), record_errors }
}

fn partition_response(index: i32, result: Result<AppendedInfo, PartitionError>) -> PartitionProduceResponse {
    match result {
        Ok(appended) => PartitionProduceResponse {
            index,
            base_offset: appended.base_offset,
            log_append_time_ms: appended.log_append_time_ms.unwrap_or(-1),
            log_start_offset: appended.log_start_offset,
            ..PartitionProduceResponse::default()
        },
        Err(refusal) => PartitionProduceResponse {
            index,
            error_code: refusal.error.code(),
            base_offset: -1,
            record_errors: refusal.record_errors,
            error_message: refusal.message,
            ..PartitionProduceResponse::default()
        },
    }
}
