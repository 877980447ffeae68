//! Turns the upserts of a table into changes, by keeping the latest row of each key.
//!
//! An upsert retracts the stored row of its key, and inserts its own row unless it is a tombstone. It is
//! ignored if the stored record comes from another partition and has a later timestamp. A key is in several
//! partitions after partitions were added, or if its producers have different partitioners. Offsets do not
//! order such records, so their timestamps do.
//!
//! The stored row supplies the unchanged columns that a change event omits. A `TRUNCATE` retracts all rows.
//!
//! Invariant: the emitted changes add up to the stored rows, of which each key has at most one.
//!
//! ```text
//! entry       key                         count   values
//! row         1 | key                     1       other columns, then the partition and time of the record
//! tombstone   1 | key                     0       partition and time of the record
//! expiry      2 | expiry time | 1 | key   0       none
//! ```
//!
//! If the plan keeps tombstones, each is stored for [`TOMBSTONE_RETENTION_DAYS`], so that an older record
//! cannot restore its row. Its deadline is its expiry time on the wall clock. The expiry entries index these
//! times.

use std::time::Duration;

use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{Problems, fill_unchanged_columns};

use super::changes::{Change, net};
use super::interface::{Operator, Outcome, StepContext, time_ms};
use super::state::{PrefixCursor, StateEntry, row_in};
use super::time_queue::TimeQueue;
use crate::encoding;
use crate::plan::UPSERT_COLUMNS;

const ROW: u8 = 1;
const EXPIRY: u8 = 2;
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
}

/// Returns the row of an entry, unless it is a tombstone.
fn stored_row(key_values: &[Value], entry: &StateEntry) -> Option<Row> {
    let (values, _) = entry.values.split_last_chunk::<ORIGIN_VALUES>().filter(|_| entry.count > 0)?;
    Some(key_values.iter().chain(values).cloned().collect())
}

/// Deletes all rows and tombstones.
fn truncate(step: &mut StepContext<'_>) -> Outcome {
    let mut cursor = PrefixCursor::new(&[ROW]);
    while !cursor.is_done {
        for (key, entry) in step.state.page(&mut cursor)? {
            if let Some(row) = stored_row(&row_in(&key, 1)?, &entry) {
                step.emit(row, -1);
            }
            step.state.delete(&key)?;
        }
    }
    Ok(())
}

impl Latest {
    pub(super) fn new(key_count: usize, keeps_tombstones: bool, problems: Option<Problems>) -> Self {
        Self {
            key_count,
            expiries: keeps_tombstones.then(|| TimeQueue::with_key_prefix(&[EXPIRY])),
            problems,
        }
    }

    fn apply(&mut self, key: &[u8], upsert: &[Value], step: &mut StepContext<'_>) -> Outcome {
        let (row, [is_present, partition, _, time]) =
            upsert.split_last_chunk::<{ UPSERT_COLUMNS.len() }>().expect("a table scan adds these columns");
        let Value::Boolean(is_present) = *is_present else { return truncate(step) };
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
        if is_present {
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
    fn process(&mut self, _: usize, upserts: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let key_of = |upsert: &Change| {
            let mut key = vec![ROW];
            encoding::write_all(&upsert.row[..self.key_count], &mut key);
            key
        };
        let keys: Vec<Vec<u8>> = upserts.iter().map(key_of).collect();
        step.state.prefetch(&keys)?;
        for (key, upsert) in keys.iter().zip(upserts) {
            self.apply(key, &upsert.row, step)?;
        }
        // The retractions of a `TRUNCATE` are too many to encode them all.
        if step.output.len() <= 2 * upserts.len() {
            step.output = net(std::mem::take(&mut step.output));
        }
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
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
    use std::sync::Arc;

    use bytes::Bytes;
    use tidemill_streams::serde::{Long, bytes};
    use tidemill_streams::{Consumed, StoreBuilder, StreamsBuilder, TopologyTestDriver};

    use super::*;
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
