//! The sender's handling of Produce responses and failed requests.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;

use super::delivery::Written;
use super::effects::{BatchFailure, BatchResult, Divisible, SenderEffect, SlotId};
use super::sender::Sender;

impl<B: Clone + Divisible> Sender<B> {
    /// Handles the response to `request`.
    pub(super) fn on_answer(
        &mut self,
        request: u64,
        answers: Vec<(SlotId, BatchResult)>,
        throttle: Duration,
        now: Duration,
    ) {
        let Some((node, slots)) = self.requests.remove(&request) else {
            return;
        };
        if let Some(state) = self.nodes.get_mut(&node) {
            state.in_flight = state.in_flight.saturating_sub(1);
            state.not_before = state.not_before.max(now + throttle);
        }
        let mut answers: HashMap<SlotId, BatchResult> = answers.into_iter().collect();
        for slot in slots {
            let answer = answers.remove(&slot).unwrap_or_else(|| BatchResult::Error {
                code: ErrorCode::UnknownServerError,
                message: Some(Arc::from("the Produce response omits the partition")),
            });
            self.on_batch_result(slot, request, answer, now);
        }
    }

    /// Handles a request that got no response. Its batches may or may not be in the log.
    pub(super) fn on_failure(&mut self, request: u64, reason: &str, now: Duration) {
        self.end_unanswered(request, reason, self.settings.retries, now);
    }

    /// Handles a request that never reached a connection. Sending it again cannot duplicate records, so `retries` does not apply.
    pub(super) fn on_unsent(&mut self, request: u64, reason: &str, now: Duration) {
        self.end_unanswered(request, reason, u32::MAX, now);
    }

    fn end_unanswered(&mut self, request: u64, reason: &str, retries: u32, now: Duration) {
        let Some((node, slots)) = self.requests.remove(&request) else {
            return;
        };
        if let Some(state) = self.nodes.get_mut(&node) {
            state.in_flight = state.in_flight.saturating_sub(1);
        }
        self.effects.push(SenderEffect::RefreshMetadata);
        let reason: Arc<str> = Arc::from(reason);
        for slot in slots {
            let Some(index) = self.partition(slot).carried_by(request) else { continue };
            let batch = &self.partition(slot).batches[index];
            if batch.attempts <= retries || batch.expired {
                self.retry_later(slot, index, Arc::clone(&reason), now);
            } else {
                let message =
                    format!("{reason}; no retries are left, and the batch may or may not be in the log");
                let code = ErrorCode::NetworkException;
                self.give_up(slot, index, BatchFailure::Refused { code, message: Some(message.into()) });
            }
        }
    }

    fn on_batch_result(&mut self, slot: SlotId, request: u64, answer: BatchResult, now: Duration) {
        let Some(index) = self.partition(slot).carried_by(request) else {
            return;
        };
        match answer {
            BatchResult::Written(written) => self.acknowledge(slot, index, written),
            BatchResult::Unencodable { reason } => self.give_up(slot, index, BatchFailure::Encode { reason }),
            BatchResult::Error { code: ErrorCode::DuplicateSequenceNumber, .. } => {
                self.acknowledge(slot, index, Written { base_offset: -1, append_time: -1 });
            }
            BatchResult::Error { code: ErrorCode::MessageTooLarge, .. }
                if self.partition(slot).divide(index) => {}
            BatchResult::Error { code, message } => {
                if self.may_retry(slot, index, code) {
                    self.retry_after_error(slot, index, code, now);
                } else {
                    self.give_up(slot, index, BatchFailure::Refused { code, message });
                }
            }
        }
    }

    fn acknowledge(&mut self, slot: SlotId, index: usize, written: Written) {
        let partition = self.partition(slot);
        partition.failures = 0;
        let batch = partition.batches.remove(index).expect("the index was just looked up");
        if let (Some(numbering), Some(identity)) = (&mut partition.numbering, batch.identity) {
            numbering.established |= numbering.epoch == identity.epoch && numbering.id == identity.id;
        }
        self.effects.push(SenderEffect::Finish { payload: batch.payload, outcome: Ok(written) });
    }

    fn give_up(&mut self, slot: SlotId, index: usize, failure: BatchFailure) {
        let batch = self.partition(slot).batches.remove(index).expect("the index was just looked up");
        self.effects.push(SenderEffect::Finish { payload: batch.payload, outcome: Err(failure) });
    }

    /// A recoverable sequence error is retried regardless of `retries`; another error only if it is retriable
    /// and retries are left.
    fn may_retry(&mut self, slot: SlotId, index: usize, code: ErrorCode) -> bool {
        let attempts = self.partition(slot).batches[index].attempts;
        self.is_recoverable_sequence_error(index, code)
            || (code.is_retriable() && attempts <= self.settings.retries)
    }

    fn is_recoverable_sequence_error(&self, index: usize, code: ErrorCode) -> bool {
        if self.settings.transactional {
            // Retry while an earlier batch is unresolved. For the oldest batch, the error fails the
            // transaction.
            index > 0 && code == ErrorCode::OutOfOrderSequenceNumber
        } else {
            self.settings.idempotent && is_lost_sequence(code)
        }
    }

    fn retry_after_error(&mut self, slot: SlotId, index: usize, code: ErrorCode, now: Duration) {
        if is_stale_metadata(code) {
            self.effects.push(SenderEffect::RefreshMetadata);
        }
        if index == 0 && self.is_recoverable_sequence_error(index, code) {
            // All earlier batches are resolved, so neither this batch nor any later one is in the log.
            self.partition(slot).is_lost = true;
        }
        self.retry_later(slot, index, Arc::from(code.name()), now);
    }

    fn retry_later(&mut self, slot: SlotId, index: usize, reason: Arc<str>, now: Duration) {
        let failures = self.partition(slot).failures.saturating_add(1);
        let delay = self.settings.backoff.delay(failures, &mut self.random);
        let partition = self.partition(slot);
        partition.failures = failures;
        partition.not_before = partition.not_before.max(now + delay);
        let batch = &mut partition.batches[index];
        batch.in_flight = None;
        batch.last = Some(reason);
        if batch.expired {
            partition.batches.remove(index);
        }
    }
}

/// Whether the broker expects a different sequence number or epoch.
fn is_lost_sequence(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId | ErrorCode::InvalidProducerEpoch
    )
}

/// Whether the error indicates stale leader metadata.
fn is_stale_metadata(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::ListenerNotFound
            | ErrorCode::KafkaStorageError
    )
}
