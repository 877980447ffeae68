//! A Top-N by `ROW_NUMBER` with a small limit, over an append-only input. A change costs a lookup, and no
//! scan.
//!
//! A new row is inserted into the sorted list of its partition, which is then truncated to the limit. Without
//! retractions, a dropped row never returns. The output is the difference between the previous and the new
//! ranked list, and is held back until the commit (see `held_output`).
//!
//! Invariant: the list has the first `limit` rows of the partition, with one element for each copy of a row.
//! Rows that tie are ordered by their columns, as in `top_n`.
//!
//! ```text
//! entry          key                               count             values
//! first part     1 | partition key                 number of parts   its rows, in order
//! further part   1 | partition key | part number   unused            one row
//! ```
//!
//! There is one part, unless the list is larger than [`MAX_ENTRY_BYTES`].

use tidemill_sql_core::value::{Row, Value, memory_bytes};

use super::changes::{Change, grouped};
use super::held_output::{GroupRows, HeldOutput};
use super::interface::{Operator, Outcome, StepContext, needed_until};
use super::sorted::ROWS;
use super::state::{OperatorState, StateEntry, corrupt};
use crate::encoding;
use crate::plan::Ordering;

/// Rows that are larger in total are stored one by one, because an entry must fit in a changelog record.
const MAX_ENTRY_BYTES: usize = 256 << 10;

#[derive(Clone)]
pub(super) struct SmallTopN {
    pub(super) ordering: Ordering,
    pub(super) limit: usize,
    pub(super) held: HeldOutput,
}

fn ranked(top: &[Value]) -> GroupRows {
    top.iter()
        .zip(1..)
        .map(|(row, rank)| row.elements().iter().cloned().chain([Value::Bigint(rank)]).collect())
        .collect()
}

fn part_key(key: &[u8], part: i64) -> Vec<u8> {
    let mut key = key.to_vec();
    encoding::write_integer(part.into(), &mut key);
    key
}

/// Returns the first entry of a partition, with the rows of all its parts.
fn load(key: &[u8], state: &mut OperatorState<'_>) -> Outcome<StateEntry> {
    let mut top = state.get(key)?.unwrap_or_default();
    for part in 1..top.count {
        top.values.extend(state.get(&part_key(key, part))?.ok_or_else(corrupt)?.values);
    }
    Ok(top)
}

/// Replaces the entry that [`load`] returned, whose count `top` still has.
fn save(key: &[u8], mut top: StateEntry, state: &mut OperatorState<'_>) -> Outcome {
    let further =
        if memory_bytes(&top.values) > MAX_ENTRY_BYTES { top.values.split_off(1) } else { Vec::new() };
    let mut count = 1;
    for row in further {
        state.put(&part_key(key, count), StateEntry { values: vec![row], ..StateEntry::default() })?;
        count += 1;
    }
    (count..top.count).try_for_each(|part| state.delete(&part_key(key, part)))?;
    state.put(key, StateEntry { count, ..top })
}

impl SmallTopN {
    /// Returns the top rows after some insertions, or `None` if they have not changed.
    fn inserted(&self, stored: &[Value], changes: &[&Change]) -> Option<Vec<Value>> {
        let write_order =
            |row: &[Value], bytes: &mut Vec<u8>| encoding::write_order(row, &self.ordering.order, bytes);
        let mut top = stored.to_vec();
        let mut is_changed = false;
        let mut new = Vec::new();
        let mut known = Vec::new();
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
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let partitions = grouped(changes, ROWS, &self.ordering.partition);
        step.state.prefetch(partitions.iter().map(|(key, _)| key))?;
        for (key, changes) in partitions {
            let StateEntry { count, values: stored, .. } = load(&key, &mut step.state)?;
            let Some(values) = self.inserted(&stored, &changes) else { continue };
            self.held.replace(&key, || ranked(&stored), ranked(&values), step);
            let needed_until = needed_until(self.ordering.deadline, &changes[0].row);
            save(&key, StateEntry { count, needed_until, values }, &mut step.state)?;
        }
        Ok(())
    }

    fn release(&mut self, step: &mut StepContext<'_>) {
        self.held.release(step);
    }

    fn has_backlog(&self) -> bool {
        !self.held.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.ordering.deadline.is_some()
    }
}
