//! Keeps the entries of a store in the order of a time, and removes those that a watermark or the clock has
//! passed.
//!
//! ```text
//! entry                 key                           count                  values
//! written by `add`      key prefix | time | row       multiplicity           none
//! written by a caller   key prefix | time | any key   chosen by the caller   chosen by the caller
//! ```

use super::changes::Change;
use super::interface::{Outcome, StepContext};
use super::state::{PrefixCursor, StateEntry, corrupt};
use crate::encoding::{self, Reader};

/// The limit on the bytes that are released in one call.
const RELEASED_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct TimeQueue {
    /// Separates the entries from others in the same store.
    key_prefix: &'static [u8],
    /// No entry is earlier, so a scan need not pass over deleted ones.
    earliest: i64,
}

impl TimeQueue {
    pub(super) fn new() -> Self {
        Self::with_key_prefix(&[])
    }

    pub(super) fn with_key_prefix(key_prefix: &'static [u8]) -> Self {
        Self { key_prefix, earliest: i64::MIN }
    }

    /// Returns the start of the key of an entry that is about to be written.
    pub(super) fn prefix(&mut self, time: i64) -> Vec<u8> {
        self.earliest = self.earliest.min(time);
        let mut key = Vec::with_capacity(64);
        key.extend_from_slice(self.key_prefix);
        encoding::write_integer(time.into(), &mut key);
        key
    }

    /// Stores a change under its time and its row.
    pub(super) fn add(&mut self, time: i64, change: &Change, step: &mut StepContext<'_>) -> Outcome {
        let mut key = self.prefix(time);
        encoding::write_all(change.row.iter(), &mut key);
        step.state.add(&key, StateEntry { count: change.weight, ..StateEntry::default() }).map(drop)
    }

    /// Removes the changes from before `end`, and emits them with `sign`. Returns whether there may be more.
    pub(super) fn release(&mut self, end: i64, sign: i64, step: &mut StepContext<'_>) -> Outcome<bool> {
        self.remove(end, step, |mut key, entry, step| {
            key.rest().map(|row| step.emit(row.into(), sign * entry.count)).ok_or_else(corrupt)
        })
    }

    /// Removes the entries from before `end`, and passes each to `visit` with the rest of its key. Returns whether there may be more.
    pub(super) fn remove(
        &mut self,
        end: i64,
        step: &mut StepContext<'_>,
        visit: impl Fn(Reader<'_>, StateEntry, &mut StepContext<'_>) -> Outcome,
    ) -> Outcome<bool> {
        let mut cursor = PrefixCursor::starting_at(self.key_prefix, self.prefix(self.earliest).into());
        let mut bytes = 0;
        while self.earliest < end && bytes < RELEASED_BYTES {
            if cursor.is_done {
                self.earliest = i64::MAX;
            }
            for (key, entry) in step.state.page(&mut cursor)? {
                let mut reader = Reader(&key[self.key_prefix.len()..]);
                self.earliest = reader.integer().ok_or_else(corrupt)?;
                if self.earliest >= end {
                    break;
                }
                bytes += key.len() + size_of_val(&entry.values[..]);
                visit(reader, entry, step)?;
                step.state.delete(&key)?;
            }
        }
        Ok(self.earliest < end)
    }
}
