//! Sink benchmarks: Postgres against Debezium's JDBC sink, and OpenSearch against Apache Camel's sink.
//!
//! Our Postgres source fills the input topic. A record counts once the target system has it.

use std::path::Path;

use anyhow::ensure;
use serde_json::{Value as Json, json};

use super::connect::{GROUP, in_turn, with_database};
use super::source::{Topic, config, name};
use super::streams::with_broker;
use crate::bench::Bench;
use crate::clients::Ran;
use crate::database::{Database, Service};
use crate::peers::{Peer, Side};
use crate::rest::ask;
use crate::targets;
use crate::workers::Worker;

const ROWS: &str = "rows into Postgres";
const DOCUMENTS: &str = "documents into a search server";
const RECORDS: u64 = 500_000;
/// The OpenSearch version whose responses still include mapping types, which the peer's client requires.
const OPENSEARCH: &str = "1.3.20";

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    with_database(bench, &[(ROWS, write_rows), (DOCUMENTS, write_documents)])
}

/// Snapshots the table to its topic as plain rows, without change event envelopes.
fn fill(broker: &Peer, dir: &Path, database: &mut Database, has_schemas: bool) -> anyhow::Result<()> {
    const CONNECTOR: &str = "filling";
    let topic = Topic::create(broker, "orders")?;
    let (worker, _) = Worker::start(Side::Tidemill, &broker.address(), dir)?;
    let mut config = config(database, Side::Tidemill, "orders");
    config["snapshot.mode"] = "initial_only".into();
    config["transforms"] = "row".into();
    config["transforms.row.type"] = "io.debezium.transforms.ExtractNewRecordState".into();
    for converter in ["key.converter", "value.converter"] {
        config[format!("{converter}.schemas.enable")] = has_schemas.to_string().into();
    }
    worker.create(CONNECTOR, &config)?;
    let rows = database.number("SELECT count(*) FROM orders")?;
    worker.wait_until_moved(CONNECTOR, rows, || topic.end())?;
    worker.delete(CONNECTOR)?;
    drop(worker);
    database.forget_readers()
}

/// Runs a connector on a new worker until `count` reports `records`.
fn run(
    (broker, dir): (&Peer, &Path),
    (side, round): (Side, usize),
    config: &Json,
    records: u64,
    count: impl FnMut() -> anyhow::Result<u64>,
) -> anyhow::Result<Ran> {
    let (worker, _) = Worker::start(side, &broker.address(), dir)?;
    // A unique name gives each run a new consumer group, which starts from the earliest offset.
    let connector = format!("{}-{round}", side.name());
    worker.create(&connector, config)?;
    let ran = worker.moved(&connector, records, count)?;
    worker.delete(&connector)?;
    Ok(ran)
}

fn write_rows(bench: &mut Bench, database: &mut Database) -> anyhow::Result<()> {
    let records = bench.settings.records(RECORDS);
    database.make_orders("orders", records)?;
    let url = format!("jdbc:postgresql://127.0.0.1:{}/postgres", database.port());
    let config = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "topics": name("orders"),
        "connection.url": url,
        "connection.username": "postgres",
        "connection.password": "any",
        "insert.mode": "upsert",
        "primary.key.mode": "record_key",
        "collection.name.format": "copied"
    });
    let runs = with_broker(bench, Side::Tidemill, |broker, dir| {
        fill(broker, dir, database, true)?;
        in_turn(bench, |side, round| {
            database.run("DROP TABLE IF EXISTS copied, __connect_offsets")?;
            database.run("CREATE TABLE copied (LIKE orders INCLUDING ALL)")?;
            let ran = run((broker, dir), (side, round), &config, records, || {
                database.number("SELECT coalesce(max(id), 0) FROM copied")
            })?;
            let copied = database
                .number("SELECT count(*) FROM orders JOIN copied USING (id, product, price, placed_at)")?;
            ensure!(copied == records, "{copied} of {records} rows are the same");
            Ok(ran)
        })
    })?;
    bench.application(GROUP, ROWS, &runs, Some(targets::ROWS_WRITTEN));
    Ok(())
}

/// Returns the sink's configuration: Aiven's keys for our connector, and Apache Camel's for the peer.
fn documents_config(side: Side, address: &str) -> Json {
    let index = name("orders");
    let mut config = match side {
        Side::Tidemill => json!({
            "connector.class": "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
            "topics": index,
            "connection.url": format!("http://{address}"),
            "key.ignore": "true",
            "schema.ignore": "true"
        }),
        // By default, Camel reads ahead while the server is busy, which would move most of its work into the
        // uncounted first quarter. It also drops a bulk request after one rejection.
        Side::Kafka => json!({
            "connector.class": "org.apache.camel.kafkaconnector.CamelSinkConnector",
            "topics": index,
            "camel.sink.url":
                format!("elasticsearch-rest:search?hostAddresses={address}&operation=Bulk&indexName={index}"),
            "camel.beans.aggregate": "#class:org.apache.camel.processor.aggregate.GroupedBodyAggregationStrategy",
            "camel.aggregation.size": "5000",
            "camel.threadpool.max-queue-size": "1",
            "camel.error.handler.max.redeliveries": "5"
        }),
    };
    config["key.converter"] = "org.apache.kafka.connect.storage.StringConverter".into();
    config["value.converter"] = "org.apache.kafka.connect.json.JsonConverter".into();
    config["value.converter.schemas.enable"] = "false".into();
    config
}

fn write_documents(bench: &mut Bench, database: &mut Database) -> anyhow::Result<()> {
    let records = bench.settings.records(RECORDS);
    database.make_orders("orders", records)?;
    let search = Service::start("opensearch", &[OPENSEARCH])?;
    let runs = with_broker(bench, Side::Tidemill, |broker, dir| {
        fill(broker, dir, database, false)?;
        in_turn(bench, |side, round| {
            let config = documents_config(side, &search.address);
            let ran = run((broker, dir), (side, round), &config, records, || {
                let figures = ask(&search.address, "GET", "/_stats/indexing", None)?;
                Ok(figures["_all"]["primaries"]["indexing"]["index_total"].as_u64().unwrap_or_default())
            })?;
            let index = format!("/{}", name("orders"));
            ask(&search.address, "POST", &format!("{index}/_refresh"), None)?;
            let count = ask(&search.address, "GET", &format!("{index}/_count"), None)?["count"].as_u64();
            ensure!(count == Some(records), "{count:?} of {records} documents are there");
            ask(&search.address, "DELETE", &index, None)?;
            Ok(ran)
        })
    })?;
    bench.application(GROUP, DOCUMENTS, &runs, Some(targets::DOCUMENTS_WRITTEN));
    Ok(())
}
