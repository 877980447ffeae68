//! Turns the upserts of a table into changes, by keeping the latest row of each key.
//!
//! An upsert retracts the stored row of its key, and inserts its own row unless it is a tombstone. It is
//! ignored if the stored record comes from another partition and has a later timestamp. A key is in several
//! partitions after partitions were added, or if its producers have different partitioners. Offsets do not
//! order such records, so their timestamps do.
//!
//! The stored row supplies the unchanged columns that a change event omits. If it has no value for one, the new row is
//! *incomplete*: the column is null, and counts as a failure for as long as the row is stored.
//!
//! A `TRUNCATE` retracts all rows. If they exceed the budget of one call, it waits in the *backlog*, a queue in the
//! state store, and all later upserts queue after it. Timer calls drain the backlog.
//!
//! Invariant: the emitted changes add up to the stored rows, of which each key has at most one.
//!
//! ```text
//! entry       key                         count               values
//! row         1 | key                     1; incomplete: 2    other columns, then the partition and time of the record
//! tombstone   1 | key                     0                   partition and time of the record
//! expiry      2 | expiry time | 1 | key   0                   none
//! backlog     3 | sequence number         omitted columns     the upsert, then the position of each omitted column
//! ```
//!
//! If the plan keeps tombstones, each is stored for [`TOMBSTONE_RETENTION_DAYS`], so that an older record
//! cannot restore its row. Its deadline is its expiry time on the wall clock. The expiry entries index these
//! times.

use std::time::Duration;

use tidemill_sql_core::formats::debezium::{is_unavailable, unavailable};
use tidemill_sql_core::value::{Row, Value, memory_bytes};
use tidemill_sql_ksql::engine::{LOST_VALUE, restore_unchanged_columns};

use super::backlog::Backlog;
use super::changes::{Change, net};
use super::failures::Failure;
use super::interface::{Operator, Outcome, StepContext, time_ms};
use super::state::{PrefixCursor, StateEntry, corrupt, row_in};
use super::time_queue::TimeQueue;
use crate::encoding;
use crate::plan::UPSERT_COLUMNS;

const ROW: u8 = 1;
const EXPIRY: u8 = 2;
/// The count of an incomplete row.
const INCOMPLETE: i64 = 2;
/// The estimated size of the rows that one call takes from the store. The last page may exceed it.
const BUDGET_BYTES: usize = 8 << 20;
/// The partition and the time that end the values of a row or tombstone.
const ORIGIN_VALUES: usize = 2;
/// How long a tombstone waits for an older record from another partition. A captured topic keeps its own as long.
pub(crate) const TOMBSTONE_RETENTION_DAYS: i64 = 7;
const TOMBSTONE_RETENTION_MS: i64 = TOMBSTONE_RETENTION_DAYS * 24 * 60 * 60 * 1_000;
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Latest {
    key_count: usize,
    /// The expiry of each stored tombstone; `None` if the plan stores none.
    expiries: Option<TimeQueue>,
    backlog: Backlog,
    /// The progress of the `TRUNCATE` at the head of the backlog. It is not stored, because the rows before it are gone.
    truncation: Option<PrefixCursor>,
}

/// Returns the row of an entry, unless it is a tombstone.
fn stored_row(key_values: &[Value], entry: &StateEntry) -> Option<Row> {
    let (values, _) = entry.values.split_last_chunk::<ORIGIN_VALUES>().filter(|_| entry.count > 0)?;
    Some(key_values.iter().chain(values).cloned().collect())
}

/// Counts the insertion or the retraction of a row's entry, if the row is incomplete.
fn count_lost_value(entry_count: i64, weight: i64, step: &mut StepContext<'_>) {
    if entry_count == INCOMPLETE {
        step.failures.push(Failure { message: LOST_VALUE.to_owned(), is_error: false, weight });
    }
}

/// Returns the entry of an upsert in the backlog. The marker of an omitted column would be read back as ordinary text.
fn backlog_entry(upsert: &[Value]) -> StateEntry {
    let mut entry = StateEntry { values: upsert.to_vec(), ..StateEntry::default() };
    for (position, _) in (0..).zip(upsert).filter(|(_, value)| is_unavailable(value)) {
        entry.values.push(Value::Integer(position));
        entry.count += 1;
    }
    entry
}

/// Returns the upsert of a [`backlog_entry`]; `None` if the entry is corrupt.
fn backlog_upsert(entry: StateEntry) -> Option<Vec<Value>> {
    let mut upsert = entry.values;
    for _ in 0..entry.count {
        let Value::Integer(position) = upsert.pop()? else { return None };
        *upsert.get_mut(usize::try_from(position).ok()?)? = unavailable();
    }
    Some(upsert)
}

/// Returns whether an upsert stands for a `TRUNCATE`: its row is neither present nor absent.
fn is_truncation(upsert: &[Value]) -> bool {
    upsert[upsert.len() - UPSERT_COLUMNS.len()] == Value::Null
}

impl Latest {
    pub(super) fn new(key_count: usize, keeps_tombstones: bool) -> Self {
        Self {
            key_count,
            expiries: keeps_tombstones.then(|| TimeQueue::with_key_prefix(&[EXPIRY])),
            backlog: Backlog::default(),
            truncation: None,
        }
    }

    fn key_of(&self, upsert: &[Value]) -> Vec<u8> {
        let mut key = vec![ROW];
        encoding::write_all(&upsert[..self.key_count], &mut key);
        key
    }

    /// Applies the upserts of the backlog in order, until the budget is spent.
    fn drain_backlog(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let mut budget_bytes = BUDGET_BYTES;
        while self.has_backlog() && budget_bytes > 0 {
            let upsert = backlog_upsert(self.backlog.head(&mut step.state)?).ok_or_else(corrupt)?;
            let earlier_changes = step.output.len();
            if self.apply(&self.key_of(&upsert), &upsert, &mut budget_bytes, step)? {
                self.backlog.remove_head(&mut step.state)?;
            }
            // A small upsert can retract a large row, or restore its columns.
            let emitted = step.output[earlier_changes..].iter().map(|change| memory_bytes(&change.row));
            budget_bytes = budget_bytes.saturating_sub(memory_bytes(&upsert) + emitted.sum::<usize>());
        }
        step.output = net(std::mem::take(&mut step.output));
        Ok(())
    }

    /// Starts or resumes an upsert, and returns whether it is complete.
    fn apply(
        &mut self,
        key: &[u8],
        upsert: &[Value],
        budget_bytes: &mut usize,
        step: &mut StepContext<'_>,
    ) -> Outcome<bool> {
        if is_truncation(upsert) {
            return self.truncate(budget_bytes, step);
        }
        self.replace_row(key, upsert, step)?;
        Ok(true)
    }

    /// Deletes rows and tombstones until the budget is spent, and returns whether none is left.
    fn truncate(&mut self, budget_bytes: &mut usize, step: &mut StepContext<'_>) -> Outcome<bool> {
        let mut cursor = self.truncation.take().unwrap_or_else(|| PrefixCursor::new(&[ROW]));
        while !cursor.is_done && *budget_bytes > 0 {
            for (key, entry) in step.state.page(&mut cursor)? {
                *budget_bytes = budget_bytes.saturating_sub(key.len() + memory_bytes(&entry.values));
                if let Some(row) = stored_row(&row_in(&key, 1)?, &entry) {
                    step.emit(row, -1);
                }
                count_lost_value(entry.count, -1, step);
                step.state.delete(&key)?;
            }
        }
        self.truncation = Some(cursor).filter(|cursor| !cursor.is_done);
        Ok(self.truncation.is_none())
    }

    fn replace_row(&mut self, key: &[u8], upsert: &[Value], step: &mut StepContext<'_>) -> Outcome {
        let (row, [is_present, partition, _, time]) =
            upsert.split_last_chunk::<{ UPSERT_COLUMNS.len() }>().expect("a table scan adds these columns");
        let stored = step.state.peek(key)?;
        if let Some([old_partition, old_time]) =
            stored.and_then(|entry| entry.values.last_chunk::<ORIGIN_VALUES>())
            && old_partition != partition
            && time_ms(old_time) > time_ms(time)
        {
            return Ok(());
        }
        let old_row = stored.and_then(|entry| stored_row(&row[..self.key_count], entry));
        let old_count = stored.map_or(0, |entry| entry.count);
        if let Some(old_row) = &old_row {
            step.emit(old_row.clone(), -1);
        }
        count_lost_value(old_count, -1, step);
        let origin = [partition.clone(), time.clone()];
        if *is_present == Value::Boolean(true) {
            let mut row = Row::from(row);
            let count = if restore_unchanged_columns(&mut row, old_row.as_ref()) { 1 } else { INCOMPLETE };
            let values = [&row[self.key_count..], &origin].concat();
            step.emit(row, 1);
            count_lost_value(count, 1, step);
            return step.state.put(key, StateEntry { count, needed_until: None, values });
        }
        let Some(expiries) = &mut self.expiries else { return step.state.delete(key) };
        let expiry_ms = step.now_ms.saturating_add(TOMBSTONE_RETENTION_MS);
        step.state.put(key, StateEntry { count: 0, needed_until: Some(expiry_ms), values: origin.into() })?;
        step.state.put(&[&expiries.prefix(expiry_ms), key].concat(), StateEntry::default())
    }
}

impl Operator for Latest {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.backlog = Backlog::recover(&mut step.state)?;
        Ok(())
    }

    fn process(&mut self, _: usize, upserts: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let keys: Vec<Vec<u8>> = upserts.iter().map(|upsert| self.key_of(&upsert.row)).collect();
        step.state.prefetch(&keys)?;
        let mut budget_bytes = BUDGET_BYTES;
        for (key, upsert) in keys.iter().zip(upserts) {
            // No upsert may overtake the backlog.
            if self.has_backlog() || !self.apply(key, &upsert.row, &mut budget_bytes, step)? {
                self.backlog.push(backlog_entry(&upsert.row), &mut step.state)?;
            }
        }
        step.output = net(std::mem::take(&mut step.output));
        step.wake_after = self.has_backlog().then_some(Duration::ZERO);
        Ok(())
    }

    fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    fn has_unfinished_work(&self) -> bool {
        self.has_backlog()
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.drain_backlog(step)?;
        if self.has_backlog() {
            step.wake_after = Some(Duration::ZERO);
            return Ok(());
        }
        let Some(expiries) = &mut self.expiries else { return Ok(()) };
        let has_more = expiries.remove(step.now_ms, step, |key, _, step| {
            // The key may have a row or a later tombstone by now.
            let expiry_ms = step.state.get(key.0)?.and_then(|entry| entry.needed_until);
            if expiry_ms.is_some_and(|expiry_ms| expiry_ms < step.now_ms) {
                step.state.delete(key.0)?;
            }
            Ok(())
        })?;
        step.wake_after = Some(if has_more { Duration::ZERO } else { EXPIRY_CHECK_INTERVAL });
        Ok(())
    }
}

#[cfg(test)]
mod tests;
