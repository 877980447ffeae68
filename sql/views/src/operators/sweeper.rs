//! Deletes the state of an operator that the watermark has passed.

use bytes::Bytes;

use super::interface::Outcome;
use super::state::{OperatorState, PrefixCursor};

/// Each write pays for checking this many entries, which keeps the expired state within a constant factor of the rest.
const CHECKS_PER_WRITE: usize = 2;
/// The limit on the checks in one call.
const MAX_CHECKS: usize = 50_000;
/// The number of tombstones that makes a round slow, and the number of writes that pays for such a round.
const MANY_ENTRIES: usize = 32_768;
/// The time after which a slow round starts regardless of the writes.
const ROUND_PAUSE_MS: u64 = 2_000;

/// Scans the state in rounds, a few pages per call, and deletes the expired entries.
pub(super) struct StateSweeper {
    cursor: PrefixCursor,
    /// The number of entries that may still be checked. Writes add to it.
    checks: usize,
    /// The key of the last expired entry. All keys that start with it are deleted too.
    expired: Option<Bytes>,
    /// The watermark at the start of the latest round. Another round with the same one would find nothing.
    round_watermark: i64,
    round_started_ms: i64,
    /// The operator's writes since the start of the latest round.
    round_writes: usize,
    /// The entries deleted since the task started.
    deletions: usize,
}

impl StateSweeper {
    pub(super) fn new() -> Self {
        Self {
            cursor: PrefixCursor::new(&[]),
            checks: 0,
            expired: None,
            round_watermark: i64::MIN,
            round_started_ms: i64::MIN,
            round_writes: 0,
            deletions: 0,
        }
    }

    /// Every round passes the tombstones of earlier rounds until a compaction drops them. Once there may be many, a
    /// round therefore waits for a pause or for enough writes to pay for it.
    fn is_round_due(&self, now_ms: i64) -> bool {
        self.deletions < MANY_ENTRIES
            || self.round_writes >= MANY_ENTRIES
            || now_ms.abs_diff(self.round_started_ms) >= ROUND_PAUSE_MS
    }

    pub(super) fn sweep(&mut self, state: &mut OperatorState<'_>, watermark: i64) -> Outcome {
        self.checks = MAX_CHECKS.min(self.checks + state.writes * CHECKS_PER_WRITE);
        self.round_writes += state.writes;
        if self.cursor.is_done && watermark > self.round_watermark && self.is_round_due(state.now_ms) {
            self.cursor = PrefixCursor::new(&[]);
            self.round_watermark = watermark;
            self.round_started_ms = state.now_ms;
            self.round_writes = 0;
        }
        // An entry and its dependants go together, so that a restart leaves none behind.
        while !self.cursor.is_done && (self.checks > 0 || self.expired.is_some()) {
            for (key, entry) in state.page(&mut self.cursor)? {
                self.checks = self.checks.saturating_sub(1);
                self.expired.take_if(|expired| !key.starts_with(expired));
                if self.expired.is_some() || entry.needed_until.is_some_and(|until| until < watermark) {
                    state.delete(&key)?;
                    self.deletions += 1;
                    self.expired.get_or_insert(key);
                }
            }
            self.expired.take_if(|expired| self.cursor.is_done || !self.cursor.next.starts_with(expired));
            if self.cursor.is_done {
                self.checks = 0;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::state::{StateEntry, Store};
    use super::*;

    /// Writes one entry for each time, which expires at once, and sweeps. Returns the number of entries left.
    fn write_and_sweep(
        sweeper: &mut StateSweeper,
        entries: &mut BTreeMap<Bytes, StateEntry>,
        times: std::ops::Range<i64>,
        now_ms: i64,
    ) -> usize {
        let mut state = OperatorState { store: Some(Store::Memory(entries)), now_ms, writes: 0 };
        for time in times.clone() {
            let entry = StateEntry { needed_until: Some(time), ..StateEntry::default() };
            state.put(&time.to_be_bytes(), entry).unwrap();
        }
        sweeper.sweep(&mut state, times.end).unwrap();
        entries.len()
    }

    #[test]
    fn after_many_deletions_a_round_waits_for_a_pause_or_many_writes() {
        let mut sweeper = StateSweeper::new();
        let mut entries = BTreeMap::new();
        assert_eq!(write_and_sweep(&mut sweeper, &mut entries, 0..10, 0), 0);
        assert_eq!(write_and_sweep(&mut sweeper, &mut entries, 10..40_000, 0), 0);
        assert_eq!(write_and_sweep(&mut sweeper, &mut entries, 40_000..40_010, 1_999), 10);
        assert_eq!(write_and_sweep(&mut sweeper, &mut entries, 40_010..40_020, 2_000), 0);
        assert_eq!(write_and_sweep(&mut sweeper, &mut entries, 40_020..80_000, 2_000), 0);
    }
}
