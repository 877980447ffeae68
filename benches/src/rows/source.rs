//! Compares our Postgres source with Debezium's on a snapshot, a backlog of changes and live changes.
//!
//! Both get the same configuration. Keys and values are JSON without schemas. A row counts once it is on its
//! topic.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_client::{BlockingAdmin, Consumer, ConsumerConfig, OffsetSpec, TopicPartition};

use super::connect::{GROUP, in_turn, with_database};
use super::streams::with_broker;
use crate::bench::{Bench, admin, create_topic};
use crate::clients::Ran;
use crate::clock;
use crate::database::{Database, insert_orders};
use crate::measure::median;
use crate::peers::{Peer, Side};
use crate::targets;
use crate::workers::Worker;
use crate::workload::properties;

const SNAPSHOT: &str = "snapshot of rows with 10 columns";
const BACKLOG: &str = "a backlog of changes";
const PACED: &str = "5,000 changes/s";
const LATENCIES: [&str; 2] = [
    "5,000 changes/s: from the statement to the consumer, p50, ms",
    "5,000 changes/s: from the statement to the consumer, p99, ms",
];
const MEMORY: &str = "most resident memory during a snapshot, MB";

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
    UPDATE changing SET written_us = extract(epoch FROM clock_timestamp()) * 1000000 \
    WHERE id BETWEEN :ten * 10 + 1 AND :ten * 10 + 10;\n";

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    with_database(bench, &[(SNAPSHOT, snapshot), (BACKLOG, backlog), (PACED, paced)])
}

fn snapshot(bench: &mut Bench, database: &mut Database) -> anyhow::Result<()> {
    let rows = bench.settings.records(5_000_000);
    database.make_orders("orders", rows)?;
    let runs = in_turn(bench, |side, _| {
        with_source(bench, database, (side, "orders"), |source, _| source.moved(0, rows))
    })?;
    bench.application(GROUP, SNAPSHOT, &runs, Some(targets::ROWS_READ));
    let peak =
        runs.each_ref().map(|runs| median(runs.iter().map(|ran| ran.peak_bytes as f64 / 1e6).collect()));
    bench.fact(GROUP, MEMORY, peak, Some(targets::WORKER_RESIDENT));
    Ok(())
}

/// Measures catching up on changes written while the connector was stopped.
fn backlog(bench: &mut Bench, database: &mut Database) -> anyhow::Result<()> {
    let transactions = bench.settings.records(1_000_000) / (2 * ROWS_PER_TRANSACTION);
    let (first, last) = (ROWS_BEFORE + 1, ROWS_BEFORE + transactions * ROWS_PER_TRANSACTION);
    let end = format!("start + {}", ROWS_PER_TRANSACTION - 1);
    let insert = insert_orders("changing", "start", &end);
    let changes = format!(
        "DO $$ BEGIN FOR start IN {first}..{last} BY {ROWS_PER_TRANSACTION} LOOP {insert}; \
         UPDATE changing SET quantity = quantity + 1 WHERE id BETWEEN start AND {end}; COMMIT; END LOOP; END $$"
    );
    let runs = in_turn(bench, |side, _| {
        database.make_orders("changing", ROWS_BEFORE)?;
        with_source(bench, database, (side, "changing"), |source, database| {
            let begin = source.follow(database)?;
            source.worker.stop(CONNECTOR)?;
            database.wait_until_unread()?;
            database.run(&changes)?;
            source.worker.resume(CONNECTOR)?;
            source.moved(begin, transactions * 2 * ROWS_PER_TRANSACTION)
        })
    })?;
    bench.application(GROUP, BACKLOG, &runs, Some(targets::CHANGES_READ));
    Ok(())
}

/// Measures the latency of changes written at a fixed rate.
fn paced(bench: &mut Bench, database: &mut Database) -> anyhow::Result<()> {
    let transactions = bench.settings.records(30 * CHANGES_PER_SECOND) / CHANGES_PER_TRANSACTION / WRITERS;
    let rate = CHANGES_PER_SECOND / CHANGES_PER_TRANSACTION;
    let script = bench.folder("change.sql");
    std::fs::write(&script, CHANGE)?;
    let runs = in_turn(bench, |side, _| {
        database.make_orders("changing", ROWS_BEFORE)?;
        with_source(bench, database, (side, "changing"), |source, database| {
            let begin = source.follow(database)?;
            let mut writers = database.pgbench();
            writers.args(["--no-vacuum", "--file"]).arg(&script).arg(format!("--client={WRITERS}"));
            writers.args([format!("--transactions={transactions}"), format!("--rate={rate}")]);
            let mut writers = bench.programs.spawn(writers, "pgbench")?;
            let ran = source.listen(begin, transactions * WRITERS * CHANGES_PER_TRANSACTION)?;
            clock::until(Duration::from_secs(10), Duration::from_millis(10), || {
                Ok(writers.has_succeeded()?.then_some(()))
            })?;
            Ok(ran)
        })
    })?;
    bench.application(GROUP, PACED, &runs, None);
    let of = |latency: fn(&Ran) -> Option<f64>| {
        runs.each_ref().map(|runs| median(runs.iter().filter_map(latency).collect()))
    };
    bench.fact(GROUP, LATENCIES[0], of(|ran| ran.p50_ms), None);
    let p99 = of(|ran| ran.p99_ms);
    bench.fact(GROUP, LATENCIES[1], p99, None);
    bench.hold(GROUP, LATENCIES[1], p99[0], targets::CHANGE_P99);
    Ok(())
}

/// A worker whose source reads one table, on a dedicated broker.
struct Source {
    worker: Worker,
    topic: Topic,
}

fn with_source(
    bench: &Bench,
    database: &mut Database,
    (side, table): (Side, &str),
    act: impl FnOnce(&Source, &mut Database) -> anyhow::Result<Ran>,
) -> anyhow::Result<Ran> {
    let ran = with_broker(bench, Side::Tidemill, |broker, dir| {
        let topic = Topic::create(broker, table)?;
        let (worker, _) = Worker::start(side, &broker.address(), dir)?;
        worker.create(CONNECTOR, &config(database, side, table))?;
        act(&Source { worker, topic }, database)
    });
    let forgotten = database.forget_readers();
    ran.and_then(|ran| forgotten.map(|()| ran))
}

impl Source {
    /// Waits until the connector streams changes, and returns the offset of the next one.
    fn follow(&self, database: &mut Database) -> anyhow::Result<u64> {
        self.worker.wait_until_moved(CONNECTOR, ROWS_BEFORE, || self.topic.end())?;
        database.run("UPDATE changing SET note = NULL WHERE id = 1")?;
        let (end, _) = self.worker.wait_until_moved(CONNECTOR, ROWS_BEFORE + 1, || self.topic.end())?;
        Ok(end)
    }

    /// Waits until the topic has `records` records after offset `begin`.
    fn moved(&self, begin: u64, records: u64) -> anyhow::Result<Ran> {
        self.worker.moved(CONNECTOR, records, || Ok(self.topic.end()?.saturating_sub(begin)))
    }

    /// Consumes changes and measures each one's latency since its statement.
    fn listen(&self, begin: u64, changes: u64) -> anyhow::Result<Ran> {
        let config =
            ConsumerConfig::from_properties(&properties(&[("bootstrap.servers", &self.topic.address)]))?;
        let consumer = Consumer::connect(config)?.blocking();
        consumer.assign(vec![self.topic.partition.clone()])?;
        consumer.seek(&self.topic.partition, i64::try_from(begin)?)?;
        let (mut seen, mut first, mut latencies) = (0, None, Vec::new());
        while seen < changes {
            let polled = consumer.poll(Duration::from_secs(30))?;
            ensure!(!polled.is_empty(), "nothing for 30 s after {seen} of {changes} changes");
            let now_us = clock::since_epoch().as_micros() as f64;
            for batch in polled.batches() {
                for record in batch.records() {
                    let change: Change = serde_json::from_slice(record?.value.unwrap_or_default())?;
                    latencies.push((now_us - change.after.written_us as f64) / 1e3);
                    seen += 1;
                }
            }
            if first.is_none() && seen >= changes / 4 {
                first = Some((seen, self.worker.mark()?));
                latencies.clear();
            }
        }
        let (before, first) = first.context("there was a first quarter")?;
        let ran = self.worker.spent(seen - before, first, self.worker.mark()?)?;
        latencies.sort_unstable_by(f64::total_cmp);
        let share = |percent: usize| latencies.get(latencies.len() * percent / 100).copied();
        Ok(Ran { p50_ms: share(50), p99_ms: share(99), ..ran })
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

/// The topic of a table, one partition.
pub(super) struct Topic {
    admin: BlockingAdmin,
    address: String,
    partition: TopicPartition,
}

impl Topic {
    pub(super) fn create(broker: &Peer, table: &str) -> anyhow::Result<Self> {
        let name = name(table);
        create_topic(broker, &name, 1)?;
        let partition = TopicPartition::new(name, 0);
        Ok(Self { admin: admin(broker)?, address: broker.address(), partition })
    }

    /// Returns the offset of the next record.
    pub(super) fn end(&self) -> anyhow::Result<u64> {
        let wanted = BTreeMap::from([(self.partition.clone(), OffsetSpec::Latest)]);
        let found = self.admin.list_offsets(&wanted)?.into_iter().next();
        let end = found.context("the partition has an end")?.1?.context("it has an offset")?;
        Ok(end.offset.try_into()?)
    }
}

/// Returns the name of a table's topic.
pub(super) fn name(table: &str) -> String {
    format!("shop.public.{table}")
}

/// Returns the Debezium-style configuration of a source for one table.
pub(super) fn config(database: &Database, side: Side, table: &str) -> Json {
    const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
    json!({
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
    })
}
