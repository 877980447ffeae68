//! Turns the upserts of a table into changes, by keeping the latest row of each key.
//!
//! An upsert retracts the stored row of its key, and inserts its own row unless it is a tombstone. It is
//! ignored if the stored record comes from another partition and has a later timestamp. A key is in several
//! partitions after partitions were added, or if its producers have different partitioners. Offsets do not
//! order such records, so their timestamps do.
//!
//! The stored row supplies the unchanged columns that a change event omits.
//!
//! A `TRUNCATE` retracts all rows. If they exceed the budget of one call, it waits in the *backlog*, a queue in the
//! state store, and all later upserts queue after it. Timer calls drain the backlog.
//!
//! Invariant: the emitted changes add up to the stored rows, of which each key has at most one.
//!
//! ```text
//! entry       key                         count   values
//! row         1 | key                     1       other columns, then the partition and time of the record
//! tombstone   1 | key                     0       partition and time of the record
//! expiry      2 | expiry time | 1 | key   0       none
//! backlog     3 | sequence number         0       the upsert
//! ```
//!
//! If the plan keeps tombstones, each is stored for [`TOMBSTONE_RETENTION_DAYS`], so that an older record
//! cannot restore its row. Its deadline is its expiry time on the wall clock. The expiry entries index these
//! times.

use std::ops::Range;
use std::time::Duration;

use tidemill_sql_core::value::{Row, Value, memory_bytes};
use tidemill_sql_ksql::engine::{Problems, fill_unchanged_columns};

use super::changes::{Change, net};
use super::interface::{Operator, Outcome, StepContext, time_ms};
use super::state::{PrefixCursor, StateEntry, corrupt, row_in};
use super::time_queue::TimeQueue;
use crate::encoding::{self, Reader};
use crate::plan::UPSERT_COLUMNS;

const ROW: u8 = 1;
const EXPIRY: u8 = 2;
const BACKLOG: u8 = 3;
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
    /// Receives the unchanged columns that cannot be restored. A partitioned view has none, because its source restores them.
    problems: Option<Problems>,
    /// The sequence numbers of the upserts in the backlog.
    backlog: Range<i64>,
    /// The progress of the `TRUNCATE` at the head of the backlog. It is not stored, because the rows before it are gone.
    truncation: Option<PrefixCursor>,
}

/// Returns the row of an entry, unless it is a tombstone.
fn stored_row(key_values: &[Value], entry: &StateEntry) -> Option<Row> {
    let (values, _) = entry.values.split_last_chunk::<ORIGIN_VALUES>().filter(|_| entry.count > 0)?;
    Some(key_values.iter().chain(values).cloned().collect())
}

fn backlog_key(sequence_number: i64) -> Vec<u8> {
    let mut key = vec![BACKLOG];
    encoding::write_integer(sequence_number.into(), &mut key);
    key
}

/// Returns whether an upsert stands for a `TRUNCATE`: its row is neither present nor absent.
fn is_truncation(upsert: &[Value]) -> bool {
    upsert[upsert.len() - UPSERT_COLUMNS.len()] == Value::Null
}

impl Latest {
    pub(super) fn new(key_count: usize, keeps_tombstones: bool, problems: Option<Problems>) -> Self {
        Self {
            key_count,
            expiries: keeps_tombstones.then(|| TimeQueue::with_key_prefix(&[EXPIRY])),
            problems,
            backlog: 0..0,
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
            let head = backlog_key(self.backlog.start);
            let upsert = step.state.get(&head)?.ok_or_else(corrupt)?.values;
            budget_bytes = budget_bytes.saturating_sub(memory_bytes(&upsert));
            if self.apply(&self.key_of(&upsert), &upsert, &mut budget_bytes, step)? {
                step.state.delete(&head)?;
                self.backlog.start += 1;
            }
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
        if let Some(old_row) = &old_row {
            step.emit(old_row.clone(), -1);
        }
        let origin = [partition.clone(), time.clone()];
        if *is_present == Value::Boolean(true) {
            let mut row = Row::from(row);
            if let Some(problems) = &self.problems {
                fill_unchanged_columns(&mut row, old_row.as_ref(), problems);
            }
            let values = [&row[self.key_count..], &origin].concat();
            step.emit(row, 1);
            return step.state.put(key, StateEntry { count: 1, needed_until: None, values });
        }
        let Some(expiries) = &mut self.expiries else { return step.state.delete(key) };
        let expiry_ms = step.now_ms.saturating_add(TOMBSTONE_RETENTION_MS);
        step.state.put(key, StateEntry { count: 0, needed_until: Some(expiry_ms), values: origin.into() })?;
        step.state.put(&[&expiries.prefix(expiry_ms), key].concat(), StateEntry::default())
    }
}

impl Operator for Latest {
    /// Recovers the bounds of the backlog from the state.
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        step.state.scan(PrefixCursor::new(&[BACKLOG]), |key, _| {
            let sequence_number: i64 = Reader(&key[1..]).integer().ok_or_else(corrupt)?;
            if self.backlog.is_empty() {
                self.backlog.start = sequence_number;
            }
            self.backlog.end = sequence_number + 1;
            Ok(true)
        })
    }

    fn process(&mut self, _: usize, upserts: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let keys: Vec<Vec<u8>> = upserts.iter().map(|upsert| self.key_of(&upsert.row)).collect();
        step.state.prefetch(&keys)?;
        let mut budget_bytes = BUDGET_BYTES;
        for (key, upsert) in keys.iter().zip(upserts) {
            // No upsert may overtake the backlog.
            if self.has_backlog() || !self.apply(key, &upsert.row, &mut budget_bytes, step)? {
                let entry = StateEntry { values: upsert.row.to_vec(), ..StateEntry::default() };
                step.state.put(&backlog_key(self.backlog.end), entry)?;
                self.backlog.end += 1;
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
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use bytes::Bytes;
    use tidemill_streams::serde::{Long, bytes};
    use tidemill_streams::{Consumed, StoreBuilder, StreamsBuilder, TopologyTestDriver};

    use super::*;
    use crate::operators::state::{OperatorState, Store};
    use crate::operators::{Message, OperatorHost, PortMessage, StateEntrySerde};

    /// Returns an upsert of a table that has only a key. A negative number deletes the key.
    fn upsert(id: i64) -> PortMessage {
        let row = [
            Value::Bigint(id.abs()),
            Value::Boolean(id > 0),
            Value::Integer(0),
            Value::Bigint(0),
            Value::Bigint(0),
        ];
        PortMessage {
            port: 0,
            message: Message::Changes(Arc::new(vec![Change { row: row.into(), weight: 1 }])),
        }
    }

    /// Returns an upsert of a table with a key and a text of 64 KiB. A null key makes it a `TRUNCATE`.
    fn wide_upsert(id: Option<i64>) -> Change {
        let row = [
            id.map_or(Value::Null, Value::Bigint),
            Value::String("x".repeat(64 << 10).into()),
            id.map_or(Value::Null, |_| Value::Boolean(true)),
            Value::Integer(0),
            Value::Bigint(0),
            Value::Bigint(0),
        ];
        Change { row: row.into(), weight: 1 }
    }

    #[test]
    fn a_large_truncate_emits_bounded_parts_and_survives_restarts() {
        let mut entries = BTreeMap::new();
        let mut weights = BTreeMap::new();
        // Each call uses a new operator, as after a restart.
        let mut call = |upserts: &[Change]| {
            let mut step = StepContext {
                state: OperatorState { store: Some(Store::Memory(&mut entries)), now_ms: 0, writes: 0 },
                output: Vec::new(),
                failures: Vec::new(),
                input_watermarks: &[],
                partition: 0,
                input_partition: 0,
                now_ms: 0,
                is_caught_up: true,
                lagging_partitions: &[],
                watermark: i64::MIN,
                wake_after: None,
            };
            let mut latest = Latest::new(1, false, None);
            latest.start(&mut step).unwrap();
            if upserts.is_empty() {
                latest.wake(&mut step).unwrap();
            } else {
                latest.process(0, upserts, &mut step).unwrap();
            }
            assert!(step.output.iter().filter(|change| change.weight < 0).count() < 300);
            for change in &step.output {
                *weights.entry(time_ms(&change.row[0]).unwrap()).or_insert(0) += change.weight;
            }
            latest.has_unfinished_work()
        };
        call(&Vec::from_iter((0..600).map(|id| wide_upsert(Some(id)))));
        call(&[Some(7), None, Some(599), Some(1_000), None, Some(3)].map(wide_upsert));
        call(&[wide_upsert(Some(598))]);
        while call(&[]) {}
        weights.retain(|_, weight| *weight != 0);
        assert_eq!(weights, BTreeMap::from([(3, 1), (598, 1)]));
        assert_eq!(entries.len(), 2);
    }

    #[test]
    fn a_tombstone_expires_unless_its_key_was_written_again() {
        let builder = StreamsBuilder::new();
        builder.add_state_store(StoreBuilder::key_value("latest", bytes(), StateEntrySerde));
        let keeps_tombstones = true;
        let host = move || {
            OperatorHost::new(
                Box::new(Latest::new(1, keeps_tombstones, None)),
                "latest".into(),
                1,
                Arc::default(),
            )
        };
        let ids = builder.stream("ids", Consumed::with(bytes(), Long));
        drop(ids.map(|_, id| ((), upsert(id))).process(host, &["latest"]));
        let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
        let write = |id| driver.input_topic("ids", bytes(), Long).pipe(Bytes::from("k"), id, 0).unwrap();
        let wait_days = |days: u64| driver.advance_wall_clock(Duration::from_hours(24 * days)).unwrap();
        let stored_counts = || -> Vec<i64> {
            driver.commit().unwrap();
            let store = driver.key_value_store::<Bytes, StateEntry>("latest").unwrap();
            store.all(100).unwrap().iter().map(|entry| entry.value.count).collect()
        };
        [-1, -2, 2, -3].into_iter().for_each(write);
        wait_days(4);
        write(-3);
        wait_days(4);
        // The row of key 2, the second tombstone of key 3, and its expiry.
        assert_eq!(stored_counts(), [1, 0, 0]);
        wait_days(4);
        assert_eq!(stored_counts(), [1]);
    }
}
