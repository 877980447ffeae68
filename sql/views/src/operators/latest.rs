//! Turns the upserts of a table into changes, by keeping the latest row of each key.
//!
//! An upsert retracts the stored row of its key, and inserts its own row unless it is a tombstone. It is
//! ignored if the stored record comes from another partition and has a later timestamp. A key is in several
//! partitions after partitions were added, or if its producers have different partitioners. Offsets do not
//! order such records, so their timestamps do.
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

use tidemill_sql_core::value::Value;

use super::changes::{Change, net};
use super::interface::{Operator, Outcome, StepContext, time_ms};
use super::state::StateEntry;
use super::time_queue::TimeQueue;
use crate::encoding;
use crate::plan::UPSERT_COLUMNS;

const ROW: u8 = 1;
const EXPIRY: u8 = 2;
/// How long a tombstone waits for an older record from another partition. A captured topic keeps its own as long.
pub(crate) const TOMBSTONE_RETENTION_DAYS: i64 = 7;
const TOMBSTONE_RETENTION_MS: i64 = TOMBSTONE_RETENTION_DAYS * 24 * 60 * 60 * 1_000;
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Latest {
    key_count: usize,
    /// The expiry of each stored tombstone; `None` if the plan stores none.
    expiries: Option<TimeQueue>,
}

impl Latest {
    pub(super) fn new(key_count: usize, keeps_tombstones: bool) -> Self {
        Self { key_count, expiries: keeps_tombstones.then(|| TimeQueue::with_key_prefix(&[EXPIRY])) }
    }
}

impl Operator for Latest {
    fn process(&mut self, _: usize, upserts: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let mut changes = Vec::with_capacity(upserts.len());
        for upsert in upserts {
            let (row, [is_present, partition, _, time]) = upsert
                .row
                .split_last_chunk::<{ UPSERT_COLUMNS.len() }>()
                .expect("a table scan adds these columns");
            let (key_values, values) = row.split_at(self.key_count);
            let mut key = vec![ROW];
            encoding::write_all(key_values, &mut key);
            let stored = step.state.get(&key)?;
            if let Some(entry) = &stored
                && let Some((old, [old_partition, old_time])) = entry.values.split_last_chunk()
            {
                if old_partition != partition && time_ms(old_time) > time_ms(time) {
                    continue;
                }
                if entry.count > 0 {
                    changes.push(Change { row: [key_values, old].concat().into(), weight: -1 });
                }
            }
            let origin = [partition.clone(), time.clone()];
            if matches!(is_present, Value::Boolean(true)) {
                let values = [values, &origin].concat();
                step.state.put(&key, StateEntry { count: 1, needed_until: None, values })?;
                changes.push(Change { row: row.into(), weight: 1 });
            } else if let Some(expiries) = &mut self.expiries {
                let expiry_ms = step.now_ms.saturating_add(TOMBSTONE_RETENTION_MS);
                step.state.put(
                    &key,
                    StateEntry { count: 0, needed_until: Some(expiry_ms), values: origin.into() },
                )?;
                step.state.put(&[expiries.prefix(expiry_ms), key].concat(), StateEntry::default())?;
            } else if stored.is_some() {
                step.state.delete(&key)?;
            }
        }
        step.output = net(changes);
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
            OperatorHost::new(Box::new(Latest::new(1, keeps_tombstones)), "latest".into(), 1, Arc::default())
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
