//! `GROUP BY` and `DISTINCT`. The output has one row per group: its keys, followed by the results of the
//! calls.
//!
//! The changes of a group update the accumulator of each call (see `accumulator`). If the results differ, the
//! previous row is retracted and the new one is inserted. That output is held back until the commit (see
//! `held_output`).
//!
//! Invariants:
//!
//! * A group is stored, and has an output row, while the sum of its weights is positive. An expired group is
//!   deleted without a retraction.
//! * Without `GROUP BY`, partition 0 has exactly one group, even if the input is empty.
//! * Unless a group is held, its stored results are those that were last emitted.
//!
//! ```text
//! entry      key                                             count            values
//! group      1 | group key                                   number of rows   results, then accumulators
//! argument   1 | group key | call | sort keys | arguments    multiplicity     offset of `arguments`
//! ```
//!
//! Only the calls that keep their arguments have argument entries.

use tidemill_sql_core::value::{Value, nulls};

use super::accumulator::{Accumulator, retract_failures, update_all};
use super::changes::{Change, grouped};
use super::held_output::{GroupRows, HeldOutput};
use super::interface::{Operator, Outcome, StepContext, needed_until};
use super::state::StateEntry;
use crate::plan::Deadline;

const GROUPS: &[u8] = &[1];

#[derive(Clone)]
pub(super) struct Aggregate {
    pub(super) keys: Vec<usize>,
    pub(super) calls: Vec<Accumulator>,
    pub(super) deadline: Option<Deadline>,
    pub(super) held: HeldOutput,
}

impl Aggregate {
    /// Applies the changes of one group, and replaces its result.
    fn update(&mut self, key: &[u8], changes: &[&Change], step: &mut StepContext<'_>) -> Outcome {
        let stored = step.state.take(key)?;
        if let Some(entry) = &stored {
            retract_failures(&self.calls, &entry.values, key, step)?;
        }
        let count = stored.as_ref().map_or(0, |entry| entry.count)
            + changes.iter().map(|change| change.weight).sum::<i64>();
        let first = changes.first().map_or(&[][..], |change| &change.row);
        let row = |values: &[Value]| {
            self.keys.iter().map(|key| &first[*key]).chain(&values[..self.calls.len()]).cloned().collect()
        };
        let emitted =
            stored.iter().filter(|_| !self.held.contains(key)).map(|entry| row(&entry.values)).collect();
        let mut values = stored.map_or_else(|| nulls(2 * self.calls.len()), |entry| entry.values);
        update_all(&self.calls, &mut values, changes, key, step)?;
        // Without GROUP BY there is always one row.
        let exists = count > 0 || self.keys.is_empty();
        let mut current = GroupRows::new();
        if exists {
            current.push(row(&values));
        }
        self.held.replace(key, || emitted, current, step);
        if exists {
            step.state
                .put(key, StateEntry { count, needed_until: needed_until(self.deadline, first), values })?;
        }
        Ok(())
    }
}

impl Operator for Aggregate {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        if self.keys.is_empty() && step.partition == 0 && step.state.get(GROUPS)?.is_none() {
            self.update(GROUPS, &[], step)?;
        }
        Ok(())
    }

    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let groups = grouped(changes, GROUPS, &self.keys);
        step.state.prefetch(groups.iter().map(|(key, _)| key))?;
        groups.iter().try_for_each(|(key, changes)| self.update(key, changes, step))
    }

    fn release(&mut self, step: &mut StepContext<'_>) {
        self.held.release(step);
    }

    fn has_backlog(&self) -> bool {
        !self.held.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.deadline.is_some()
    }
}
