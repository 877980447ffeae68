//! The transaction coordinator service: starts the shards, routes requests and verifies partitions for
//! producers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_environment::Clock;
use tidemill_protocol::ErrorCode;
use tokio::sync::watch;

use super::coordinator::{TransactionReply, TransactionRequest, TransactionShard};
use super::records;
use super::transactional_id::{Producer, TopicPartition};
use crate::broker_state::BrokerState;
use crate::cluster::read_barrier;
use crate::config::broker_config::TransactionConfig;
use crate::coordinator_shard::partitioning::partition_of;
use crate::coordinator_shard::shards::{ShardHandle, Shards};
use crate::coordinators;
use crate::group::api::find_coordinator::CoordinatorKind;

/// How partitions join a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AdmissionMode {
    /// The producer must have added them (protocol version 1).
    Verify,
    /// The broker adds them implicitly (KIP-890).
    Add,
}

/// A producer that is about to write to partitions in its transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Admission {
    pub(crate) transactional_id: String,
    pub(crate) producer_id: i64,
    pub(crate) producer_epoch: i16,
    pub(crate) partitions: Vec<TopicPartition>,
    pub(crate) mode: AdmissionMode,
}

/// The transaction coordinator of a broker.
///
/// It has no shards, and therefore no transactional ids, until `__transaction_state` exists.
pub(crate) struct TransactionService {
    shards: Shards<TransactionShard>,
    /// The running shards, by partition.
    running: watch::Sender<BTreeMap<i32, ShardHandle<TransactionShard>>>,
}

impl TransactionService {
    /// Creates a coordinator with no shards.
    pub(crate) fn new(config: TransactionConfig, clock: Arc<dyn Clock>) -> Self {
        Self { shards: Shards::new(config, clock), running: watch::Sender::default() }
    }

    pub(crate) fn shards(&self) -> &Shards<TransactionShard> {
        &self.shards
    }

    /// Tells the marker writers that shards may have been loaded or unloaded.
    pub(crate) fn note_assignment(&self) {
        self.running.send_replace(self.shards.handles());
    }

    /// Returns a receiver of the running shards.
    pub(super) fn running(&self) -> watch::Receiver<BTreeMap<i32, ShardHandle<TransactionShard>>> {
        self.running.subscribe()
    }

    /// Stops every shard and releases the logs. Pending requests fail with COORDINATOR_NOT_AVAILABLE.
    pub(crate) async fn stop(&self) {
        self.shards.stop().await;
    }

    /// Sends a request to every shard.
    pub(crate) async fn ask_all(
        &self,
        request: TransactionRequest,
    ) -> Vec<Result<TransactionReply, ErrorCode>> {
        self.shards.ask_all(request).await
    }
}

/// Returns whether a reply ends the producer or its transaction.
fn is_final(reply: &Result<TransactionReply, ErrorCode>) -> bool {
    match reply {
        Ok(reply) => matches!(reply, TransactionReply::Missing(missing) if !missing.is_empty()),
        Err(error) => !error.is_retriable() && *error != ErrorCode::ConcurrentTransactions,
    }
}

impl BrokerState {
    /// Sends a request to the shard of a transactional id and returns the reply once it is durable.
    ///
    /// # Errors
    /// The shard's error code, or the reason why the shard is unavailable.
    pub(crate) async fn ask_transaction_shard(
        &self,
        transactional_id: &str,
        request: TransactionRequest,
    ) -> Result<TransactionReply, ErrorCode> {
        coordinators::await_topic(self, CoordinatorKind::Transaction).await;
        let shards = &self.transactions.shards;
        let index = partition_of(transactional_id, shards.count());
        let leader = self.leader_by_name(records::TOPIC, index);
        let reply = match shards.ask_at(index, request).await {
            Ok(TransactionReply::Refused(error)) => Err(error),
            reply => reply,
        };
        match leader {
            _ if !is_final(&reply) => reply,
            Ok(leader) if read_barrier::confirm(self, &leader).await => reply,
            _ => Err(ErrorCode::NotCoordinator),
        }
    }

    /// Verifies that partitions are in the producer's open transaction, or adds them.
    ///
    /// # Errors
    /// TRANSACTION_ABORTABLE if a partition is not in the transaction and may not be added. Otherwise the
    /// coordinator's error: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS, or an
    /// unavailability code.
    pub(crate) async fn admit_to_transaction(&self, admission: Admission) -> Result<(), ErrorCode> {
        let Admission { transactional_id, producer_id, producer_epoch, partitions, mode } = admission;
        let producer = Producer { id: producer_id, epoch: producer_epoch };
        let partitions: BTreeSet<_> = partitions.into_iter().collect();
        let id = transactional_id.clone();
        let request = match mode {
            AdmissionMode::Verify => TransactionRequest::Verify { transactional_id, producer, partitions },
            AdmissionMode::Add => TransactionRequest::Add { transactional_id, producer, partitions },
        };
        match self.ask_transaction_shard(&id, request).await? {
            TransactionReply::Missing(missing) if !missing.is_empty() => Err(ErrorCode::TransactionAbortable),
            _ => Ok(()),
        }
    }

    /// Sends a request to the shard of a transactional id, allocating a new producer id if the shard needs
    /// one.
    ///
    /// # Errors
    /// As [`Self::ask_transaction_shard`]; KAFKA_STORAGE_ERROR if no producer id could be reserved.
    pub(crate) async fn ask_with_producer_id(
        &self,
        transactional_id: &str,
        request: impl Fn(Option<i64>) -> TransactionRequest,
    ) -> Result<TransactionReply, ErrorCode> {
        match self.ask_transaction_shard(transactional_id, request(None)).await? {
            TransactionReply::NeedsProducerId => {
                let fresh_id = self.producer_ids.next(self).await?;
                self.ask_transaction_shard(transactional_id, request(Some(fresh_id))).await
            }
            reply => Ok(reply),
        }
    }
}
