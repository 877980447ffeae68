//! Holds the output of groups back until the next commit, so that a group that changes often is emitted once.

use hashbrown::HashMap;
use smallvec::SmallVec;
use tidemill_sql_core::value::Row;

use super::interface::Step;
use crate::encoding::are_equal;

/// The number of changed groups at which they are emitted before the commit. Their rows share their values with the state.
const MAX_GROUPS: usize = 4_096;

/// The output rows of one group.
pub(super) type Rows = SmallVec<[Row; 1]>;

/// The emitted and the current rows of each changed group, by its key in the state.
#[derive(Clone, Default)]
pub(super) struct HeldOutput(HashMap<Vec<u8>, [Rows; 2]>);

impl HeldOutput {
    /// Notes that the rows of a group change from `before` to `after`.
    pub(super) fn replace(
        &mut self,
        key: &[u8],
        before: impl FnOnce() -> Rows,
        after: Rows,
        step: &mut Step<'_>,
    ) {
        self.0.entry_ref(key).or_insert_with(|| [before(), Rows::new()])[1] = after;
        if self.0.len() >= MAX_GROUPS {
            self.release(step);
        }
    }

    pub(super) fn release(&mut self, step: &mut Step<'_>) {
        for [emitted, current] in std::mem::take(&mut self.0).into_values() {
            for index in 0..emitted.len().max(current.len()) {
                let old = emitted.get(index);
                let new = current.get(index);
                if !old.zip(new).is_some_and(|(old, new)| are_equal(old, new)) {
                    old.into_iter().for_each(|row| step.emit(row.clone(), -1));
                    new.into_iter().for_each(|row| step.emit(row.clone(), 1));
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
