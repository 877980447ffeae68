//! Counts the failed expressions of an operator, so that a view warns for exactly as long as it has such a row.
//!
//! Expressions are deterministic, so a retraction fails as its insertion did. A failure therefore has the weight of its
//! change, and the sum of the weights is the number of failures in the current rows.
//!
//! The sums are one entry in any store of the task whose owner does not use that key. They thus survive a restart without a
//! changelog topic of their own. In a task without such a store, they are only in memory.
//!
//! ```text
//! key            count                   values
//! 0xFE | node    unlisted failures       message, count, message, count, ..
//! ```

use std::sync::Arc;

use bytes::Bytes;
use datafusion::common::Result;
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::engine::{CurrentFailures, OperatorInstance, Tally};
use tidemill_sql_standard::with_first_failure;
use tidemill_streams::ProcessorContext;

use super::interface::{Message, Outcome, ReportKind, Reporter};
use super::state::{StateEntry, corrupt};
use crate::encoding;
use crate::plan::NodeId;

const KEY_PREFIX: u8 = 0xFE;
/// A message can quote a value, so their number is limited.
const MAX_MESSAGES: usize = 8;
const MAX_MESSAGE_CHARS: usize = 500;

/// An expression that has failed for a row or a group.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    pub(super) message: String,
    /// Whether it fails a batch query. A failed function of ksqlDB or of the user is NULL there too.
    pub(super) is_error: bool,
    pub(super) weight: i64,
}

impl Failure {
    pub(super) fn error(message: String) -> Self {
        Self { message, is_error: true, weight: 1 }
    }

    pub(super) fn with_weight(self, weight: i64) -> Self {
        Self { weight, ..self }
    }
}

/// The result of an evaluation. It can have both a value and a failure.
pub(super) struct Attempt<T> {
    pub(super) value: Option<T>,
    pub(super) failure: Option<Failure>,
}

impl<T> Attempt<T> {
    pub(super) fn of(evaluate: impl FnOnce() -> Result<T>) -> Self {
        match with_first_failure(evaluate) {
            (Ok(value), message) => {
                let failure = message.map(|message| Failure { message, is_error: false, weight: 1 });
                Self { value: Some(value), failure }
            }
            (Err(error), _) => {
                Self { value: None, failure: Some(Failure::error(error.message().into_owned())) }
            }
        }
    }
}

/// Adds weighted failures. A retraction without a counted insertion, as of a row that an earlier release has stored, is ignored.
fn add(current: &mut CurrentFailures, mut failures: Vec<Failure>) {
    failures.sort_by_key(|failure| failure.weight < 0);
    for Failure { message, weight, .. } in failures {
        let message: String = message.chars().take(MAX_MESSAGE_CHARS).collect();
        match current.listed.iter().position(|(known, _)| *known == message) {
            Some(position) => {
                let count = current.listed[position].1 + weight;
                current.listed[position].1 = count;
                if count <= 0 {
                    current.listed.remove(position);
                    // The message was first met when the list was full.
                    current.unlisted += count;
                }
            }
            None if weight > 0 && current.listed.len() < MAX_MESSAGES => {
                current.listed.push((message, weight))
            }
            None => current.unlisted += weight,
        }
        current.unlisted = current.unlisted.max(0);
    }
}

type Context<'a, 'b> = ProcessorContext<'a, 'b, (), Message>;

/// Keeps the failures of one operator in its task's state and in the tally of its view.
#[derive(Clone)]
pub(crate) struct FailureCounter {
    node: NodeId,
    store: Option<Arc<str>>,
    tally: Arc<Tally>,
    reporter: Reporter,
    /// Known once the task has started.
    instance: Option<OperatorInstance>,
    current: CurrentFailures,
}

impl FailureCounter {
    pub(crate) fn new(node: NodeId, store: Option<Arc<str>>, tally: Arc<Tally>, reporter: Reporter) -> Self {
        Self { node, store, tally, reporter, instance: None, current: CurrentFailures::default() }
    }

    fn key(&self) -> Bytes {
        let mut key = vec![KEY_PREFIX];
        encoding::write_integer(self.node.try_into().expect("a position fits"), &mut key);
        key.into()
    }

    pub(super) fn load(&mut self, context: &mut Context<'_, '_>) -> Outcome {
        let instance = OperatorInstance { node: self.node, partition: context.task_id().partition };
        self.instance = Some(instance);
        self.current = match &self.store {
            None => self.tally.current_failures(instance).unwrap_or_default(),
            Some(store) => {
                let entry = context
                    .key_value_store::<Bytes, StateEntry>(store)?
                    .get(&self.key())?
                    .unwrap_or_default();
                let listed = entry.values.chunks(2).map(|pair| match pair {
                    [Value::String(message), Value::Bigint(count)] => Ok((message.to_string(), *count)),
                    _ => Err(corrupt()),
                });
                CurrentFailures {
                    listed: listed.collect::<Outcome<_>>()?,
                    unlisted: entry.count,
                    is_stored: true,
                }
            }
        };
        self.publish();
        Ok(())
    }

    /// Counts failures, and writes those of insertions to the processing log.
    pub(super) fn record(&mut self, failures: Vec<Failure>, context: &mut Context<'_, '_>) -> Outcome {
        for failure in failures.iter().filter(|failure| failure.weight > 0) {
            (self.reporter)(ReportKind::Failed, failure.message.clone());
        }
        add(&mut self.current, failures);
        self.publish();
        let Some(store) = &self.store else { return Ok(()) };
        let now_ms = context.current_system_time_ms();
        let store = context.key_value_store::<Bytes, StateEntry>(store)?;
        if self.current.count() == 0 {
            return Ok(store.delete(&self.key(), now_ms).map(drop)?);
        }
        let listed = self.current.listed.iter();
        let values =
            listed.flat_map(|(message, count)| [Value::text(message.as_str()), Value::Bigint(*count)]);
        let entry = StateEntry { count: self.current.unlisted, needed_until: None, values: values.collect() };
        Ok(store.put(&self.key(), entry, now_ms)?)
    }

    fn publish(&self) {
        if let Some(instance) = self.instance {
            self.tally.set_current_failures(instance, self.current.clone());
        }
    }
}

impl Drop for FailureCounter {
    /// The next owner of the task reports its stored failures.
    fn drop(&mut self) {
        if self.current.is_stored {
            self.current = CurrentFailures::default();
            self.publish();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_beyond_the_listed_messages_are_counted_and_cleared() {
        let failures = |numbers: std::ops::Range<usize>, weight| {
            numbers.map(|number| Failure::error(number.to_string()).with_weight(weight)).collect()
        };
        let mut current = CurrentFailures::default();
        add(&mut current, failures(0..1, -1));
        add(&mut current, failures(0..20, 1));
        assert_eq!((current.count(), current.listed.len()), (20, MAX_MESSAGES));
        add(&mut current, failures(0..19, -1));
        add(&mut current, failures(19..20, 1));
        assert_eq!(current.count(), 2);
        add(&mut current, failures(19..20, -2));
        assert_eq!(current, CurrentFailures::default());
    }
}
