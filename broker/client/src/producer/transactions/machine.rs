//! The transaction state machine: it takes the caller's operations and the time, and produces coordinator
//! requests.
//!
//! At most one request is in flight. The next request follows from the state alone, so an operation continues
//! after its caller has timed out and can be awaited again. Its outcome is kept until a caller takes it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::SeededRandom;

use super::effects::{
    Call, Caller, GroupOffsets, NumberedCall, Operation, Protocol, TransactionEffect, TransactionSettings,
};
use super::errors::{TransactionError, TransactionFailure};
use crate::producer::effects::{Gate, SlotId};

/// The transactional state of the producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TransactionPhase {
    Uninitialised,
    Initialising,
    Ready,
    InTransaction,
    /// Waits for all batches to complete, then sends EndTxn.
    Committing,
    /// Like `Committing`. `ended` is set once the coordinator has aborted and only an epoch bump may remain.
    Aborting {
        ended: bool,
    },
    /// The transaction has failed, and the caller must abort it.
    Abortable(TransactionFailure),
    /// The producer has failed permanently.
    Failed(TransactionError),
}

impl TransactionPhase {
    fn describe(&self) -> &'static str {
        match self {
            Self::Uninitialised => "init_transactions was not called",
            Self::Initialising => "the producer is being initialised",
            Self::Ready => "no transaction is open",
            Self::InTransaction => "a transaction is open",
            Self::Committing => "the transaction is being committed",
            Self::Aborting { .. } => "the transaction is being aborted",
            Self::Abortable(_) => "the transaction must be aborted",
            Self::Failed(_) => "the producer has failed permanently",
        }
    }

    /// Returns the operation in progress.
    pub(super) fn operation(&self) -> Option<Operation> {
        match self {
            Self::Initialising => Some(Operation::Init),
            Self::Committing => Some(Operation::Commit),
            Self::Aborting { .. } => Some(Operation::Abort),
            _ => None,
        }
    }
}

/// The partitions, groups and status of the open transaction.
#[derive(Debug, Default)]
pub(super) struct OpenTransaction {
    /// Partitions that have batches but were not yet added to the transaction (version 1).
    pub(super) wanted: BTreeSet<SlotId>,
    /// Partitions that were added to the transaction (version 1).
    pub(super) added: BTreeSet<SlotId>,
    /// Groups that were added to the transaction (version 1).
    pub(super) groups: BTreeSet<Arc<str>>,
    /// Offsets that wait to be sent.
    pub(super) offsets: VecDeque<(u64, Arc<GroupOffsets>)>,
    /// The coordinator may have started the transaction.
    pub(super) begun: bool,
    /// The coordinator is known to have started the transaction.
    pub(super) confirmed: bool,
    /// The next transaction needs a new epoch, to fence requests that may still be in flight.
    pub(super) needs_epoch: bool,
    /// The coordinator does not know the producer id.
    pub(super) lost_id: bool,
    /// A commit request got no response.
    pub(super) may_be_committed: bool,
}

/// The state machine.
#[derive(Debug)]
pub(in crate::producer) struct Transactions {
    pub(super) settings: TransactionSettings,
    pub(super) state: TransactionPhase,
    pub(super) identity: Option<(i64, i16)>,
    pub(super) protocol: Protocol,
    pub(super) contents: OpenTransaction,
    pub(super) in_flight: Option<(u64, Call)>,
    pub(super) not_before: Duration,
    pub(super) failures: u32,
    /// The error of the last attempt.
    pub(super) last: Option<String>,
    pub(super) outcomes: BTreeMap<Operation, Result<(), TransactionError>>,
    pub(super) effects: Vec<TransactionEffect>,
    pub(super) gate_changed: bool,
    pub(super) random: SeededRandom,
    next_number: u64,
    is_closing: bool,
    close_by: Option<Duration>,
}

impl Transactions {
    /// Creates the state machine of a producer that has not been initialised.
    pub(in crate::producer) fn new(settings: TransactionSettings, random: SeededRandom) -> Self {
        Self {
            settings,
            state: TransactionPhase::Uninitialised,
            identity: None,
            protocol: Protocol::V1,
            contents: OpenTransaction::default(),
            in_flight: None,
            not_before: Duration::ZERO,
            failures: 0,
            last: None,
            outcomes: BTreeMap::new(),
            effects: Vec::new(),
            gate_changed: true,
            random,
            next_number: 0,
            is_closing: false,
            close_by: None,
        }
    }

    /// Starts to initialise, or joins an initialisation that has begun.
    pub(super) fn init(&mut self) -> Result<(), TransactionError> {
        if self.joins(Operation::Init) {
            return Ok(());
        }
        match self.state {
            TransactionPhase::Uninitialised => self.become_state(TransactionPhase::Initialising),
            _ => return Err(self.refusal(Operation::Init.name())),
        }
        Ok(())
    }

    /// Opens a transaction.
    pub(super) fn begin(&mut self) -> Result<(), TransactionError> {
        if self.state != TransactionPhase::Ready || self.unclaimed().is_some() || self.is_closing {
            return Err(self.refusal("begin_transaction"));
        }
        self.contents = OpenTransaction::default();
        self.outcomes.clear();
        self.become_state(TransactionPhase::InTransaction);
        Ok(())
    }

    /// Queues offsets for the open transaction, and returns the operation to wait for.
    pub(super) fn send_offsets(&mut self, offsets: GroupOffsets) -> Result<Operation, TransactionError> {
        let number = self.next_number();
        let operation = Operation::Offsets(number);
        if self.state != TransactionPhase::InTransaction {
            return Err(self.refusal(operation.name()));
        }
        self.contents.offsets.push_back((number, Arc::new(offsets)));
        Ok(operation)
    }

    /// Starts to commit, or joins a commit that has begun.
    pub(super) fn commit(&mut self) -> Result<(), TransactionError> {
        if self.joins(Operation::Commit) {
            return Ok(());
        }
        match self.state {
            TransactionPhase::InTransaction => self.become_state(TransactionPhase::Committing),
            _ => return Err(self.refusal(Operation::Commit.name())),
        }
        Ok(())
    }

    /// Starts to abort, or joins an abort that has begun.
    pub(super) fn abort(&mut self) -> Result<(), TransactionError> {
        if self.joins(Operation::Abort) {
            return Ok(());
        }
        match self.state {
            TransactionPhase::InTransaction | TransactionPhase::Abortable(_) => {
                self.begin_abort("the transaction was aborted")
            }
            _ => return Err(self.refusal(Operation::Abort.name())),
        }
        Ok(())
    }

    /// Aborts any open transaction and rejects new ones.
    pub(super) fn close(&mut self) {
        self.is_closing = true;
        if matches!(self.state, TransactionPhase::InTransaction | TransactionPhase::Abortable(_)) {
            self.begin_abort("the producer was closed");
        }
    }

    /// Whether a closed producer has no transaction left to complete.
    pub(super) fn is_finished(&self, now: Duration) -> bool {
        let ends = matches!(self.state, TransactionPhase::Committing | TransactionPhase::Aborting { .. });
        !ends || self.close_by.is_some_and(|by| by <= now)
    }

    /// Takes the outcome of an operation, but only after its effects have been drained, so that the next
    /// transaction uses the new epoch.
    pub(super) fn take_outcome(&mut self, operation: Operation) -> Option<Result<(), TransactionError>> {
        if !self.effects.is_empty() {
            return None;
        }
        self.outcomes.remove(&operation)
    }

    /// Whether records are accepted.
    pub(super) fn accepts_records(&self) -> bool {
        self.state == TransactionPhase::InTransaction
    }

    /// Returns the error for calling `operation` in the current state.
    pub(super) fn refusal(&self, operation: &'static str) -> TransactionError {
        match &self.state {
            TransactionPhase::Abortable(cause) => TransactionError::Abortable { cause: cause.clone() },
            TransactionPhase::Failed(error) => error.clone(),
            _ if self.is_closing => TransactionError::Closed,
            state => match state.operation().or(self.unclaimed()) {
                Some(pending) => TransactionError::Pending { operation, pending: pending.name() },
                None => TransactionError::OutOfPlace { operation, state: state.describe() },
            },
        }
    }

    /// Returns which partitions may send new batches, if that has changed.
    pub(in crate::producer) fn take_gate(&mut self) -> Option<Gate> {
        if !std::mem::take(&mut self.gate_changed) {
            return None;
        }
        Some(match (&self.state, self.protocol) {
            (TransactionPhase::InTransaction | TransactionPhase::Committing, Protocol::V2) => Gate::Open,
            (TransactionPhase::InTransaction | TransactionPhase::Committing, Protocol::V1) => {
                Gate::Partitions(self.contents.added.clone())
            }
            _ => Gate::Shut,
        })
    }

    /// Returns the protocol in use.
    pub(in crate::producer) fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Records that `slot` has batches.
    pub(in crate::producer) fn want(&mut self, slot: SlotId) {
        let open = matches!(self.state, TransactionPhase::InTransaction | TransactionPhase::Committing);
        if open && self.protocol == Protocol::V1 && !self.contents.added.contains(&slot) {
            self.contents.wanted.insert(slot);
        }
    }

    /// Records that a Produce request was sent, which starts the transaction in version 2.
    pub(in crate::producer) fn on_produce(&mut self) {
        self.contents.begun |= self.protocol == Protocol::V2;
    }

    /// Returns the effects to execute now, and the time at which to drain again at the latest.
    ///
    /// `settled` means that no batch is queued or in flight, and none will be accepted before the state
    /// changes.
    pub(in crate::producer) fn drain(
        &mut self,
        now: Duration,
        settled: bool,
    ) -> (Vec<TransactionEffect>, Option<Duration>) {
        if self.is_closing {
            self.close_by.get_or_insert(now + self.settings.close_timeout);
        }
        let mut wake_at = self.close_by.filter(|by| *by > now);
        // An abort proceeds only after its `DropUnsent` was drained, which would otherwise drop records of
        // the next transaction.
        if self.effects.is_empty()
            && self.in_flight.is_none()
            && let Some(call) = self.next_call(settled)
        {
            if self.not_before > now {
                let at = self.not_before;
                wake_at = Some(wake_at.map_or(at, |known| known.min(at)));
            } else {
                self.start(call);
            }
        }
        (std::mem::take(&mut self.effects), wake_at)
    }

    fn start(&mut self, call: Call) {
        match call {
            Call::AddPartitions { .. } | Call::AddOffsets { .. } | Call::CommitOffsets { .. } => {
                self.contents.begun = true;
            }
            Call::Init { .. } | Call::End { .. } => {}
        }
        let number = self.next_number();
        let (producer_id, epoch) = self.identity.unwrap_or((-1, -1));
        let caller = Caller { producer_id, epoch, protocol: self.protocol };
        self.in_flight = Some((number, call.clone()));
        self.effects.push(TransactionEffect::Call(NumberedCall { number, call, caller }));
    }

    /// Returns the next request for the current state, or completes an operation that needs none.
    fn next_call(&mut self, settled: bool) -> Option<Call> {
        match self.state {
            TransactionPhase::Initialising => Some(Call::Init { recover: None }),
            TransactionPhase::InTransaction => self.next_addition(),
            TransactionPhase::Committing => match self.next_addition() {
                Some(call) => Some(call),
                None if !settled => None,
                None if self.contents.begun => Some(Call::End { committed: true }),
                None => {
                    self.complete();
                    None
                }
            },
            TransactionPhase::Aborting { ended } if settled => {
                let contents = &self.contents;
                if !ended && contents.begun && !contents.lost_id {
                    Some(Call::End { committed: false })
                } else if contents.needs_epoch || contents.lost_id {
                    Some(Call::Init { recover: self.identity })
                } else {
                    self.complete();
                    None
                }
            }
            _ => None,
        }
    }

    /// Returns the next request that adds partitions or offsets to the transaction.
    fn next_addition(&self) -> Option<Call> {
        let contents = &self.contents;
        if !contents.wanted.is_empty() {
            return Some(Call::AddPartitions { slots: contents.wanted.clone() });
        }
        let (_, offsets) = contents.offsets.front()?;
        let group_id = &offsets.group.group_id;
        if self.protocol == Protocol::V1 && !contents.groups.contains(group_id) {
            return Some(Call::AddOffsets { group_id: Arc::clone(group_id) });
        }
        Some(Call::CommitOffsets { offsets: Arc::clone(offsets) })
    }

    /// Completes the current operation successfully, so that the next transaction can begin.
    pub(super) fn complete(&mut self) {
        if let Some(operation) = self.state.operation() {
            self.outcomes.insert(operation, Ok(()));
        }
        self.contents = OpenTransaction::default();
        self.become_state(TransactionPhase::Ready);
    }

    fn begin_abort(&mut self, reason: &str) {
        self.outcomes.retain(|operation, _| matches!(operation, Operation::Offsets(_)));
        self.contents.wanted.clear();
        self.fail_offsets(&TransactionError::Abortable {
            cause: TransactionFailure {
                during: Operation::Abort.name(),
                code: None,
                reason: Arc::from(reason),
                may_be_committed: false,
            },
        });
        self.effects.push(TransactionEffect::DropUnsent { reason: Arc::from(reason) });
        self.become_state(TransactionPhase::Aborting { ended: false });
    }

    /// Fails all pending `send_offsets_to_transaction` calls.
    pub(super) fn fail_offsets(&mut self, error: &TransactionError) {
        for (number, _) in self.contents.offsets.drain(..) {
            self.outcomes.insert(Operation::Offsets(number), Err(error.clone()));
        }
    }

    pub(super) fn become_state(&mut self, state: TransactionPhase) {
        self.state = state;
        self.gate_changed = true;
        self.failures = 0;
        self.not_before = Duration::ZERO;
        self.last = None;
    }

    /// Whether `operation` is in progress, or has an outcome that no caller has taken.
    fn joins(&self, operation: Operation) -> bool {
        self.state.operation() == Some(operation) || self.outcomes.contains_key(&operation)
    }

    /// Returns an operation whose outcome no caller has taken.
    fn unclaimed(&self) -> Option<Operation> {
        let of_transaction = |operation: &&Operation| !matches!(operation, Operation::Offsets(_));
        self.outcomes.keys().find(of_transaction).copied()
    }

    fn next_number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }
}
