//! Per-partition state of idempotent and transactional producers: deduplication, sequence checks and fencing
//! (KIP-98, KIP-360).
//!
//! The last five batches of each producer's current epoch are retained. A client has at most five requests in
//! flight, so a retry of any of them gets its original offset. An unknown producer, for example after
//! retention or expiry, may start at any sequence number. Open transactions bound the last stable offset.
//!
//! A batch of a known producer is checked in this order:
//!
//! 1. A lower epoch than the producer's is fenced.
//! 2. A batch with the epoch and sequence range of a retained batch is a duplicate, and is not appended
//!    again.
//! 3. The first sequence number must follow the producer's last one, or be 0 in a new epoch.
//! 4. While the producer has an open transaction, the batch must be transactional.
//!
//! The state is rebuilt by replaying the log's batches, starting from a [`snapshot`] if there is one.

pub(crate) mod snapshot;
#[cfg(test)]
mod tests;

use crate::transaction_index::AbortedTransaction;
use crate::validation::Admission;
use std::collections::BTreeMap;
use tidemill_protocol::records::{BatchHeader, EndTransactionMarker, NO_SEQUENCE, sequence_after};

/// Batches retained per producer (Kafka's `NUM_BATCHES_TO_RETAIN`).
pub(crate) const MAX_BATCHES: usize = 5;

/// The reason why a producer's batch is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProducerError {
    /// The producer was fenced by a higher epoch.
    #[error("producer {producer_id} has epoch {found}, the log has seen epoch {current}")]
    OldEpoch {
        /// The producer.
        producer_id: i64,
        /// Epoch of the batch.
        found: i16,
        /// Largest epoch seen.
        current: i16,
    },
    /// The batch's sequence number does not follow the previous batch.
    #[error("producer {producer_id} with epoch {epoch} sends sequence {found}, expected {expected}")]
    OutOfOrderSequence {
        /// The producer.
        producer_id: i64,
        /// Epoch of the batch.
        epoch: i16,
        /// First sequence number of the batch.
        found: i32,
        /// The sequence number that comes next.
        expected: i32,
    },
    /// The producer has an open transaction, but the batch is not transactional.
    #[error(
        "producer {producer_id} writes outside its open transaction, which began at offset {first_offset}"
    )]
    NotTransactional {
        /// The producer.
        producer_id: i64,
        /// Offset of the transaction's first record.
        first_offset: i64,
    },
    /// The batch would start a transaction that the coordinator has not verified, or that has since ended.
    #[error("producer {producer_id} with epoch {epoch} has no transaction in this partition")]
    NotAdmitted {
        /// The producer.
        producer_id: i64,
        /// Epoch of the batch.
        epoch: i16,
    },
    /// A newer transaction coordinator has written a marker already.
    #[error("coordinator epoch {found} for producer {producer_id} is older than {current}")]
    CoordinatorFenced {
        /// The producer.
        producer_id: i64,
        /// Epoch of the marker.
        found: i32,
        /// Largest coordinator epoch seen.
        current: i32,
    },
}

/// The metadata of a recent batch, retained for deduplication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredBatch {
    /// Sequence number of its last record.
    pub last_sequence: i32,
    /// Offset of its last record.
    pub last_offset: i64,
    /// Last offset minus first offset.
    pub offset_delta: i32,
    /// Its largest timestamp, or the append time, milliseconds.
    pub timestamp: i64,
}

impl StoredBatch {
    /// Offset of the batch's first record.
    #[must_use]
    pub fn base_offset(&self) -> i64 {
        self.last_offset - i64::from(self.offset_delta)
    }

    fn of(header: &BatchHeader) -> Self {
        Self {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        }
    }
}

/// The state of one producer in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerState {
    /// Its largest epoch.
    pub epoch: i16,
    /// Largest epoch of a transaction coordinator that wrote a marker for it; -1 if none did.
    pub coordinator_epoch: i32,
    /// The broker's wall-clock time of its last write, in milliseconds.
    pub last_written_ms: i64,
    /// Offset of the first record of its open transaction.
    pub transaction_start: Option<i64>,
    /// Its last batches with this epoch, oldest first; at most five.
    pub batches: Vec<StoredBatch>,
}

impl ProducerState {
    fn new(epoch: i16) -> Self {
        Self {
            epoch,
            coordinator_epoch: -1,
            last_written_ms: 0,
            transaction_start: None,
            batches: Vec::new(),
        }
    }

    /// Returns the sequence number of the last record, or -1 if no batch with this epoch is retained.
    #[must_use]
    pub fn last_sequence(&self) -> i32 {
        self.batches.last().map_or(NO_SEQUENCE, |batch| batch.last_sequence)
    }

    fn enter_epoch(&mut self, epoch: i16) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }
}

/// The result of a successful sequence check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SequenceCheck {
    /// The batch is next in sequence.
    Append,
    /// The batch is a duplicate of this stored one.
    Duplicate(StoredBatch),
}

/// The producers of one log.
#[derive(Debug, Default)]
pub(crate) struct ProducerStates {
    producers: BTreeMap<i64, ProducerState>,
    /// First offset of each open transaction, with its producer.
    open: BTreeMap<i64, i64>,
    /// Markers that may still be above the high watermark, by offset, with the first offset of their
    /// transaction.
    finished: BTreeMap<i64, i64>,
    /// Offset of the last marker of each producer since the log was opened.
    last_markers: BTreeMap<i64, i64>,
}

impl ProducerStates {
    pub(crate) fn get(&self, producer_id: i64) -> Option<&ProducerState> {
        self.producers.get(&producer_id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (i64, &ProducerState)> {
        self.producers.iter().map(|(id, state)| (*id, state))
    }

    pub(crate) fn len(&self) -> usize {
        self.producers.len()
    }

    pub(super) fn insert(&mut self, producer_id: i64, state: ProducerState) {
        if let Some(first_offset) = state.transaction_start {
            self.open.insert(first_offset, producer_id);
        }
        self.producers.insert(producer_id, state);
    }

    /// Checks the epoch and sequence number of a client's data batch.
    pub(crate) fn check_batch(&self, header: &BatchHeader) -> Result<SequenceCheck, ProducerError> {
        let producer_id = header.producer_id;
        let Some(state) = self.get(producer_id) else {
            return Ok(SequenceCheck::Append);
        };
        let BatchHeader { producer_epoch: epoch, base_sequence: found, .. } = *header;
        if epoch < state.epoch {
            return Err(ProducerError::OldEpoch { producer_id, found: epoch, current: state.epoch });
        }
        let last_sequence = if epoch == state.epoch { state.last_sequence() } else { NO_SEQUENCE };
        if epoch == state.epoch
            && let Some(stored) = state.batches.iter().find(|stored| is_same_batch(stored, header))
        {
            return Ok(SequenceCheck::Duplicate(*stored));
        }
        let expected = if last_sequence < 0 { 0 } else { sequence_after(last_sequence, 1) };
        if found != expected {
            return Err(ProducerError::OutOfOrderSequence { producer_id, epoch, found, expected });
        }
        match state.transaction_start {
            Some(first_offset) if !header.attributes.is_transactional() => {
                Err(ProducerError::NotTransactional { producer_id, first_offset })
            }
            _ => Ok(SequenceCheck::Append),
        }
    }

    /// Checks that a client's transactional batch belongs to an open transaction or was admitted by the
    /// coordinator.
    ///
    /// An admission applies only to the transaction that was open when it was granted, so a later marker
    /// voids it.
    pub(crate) fn check_admission(
        &self,
        header: &BatchHeader,
        admission: Option<Admission>,
    ) -> Result<(), ProducerError> {
        let BatchHeader { producer_id, producer_epoch: epoch, base_sequence: found, .. } = *header;
        let state = self.get(producer_id);
        let is_open = state.is_some_and(|state| state.transaction_start.is_some() && state.epoch == epoch);
        if !header.attributes.is_transactional() || is_open {
            return Ok(());
        }
        let last_marker = self.last_markers.get(&producer_id).copied().unwrap_or(-1);
        let Some(admission) = admission.filter(|admission| last_marker < admission.asked_at) else {
            return Err(ProducerError::NotAdmitted { producer_id, epoch });
        };
        if admission.begins_at_zero && state.is_none() && found != 0 {
            return Err(ProducerError::OutOfOrderSequence { producer_id, epoch, found, expected: 0 });
        }
        Ok(())
    }

    /// Checks the epoch of a coordinator's data batch, which has no sequence numbers.
    pub(crate) fn check_epoch(&self, header: &BatchHeader) -> Result<(), ProducerError> {
        let BatchHeader { producer_id, producer_epoch: found, .. } = *header;
        match self.get(producer_id) {
            Some(state) if found < state.epoch => {
                Err(ProducerError::OldEpoch { producer_id, found, current: state.epoch })
            }
            _ => Ok(()),
        }
    }

    /// Checks the producer and coordinator epochs of a transaction marker.
    pub(crate) fn check_marker(
        &self,
        header: &BatchHeader,
        marker: &EndTransactionMarker,
    ) -> Result<(), ProducerError> {
        let producer_id = header.producer_id;
        self.check_epoch(header)?;
        let Some(state) = self.get(producer_id) else {
            return Ok(());
        };
        let found = marker.coordinator_epoch;
        let current = state.coordinator_epoch;
        if found < current {
            return Err(ProducerError::CoordinatorFenced { producer_id, found, current });
        }
        Ok(())
    }

    /// Applies a stored data batch.
    pub(crate) fn note_batch(&mut self, header: &BatchHeader, wall_ms: i64) {
        if !header.has_producer_id() {
            return;
        }
        let epoch = header.producer_epoch;
        let state = self.producers.entry(header.producer_id).or_insert_with(|| ProducerState::new(epoch));
        state.enter_epoch(epoch);
        state.last_written_ms = wall_ms;
        if state.batches.len() == MAX_BATCHES {
            state.batches.remove(0);
        }
        state.batches.push(StoredBatch::of(header));
        if header.attributes.is_transactional() && state.transaction_start.is_none() {
            state.transaction_start = Some(header.base_offset);
            self.open.insert(header.base_offset, header.producer_id);
        }
    }

    /// Applies a stored marker. Returns the transaction if it is aborted and has records.
    pub(crate) fn note_marker(
        &mut self,
        header: &BatchHeader,
        marker: &EndTransactionMarker,
        wall_ms: i64,
    ) -> Option<AbortedTransaction> {
        let BatchHeader { producer_id, producer_epoch: epoch, .. } = *header;
        let state = self.producers.entry(producer_id).or_insert_with(|| ProducerState::new(epoch));
        state.enter_epoch(epoch);
        state.coordinator_epoch = state.coordinator_epoch.max(marker.coordinator_epoch);
        state.last_written_ms = wall_ms;
        let last_offset = header.last_offset();
        self.last_markers.insert(producer_id, last_offset);
        let first_offset = state.transaction_start.take()?;
        self.open.remove(&first_offset);
        self.finished.insert(last_offset, first_offset);
        let last_stable_offset = self.open.keys().next().copied().unwrap_or(last_offset + 1);
        (!marker.committed).then_some(AbortedTransaction {
            producer_id,
            first_offset,
            last_offset,
            last_stable_offset,
        })
    }

    /// Returns the last stable offset: every transaction below it has a marker below `high_watermark`. Never
    /// above `high_watermark`.
    pub(crate) fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        let open = self.open.keys().next().copied();
        let finished = self.finished.range(high_watermark..).map(|(_, first)| *first).min();
        [open, finished].into_iter().flatten().fold(high_watermark, i64::min)
    }

    /// Stops tracking finished transactions whose markers are below the high watermark.
    pub(crate) fn forget_finished(&mut self, high_watermark: i64) {
        self.finished = self.finished.split_off(&high_watermark);
    }

    /// Removes producers that have been idle for `expiration_ms` and have no open transaction.
    pub(crate) fn expire(&mut self, wall_ms: i64, expiration_ms: i64) {
        self.producers.retain(|_, state| {
            state.transaction_start.is_some() || wall_ms.saturating_sub(state.last_written_ms) < expiration_ms
        });
        self.last_markers.retain(|producer_id, _| self.producers.contains_key(producer_id));
    }
}

fn is_same_batch(stored: &StoredBatch, header: &BatchHeader) -> bool {
    stored.last_sequence == header.last_sequence() && stored.offset_delta == header.last_offset_delta
}
