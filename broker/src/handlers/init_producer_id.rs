//! InitProducerId: assigns a producer id and epoch to an idempotent or transactional producer.
//!
//! Ids come from blocks that are reserved in the metadata log before use, so no id is assigned twice. For a
//! transactional id, the coordinator fences the previous producer (KIP-98) or bumps the epoch of the current
//! one (KIP-360). Clients before version 4 get INVALID_PRODUCER_EPOCH instead of PRODUCER_FENCED.

use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::transaction::coordinator::{TransactionReply, TransactionRequest};
use crate::transaction::transactional_id::{InitParameters, Producer};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=5;
/// First version that supports PRODUCER_FENCED.
const FENCED_SINCE: i16 = 4;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: InitProducerIdRequest,
) -> InitProducerIdResponse {
    match initialize(broker, context, request).await {
        Ok(Producer { id, epoch }) => InitProducerIdResponse {
            producer_id: id,
            producer_epoch: epoch,
            ..InitProducerIdResponse::default()
        },
        Err(error) => InitProducerIdResponse {
            error_code: errors::of_fenced(error, context.version >= FENCED_SINCE).code(),
            producer_epoch: -1,
            ..InitProducerIdResponse::default()
        },
    }
}

async fn initialize(
    broker: &BrokerState,
    context: &RequestContext,
    request: InitProducerIdRequest,
) -> Result<Producer, ErrorCode> {
    match &request.transactional_id {
        Some(id) => context.authorize_transaction(AclOperation::Write, id)?,
        None if context.permissions.allows_any(AclOperation::Write, ResourceType::Topic) => {}
        None => context.authorize_cluster(AclOperation::IdempotentWrite)?,
    }
    let named = Producer { id: request.producer_id, epoch: request.producer_epoch };
    let current = match named {
        Producer::NONE => None,
        Producer { id: -1, .. } | Producer { epoch: -1, .. } => return Err(ErrorCode::InvalidRequest),
        current => Some(current),
    };
    let Some(transactional_id) = request.transactional_id else {
        return broker.producer_ids.next(broker).await.map(|id| Producer { id, epoch: 0 });
    };
    let timeout_ms = request.transaction_timeout_ms;
    let ask = |fresh_id| TransactionRequest::Initialize {
        transactional_id: transactional_id.clone(),
        request: InitParameters { timeout_ms, current, fresh_id },
    };
    match broker.ask_with_producer_id(&transactional_id, ask).await? {
        TransactionReply::Producer(producer) => Ok(producer),
        reply => Err(errors::of_wrong_reply(&reply)),
    }
}
