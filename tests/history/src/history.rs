//! Pairs invocation and completion events into operations, and validates their order.

use std::collections::{BTreeMap, HashMap};

use crate::event::{Event, EventKind, Function, GroupView, MicroOperation, Watermarks};

/// How an operation ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The operation succeeded.
    Ok,
    /// The operation definitely had no effect.
    Fail,
    /// The outcome is indeterminate, or the operation never completed.
    Info,
}

/// One operation, from invocation to completion.
#[derive(Debug, Clone)]
pub struct Operation {
    /// Index of the invocation event.
    pub invoked: u64,
    /// Index of the completion event; `None` if the history ends first.
    pub completed: Option<u64>,
    /// Process ID.
    pub process: u64,
    /// The type of operation.
    pub function: Function,
    /// The outcome.
    pub outcome: Outcome,
    /// The sends and polls of the completion event, or of the invocation if the completion has none.
    pub micro_operations: Vec<MicroOperation>,
    /// Keys that were rebalanced during the operation.
    pub rebalanced: Vec<String>,
    /// The keys of an assign or subscribe.
    pub keys: Vec<String>,
    /// The watermarks that an observe operation saw, by key.
    pub partitions: BTreeMap<String, Watermarks>,
    /// The group state that a group operation fetched or committed.
    pub group: Option<GroupView>,
}

impl Operation {
    /// Returns the sent values as (key, acknowledged offset, value).
    pub fn sends(&self) -> impl Iterator<Item = (&str, Option<i64>, u64)> {
        self.micro_operations.iter().filter_map(|operation| match operation {
            MicroOperation::Send { key, offset, value } => Some((key.as_str(), *offset, *value)),
            MicroOperation::Poll(_) => None,
        })
    }

    /// Returns the polled values as (key, offset, value), grouped by key in arrival order.
    pub fn polls(&self) -> impl Iterator<Item = (&str, i64, u64)> {
        let returned = self.micro_operations.iter().filter_map(|operation| match operation {
            MicroOperation::Poll(returned) => Some(returned),
            MicroOperation::Send { .. } => None,
        });
        returned.flatten().flat_map(|(key, values)| {
            values.iter().map(move |(offset, value)| (key.as_str(), *offset, *value))
        })
    }

    /// Returns whether this operation completed before `other` was invoked.
    #[must_use]
    pub fn precedes(&self, other: &Self) -> bool {
        self.completed.is_some_and(|completed| completed < other.invoked)
    }
}

/// Why a sequence of events is not a valid history.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum HistoryError {
    /// Event indexes do not increase.
    #[error("event {index} follows event {before}")]
    OutOfOrder {
        /// The event.
        index: u64,
        /// The preceding event.
        before: u64,
    },
    /// A process invoked an operation while another was pending.
    #[error("process {process} begins event {index} while its event {open} has not ended")]
    Overlap {
        /// The process.
        process: u64,
        /// The new invocation.
        index: u64,
        /// The pending invocation.
        open: u64,
    },
    /// A completion has no matching invocation.
    #[error("event {index} of process {process} completes an operation that was never invoked")]
    NotBegun {
        /// The process.
        process: u64,
        /// The event.
        index: u64,
    },
    /// A value is not unique.
    #[error("event {index} sends value {value}, which event {earlier} sent before")]
    ValueSentTwice {
        /// The event.
        index: u64,
        /// The value.
        value: u64,
        /// The event that sent it first.
        earlier: u64,
    },
}

/// All operations, in invocation order.
#[derive(Debug, Clone, Default)]
pub struct History {
    operations: Vec<Operation>,
}

impl History {
    /// Pairs invocations with completions.
    ///
    /// # Errors
    /// Returns [`HistoryError`] if events are out of order, a completion has no invocation, a process has
    /// overlapping operations, or a value is sent twice.
    pub fn from_events(events: impl IntoIterator<Item = Event>) -> Result<Self, HistoryError> {
        let mut pairing = Pairing::default();
        events.into_iter().try_for_each(|event| pairing.add(event))?;
        Ok(Self { operations: pairing.operations })
    }

    /// Returns all operations in invocation order.
    #[must_use]
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }
}

/// Builds a history incrementally from events.
#[derive(Debug, Default)]
pub(crate) struct Pairing {
    operations: Vec<Operation>,
    /// Index of each process's pending operation.
    open: HashMap<u64, usize>,
    /// The event that sent a value.
    senders: HashMap<u64, u64>,
    last_index: Option<u64>,
}

impl Pairing {
    pub(crate) fn add(&mut self, event: Event) -> Result<(), HistoryError> {
        if let Some(before) = self.last_index.filter(|before| *before >= event.index) {
            return Err(HistoryError::OutOfOrder { index: event.index, before });
        }
        self.last_index = Some(event.index);
        if event.kind == EventKind::Invoke { self.begin(event) } else { self.end(event) }
    }

    pub(crate) fn finish(self) -> History {
        History { operations: self.operations }
    }

    fn begin(&mut self, event: Event) -> Result<(), HistoryError> {
        let Event { index, process, .. } = event;
        if let Some(open) = self.open.insert(process, self.operations.len()) {
            return Err(HistoryError::Overlap { process, index, open: self.operations[open].invoked });
        }
        let operation = Operation {
            invoked: index,
            completed: None,
            process,
            function: event.function,
            outcome: Outcome::Info,
            micro_operations: event.micro_operations,
            rebalanced: event.rebalanced,
            keys: event.keys,
            partitions: event.partitions,
            group: event.group,
        };
        for (_, _, value) in operation.sends() {
            if let Some(earlier) = self.senders.insert(value, index) {
                return Err(HistoryError::ValueSentTwice { index, value, earlier });
            }
        }
        self.operations.push(operation);
        Ok(())
    }

    fn end(&mut self, event: Event) -> Result<(), HistoryError> {
        let Event { index, process, .. } = event;
        let position = self.open.remove(&process);
        let operation = position.and_then(|position| self.operations.get_mut(position));
        let Some(operation) = operation.filter(|operation| operation.function == event.function) else {
            return Err(HistoryError::NotBegun { process, index });
        };
        operation.completed = Some(index);
        operation.outcome = match event.kind {
            EventKind::Ok => Outcome::Ok,
            EventKind::Fail => Outcome::Fail,
            EventKind::Info | EventKind::Invoke => Outcome::Info,
        };
        if !event.micro_operations.is_empty() {
            operation.micro_operations = event.micro_operations;
        }
        operation.rebalanced.extend(event.rebalanced);
        operation.keys.extend(event.keys);
        operation.partitions.extend(event.partitions);
        operation.group = event.group.or(operation.group.take());
        Ok(())
    }
}
