//! A queue in the state of an operator, for the input that exceeds the budget of one call.
//!
//! ```text
//! key                    value
//! 3 | sequence number    chosen by the operator
//! ```

use std::ops::Range;

use super::interface::Outcome;
use super::state::{OperatorState, PrefixCursor, StateEntry, corrupt};
use crate::encoding::{self, Reader};

const KEY_PREFIX: u8 = 3;

#[derive(Clone, Default)]
pub(super) struct Backlog {
    sequence_numbers: Range<i64>,
}

fn key(sequence_number: i64) -> Vec<u8> {
    let mut key = vec![KEY_PREFIX];
    encoding::write_integer(sequence_number.into(), &mut key);
    key
}

impl Backlog {
    /// Finds the stored entries.
    pub(super) fn recover(state: &mut OperatorState<'_>) -> Outcome<Self> {
        let mut sequence_numbers = 0..0;
        state.scan(PrefixCursor::new(&[KEY_PREFIX]), |key, _| {
            let sequence_number: i64 = Reader(&key[1..]).integer().ok_or_else(corrupt)?;
            if sequence_numbers.is_empty() {
                sequence_numbers.start = sequence_number;
            }
            sequence_numbers.end = sequence_number + 1;
            Ok(true)
        })?;
        Ok(Self { sequence_numbers })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sequence_numbers.is_empty()
    }

    pub(super) fn push(&mut self, entry: StateEntry, state: &mut OperatorState<'_>) -> Outcome {
        state.put(&key(self.sequence_numbers.end), entry)?;
        self.sequence_numbers.end += 1;
        Ok(())
    }

    /// Returns the oldest entry, which must exist.
    pub(super) fn head(&self, state: &mut OperatorState<'_>) -> Outcome<StateEntry> {
        state.get(&key(self.sequence_numbers.start))?.ok_or_else(corrupt)
    }

    pub(super) fn replace_head(&self, entry: StateEntry, state: &mut OperatorState<'_>) -> Outcome {
        state.put(&key(self.sequence_numbers.start), entry)
    }

    pub(super) fn remove_head(&mut self, state: &mut OperatorState<'_>) -> Outcome {
        state.delete(&key(self.sequence_numbers.start))?;
        self.sequence_numbers.start += 1;
        Ok(())
    }
}
