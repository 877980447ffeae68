//! The first few rows of each partition of an append-only input. A change costs one lookup, and no scan.
//!
//! ```text
//! 1 | partition      the rows in order
//! ```

use super::changes::{Change, grouped};
use super::held_output::{HeldOutput, Rows};
use super::interface::{Operator, Outcome, Step, needed_until};
use super::sorted::ROWS;
use super::state::Entry;
use crate::value::{Row, Value};
use crate::views::encoding;
use crate::views::plan::Ordering;

#[derive(Clone)]
pub(super) struct SmallTopN {
    pub(super) ordering: Ordering,
    pub(super) limit: usize,
    pub(super) held: HeldOutput,
}

fn ranked(top: &[Value]) -> Rows {
    top.iter()
        .zip(1..)
        .map(|(row, rank)| row.elements().iter().cloned().chain([Value::Bigint(rank)]).collect())
        .collect()
}

impl SmallTopN {
    /// Returns the top rows after some insertions, or `None` if they have not changed.
    fn inserted(&self, stored: &[Value], changes: &[&Change]) -> Option<Vec<Value>> {
        let write_order =
            |row: &[Value], bytes: &mut Vec<u8>| encoding::write_order(row, &self.ordering.order, bytes);
        let (mut top, mut is_changed, mut new, mut known) = (stored.to_vec(), false, Vec::new(), Vec::new());
        for Change { row, weight } in changes {
            new.clear();
            write_order(row, &mut new);
            let mut is_before = |other: &Value| {
                known.clear();
                write_order(other.elements(), &mut known);
                new.cmp(&known)
                    .then_with(|| encoding::encoded(row).cmp(&encoding::encoded(other.elements())))
                    .is_lt()
            };
            let position = top.len() - top.iter().rev().take_while(|other| is_before(other)).count();
            let copies = usize::try_from(*weight).unwrap_or(0).min(self.limit - position);
            if copies > 0 {
                top.splice(position..position, std::iter::repeat_n(Value::Struct(Row::clone(row)), copies));
                top.truncate(self.limit);
                is_changed = true;
            }
        }
        is_changed.then_some(top)
    }
}

impl Operator for SmallTopN {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        for (key, changes) in grouped(changes, ROWS, &self.ordering.partition) {
            let stored = step.state.get(&key)?.unwrap_or_default().values;
            let Some(values) = self.inserted(&stored, &changes) else { continue };
            self.held.replace(&key, || ranked(&stored), ranked(&values), step);
            let needed_until = needed_until(self.ordering.deadline, &changes[0].row);
            step.state.put(&key, Entry { count: 1, needed_until, values })?;
        }
        Ok(())
    }

    fn release(&mut self, step: &mut Step<'_>) {
        self.held.release(step);
    }

    fn has_backlog(&self) -> bool {
        !self.held.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.ordering.deadline.is_some()
    }
}
