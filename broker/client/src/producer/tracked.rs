//! The sender's state for one partition: its unacknowledged batches, in order.
//!
//! ```text
//! front                                   back
//! [in flight] [in flight] ... [in flight]            everything sent: the next batch may follow
//! [retry]     [in flight] ... [in flight]            a barrier: nothing is sent until the last returns
//! [retry]     [retry]     ... [retry]                sent again from the front, one after the other
//! ```
//!
//! Sequence numbers are assigned at the first send, and a batch keeps them until it is acknowledged or known
//! not to be in the log. An expired batch keeps its numbers too. If it was written, the following batches are
//! in sequence. If not, the broker rejects them as out of order, which proves that none of them is in the
//! log, and only then are they renumbered under the next epoch. No batch is therefore written twice.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::records::{ProducerIdentity, sequence_after};

use super::effects::Divisible;

/// A batch that was taken out of the accumulator.
#[derive(Debug)]
pub(super) struct TrackedBatch<B> {
    /// The batch itself.
    pub(super) payload: B,
    /// Records in it.
    pub(super) records: i32,
    /// When its first record was accepted.
    pub(super) created: Duration,
    /// Its producer id, epoch and base sequence, once it has been sent.
    pub(super) identity: Option<ProducerIdentity>,
    /// The request that carries it now.
    pub(super) in_flight: Option<u64>,
    /// Times it was sent.
    pub(super) attempts: u32,
    /// The error of the last attempt.
    pub(super) last: Option<Arc<str>>,
    /// It has timed out, and its deliveries have been failed.
    pub(super) expired: bool,
}

/// The producer id, epoch and next sequence number of a partition. Epochs are bumped per partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SequenceState {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) next_sequence: i32,
    /// Whether the broker has acknowledged a batch of this epoch. Until then it accepts any sequence number
    /// from an unknown producer, so only one batch may be in flight.
    pub(super) established: bool,
}

/// One partition.
#[derive(Debug)]
pub(super) struct TrackedPartition<B> {
    pub(super) leader: Option<i32>,
    pub(super) batches: VecDeque<TrackedBatch<B>>,
    pub(super) numbering: Option<SequenceState>,
    /// The broker rejected the sequence, so no unacknowledged batch is in the log.
    pub(super) is_lost: bool,
    pub(super) not_before: Duration,
    pub(super) failures: u32,
}

/// The next action of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NextSend {
    /// Resend the batch at this index.
    Retry(usize),
    /// Send a new batch.
    New,
    /// Wait for a response.
    Wait,
}

impl<B> Default for TrackedPartition<B> {
    fn default() -> Self {
        Self {
            leader: None,
            batches: VecDeque::new(),
            numbering: None,
            is_lost: false,
            not_before: Duration::ZERO,
            failures: 0,
        }
    }
}

impl<B: Divisible> TrackedPartition<B> {
    /// Replaces the oversized batch at `index` with its two halves. They share its sequence range, so later
    /// batches remain in sequence.
    pub(super) fn divide(&mut self, index: usize) -> bool {
        let Some(batch) = self.batches.get(index).filter(|batch| !batch.expired) else {
            return false;
        };
        let Some(halves) = batch.payload.divide() else {
            return false;
        };
        let created = batch.created;
        let attempts = batch.attempts;
        let mut identity = batch.identity;
        self.batches.remove(index);
        for (place, (payload, records)) in (index..).zip(halves) {
            let half = TrackedBatch {
                payload,
                records,
                created,
                identity,
                in_flight: None,
                attempts,
                last: None,
                expired: false,
            };
            self.batches.insert(place, half);
            if let Some(identity) = &mut identity {
                identity.base_sequence = sequence_after(identity.base_sequence, records);
            }
        }
        true
    }
}

impl<B> TrackedPartition<B> {
    /// Returns the next action, with at most `max_in_flight` batches in flight.
    pub(super) fn next(&self, max_in_flight: usize) -> NextSend {
        let unestablished = self.numbering.is_some_and(|numbering| !numbering.established);
        let limit = if unestablished { 1 } else { max_in_flight };
        let in_flight = self.batches.iter().filter(|batch| batch.in_flight.is_some()).count();
        // A broker detects duplicates only among the last five batches, so no new batch is sent during a
        // retry.
        let repeating = self.batches.iter().any(|batch| batch.in_flight.is_some() && batch.attempts > 1);
        match self.batches.iter().position(|batch| batch.in_flight.is_none()) {
            _ if in_flight >= limit || repeating => NextSend::Wait,
            _ if self.is_lost && in_flight > 0 => NextSend::Wait,
            None => NextSend::New,
            Some(_) if in_flight > 0 => NextSend::Wait,
            Some(first) => NextSend::Retry(first),
        }
    }

    /// Whether no batch is in flight.
    pub(super) fn is_quiet(&self) -> bool {
        self.batches.iter().all(|batch| batch.in_flight.is_none())
    }

    /// Assigns sequence numbers to the batch at `index`, unless it has them.
    pub(super) fn number(&mut self, index: usize) {
        let Some(batch) = self.batches.get_mut(index).filter(|batch| batch.identity.is_none()) else {
            return;
        };
        if let Some(numbering) = &mut self.numbering {
            let id = numbering.id;
            let epoch = numbering.epoch;
            let base_sequence = numbering.next_sequence;
            batch.identity = Some(ProducerIdentity { id, epoch, base_sequence });
            numbering.next_sequence = sequence_after(base_sequence, batch.records);
        }
    }

    /// Bumps the epoch and restarts the sequence at 0 for all unacknowledged batches. Returns `false` if the
    /// epochs are exhausted and a new producer id is needed.
    ///
    /// Only for batches that are known not to be in the log.
    pub(super) fn renumber(&mut self) -> bool {
        debug_assert!(self.is_quiet(), "the sequence numbers of an in-flight batch must not change");
        self.is_lost = false;
        for batch in &mut self.batches {
            batch.identity = None;
        }
        let next = self.numbering.and_then(|numbering| {
            // The last epoch is reserved, as brokers reserve it.
            let epoch = numbering.epoch.checked_add(1).filter(|epoch| *epoch < i16::MAX)?;
            Some(SequenceState { epoch, next_sequence: 0, established: false, ..numbering })
        });
        self.numbering = next;
        next.is_some()
    }

    /// Returns the index of the batch that is in flight in `request`.
    pub(super) fn carried_by(&self, request: u64) -> Option<usize> {
        self.batches.iter().position(|batch| batch.in_flight == Some(request))
    }
}
