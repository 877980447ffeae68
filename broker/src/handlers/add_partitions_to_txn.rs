//! AddPartitionsToTxn: adds partitions to one transaction (versions 0 to 3, used by transaction protocol 1),
//! or adds or verifies them for a batch of transactions (version 4 and later, KIP-890).
//!
//! Adding is atomic: if one partition is unknown or unauthorized, the others fail with OPERATION_NOT_ATTEMPTED.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::catalog::topics::is_internal;
use crate::transaction::coordinator::{TransactionReply, TransactionRequest};
use crate::transaction::transactional_id::{Producer, TopicPartition};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=5;
/// First version that supports PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;
/// First version with several transactions.
const SEVERAL_SINCE: i16 = 4;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: AddPartitionsToTxnRequest,
) -> AddPartitionsToTxnResponse {
    if context.version >= SEVERAL_SINCE {
        // Only brokers send these versions, on behalf of producers that they have authorized.
        if let Err(error) = context.authorize_cluster(AclOperation::ClusterAction) {
            return AddPartitionsToTxnResponse {
                error_code: error.code(),
                ..AddPartitionsToTxnResponse::default()
            };
        }
        let mut results_by_transaction = Vec::with_capacity(request.transactions.len());
        for transaction in request.transactions {
            let transactional_id = transaction.transactional_id.clone();
            let topic_results = add(broker, context, transaction).await;
            results_by_transaction.push(AddPartitionsToTxnResult { transactional_id, topic_results });
        }
        return AddPartitionsToTxnResponse {
            results_by_transaction,
            ..AddPartitionsToTxnResponse::default()
        };
    }
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: request.v3_and_below_transactional_id,
        producer_id: request.v3_and_below_producer_id,
        producer_epoch: request.v3_and_below_producer_epoch,
        verify_only: false,
        topics: request.v3_and_below_topics,
    };
    AddPartitionsToTxnResponse {
        results_by_topic_v3_and_below: add(broker, context, transaction).await,
        ..AddPartitionsToTxnResponse::default()
    }
}

async fn add(
    broker: &BrokerState,
    context: &RequestContext,
    transaction: AddPartitionsToTxnTransaction,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let AddPartitionsToTxnTransaction { transactional_id, producer_id, producer_epoch, verify_only, topics } =
        transaction;
    let partitions = partitions_of(topics);
    let is_producer = context.version < SEVERAL_SINCE;
    if is_producer && let Err(error) = context.authorize_transaction(AclOperation::Write, &transactional_id) {
        return results(partitions, |_| error);
    }
    let refused: BTreeMap<TopicPartition, ErrorCode> = partitions
        .iter()
        .filter_map(|partition| Some((partition.clone(), check(broker, context, partition).err()?)))
        .collect();
    if !refused.is_empty() {
        return results(partitions, |partition| {
            *refused.get(partition).unwrap_or(&ErrorCode::OperationNotAttempted)
        });
    }
    let producer = Producer { id: producer_id, epoch: producer_epoch };
    let ask = if verify_only {
        let transactional_id = transactional_id.clone();
        let partitions = partitions.clone();
        TransactionRequest::Verify { transactional_id, producer, partitions }
    } else {
        let transactional_id = transactional_id.clone();
        let partitions = partitions.clone();
        TransactionRequest::Add { transactional_id, producer, partitions }
    };
    match broker.ask_transaction_shard(&transactional_id, ask).await {
        Ok(TransactionReply::Missing(missing)) => {
            results(partitions, |partition| match missing.contains(partition) {
                true => ErrorCode::TransactionAbortable,
                false => ErrorCode::None,
            })
        }
        Ok(_) => results(partitions, |_| ErrorCode::None),
        Err(error) => {
            let error = errors::of_fenced(error, context.version >= FENCED_SINCE);
            results(partitions, |_| error)
        }
    }
}

fn partitions_of(topics: Vec<AddPartitionsToTxnTopic>) -> BTreeSet<TopicPartition> {
    let partitions = topics.into_iter().flat_map(|topic| {
        let name: Arc<str> = topic.name.into();
        topic.partitions.into_iter().map(move |index| TopicPartition { topic: Arc::clone(&name), index })
    });
    partitions.collect()
}

fn check(
    broker: &BrokerState,
    context: &RequestContext,
    partition: &TopicPartition,
) -> Result<(), ErrorCode> {
    let TopicPartition { topic, index } = partition;
    if context.version < SEVERAL_SINCE {
        context.authorize_topic(AclOperation::Write, topic)?;
        if is_internal(topic) {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
    }
    let exists = broker.metadata.image().topic(topic).is_some_and(|topic| topic.partition(*index).is_some());
    exists.then_some(()).ok_or(ErrorCode::UnknownTopicOrPartition)
}

fn results(
    partitions: BTreeSet<TopicPartition>,
    error: impl Fn(&TopicPartition) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut by_topic: BTreeMap<Arc<str>, Vec<AddPartitionsToTxnPartitionResult>> = BTreeMap::new();
    for partition in partitions {
        let partition_error_code = error(&partition).code();
        let result =
            AddPartitionsToTxnPartitionResult { partition_index: partition.index, partition_error_code };
        by_topic.entry(partition.topic).or_default().push(result);
    }
    let by_topic = by_topic.into_iter().map(|(name, results_by_partition)| AddPartitionsToTxnTopicResult {
        name: name.to_string(),
        results_by_partition,
    });
    by_topic.collect()
}
