//! TxnOffsetCommit: checks with the transaction coordinator, then delegates to
//! `group::api::txn_offset_commit`.

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};

use super::RequestContext;
use super::group_access::AuthorizedTopics;
use crate::broker_state::BrokerState;
use crate::group::api::txn_offset_commit;
use crate::transaction::admission::admit_noting;
use crate::transaction::service::{Admission, AdmissionMode};
use crate::transaction::transactional_id::TopicPartition;

pub(super) use crate::group::api::txn_offset_commit::VERSIONS;

/// First version that supports TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 4;
/// First version that adds the group's partition to the transaction.
const ADDS_SINCE: i16 = 5;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: TxnOffsetCommitRequest,
) -> TxnOffsetCommitResponse {
    let version = context.version;
    let allowed = context
        .authorize_transaction(AclOperation::Write, &request.transactional_id)
        .and_then(|()| context.authorize_group(AclOperation::Read, &request.group_id));
    let admitted = match allowed {
        Ok(()) => admit(broker, &request, version).await,
        Err(error) => Err(error),
    };
    let topics = AuthorizedTopics::new(broker, context, AclOperation::Read).within(allowed);
    txn_offset_commit::handle(&broker.groups, &topics, request, version, admitted).await
}

async fn admit(
    broker: &BrokerState,
    request: &TxnOffsetCommitRequest,
    version: i16,
) -> Result<i64, ErrorCode> {
    let mode = if version >= ADDS_SINCE { AdmissionMode::Add } else { AdmissionMode::Verify };
    let (topic, index) = broker.offsets_partition(&request.group_id)?;
    let partition = broker.leader_by_name(&topic, index).map_err(|_| ErrorCode::NotCoordinator)?;
    let admission = Admission {
        transactional_id: request.transactional_id.clone(),
        producer_id: request.producer_id,
        producer_epoch: request.producer_epoch,
        partitions: vec![TopicPartition { topic, index }],
        mode,
    };
    let asked_at = admit_noting(broker, admission, || partition.with_log(|log| log.end_offset())).await;
    // After a leader change, the log may have other records below that offset.
    if partition.is_current() {
        asked_at.map_err(|error| error_for(error, version))
    } else {
        Err(ErrorCode::NotCoordinator)
    }
}

/// Maps an error to a code that clients of this version handle.
fn error_for(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_SINCE => ErrorCode::InvalidTxnState,
        // These errors come from the transaction coordinator, not the group coordinator, so clients should
        // only retry.
        ErrorCode::ConcurrentTransactions if version < ADDS_SINCE => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::CoordinatorLoadInProgress | ErrorCode::NotCoordinator => {
            ErrorCode::CoordinatorNotAvailable
        }
        error => error,
    }
}
