//! Tests the backlog of a `TRUNCATE`, incomplete rows, and the expiry of tombstones.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_streams::serde::{Long, Serde, bytes};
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
    PortMessage { port: 0, message: Message::Changes(Arc::new(vec![Change { row: row.into(), weight: 1 }])) }
}

fn wide_text() -> Value {
    Value::String("x".repeat(64 << 10).into())
}

/// Returns an upsert of a table with a key and a text.
fn text_upsert(id: Value, text: Value, is_present: Value) -> Change {
    let row = [id, text, is_present, Value::Integer(0), Value::Bigint(0), Value::Bigint(0)];
    Change { row: row.into(), weight: 1 }
}

fn insert(id: i64) -> Change {
    text_upsert(Value::Bigint(id), wide_text(), Value::Boolean(true))
}

/// Returns an update that omits the text.
fn touch(id: i64) -> Change {
    text_upsert(Value::Bigint(id), unavailable(), Value::Boolean(true))
}

fn delete(id: i64) -> Change {
    text_upsert(Value::Bigint(id), Value::Null, Value::Boolean(false))
}

fn truncate() -> Change {
    text_upsert(Value::Null, Value::Null, Value::Null)
}

/// A table whose operator restarts before each call.
#[derive(Default)]
struct RestartedTable {
    entries: BTreeMap<Bytes, StateEntry>,
    output: Vec<Change>,
    failures: i64,
}

impl RestartedTable {
    /// Processes upserts, or wakes the operator if there are none. Returns whether work is left.
    fn call(&mut self, upserts: &[Change]) -> bool {
        for entry in self.entries.values_mut() {
            let mut bytes = Vec::new();
            StateEntrySerde.serialize(entry, &mut bytes).unwrap();
            *entry = StateEntrySerde.deserialize(Some(&bytes)).unwrap();
        }
        let mut step = StepContext {
            state: OperatorState { store: Some(Store::Memory(&mut self.entries)), now_ms: 0, writes: 0 },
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
        let mut latest = Latest::new(1, false);
        latest.start(&mut step).unwrap();
        if upserts.is_empty() {
            latest.wake(&mut step).unwrap();
        } else {
            latest.process(0, upserts, &mut step).unwrap();
        }
        assert!(step.output.iter().filter(|change| change.weight < 0).count() < 300);
        self.failures += step.failures.iter().map(|failure| failure.weight).sum::<i64>();
        self.output.append(&mut step.output);
        latest.has_unfinished_work()
    }

    /// Drains the backlog, and returns each key with whether its row has the inserted text.
    fn rows(&mut self) -> BTreeMap<i64, bool> {
        while self.call(&[]) {}
        let rows = net(self.output.clone());
        assert!(rows.iter().all(|change| change.weight == 1));
        rows.iter().map(|change| (time_ms(&change.row[0]).unwrap(), change.row[1] == wide_text())).collect()
    }
}

#[test]
fn a_large_truncate_emits_bounded_parts_and_survives_restarts() {
    let mut table = RestartedTable::default();
    table.call(&Vec::from_iter((0..600).map(insert)));
    table.call(&[insert(7), truncate(), insert(599), insert(1_000), truncate(), insert(3)]);
    table.call(&[insert(598)]);
    assert_eq!(table.rows(), BTreeMap::from([(3, true), (598, true)]));
    assert_eq!(table.entries.len(), 2);
}

#[test]
fn an_update_in_the_backlog_keeps_an_unchanged_value() {
    let mut table = RestartedTable::default();
    table.call(&Vec::from_iter((0..300).map(insert)));
    assert!(table.call(&[truncate(), insert(1), touch(1)]));
    assert_eq!(table.rows(), BTreeMap::from([(1, true)]));
}

#[test]
fn deletes_in_the_backlog_emit_bounded_parts() {
    let mut table = RestartedTable::default();
    table.call(&Vec::from_iter((0..300).map(insert)));
    table.call(&[truncate()]);
    table.call(&Vec::from_iter((0..500).map(insert).chain((1..500).map(delete))));
    assert_eq!(table.rows(), BTreeMap::from([(0, true)]));
}

#[test]
fn a_lost_value_is_a_failure_until_its_row_is_written_or_deleted() {
    let mut table = RestartedTable::default();
    let mut failures_after = |upserts: &[Change]| {
        table.call(upserts);
        table.failures
    };
    assert_eq!(failures_after(&[touch(1), touch(2), touch(3), insert(4), touch(4)]), 3);
    assert_eq!(failures_after(&[touch(1)]), 3);
    assert_eq!(failures_after(&[insert(1), delete(2)]), 1);
    assert_eq!(failures_after(&[truncate()]), 0);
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
