//! The transaction coordinator service: starts the shards, routes requests and verifies partitions for
//! producers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::{Clock, Random};
use tidemill_protocol::ErrorCode;
use tokio::sync::watch;

use super::coordinator::{TransactionReply, TransactionRequest, TransactionShard};
use super::transactional_id::{Producer, TopicPartition};
use crate::broker_state::BrokerState;
use crate::config::broker_config::TransactionConfig;
use crate::coordinator_shard::shard_log::ShardLog;
use crate::coordinator_shard::shards::Shards;

/// How partitions join a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AdmissionMode {
    /// The producer must have added them (protocol version 1).
    Verify,
    /// The broker adds them implicitly (KIP-890).
    Add,
}

/// A producer that is about to write to partitions in its transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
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
    config: TransactionConfig,
    started: watch::Sender<bool>,
}

impl TransactionService {
    /// Creates a coordinator with no shards.
    pub(crate) fn new(config: TransactionConfig, clock: Arc<dyn Clock>) -> Self {
        Self { shards: Shards::new(config, clock), config, started: watch::Sender::new(false) }
    }

    /// Starts one shard for each partition of `__transaction_state`, in order of their indexes, and loads it.
    ///
    /// Does nothing if the shards are already running. Call inside the network runtime.
    pub(crate) fn start<L: ShardLog>(&self, logs: Vec<L>, random: &mut dyn Random) {
        self.shards.start(logs, random);
        self.started.send_replace(true);
    }

    /// Returns a receiver that becomes true when the shards start.
    pub(crate) fn started(&self) -> watch::Receiver<bool> {
        self.started.subscribe()
    }

    /// Returns whether the shards are running.
    pub(crate) fn is_started(&self) -> bool {
        self.shards.is_started()
    }

    /// Returns the number of shards, or 0 if they are not running.
    pub(crate) fn shard_count(&self) -> i32 {
        self.shards.count()
    }

    /// Stops every shard and releases the logs. Pending requests fail with COORDINATOR_NOT_AVAILABLE.
    pub(crate) async fn stop(&self) {
        self.shards.stop().await;
    }

    /// Sends a request to the shard of a transactional id and returns the reply once it is durable.
    ///
    /// # Errors
    /// The shard's error code, or the reason why the shard is unavailable.
    pub(crate) async fn ask(
        &self,
        transactional_id: &str,
        request: TransactionRequest,
    ) -> Result<TransactionReply, ErrorCode> {
        refused_as_error(self.shards.ask(transactional_id, request).await)
    }

    /// Sends a request to the shard of partition `index`.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub(crate) async fn ask_at(
        &self,
        index: i32,
        request: TransactionRequest,
    ) -> Result<TransactionReply, ErrorCode> {
        refused_as_error(self.shards.ask_at(index, request).await)
    }

    /// Sends a request to every shard.
    pub(crate) async fn ask_all(
        &self,
        request: TransactionRequest,
    ) -> Vec<Result<TransactionReply, ErrorCode>> {
        self.shards.ask_all(request).await
    }

    /// Verifies that partitions are in the producer's open transaction, or adds them.
    ///
    /// If the previous transaction's markers are still being written, an add is retried for up to
    /// `add.partitions.to.txn.retry.backoff.max.ms`, which saves the client a retry. Calls `note` before each
    /// attempt and returns its value from the successful one.
    ///
    /// # Errors
    /// TRANSACTION_ABORTABLE if a partition is not in the transaction and may not be added. Otherwise the
    /// coordinator's error: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS, or an
    /// unavailability code.
    pub(crate) async fn admit_noting<T>(
        &self,
        admission: Admission,
        mut note: impl FnMut() -> T,
    ) -> Result<T, ErrorCode> {
        let Admission { transactional_id, producer_id, producer_epoch, partitions, mode } = admission;
        let producer = Producer { id: producer_id, epoch: producer_epoch };
        let partitions: BTreeSet<_> = partitions.into_iter().collect();
        let id = transactional_id.clone();
        let request = match mode {
            AdmissionMode::Verify => TransactionRequest::Verify { transactional_id, producer, partitions },
            AdmissionMode::Add => TransactionRequest::Add { transactional_id, producer, partitions },
        };
        let mut waited = Duration::ZERO;
        loop {
            let noted = note();
            match self.ask(&id, request.clone()).await {
                Ok(TransactionReply::Missing(missing)) if !missing.is_empty() => {
                    return Err(ErrorCode::TransactionAbortable);
                }
                Ok(_) => return Ok(noted),
                Err(ErrorCode::ConcurrentTransactions)
                    if mode == AdmissionMode::Add && waited < self.config.add_retry_limit =>
                {
                    tokio::time::sleep(self.config.add_retry_backoff).await;
                    waited += self.config.add_retry_backoff;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

fn refused_as_error(reply: Result<TransactionReply, ErrorCode>) -> Result<TransactionReply, ErrorCode> {
    match reply {
        Ok(TransactionReply::Refused(error)) => Err(error),
        reply => reply,
    }
}

impl BrokerState {
    /// Sends a request to the shard of a transactional id, allocating a new producer id if the shard needs
    /// one.
    ///
    /// # Errors
    /// As [`TransactionService::ask`]; KAFKA_STORAGE_ERROR if no producer id could be reserved.
    pub(crate) async fn ask_with_producer_id(
        &self,
        transactional_id: &str,
        request: impl Fn(Option<i64>) -> TransactionRequest,
    ) -> Result<TransactionReply, ErrorCode> {
        match self.transactions.ask(transactional_id, request(None)).await? {
            TransactionReply::NeedsProducerId => {
                let fresh_id = tokio::task::block_in_place(|| self.producer_ids.next(self));
                let fresh_id = fresh_id.map_err(|error| crate::handlers::errors::of_commit(&error))?;
                self.transactions.ask(transactional_id, request(Some(fresh_id))).await
            }
            reply => Ok(reply),
        }
    }
}
