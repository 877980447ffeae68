//! `GROUP BY` and `DISTINCT`.
//!
//! ```text
//! 1 | keys                                 number of rows; the emitted results, then the state of each call
//! 1 | keys | call | sort keys | arguments  number of rows, for a call that keeps its arguments
//! ```

use tidemill_sql_core::value::{Value, nulls};

use super::accumulator::{Accumulator, update_all};
use super::changes::{Change, grouped};
use super::held_output::{HeldOutput, Rows};
use super::interface::{Operator, Outcome, Step, needed_until};
use super::state::Entry;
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
    fn update(&mut self, key: &[u8], changes: &[&Change], step: &mut Step<'_>) -> Outcome {
        let stored = step.state.take(key)?;
        let count = stored.as_ref().map_or(0, |entry| entry.count)
            + changes.iter().map(|change| change.weight).sum::<i64>();
        let first = changes.first().map_or(&[][..], |change| &change.row);
        let row = |values: &[Value]| {
            self.keys.iter().map(|key| &first[*key]).chain(&values[..self.calls.len()]).cloned().collect()
        };
        let emitted =
            stored.iter().filter(|_| !self.held.contains(key)).map(|entry| row(&entry.values)).collect();
        let mut values = stored.map_or_else(|| nulls(2 * self.calls.len()), |entry| entry.values);
        update_all(&self.calls, &mut values, changes, key, &mut step.state)?;
        // Without GROUP BY there is always one row.
        let exists = count > 0 || self.keys.is_empty();
        self.held.replace(key, || emitted, Rows::from_iter(exists.then(|| row(&values))), step);
        if exists {
            step.state.put(key, Entry { count, needed_until: needed_until(self.deadline, first), values })?;
        }
        Ok(())
    }
}

impl Operator for Aggregate {
    fn start(&mut self, step: &mut Step<'_>) -> Outcome {
        if self.keys.is_empty() && step.partition == 0 && step.state.get(GROUPS)?.is_none() {
            self.update(GROUPS, &[], step)?;
        }
        Ok(())
    }

    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        grouped(changes, GROUPS, &self.keys)
            .iter()
            .try_for_each(|(key, changes)| self.update(key, changes, step))
    }

    fn release(&mut self, step: &mut Step<'_>) {
        self.held.release(step);
    }

    fn has_backlog(&self) -> bool {
        !self.held.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.deadline.is_some()
    }
}
