//! DescribeTransactions (KIP-664): the state, producer and partitions of each transactional id.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::transaction::coordinator::{TransactionReply, TransactionRequest};
use crate::transaction::transactional_id::{TopicPartition, Transaction};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=0;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let mut transaction_states = Vec::with_capacity(request.transactional_ids.len());
    for transactional_id in request.transactional_ids {
        if let Err(error) = context.authorize_transaction(AclOperation::Describe, &transactional_id) {
            transaction_states.push(failed(transactional_id, error));
            continue;
        }
        let ask = TransactionRequest::Describe { transactional_id: transactional_id.clone() };
        let described = match broker.ask_transaction_shard(&transactional_id, ask).await {
            Ok(TransactionReply::Described(transaction)) => Ok(transaction),
            Ok(reply) => Err(errors::of_wrong_reply(&reply)),
            Err(error) => Err(error),
        };
        transaction_states.push(match described {
            Ok(transaction) => state(context, transactional_id, &transaction),
            Err(error) => failed(transactional_id, error),
        });
    }
    DescribeTransactionsResponse { transaction_states, ..DescribeTransactionsResponse::default() }
}

fn failed(transactional_id: String, error: ErrorCode) -> TransactionState {
    TransactionState { transactional_id, error_code: error.code(), ..TransactionState::default() }
}

fn state(context: &RequestContext, transactional_id: String, transaction: &Transaction) -> TransactionState {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for TopicPartition { topic, index } in &transaction.partitions {
        topics.entry(topic).or_default().push(*index);
    }
    topics.retain(|topic, _| context.may_describe(ResourceType::Topic, topic));
    let topics =
        topics.into_iter().map(|(topic, partitions)| TopicData { topic: topic.to_owned(), partitions });
    TransactionState {
        error_code: ErrorCode::None.code(),
        transactional_id,
        transaction_state: transaction.state.name().to_owned(),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.start_ms,
        producer_id: transaction.producer.id,
        producer_epoch: transaction.producer.epoch,
        topics: topics.collect(),
    }
}
