//! The transaction state machine's handling of coordinator responses and failed batches.

use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;

use super::effects::{Call, CallEnd, CoordinatorResponse, Operation, Protocol, TransactionEffect};
use super::errors::{TransactionError, TransactionFailure};
use super::machine::{TransactionPhase, Transactions};
use super::verdicts::{self, ErrorVerdict};
use crate::TopicPartition;
use crate::producer::effects::BatchFailure;

/// Backoff after CONCURRENT_TRANSACTIONS. It is short, because the previous transaction completes quickly.
const CONCURRENT_BACKOFF: Duration = Duration::from_millis(20);
/// Retries of TxnOffsetCommit after UNKNOWN_TOPIC_OR_PARTITION, before the topic is considered deleted.
const MAX_UNKNOWN: u32 = 5;

impl Transactions {
    /// Handles the result of request `number`.
    pub(super) fn on_call_end(&mut self, number: u64, end: CallEnd, now: Duration) {
        let Some((_, call)) = self.in_flight.take_if(|(known, _)| *known == number) else {
            return;
        };
        match end {
            CallEnd::Answered(answer) => self.on_answer(&call, answer, now),
            CallEnd::Unanswered { reason, retriable: true } => {
                self.retry(&call, reason, self.settings.backoff.max, now);
            }
            CallEnd::Unanswered { reason, retriable: false } => {
                let cause = self.failure(&call, None, &reason);
                self.fail(TransactionError::Fatal { cause });
            }
        }
    }

    /// Records that a batch of the transaction was written.
    pub(in crate::producer) fn on_batch_written(&mut self) {
        self.contents.confirmed = true;
    }

    /// Handles the failure of a batch for `partition`.
    pub(in crate::producer) fn on_batch_failed(
        &mut self,
        partition: &TopicPartition,
        failure: &BatchFailure,
    ) {
        let (code, reason) = match failure {
            BatchFailure::Dropped { .. } => return,
            BatchFailure::Refused { code, message } => {
                (Some(*code), message.as_deref().unwrap_or(code.message()).to_owned())
            }
            BatchFailure::Timeout { .. } => (None, "not acknowledged within delivery.timeout.ms".to_owned()),
            BatchFailure::Encode { reason } => (None, reason.to_string()),
        };
        // Version 2 ends every transaction with a new epoch anyway.
        self.contents.needs_epoch |= self.protocol == Protocol::V1;
        let cause = TransactionFailure {
            during: "Produce",
            code,
            reason: Arc::from(format!("{partition}: {reason}")),
            may_be_committed: false,
        };
        match code.map_or(ErrorVerdict::Abort, verdicts::of_batch) {
            ErrorVerdict::Fenced => self.fail(TransactionError::Fenced { cause }),
            ErrorVerdict::Fatal => self.fail(TransactionError::Fatal { cause }),
            verdict => {
                self.contents.lost_id |= verdict == ErrorVerdict::AbortAndRenew;
                if matches!(self.state, TransactionPhase::InTransaction | TransactionPhase::Committing) {
                    self.must_abort(cause);
                }
            }
        }
    }

    fn on_answer(&mut self, call: &Call, answer: CoordinatorResponse, now: Duration) {
        if matches!(self.state, TransactionPhase::Failed(_)) {
            return;
        }
        // OPERATION_NOT_ATTEMPTED only follows from another partition's error, which decides.
        let is_cause = |code| !matches!(code, ErrorCode::None | ErrorCode::OperationNotAttempted);
        let severity = |code: ErrorCode| (is_cause(code), verdicts::of_call(call, code));
        let worst = answer.rows.iter().max_by_key(|(code, _)| severity(*code));
        let (code, partition) = worst.cloned().unwrap_or((ErrorCode::UnknownServerError, None));
        let verdict = match verdicts::of_call(call, code) {
            // The transaction never started on the coordinator, so there is nothing to abort.
            ErrorVerdict::Fatal if code == ErrorCode::InvalidTxnState && self.aborts_nothing(call) => {
                ErrorVerdict::Done
            }
            ErrorVerdict::Retry if self.is_in_deleted_topic(call, code) => ErrorVerdict::Abort,
            verdict => verdict,
        };
        let subject = partition.map(|partition| format!("{partition}: ")).unwrap_or_default();
        let reason = format!("{subject}{}", code.message());
        let cause = self.failure(call, Some(code), &reason);
        match verdict {
            ErrorVerdict::Done => self.on_done(call, &answer),
            ErrorVerdict::Retry => {
                let concurrent = code == ErrorCode::ConcurrentTransactions;
                let longest = if concurrent { CONCURRENT_BACKOFF } else { self.settings.backoff.max };
                self.retry(call, format!("{}: {}", call.name(), code.name()), longest, now);
            }
            ErrorVerdict::Fenced => self.fail(TransactionError::Fenced { cause }),
            ErrorVerdict::Fatal => self.fail(TransactionError::Fatal { cause }),
            ErrorVerdict::Abort | ErrorVerdict::AbortAndRenew => {
                let renew = verdict == ErrorVerdict::AbortAndRenew;
                self.contents.lost_id |= renew;
                // A failed addition is irrelevant if the transaction is already failing. During an abort, a
                // lost producer id only requires a new one.
                let is_end = matches!(call, Call::Init { .. } | Call::End { .. });
                if matches!(self.state, TransactionPhase::InTransaction | TransactionPhase::Committing)
                    || (is_end && !renew)
                {
                    self.must_abort(cause);
                }
            }
        }
    }

    fn aborts_nothing(&self, call: &Call) -> bool {
        *call == Call::End { committed: false } && !self.contents.confirmed
    }

    fn is_in_deleted_topic(&self, call: &Call, code: ErrorCode) -> bool {
        let sends_offsets = matches!(call, Call::CommitOffsets { .. });
        sends_offsets && code == ErrorCode::UnknownTopicOrPartition && self.failures >= MAX_UNKNOWN
    }

    fn on_done(&mut self, call: &Call, answer: &CoordinatorResponse) {
        self.failures = 0;
        self.not_before = Duration::ZERO;
        match call {
            Call::Init { .. } => {
                let level = answer.transaction_version.min(self.settings.max_version);
                self.protocol = if level >= 2 { Protocol::V2 } else { Protocol::V1 };
                self.adopt(answer);
                self.complete();
            }
            Call::AddPartitions { slots } => {
                self.contents.confirmed = true;
                self.contents.added.extend(slots);
                self.contents.wanted.retain(|slot| !slots.contains(slot));
                self.gate_changed = true;
            }
            Call::AddOffsets { group_id } => {
                self.contents.confirmed = true;
                self.contents.groups.insert(Arc::clone(group_id));
            }
            Call::CommitOffsets { offsets } => {
                self.contents.confirmed = true;
                // If an abort has emptied the queue, the caller was already notified.
                let sent = self.contents.offsets.pop_front_if(|(_, first)| Arc::ptr_eq(first, offsets));
                if let Some((number, _)) = sent {
                    self.outcomes.insert(Operation::Offsets(number), Ok(()));
                }
            }
            Call::End { committed } => {
                self.adopt(answer);
                if *committed {
                    self.complete();
                } else {
                    self.contents.needs_epoch &= self.protocol == Protocol::V1;
                    self.state = TransactionPhase::Aborting { ended: true };
                }
            }
        }
    }

    /// Switches to the producer id and epoch in the coordinator's response.
    fn adopt(&mut self, answer: &CoordinatorResponse) {
        if let Some((id, epoch)) = answer.identity.filter(|named| Some(*named) != self.identity) {
            self.identity = Some((id, epoch));
            self.effects.push(TransactionEffect::BeginEpoch { id, epoch });
        }
    }

    fn retry(&mut self, call: &Call, reason: String, longest: Duration, now: Duration) {
        match (call, &self.state) {
            (Call::End { committed: true }, _) => self.contents.may_be_committed = true,
            (Call::Init { .. } | Call::End { .. }, _) => {}
            // The request may still take effect after the abort, unless the epoch is bumped.
            (_, TransactionPhase::Aborting { .. }) => {
                self.contents.needs_epoch |= self.protocol == Protocol::V1
            }
            _ => {}
        }
        self.failures = self.failures.saturating_add(1);
        let delay = self.settings.backoff.delay(self.failures, &mut self.random);
        self.not_before = now + delay.min(longest);
        self.last = Some(reason);
    }

    /// Enters the state in which the transaction can only be aborted.
    fn must_abort(&mut self, cause: TransactionFailure) {
        let error = TransactionError::Abortable { cause: cause.clone() };
        if let Some(operation) = self.state.operation() {
            self.outcomes.insert(operation, Err(error.clone()));
        }
        if self.state == TransactionPhase::Initialising {
            self.contents.needs_epoch = true;
        }
        self.fail_offsets(&error);
        self.contents.wanted.clear();
        let reason = Arc::from(error.to_string());
        self.effects.push(TransactionEffect::DropUnsent { reason });
        self.become_state(TransactionPhase::Abortable(cause));
    }

    /// Fails the producer permanently.
    fn fail(&mut self, error: TransactionError) {
        if matches!(self.state, TransactionPhase::Failed(_)) {
            return;
        }
        if let Some(operation) = self.state.operation() {
            self.outcomes.insert(operation, Err(error.clone()));
        }
        self.fail_offsets(&error);
        let reason = Arc::from(error.to_string());
        self.effects.push(TransactionEffect::DropAll { reason });
        self.become_state(TransactionPhase::Failed(error));
    }

    fn failure(&self, call: &Call, code: Option<ErrorCode>, reason: &str) -> TransactionFailure {
        let may_be_committed = self.contents.may_be_committed && self.state == TransactionPhase::Committing;
        TransactionFailure { during: call.name(), code, reason: Arc::from(reason), may_be_committed }
    }
}
