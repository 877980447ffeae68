//! Sink benchmarks: Postgres against Debezium's JDBC sink, and OpenSearch against a bare bulk loader.
//!
//! Our Postgres source fills the input topic. A record counts once the target system has it.

use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use serde_json::{Value as Json, json};
use tidemill_client::{Consumer, ConsumerConfig, TopicPartition};

use super::connect::{PEER, tuned, with_database};
use super::source::{config, name};
use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::clock;
use crate::database::{Database, Service};
use crate::figures::PER_SECOND;
use crate::peers::{Peer, Side};
use crate::rest::{ask, send};
use crate::topics::{PARTITIONS, admin, create_topic, record_count};
use crate::tuning::DEBEZIUM_SINK;
use crate::workers::Worker;
use crate::workload::properties;

const TABLE: &str = "orders";
const ROWS: u64 = 300_000;
const DOCUMENTS: u64 = 300_000;
/// The tasks of a sink, and the threads of the bulk loader.
const TASKS: usize = 2;
const DOCUMENTS_PER_REQUEST: usize = 2_000;
/// Counting the rows of a table costs Postgres CPU.
const COUNT_INTERVAL: Duration = Duration::from_millis(200);
/// OpenSearch keeps a counter. The end of a run is noticed half this interval late, and that of the bulk loader at once.
const STATISTICS_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    with_database(bench, "cdc/Postgres sink", |name, database| write_rows(bench, name, database));
    with_database(bench, "cdc/OpenSearch sink", |name, database| write_documents(bench, name, database));
    Ok(())
}

/// Snapshots a new table to its topic as plain rows, without change event envelopes.
fn fill(
    broker: &Peer,
    dir: &Path,
    database: &mut Database,
    rows: u64,
    has_schemas: bool,
) -> anyhow::Result<()> {
    const CONNECTOR: &str = "filling";
    database.make_orders(TABLE, rows)?;
    create_topic(broker, &name(TABLE), PARTITIONS)?;
    let (worker, _) = Worker::start(Side::Tidemill, broker, dir)?;
    let admin = admin(broker)?;
    let mut config = config(database, Side::Tidemill, TABLE);
    config["snapshot.mode"] = "initial_only".into();
    config["transforms"] = "row".into();
    config["transforms.row.type"] = "io.debezium.transforms.ExtractNewRecordState".into();
    for converter in ["key.converter", "value.converter"] {
        config[format!("{converter}.schemas.enable")] = has_schemas.to_string().into();
    }
    worker.create(CONNECTOR, &config)?;
    worker.wait_until_moved(CONNECTOR, rows, || record_count(&admin, &name(TABLE)))?;
    worker.delete(CONNECTOR)?;
    drop(worker);
    database.forget_readers()
}

/// Runs a connector until `count` reports `records`.
fn run(
    worker: &Worker,
    config: &Json,
    records: u64,
    interval: Duration,
    mut count: impl FnMut() -> anyhow::Result<u64>,
) -> anyhow::Result<Ran> {
    // A unique name gives each run a new consumer group, which starts from the earliest offset.
    let connector = format!("sink-{}", clock::since_epoch().as_millis());
    worker.create(&connector, config)?;
    let ran = worker.moved(&connector, records, || {
        std::thread::sleep(interval);
        count()
    })?;
    worker.delete(&connector).map(|()| ran)
}

fn write_rows(bench: &Bench, row: &str, database: &mut Database) -> anyhow::Result<()> {
    let records = bench.settings.records(ROWS);
    let config = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "tasks.max": TASKS.to_string(),
        "topics": name(TABLE),
        "connection.url": format!("jdbc:postgresql://127.0.0.1:{}/postgres", database.port()),
        "connection.username": "postgres",
        "connection.password": "any",
        "insert.mode": "upsert",
        "primary.key.mode": "record_key",
        "collection.name.format": "copied"
    });
    bench.with_broker(|broker, dir| {
        fill(broker, dir, database, records, true)?;
        bench.compare(Plan::new(row, PEER), |side| {
            database.run("DROP TABLE IF EXISTS copied, __connect_offsets; CREATE TABLE copied (LIKE orders INCLUDING ALL)")?;
            let (worker, _) = Worker::start(side, broker, dir)?;
let config = tuned(config.clone(), side, DEBEZIUM_SINK);
            let ran = run(&worker, &config, records, COUNT_INTERVAL, || database.number("SELECT count(*) FROM copied"))?;
            let copied = database.number("SELECT count(*) FROM orders JOIN copied USING (id, product, price, placed_at)")?;
            ensure!(copied == records, "{copied} of {records} rows are the same");
            Ok(ran.throughput())
        });
        Ok(())
    })
}

/// Returns the bodies of the bulk requests for all records of the topic, with the document ids that the sink assigns.
fn bulk_bodies(broker: &Peer, records: u64) -> anyhow::Result<Vec<String>> {
    let config = properties(&[("bootstrap.servers", &broker.address()), ("auto.offset.reset", "earliest")]);
    let consumer = Consumer::connect(ConsumerConfig::from_properties(&config)?)?.blocking();
    let topic = name(TABLE);
    let mut actions = Vec::new();
    consumer.assign(
        (0..PARTITIONS.cast_signed()).map(|partition| TopicPartition::new(&*topic, partition)).collect(),
    )?;
    while (actions.len() as u64) < records {
        let polled = consumer.poll(Duration::from_secs(30))?;
        ensure!(!polled.is_empty(), "the topic has {} of {records} records", actions.len());
        for batch in polled.batches() {
            for record in batch.records() {
                let record = record?;
                let action = json!({ "index": { "_index": topic, "_id": format!("{topic}+{}+{}", batch.partition(), record.offset) } });
                actions
                    .push(format!("{action}\n{}\n", std::str::from_utf8(record.value.unwrap_or_default())?));
            }
        }
    }
    Ok(actions.chunks(DOCUMENTS_PER_REQUEST).map(<[String]>::concat).collect())
}

/// Sends prepared requests from [`TASKS`] threads.
fn load(address: &str, bodies: &[String]) -> anyhow::Result<()> {
    let send = |body: &String| {
        let answer = send(address, "POST", "/_bulk?filter_path=errors", body)?;
        ensure!(answer["errors"] == false, "a bulk request has failed");
        Ok(())
    };
    std::thread::scope(|scope| {
        let threads =
            Vec::from_iter((0..TASKS).map(|first| {
                scope.spawn(move || bodies.iter().skip(first).step_by(TASKS).try_for_each(send))
            }));
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().map_err(|_| anyhow!("a loader has panicked"))?)
    })
}

fn write_documents(bench: &Bench, row: &str, database: &mut Database) -> anyhow::Result<()> {
    let records = bench.settings.records(DOCUMENTS);
    let search = Service::start("opensearch", &[])?;
    let index = format!("/{}", name(TABLE));
    let ask = |method: &str, path: &str| ask(&search.address, method, path, None);
    let config = json!({
        "connector.class": "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
        "tasks.max": TASKS.to_string(),
        "topics": name(TABLE),
        "connection.url": format!("http://{}", search.address),
        "key.ignore": "true",
        "schema.ignore": "true",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false"
    });
    let documents = || -> anyhow::Result<u64> {
        ask("POST", &format!("{index}/_refresh"))?;
        Ok(ask("GET", &format!("{index}/_count"))?["count"].as_u64().unwrap_or_default())
    };
    // The statistics need no refresh, but they can exceed the number of documents, which decides the end.
    let indexed = || {
        let statistics = ask("GET", "/_stats/indexing")?;
        let operations =
            statistics["_all"]["primaries"]["indexing"]["index_total"].as_u64().unwrap_or_default();
        if operations < records { Ok(operations) } else { documents() }
    };
    bench.with_broker(|broker, dir| {
        fill(broker, dir, database, records, false)?;
        let bodies = bulk_bodies(broker, records)?;
        bench.compare(Plan::new(row, "bulk loader").warm_ups(1), |side| {
            let per_second = if side == Side::Tidemill {
                let ran = run(
                    &Worker::start(side, broker, dir)?.0,
                    &config,
                    records,
                    STATISTICS_INTERVAL,
                    indexed,
                )?;
                ran.records as f64 / ran.seconds
            } else {
                // As for the sink, the first quarter is not timed.
                let (first, rest) = bodies.split_at(bodies.len() / 4);
                load(&search.address, first)?;
                let begun = clock::now();
                load(&search.address, rest)?;
                (records as f64 - (first.len() * DOCUMENTS_PER_REQUEST) as f64)
                    / begun.elapsed().as_secs_f64()
            };
            let count = documents()?;
            ensure!(count == records, "{count} of {records} documents are there");
            ask("DELETE", &index).map(|_| vec![(PER_SECOND, per_second / 1e3)])
        });
        Ok(())
    })
}
