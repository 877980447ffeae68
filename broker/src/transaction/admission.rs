//! Verifies transactional batches before they are appended (KIP-890). A batch is admitted if its transaction
//! is already open in the partition, or if the transaction coordinator confirms it.
//!
//! ```text
//! the partition has seen a later epoch       rejected without asking the coordinator (KAFKA-19690)
//! the transaction is open in the partition   appended, if it is still open at append time
//! otherwise                                  verified with the coordinator; retried by the client if a marker intervened
//! ```
//! The log itself rejects unadmitted batches, so that no batch can open a hanging transaction.

use std::sync::Arc;
use std::time::Duration;

use tidemill_log::{Admission, AppendOrigin};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::BatchHeader;

use super::service::{self, AdmissionMode};
use super::transactional_id::{Producer, TopicPartition};
use crate::broker_state::BrokerState;
use crate::coordinators;
use crate::group::api::find_coordinator::CoordinatorKind;
use crate::partition::leader::Leader;
use crate::peer::messages::PeerRequest;

/// First Produce version that supports TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;
/// First Produce version in which the broker adds partitions to the transaction.
const ADDS_SINCE: i16 = 12;

/// The verification state of the transactional batches in one Produce request.
#[derive(Debug)]
pub(crate) struct TransactionalProduce {
    version: i16,
    transactional_id: String,
    producer: Option<Producer>,
    /// The partitions to verify with the coordinator.
    unknown: Vec<Leader>,
}

impl TransactionalProduce {
    /// Starts verifying a request of the given `version`.
    pub(crate) fn new(version: i16, transactional_id: Option<String>) -> Self {
        let transactional_id = transactional_id.unwrap_or_default();
        Self { version, transactional_id, producer: None, unknown: Vec::new() }
    }

    /// Registers a transactional batch. Returns its origin, or `None` if the coordinator must verify it.
    ///
    /// # Errors
    /// INVALID_PRODUCER_EPOCH if its producer was fenced; INVALID_PRODUCER_ID_MAPPING if the request has two producers.
    pub(crate) fn note(
        &mut self,
        header: &BatchHeader,
        partition: &Leader,
    ) -> Result<Option<AppendOrigin>, ErrorCode> {
        let producer = Producer { id: header.producer_id, epoch: header.producer_epoch };
        if *self.producer.get_or_insert(producer) != producer {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        let known = partition.with_log(|log| {
            log.producer(producer.id).map(|known| (known.epoch, known.transaction_start.is_some()))
        });
        match known {
            Some((epoch, _)) if producer.epoch < epoch => Err(ErrorCode::InvalidProducerEpoch),
            Some((epoch, true)) if producer.epoch == epoch => Ok(Some(AppendOrigin::Client)),
            _ => {
                self.unknown.push(partition.clone());
                Ok(None)
            }
        }
    }

    /// Verifies the batches for which [`Self::note`] returned `None`, and returns their origins in order.
    ///
    /// # Errors
    /// The code for all of those batches.
    pub(crate) async fn admit(self, broker: &BrokerState) -> Result<Vec<AppendOrigin>, ErrorCode> {
        let Self { version, transactional_id, producer, unknown } = self;
        let Some(Producer { id: producer_id, epoch: producer_epoch }) =
            producer.filter(|_| !unknown.is_empty())
        else {
            return Ok(Vec::new());
        };
        let partitions = unknown.iter().map(|partition| TopicPartition {
            topic: Arc::clone(partition.topic()),
            index: partition.id().index,
        });
        let partitions = partitions.collect();
        let begins_at_zero = version >= ADDS_SINCE;
        let mode = if begins_at_zero { AdmissionMode::Add } else { AdmissionMode::Verify };
        let admission =
            service::Admission { transactional_id, producer_id, producer_epoch, partitions, mode };
        let ends = || unknown.iter().map(|partition| partition.with_log(|log| log.end_offset())).collect();
        let admitted: Result<Vec<i64>, _> = admit_noting(broker, admission, ends).await;
        let origin = |asked_at| AppendOrigin::AdmittedClient(Admission { asked_at, begins_at_zero });
        admitted
            .map(|ends| ends.into_iter().map(origin).collect())
            .map_err(|error| produce_error(error, version))
    }
}

/// Asks the transaction coordinator, on whichever broker it runs, to verify or add partitions.
///
/// If the previous transaction's markers are still being written, an add is retried for up to
/// `add.partitions.to.txn.retry.backoff.max.ms`, which saves the client a retry. Calls `note` before each attempt and returns
/// its value from the successful one.
pub(crate) async fn admit_noting<T>(
    broker: &BrokerState,
    admission: service::Admission,
    mut note: impl FnMut() -> T,
) -> Result<T, ErrorCode> {
    let config = &broker.config.transactions;
    let mut waited = Duration::ZERO;
    loop {
        let noted = note();
        match ask_coordinator(broker, admission.clone()).await {
            Err(ErrorCode::ConcurrentTransactions)
                if admission.mode == AdmissionMode::Add && waited < config.add_retry_limit =>
            {
                tokio::time::sleep(config.add_retry_backoff).await;
                waited += config.add_retry_backoff;
            }
            admitted => return admitted.map(|()| noted),
        }
    }
}

async fn ask_coordinator(broker: &BrokerState, admission: service::Admission) -> Result<(), ErrorCode> {
    let coordinator = coordinators::find(broker, CoordinatorKind::Transaction, &admission.transactional_id)?;
    if coordinator == broker.node_id {
        return broker.admit_to_transaction(admission).await;
    }
    let code = broker.call_broker(coordinator, &PeerRequest::Admit(admission)).await;
    match code.map_or(ErrorCode::CoordinatorNotAvailable, ErrorCode::from_code) {
        ErrorCode::None => Ok(()),
        error => Err(error),
    }
}

/// Maps an error to a code that clients of this Produce version handle.
fn produce_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_SINCE => ErrorCode::InvalidTxnState,
        // Clients retry NOT_ENOUGH_REPLICAS without refreshing metadata.
        ErrorCode::ConcurrentTransactions if version < ADDS_SINCE => ErrorCode::NotEnoughReplicas,
        ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        error => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_version_gets_the_code_that_its_clients_act_upon() {
        let codes = |error| [10, 11, 12].map(|version| produce_error(error, version));
        use ErrorCode::{ConcurrentTransactions as Concurrent, NotEnoughReplicas as Retry};
        use ErrorCode::{
            InvalidProducerEpoch as Old, InvalidTxnState as Invalid, TransactionAbortable as Abortable,
        };
        assert_eq!(codes(ErrorCode::ProducerFenced), [Old, Old, Old]);
        assert_eq!(codes(ErrorCode::TransactionAbortable), [Invalid, Abortable, Abortable]);
        assert_eq!(codes(ErrorCode::ConcurrentTransactions), [Retry, Retry, Concurrent]);
        assert_eq!(codes(ErrorCode::CoordinatorLoadInProgress), [Retry, Retry, Retry]);
        let other = ErrorCode::InvalidProducerIdMapping;
        assert_eq!(codes(other), [other, other, other]);
    }
}
