//! Crashes Postgres repeatedly under a write load. Each row has a version counter, so a missing, duplicated
//! or reordered change event is detected immediately.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_client::{BlockingConsumer, Consumer, ConsumerConfig, IsolationLevel, TopicPartition};
use tidemill_testkit::{eventually, rounds};

use crate::postgres_server::psql;
use crate::postgres_source::Source;

/// Rows that each transaction changes.
const CHANGED: usize = 1_000;
/// Total number of rows, which transactions update in rotation.
const ROWS: usize = 10 * CHANGED;
/// Number of transactions after which an inserted row is deleted.
const KEPT: usize = 5;
/// How many transactions the writer may be ahead of the topic.
const MAX_AHEAD: usize = 5;
const TOPIC: &str = "db.public.items";

/// The table as reconstructed from the topic.
struct Replica {
    consumer: BlockingConsumer,
    /// How often each row has changed.
    versions: BTreeMap<u64, u64>,
    /// LSN of the last change.
    lsn: u64,
    /// ID of the last transaction seen.
    transaction: Json,
    transactions: usize,
}

impl Replica {
    fn new(bootstrap: &str) -> Self {
        let mut config = ConsumerConfig::new(bootstrap);
        config.isolation_level = IsolationLevel::ReadCommitted;
        let consumer = Consumer::connect(config).unwrap().blocking();
        let partition = TopicPartition::new(TOPIC, 0);
        consumer.assign(vec![partition.clone()]).unwrap();
        consumer.seek_to_beginning(&[partition]).unwrap();
        let versions = BTreeMap::new();
        Self { consumer, versions, lsn: 0, transaction: Json::Null, transactions: 0 }
    }

    /// Applies the available records and grants the writer one permit per new transaction.
    fn follow(&mut self, ahead: &Receiver<()>) {
        let before = self.transactions;
        for batch in self.consumer.poll(Duration::from_millis(100)).unwrap().batches() {
            for record in batch.records().map(Result::unwrap) {
                let key: Json = serde_json::from_slice(record.key.unwrap()).unwrap();
                // Skip the tombstone that follows a delete.
                if let Some(value) = record.value {
                    self.apply(key["id"].as_u64().unwrap(), &serde_json::from_slice(value).unwrap());
                }
            }
        }
        ahead.try_iter().take(self.transactions - before).for_each(drop);
    }

    fn apply(&mut self, id: u64, change: &Json) {
        let source = &change["source"];
        let version = change["after"]["version"].as_u64();
        let lsn = source["lsn"].as_u64().unwrap();
        assert!(lsn >= self.lsn, "row {id} has LSN {lsn}, but follows LSN {}", self.lsn);
        self.lsn = lsn;
        if change["op"] != "r" && source["txId"] != self.transaction {
            self.transaction = source["txId"].clone();
            self.transactions += 1;
        }
        let before = match version {
            Some(version) => self.versions.insert(id, version),
            None => self.versions.remove(&id),
        };
        let expected = before.map_or(0, |before| before + 1);
        assert!(version.is_none_or(|version| version == expected), "row {id} was at {before:?}: {change}");
    }
}

/// Returns SQL that updates a tenth of the rows, inserts one and deletes one. It is safe to run twice,
/// because its outcome is unknown after a crash.
fn transaction(number: usize) -> String {
    let first = number % (ROWS / CHANGED) * CHANGED;
    let deleted = ROWS + number;
    format!(
        "UPDATE items SET version = version + 1 WHERE id >= {first} AND id < {first} + {CHANGED};
         INSERT INTO items VALUES ({deleted} + {KEPT}, 0) ON CONFLICT DO NOTHING; DELETE FROM items WHERE id = {deleted}"
    )
}

#[test]
fn changes_are_captured_exactly_once_across_database_crashes() {
    let restarts: usize = rounds(2, 50);
    let transactions: usize = rounds(20, 1_000);
    let mut source = Source::start(&format!(
        "CREATE TABLE items (id int PRIMARY KEY, version int NOT NULL);
         INSERT INTO items SELECT id, 0 FROM generate_series(0, {ROWS} - 1) id"
    ));
    let support = ("exactly.once.source.support".to_owned(), "enabled".to_owned());
    source.connect.properties.extend([support]);
    source.connect.restart();
    source.create(&json!({ "errors.retry.delay.max.ms": "100" }));
    source.wait_for_changes();
    let mut replica = Replica::new(&source.connect.bootstrap());
    let port = source.server.port();
    std::thread::scope(|scope| {
        let (may_write, ahead) = sync_channel(MAX_AHEAD);
        let writer = scope.spawn(move || {
            for number in 0..transactions {
                // The receiver is dropped if the test has failed.
                if may_write.send(()).is_err() {
                    return;
                }
                eventually(|| psql(port, "postgres", &transaction(number)));
            }
        });
        for restart in 1..=restarts + 1 {
            let end = transactions * restart / (restarts + 1);
            eventually(|| {
                replica.follow(&ahead);
                let missing =
                    || format!("{} of {end} transactions; {}", replica.transactions, source.status());
                if replica.transactions >= end { Ok(()) } else { Err(missing()) }
            });
            if restart <= restarts {
                source.server.restart();
            }
        }
        // A transaction that ran twice was counted twice, so the writer may not have finished.
        eventually(|| {
            replica.follow(&ahead);
            if writer.is_finished() { Ok(()) } else { Err("the writer is not done".to_owned()) }
        });
        source.server.query("DELETE FROM items WHERE id = 0");
        eventually(|| {
            replica.follow(&ahead);
            if replica.versions.contains_key(&0) {
                Err("the last change is missing".to_owned())
            } else {
                Ok(())
            }
        });
    });
    let rows = source.server.query("SELECT id, version FROM items ORDER BY id");
    let copied: Vec<String> =
        replica.versions.iter().map(|(id, version)| format!("{id}|{version}")).collect();
    assert!(rows.lines().eq(copied), "the replica differs from the table");
    let changes = replica.transactions * CHANGED;
    println!(
        "connect: {restarts} crashes of Postgres during {changes} changes; 0 missing, 0 duplicated, all in the order of the log"
    );
}
