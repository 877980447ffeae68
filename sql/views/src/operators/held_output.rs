//! Holds the output of groups back until the next commit, so that a group that changes often is emitted once.
//!
//! For each changed group, the buffer has the rows that were last emitted and the current rows. A release
//! compares them by position, and replaces those that differ. The buffer is only in memory, so it must be
//! released before the state is committed.

use hashbrown::HashMap;
use smallvec::SmallVec;
use tidemill_sql_core::value::Row;

use super::interface::StepContext;
use crate::encoding::are_equal;

/// The number of changed groups at which they are emitted before the commit. Their rows share their values with the state.
const MAX_GROUPS: usize = 4_096;

/// The output rows of one group.
pub(super) type GroupRows = SmallVec<Row, 1>;

#[derive(Clone)]
struct HeldGroup {
    /// The rows that the next operator has received.
    emitted: GroupRows,
    /// The rows that it will have after the release.
    current: GroupRows,
}

/// The changed groups, by their keys in the state.
#[derive(Clone, Default)]
pub(super) struct HeldOutput(HashMap<Vec<u8>, HeldGroup>);

impl HeldOutput {
    /// Records that the rows of a group change to `after`. `before` is called only if the group is not held.
    pub(super) fn replace(
        &mut self,
        key: &[u8],
        before: impl FnOnce() -> GroupRows,
        after: GroupRows,
        step: &mut StepContext<'_>,
    ) {
        let new_group = || HeldGroup { emitted: before(), current: GroupRows::new() };
        self.0.entry_ref(key).or_insert_with(new_group).current = after;
        if self.0.len() >= MAX_GROUPS {
            self.release(step);
        }
    }

    pub(super) fn release(&mut self, step: &mut StepContext<'_>) {
        for HeldGroup { emitted, current } in std::mem::take(&mut self.0).into_values() {
            for index in 0..emitted.len().max(current.len()) {
                let old = emitted.get(index);
                let new = current.get(index);
                if old.zip(new).is_some_and(|(old, new)| are_equal(old, new)) {
                    continue;
                }
                if let Some(row) = old {
                    step.emit(row.clone(), -1);
                }
                if let Some(row) = new {
                    step.emit(row.clone(), 1);
                }
            }
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.0.contains_key(key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
