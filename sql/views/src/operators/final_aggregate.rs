//! `GROUP BY` a time under `EMIT='FINAL'`.
//!
//! Changes update the accumulators of their group as in `aggregate`, but emit nothing. When the watermark has
//! passed the earliest deadline of a group, no later change can belong to it, so it is emitted and deleted.
//!
//! Invariants:
//!
//! * A group is emitted at most once, so the output has no retractions.
//! * Keys start with the deadline, so the complete groups are at the start of the store.
//! * One call emits a limited number of bytes. The watermark waits until all complete groups are emitted.
//!
//! ```text
//! entry      key                                                   count          values
//! group      deadline | group key                                  row count      results, then accumulators
//! argument   deadline | group key | call | sort keys | arguments   multiplicity   offset of `arguments`
//! ```
//!
//! Only the calls that keep their arguments have argument entries.

use std::time::Duration;

use tidemill_sql_core::value::nulls;

use super::accumulator::{Accumulator, retract_failures, update_all};
use super::changes::{Change, grouped};
use super::interface::{Operator, Outcome, StepContext, needed_until};
use super::state::{StateEntry, corrupt};
use super::time_queue::TimeQueue;
use crate::plan::Deadline;

#[derive(Clone)]
pub(super) struct FinalAggregate {
    keys: Vec<usize>,
    calls: Vec<Accumulator>,
    deadlines: Vec<Deadline>,
    queue: TimeQueue,
    /// Whether groups that the watermark has passed may remain in the queue.
    has_backlog: bool,
}

impl FinalAggregate {
    pub(super) fn new(keys: &[usize], calls: Vec<Accumulator>, deadlines: &[Deadline]) -> Self {
        Self {
            keys: keys.to_vec(),
            calls,
            deadlines: deadlines.to_vec(),
            queue: TimeQueue::new(),
            has_backlog: false,
        }
    }
}

impl Operator for FinalAggregate {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let mut groups = grouped(changes, &[], &self.keys);
        for (key, changes) in &mut groups {
            // Only a failed expression, which has been reported, leaves a group without a time.
            let times =
                self.deadlines.iter().filter_map(|deadline| needed_until(Some(*deadline), &changes[0].row));
            let keys = std::mem::replace(key, self.queue.prefix(times.min().unwrap_or(i64::MAX)));
            key.extend(keys);
        }
        step.state.prefetch(groups.iter().map(|(key, _)| key))?;
        for (key, changes) in groups {
            let new = || StateEntry { values: nulls(2 * self.calls.len()), ..StateEntry::default() };
            let mut group = step.state.take(&key)?.unwrap_or_else(new);
            if group.count > 0 {
                retract_failures(&self.calls, &group.values, &key, step)?;
            }
            group.count += changes.iter().map(|change| change.weight).sum::<i64>();
            update_all(&self.calls, &mut group.values, &changes, &key, step)?;
            if group.count > 0 {
                step.state.put(&key, group)?;
            }
        }
        Ok(())
    }

    fn advance(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.has_backlog = self.queue.remove(step.watermark, step, |mut key, entry, step| {
            let keys = key.row(self.keys.len()).ok_or_else(corrupt)?;
            // A longer key belongs to a stored argument.
            if key.0.is_empty() {
                step.emit(keys.iter().chain(&entry.values[..self.calls.len()]).cloned().collect(), 1);
            }
            Ok(())
        })?;
        step.wake_after = self.has_backlog.then_some(Duration::ZERO);
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.advance(step)
    }

    fn has_backlog(&self) -> bool {
        self.has_backlog
    }

    fn has_unfinished_work(&self) -> bool {
        self.has_backlog
    }
}
