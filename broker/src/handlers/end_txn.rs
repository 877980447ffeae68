//! EndTxn: commits or aborts a transaction. Responds once the decision is durable; markers are written
//! afterwards.
//!
//! From version 5, the response carries the producer's bumped epoch (KIP-890), which the markers propagate to
//! every partition.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::transaction::coordinator::{TransactionReply, TransactionRequest};
use crate::transaction::transactional_id::{EndTxnParameters, Producer};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=5;
/// First version that supports PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;
/// First version whose response carries a bumped producer epoch.
const RAISES_EPOCH_SINCE: i16 = 5;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: EndTxnRequest,
) -> EndTxnResponse {
    match end(broker, context, request).await {
        Ok(Producer { id, epoch }) => {
            EndTxnResponse { producer_id: id, producer_epoch: epoch, ..EndTxnResponse::default() }
        }
        Err(error) => EndTxnResponse {
            error_code: errors::of_fenced(error, context.version >= FENCED_SINCE).code(),
            ..EndTxnResponse::default()
        },
    }
}

async fn end(
    broker: &BrokerState,
    context: &RequestContext,
    request: EndTxnRequest,
) -> Result<Producer, ErrorCode> {
    let EndTxnRequest { transactional_id, producer_id, producer_epoch, committed, .. } = request;
    context.authorize_transaction(AclOperation::Write, &transactional_id)?;
    let producer = Producer { id: producer_id, epoch: producer_epoch };
    let raises_epoch = context.version >= RAISES_EPOCH_SINCE;
    let ask = |fresh_id| TransactionRequest::End {
        transactional_id: transactional_id.clone(),
        request: EndTxnParameters { producer, committed, raises_epoch, fresh_id },
    };
    match broker.ask_with_producer_id(&transactional_id, ask).await? {
        TransactionReply::Producer(producer) => Ok(producer),
        reply => Err(errors::of_wrong_reply(&reply)),
    }
}
