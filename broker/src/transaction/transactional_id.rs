//! The state machine of one transactional id: producer epochs, fencing and transaction state transitions.
//!
//! ```text
//!                      add partitions             EndTxn                   markers written
//! Empty or Complete* ------------------> Ongoing --------> PrepareCommit -----------------> CompleteCommit
//!                                           |
//!                                           +------------> PrepareAbort ------------------> CompleteAbort
//!                                    EndTxn, timeout or InitProducerId
//! ```
//!
//! Only the current producer id and epoch can add partitions or decide a transaction. A decision is final: in a
//! Prepare state, no partition is added and no producer is initialised until the markers are written. An abort
//! by timeout or InitProducerId bumps the epoch, which fences the transaction's producer.
//!
//! Under transaction protocol 2 (KIP-890), every EndTxn that decides a transaction bumps the epoch. An abort
//! then does so even without an open transaction, because writes may still be in flight. A producer whose
//! epochs are exhausted continues with a new producer id at epoch 0.
//!
//! The state machine performs no I/O. The caller appends a record after a transition changes the state.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_protocol::ErrorCode;

use super::state::TransactionState;

/// The highest epoch assigned to a producer. `i16::MAX` is reserved for fencing.
const LAST_GIVEN_EPOCH: i16 = i16::MAX - 1;
/// The transaction protocol version in which every EndTxn bumps the epoch (KIP-890).
pub(crate) const EPOCH_PER_TRANSACTION: i16 = 2;

/// A partition by its topic's name. Requests between nodes carry it as the array `[topic, index]`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicPartition {
    pub(crate) topic: Arc<str>,
    pub(crate) index: i32,
}

impl serde::Serialize for TopicPartition {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde::Serialize::serialize(&(&self.topic, self.index), serializer)
    }
}

impl<'de> serde::Deserialize<'de> for TopicPartition {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (topic, index): (Arc<str>, i32) = serde::Deserialize::deserialize(deserializer)?;
        Ok(Self { topic, index })
    }
}

/// A producer id and one of its epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Producer {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

impl Producer {
    /// No producer, as requests and records write it.
    pub(crate) const NONE: Self = Self { id: -1, epoch: -1 };

    fn is_exhausted(self) -> bool {
        self.epoch >= LAST_GIVEN_EPOCH
    }
}

/// The reason why a request was not applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransitionError {
    /// The error code for the client.
    Error(ErrorCode),
    /// The caller must retry with a newly allocated producer id.
    NeedsProducerId,
}

impl From<ErrorCode> for TransitionError {
    fn from(error: ErrorCode) -> Self {
        Self::Error(error)
    }
}

/// The parameters of InitProducerId.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct InitParameters {
    /// `transaction.timeout.ms` of the producer.
    pub(crate) timeout_ms: i32,
    /// The producer's current id and epoch, if it has any (KIP-360).
    pub(crate) current: Option<Producer>,
    /// A newly allocated producer id, supplied after `NeedsProducerId`.
    pub(crate) fresh_id: Option<i64>,
}

/// The result of InitProducerId.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InitOutcome {
    /// The transactional id belongs to this producer.
    As(Producer),
    /// The previous producer's open transaction is being aborted. The client must retry.
    AbortsFirst,
}

/// The parameters of EndTxn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EndTxnParameters {
    pub(crate) producer: Producer,
    pub(crate) committed: bool,
    /// Whether the client accepts a bumped epoch in the response (EndTxn version 5, KIP-890).
    pub(crate) raises_epoch: bool,
    /// A newly allocated producer id, supplied after `NeedsProducerId`.
    pub(crate) fresh_id: Option<i64>,
}

/// Whether a record of the new state must be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StateChange {
    Append,
    Nothing,
}

/// One transactional id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub(crate) state: TransactionState,
    /// The current producer. In a Prepare state, its epoch is used for the markers.
    pub(crate) producer: Producer,
    /// The previous epoch, if the producer may not have learned the current one; otherwise -1. Not stored.
    pub(crate) last_epoch: i16,
    /// The previous producer id, or -1.
    pub(crate) previous_id: i64,
    /// The producer id that takes effect once the markers are written, or -1 if it does not change.
    pub(crate) next_id: i64,
    pub(crate) timeout_ms: i32,
    pub(crate) partitions: BTreeSet<TopicPartition>,
    /// When the transaction began, -1 if none has.
    pub(crate) start_ms: i64,
    pub(crate) updated_ms: i64,
    /// [`EPOCH_PER_TRANSACTION`] if the last EndTxn bumped the epoch, otherwise 0. Distinguishes a retry of
    /// that request from a stale request.
    pub(crate) client_version: i16,
}

impl Transaction {
    /// Creates a transactional id with no initialised producer.
    pub(crate) fn new(producer_id: i64, now_ms: i64) -> Self {
        Self {
            state: TransactionState::Empty,
            producer: Producer { id: producer_id, epoch: -1 },
            last_epoch: -1,
            previous_id: -1,
            next_id: -1,
            timeout_ms: 0,
            partitions: BTreeSet::new(),
            start_ms: -1,
            updated_ms: now_ms,
            client_version: 0,
        }
    }

    /// Assigns the transactional id to a producer and fences the previous one (InitProducerId; KIP-98,
    /// KIP-360).
    ///
    /// # Errors
    /// PRODUCER_FENCED if the caller's id or epoch is stale, CONCURRENT_TRANSACTIONS while markers are being
    /// written.
    pub(crate) fn initialize(
        &mut self,
        request: &InitParameters,
        now_ms: i64,
    ) -> Result<InitOutcome, TransitionError> {
        if !request.current.is_none_or(|current| self.knows(current)) {
            return Err(ErrorCode::ProducerFenced.into());
        }
        match self.state {
            TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
                Err(ErrorCode::ConcurrentTransactions.into())
            }
            TransactionState::Ongoing => {
                // A producer with a stale identity must not abort the current owner's transaction.
                if request.current.is_some_and(|current| current != self.producer) {
                    return Err(ErrorCode::ProducerFenced.into());
                }
                self.abort_and_fence(now_ms);
                Ok(InitOutcome::AbortsFirst)
            }
            TransactionState::Empty | TransactionState::CompleteCommit | TransactionState::CompleteAbort => {
                self.next_producer(request)?;
                self.state = TransactionState::Empty;
                self.timeout_ms = request.timeout_ms;
                self.start_ms = -1;
                self.updated_ms = now_ms;
                self.client_version = 0;
                Ok(InitOutcome::As(self.producer))
            }
        }
    }

    /// Returns the new producer id that takes effect once the markers are written. The client may already
    /// have it.
    pub(crate) fn pending_producer(&self) -> Option<Producer> {
        (self.next_id >= 0).then_some(Producer { id: self.next_id, epoch: 0 })
    }

    /// Returns whether `current` may be this id's producer, or its predecessor retrying after a lost
    /// response.
    fn knows(&self, current: Producer) -> bool {
        self.producer.epoch < 0
            || self.pending_producer() == Some(current)
            || current.id == self.producer.id
            || (current.id == self.previous_id && current.is_exhausted())
    }

    fn next_producer(&mut self, request: &InitParameters) -> Result<(), TransitionError> {
        let Producer { id, epoch } = self.producer;
        let same_epoch = request.current.is_none_or(|current| current.epoch == epoch);
        if self.producer.is_exhausted() && same_epoch {
            let fresh_id = request.fresh_id.ok_or(TransitionError::NeedsProducerId)?;
            self.previous_id = id;
            self.producer = Producer { id: fresh_id, epoch: 0 };
            self.last_epoch = if request.current.is_some() { epoch } else { -1 };
            return Ok(());
        }
        match request.current {
            None => self.last_epoch = -1,
            Some(current) if epoch < 0 || current.epoch == epoch => self.last_epoch = epoch,
            // A retry after a lost response: no other producer has been initialised since.
            Some(current) if self.last_epoch >= 0 && current.epoch == self.last_epoch => return Ok(()),
            Some(_) => return Err(ErrorCode::ProducerFenced.into()),
        }
        self.previous_id = id;
        self.producer.epoch = epoch + 1;
        Ok(())
    }

    /// Adds partitions, beginning a transaction if none is open (AddPartitionsToTxn).
    ///
    /// # Errors
    /// As [`Self::check_producer`], or CONCURRENT_TRANSACTIONS while the previous transaction's markers are
    /// being written.
    pub(crate) fn add(
        &mut self,
        producer: Producer,
        partitions: &BTreeSet<TopicPartition>,
        now_ms: i64,
    ) -> Result<StateChange, ErrorCode> {
        self.check_open(producer)?;
        if self.state == TransactionState::Ongoing && partitions.is_subset(&self.partitions) {
            return Ok(StateChange::Nothing);
        }
        if self.state != TransactionState::Ongoing {
            self.start_ms = now_ms;
        }
        self.state = TransactionState::Ongoing;
        self.partitions.extend(partitions.iter().cloned());
        self.updated_ms = now_ms;
        // The producer uses the current epoch, so the previous one is no longer needed.
        self.last_epoch = -1;
        self.client_version = 0;
        Ok(StateChange::Append)
    }

    /// Returns those of `partitions` that are not in the transaction.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub(crate) fn missing(
        &self,
        producer: Producer,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeSet<TopicPartition>, ErrorCode> {
        self.check_open(producer)?;
        Ok(partitions.difference(&self.partitions).cloned().collect())
    }

    fn check_open(&self, producer: Producer) -> Result<(), ErrorCode> {
        self.check_producer(producer)?;
        match self.state.preparing() {
            Some(_) => Err(ErrorCode::ConcurrentTransactions),
            None => Ok(()),
        }
    }

    /// Checks that `producer` owns the transactional id.
    ///
    /// # Errors
    /// INVALID_PRODUCER_ID_MAPPING or PRODUCER_FENCED; CONCURRENT_TRANSACTIONS if it will own it soon.
    fn check_producer(&self, producer: Producer) -> Result<(), ErrorCode> {
        if self.pending_producer() == Some(producer) {
            Err(ErrorCode::ConcurrentTransactions)
        } else if producer.id != self.producer.id {
            Err(ErrorCode::InvalidProducerIdMapping)
        } else if producer.epoch != self.producer.epoch {
            Err(ErrorCode::ProducerFenced)
        } else {
            Ok(())
        }
    }

    /// Commits or aborts the transaction (EndTxn). Retries are idempotent.
    ///
    /// # Errors
    /// INVALID_TXN_STATE if the state does not allow this outcome, CONCURRENT_TRANSACTIONS while markers are
    /// being written, or an error from [`Self::check_producer`].
    pub(crate) fn end(
        &mut self,
        request: &EndTxnParameters,
        now_ms: i64,
    ) -> Result<StateChange, TransitionError> {
        if request.raises_epoch && self.was_ended_by(request.producer) {
            return Ok(self.repeat(request.committed)?);
        }
        self.check_producer(request.producer)?;
        let nothing_to_commit = request.raises_epoch && !request.committed;
        match self.state {
            TransactionState::Ongoing => self.decide(request, now_ms),
            // No partition was added, but writes may still be in flight, so the abort must bump the epoch.
            TransactionState::Empty | TransactionState::CompleteCommit | TransactionState::CompleteAbort
                if nothing_to_commit =>
            {
                self.start_ms = now_ms;
                self.decide(request, now_ms)
            }
            // Under protocol 2, these are the markers of the previous transaction.
            TransactionState::PrepareCommit | TransactionState::PrepareAbort if request.raises_epoch => {
                Err(ErrorCode::ConcurrentTransactions.into())
            }
            _ if request.raises_epoch => Err(ErrorCode::InvalidTxnState.into()),
            _ => Ok(self.repeat(request.committed)?),
        }
    }

    /// Returns whether the current id and epoch resulted from an EndTxn by `producer`.
    fn was_ended_by(&self, producer: Producer) -> bool {
        let raised =
            producer.id == self.producer.id && producer.epoch.checked_add(1) == Some(self.producer.epoch);
        let renewed =
            producer.id == self.previous_id && producer.epoch == LAST_GIVEN_EPOCH && self.producer.epoch == 0;
        self.client_version >= EPOCH_PER_TRANSACTION && (raised || renewed)
    }

    fn repeat(&self, committed: bool) -> Result<StateChange, ErrorCode> {
        if self.state.completed() == Some(committed) {
            Ok(StateChange::Nothing)
        } else if self.state.preparing() == Some(committed) {
            Err(ErrorCode::ConcurrentTransactions)
        } else {
            Err(ErrorCode::InvalidTxnState)
        }
    }

    fn decide(&mut self, request: &EndTxnParameters, now_ms: i64) -> Result<StateChange, TransitionError> {
        if request.raises_epoch {
            if self.producer.is_exhausted() {
                self.next_id = request.fresh_id.ok_or(TransitionError::NeedsProducerId)?;
            }
            self.last_epoch = self.producer.epoch;
            // This reaches at most `i16::MAX`, which is never assigned to a producer.
            self.producer.epoch = self.producer.epoch.saturating_add(1);
            self.client_version = EPOCH_PER_TRANSACTION;
        } else {
            self.client_version = 0;
        }
        self.state = TransactionState::prepare(request.committed);
        self.updated_ms = now_ms;
        Ok(StateChange::Append)
    }

    /// Moves the open transaction to PrepareAbort and bumps the epoch to fence its producer.
    pub(crate) fn abort_and_fence(&mut self, now_ms: i64) {
        debug_assert_eq!(self.state, TransactionState::Ongoing, "only an open transaction is aborted");
        self.state = TransactionState::PrepareAbort;
        self.producer.epoch = self.producer.epoch.saturating_add(1);
        self.last_epoch = -1;
        self.client_version = 0;
        self.updated_ms = now_ms;
    }

    /// Returns whether the open transaction has exceeded its timeout.
    pub(crate) fn has_timed_out(&self, now_ms: i64) -> bool {
        self.state == TransactionState::Ongoing
            && self.start_ms.saturating_add(i64::from(self.timeout_ms)) < now_ms
    }

    /// Completes the transaction after all markers are written.
    pub(crate) fn complete(&mut self, now_ms: i64) {
        self.state = match self.state {
            TransactionState::PrepareCommit => TransactionState::CompleteCommit,
            _ => TransactionState::CompleteAbort,
        };
        if self.next_id >= 0 {
            self.previous_id = self.producer.id;
            self.producer = Producer { id: self.next_id, epoch: 0 };
            self.next_id = -1;
        }
        self.partitions.clear();
        self.updated_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_partition_serializes_as_a_json_array() {
        let partition = TopicPartition { topic: "orders".into(), index: 3 };
        assert_eq!(serde_json::to_string(&partition).unwrap(), r#"["orders",3]"#);
        assert_eq!(serde_json::from_str::<TopicPartition>(r#"["orders",3]"#).unwrap(), partition);
    }
}
