//! Compares our Postgres source with Debezium's on a snapshot, a backlog of changes and live changes.
//!
//! Both get the same configuration, and Debezium also its tuning. Keys and values are JSON without schemas. A row counts once it is on its
//! topic.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_client::{BlockingAdmin, BlockingConsumer, Consumer, ConsumerConfig, TopicPartition};

use super::connect::{PEER, tuned, with_database};
use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::clock;
use crate::database::{Database, insert_orders};
use crate::outcome::{self, Agreement, Digest, Outcome, of_row};
use crate::peers::Side;
use crate::topics::{PARTITIONS, admin, create_topic, record_count};
use crate::tuning::DEBEZIUM_SOURCE;
use crate::workers::Worker;
use crate::workload::properties;

const TABLE: &str = "orders";
const CONNECTOR: &str = "source";
/// Rows in the table before the measured changes.
const ROWS_BEFORE: u64 = 10_000;
/// Rows that a transaction of the backlog inserts and then updates.
const ROWS_PER_TRANSACTION: u64 = 500;
/// Changes per transaction in the fixed-rate benchmark.
const CHANGES_PER_TRANSACTION: u64 = 10;
const CHANGES_PER_SECOND: u64 = 5_000;
const WRITERS: u64 = 4;

/// A pgbench script that writes the statement's time, by the database's clock, into each updated row.
const CHANGE: &str = "\\set ten random(0, 999)\n\
    UPDATE orders SET written_us = extract(epoch FROM clock_timestamp()) * 1000000 \
    WHERE id BETWEEN :ten * 10 + 1 AND :ten * 10 + 10;\n";

/// Digests the row after a change. The other fields name the connector and the time.
const AFTER: Digest = |_, value| {
    #[derive(Deserialize)]
    struct Event<'a> {
        #[serde(borrow)]
        after: BTreeMap<&'a str, Json>,
    }
    Ok(Some(of_row(&serde_json::from_slice::<Event<'_>>(value)?.after)))
};

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    with_database(bench, "cdc/snapshot", |name, database| {
        let rows = bench.settings.records(1_000_000);
        let mut agreement = Agreement::default();
        database.make_orders(TABLE, rows)?;
        bench.compare(Plan::new(name, PEER), |side| {
            with_source(bench, database, side, |source, _| source.verified(0, rows, &mut agreement))
                .map(|ran| ran.throughput())
        });
        Ok(())
    });
    with_database(bench, "cdc/backlog of changes", |name, database| {
        let rows = bench.settings.records(500_000);
        let mut agreement = Agreement::default();
        let run = |side| {
            backlog(
                bench,
                database,
                side,
                BacklogSize { rows, per_transaction: ROWS_PER_TRANSACTION },
                &mut agreement,
            )
            .map(|ran| ran.throughput())
        };
        bench.compare(Plan::new(name, PEER), run);
        Ok(())
    });
    with_database(bench, "cdc/latency at 5,000 changes/s", |name, database| {
        bench.compare(Plan::new(name, PEER), |side| paced(bench, database, side).map(|ran| ran.latency()));
        Ok(())
    });
    Ok(())
}

pub(super) fn measure_growth(bench: &Bench) -> anyhow::Result<()> {
    const SIZES: [(&str, u64); 2] = [("100,000", 100_000), ("1,000,000", 1_000_000)];
    for (size, rows) in SIZES.map(|(size, rows)| (size, bench.settings.records(rows))) {
        with_database(bench, &format!("growth/CDC snapshot, {size} rows"), |name, database| {
            let mut agreement = Agreement::default();
            database.make_orders(TABLE, rows)?;
            bench.measure(name, || {
                with_source(bench, database, Side::Tidemill, |source, _| {
                    source.verified(0, rows, &mut agreement)
                })
                .map(|ran| ran.unit_cost())
            });
            Ok(())
        });
    }
    for (size, rows) in SIZES.map(|(size, changes)| (size, bench.settings.records(changes) / 2)) {
        with_database(bench, &format!("growth/CDC transaction, {size} changes"), |name, database| {
            let mut agreement = Agreement::default();
            bench.measure(name, || {
                backlog(
                    bench,
                    database,
                    Side::Tidemill,
                    BacklogSize { rows, per_transaction: rows },
                    &mut agreement,
                )
                .map(|ran| ran.unit_cost())
            });
            Ok(())
        });
    }
    Ok(())
}

/// The number of rows in a backlog, in total and per transaction.
#[derive(Clone, Copy)]
struct BacklogSize {
    rows: u64,
    per_transaction: u64,
}

/// Measures catching up on rows that were inserted and updated while the connector was stopped.
fn backlog(
    bench: &Bench,
    database: &mut Database,
    side: Side,
    size: BacklogSize,
    agreement: &mut Agreement,
) -> anyhow::Result<Ran> {
    let BacklogSize { rows, per_transaction } = size;
    let rows = rows - rows % per_transaction;
    let first = ROWS_BEFORE + 1;
    let last = ROWS_BEFORE + rows;
    let end = format!("start + {}", per_transaction - 1);
    let insert = insert_orders(TABLE, "start", &end);
    let changes = format!(
        "DO $$ BEGIN FOR start IN {first}..{last} BY {per_transaction} LOOP {insert}; \
         UPDATE {TABLE} SET quantity = quantity + 1 WHERE id BETWEEN start AND {end}; COMMIT; END LOOP; END $$"
    );
    database.make_orders(TABLE, ROWS_BEFORE)?;
    with_source(bench, database, side, |source, database| {
        let begin = source.follow(database)?;
        source.worker.stop(CONNECTOR)?;
        database.wait_until_unread()?;
        database.run(&changes)?;
        source.worker.resume(CONNECTOR)?;
        source.verified(begin, 2 * rows, agreement)
    })
}

/// Measures the latency of changes written at a fixed rate.
fn paced(bench: &Bench, database: &mut Database, side: Side) -> anyhow::Result<Ran> {
    let transactions = bench.settings.records(20 * CHANGES_PER_SECOND) / CHANGES_PER_TRANSACTION / WRITERS;
    let rate = CHANGES_PER_SECOND / CHANGES_PER_TRANSACTION;
    let script = bench.folder("change.sql");
    std::fs::write(&script, CHANGE)?;
    database.make_orders(TABLE, ROWS_BEFORE)?;
    with_source(bench, database, side, |source, database| {
        source.follow(database)?;
        let consumer = source.consumer_at_end()?;
        let mut writers = database.pgbench();
        writers.args(["--no-vacuum", "--file"]).arg(&script).arg(format!("--client={WRITERS}"));
        writers.args([format!("--transactions={transactions}"), format!("--rate={rate}")]);
        let mut writers = bench.programs.spawn(writers, "pgbench")?;
        let latencies = listen(&consumer, (transactions * WRITERS * CHANGES_PER_TRANSACTION).try_into()?)?;
        clock::until(Duration::from_secs(10), Duration::from_millis(10), || {
            Ok(writers.has_succeeded()?.then_some(()))
        })?;
        Ok(Ran::default().with_latencies(latencies))
    })
}

/// Consumes changes, and returns the latency of each since its statement in milliseconds. The first half is the warm-up.
fn listen(consumer: &BlockingConsumer, changes: usize) -> anyhow::Result<Vec<f64>> {
    let mut latencies = Vec::with_capacity(changes);
    while latencies.len() < changes {
        let polled = consumer.poll(Duration::from_secs(30))?;
        ensure!(!polled.is_empty(), "nothing for 30 s after {} of {changes} changes", latencies.len());
        let now_us = clock::since_epoch().as_micros() as f64;
        for record in polled.batches().flat_map(|batch| batch.records()) {
            let change: Change = serde_json::from_slice(record?.value.unwrap_or_default())?;
            latencies.push((now_us - change.after.written_us as f64) / 1e3);
        }
    }
    Ok(latencies.split_off(changes / 2))
}

/// A worker whose source reads one table, on a dedicated broker.
struct Source {
    worker: Worker,
    admin: BlockingAdmin,
    address: String,
}

fn with_source(
    bench: &Bench,
    database: &mut Database,
    side: Side,
    act: impl FnOnce(&Source, &mut Database) -> anyhow::Result<Ran>,
) -> anyhow::Result<Ran> {
    let ran = bench.with_broker(|broker, dir| {
        create_topic(broker, &name(TABLE), PARTITIONS)?;
        let (worker, _) = Worker::start(side, broker, dir)?;
        worker.create(CONNECTOR, &config(database, side, TABLE))?;
        act(&Source { worker, admin: admin(broker)?, address: broker.address() }, database)
    });
    let forgotten = database.forget_readers();
    ran.and_then(|ran| forgotten.map(|()| ran))
}

impl Source {
    fn count(&self) -> anyhow::Result<u64> {
        record_count(&self.admin, &name(TABLE))
    }

    /// Waits until the connector streams changes, and returns the number of records so far.
    fn follow(&self, database: &mut Database) -> anyhow::Result<u64> {
        self.worker.wait_until_moved(CONNECTOR, ROWS_BEFORE, || self.count())?;
        database.run(&format!("UPDATE {TABLE} SET note = NULL WHERE id = 1"))?;
        Ok(self.worker.wait_until_moved(CONNECTOR, ROWS_BEFORE + 1, || self.count())?.0)
    }

    /// Waits until the topic has `records` more than `begin`, and compares its rows with those of the other runs.
    fn verified(&self, begin: u64, records: u64, agreement: &mut Agreement) -> anyhow::Result<Ran> {
        let ran = self.worker.moved(CONNECTOR, records, || Ok(self.count()?.saturating_sub(begin)))?;
        let found: Outcome = outcome::read(&self.address, &name(TABLE), true, AFTER)?;
        agreement.check(found).map(|()| ran)
    }

    fn consumer_at_end(&self) -> anyhow::Result<BlockingConsumer> {
        let config = ConsumerConfig::from_properties(&properties(&[("bootstrap.servers", &self.address)]))?;
        let consumer = Consumer::connect(config)?.blocking();
        let partitions = Vec::from_iter(
            (0..PARTITIONS.cast_signed()).map(|partition| TopicPartition::new(name(TABLE), partition)),
        );
        consumer.assign(partitions.clone())?;
        consumer
            .end_offsets(&partitions)?
            .iter()
            .try_for_each(|(partition, end)| consumer.seek(partition, *end))?;
        Ok(consumer)
    }
}

/// The part of a change event that holds its write time.
#[derive(Deserialize)]
struct Change {
    after: Written,
}

#[derive(Deserialize)]
struct Written {
    written_us: i64,
}

/// Returns the name of a table's topic.
pub(super) fn name(table: &str) -> String {
    format!("shop.public.{table}")
}

/// Returns the Debezium-style configuration of a source for one table.
pub(super) fn config(database: &Database, side: Side, table: &str) -> Json {
    const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
    let config = json!({
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": "127.0.0.1",
        "database.port": database.port(),
        "database.user": "postgres",
        "database.dbname": "postgres",
        "topic.prefix": "shop",
        "table.include.list": format!("public.{table}"),
        "slot.name": side.name(),
        "publication.name": side.name(),
        "publication.autocreate.mode": "filtered",
        "key.converter": JSON,
        "key.converter.schemas.enable": "false",
        "value.converter": JSON,
        "value.converter.schemas.enable": "false"
    });
    tuned(config, side, DEBEZIUM_SOURCE)
}
