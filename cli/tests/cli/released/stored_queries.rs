//! The persistent queries in the released data directories continue with exact results.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;
use tidemill_client::{IsolationLevel, Producer, ProducerConfig, ProducerRecord};

use super::frozen::{V0_1, for_each_data_directory};
use super::query_model::{Sink, sinks};
use super::servers::{records, wait_for_value};
use super::state_copies::{delete_local_state, purge_changelogs};
use crate::dev::Dev;
use crate::process::{run, tidemill};

#[test]
fn queries_continue_from_rocksdb_without_changelog_records() {
    for_each_data_directory(|folder| {
        assert_eq!(purge_changelogs(folder), 8);
        queries_continue(folder);
    });
}

#[test]
fn queries_continue_from_changelogs_without_rocksdb() {
    for_each_data_directory(|folder| {
        delete_local_state(folder);
        queries_continue(folder);
    });
}

fn queries_continue(folder: &Path) {
    let before = V0_1.json_lines("data/before.jsonl");
    let after = V0_1.json_lines("data/after.jsonl");
    let dev = Dev::start(folder);
    let streams = dev.ask("SHOW STREAMS;");
    assert!(streams.contains("SHIPMENTS") && !streams.contains("DROPPED"), "{streams}");
    check_results(&dev, &before);

    let producer = Producer::connect(ProducerConfig::new(&dev.kafka)).unwrap().blocking();
    for input in &after {
        let text = |field: &str| input[field].as_str().unwrap().to_owned();
        let mut record = ProducerRecord::new(text("topic")).key(text("key"));
        record.timestamp = input["timestamp"].as_i64();
        record.value = input["value"].is_object().then(|| input["value"].to_string().into());
        producer.send(record).unwrap().wait().unwrap();
    }
    check_results(&dev, &[before, after].concat());
    dev.stop();
}

/// Compares the sink topic of each query, and a pull query on each table, with the model.
fn check_results(dev: &Dev, input: &[Value]) {
    for sink in sinks(input) {
        let expected = sorted(sink.rows.iter().cloned());
        wait_for_value(sink.name, &expected, || sorted(sink_rows(dev, &sink)));
        if sink.is_table {
            let columns: Vec<&str> = sink.rows[0].as_object().unwrap().keys().map(String::as_str).collect();
            let query = format!("SELECT {} FROM {};", columns.join(", "), sink.name);
            wait_for_value(&query, &Ok(expected), || pull(dev, &query));
        }
    }
}

/// Runs a pull query, which fails while the table is being restored.
fn pull(dev: &Dev, query: &str) -> Result<Vec<String>, String> {
    let outcome = run(&mut tidemill(&["sql", "--server", &dev.sql, "-o", "jsonl", "-e", query]), b"");
    if outcome.code == Some(0) { Ok(sorted(outcome.stdout.lines().map(parse))) } else { Err(outcome.stderr) }
}

/// Returns every record of a stream, or the latest value of each key of a table.
fn sink_rows(dev: &Dev, sink: &Sink) -> Vec<Value> {
    let records = records(&dev.kafka, sink.name, IsolationLevel::ReadCommitted);
    let mut rows = BTreeMap::new();
    for (position, record) in records.iter().enumerate() {
        let identity = if sink.is_table { record["key"].to_string() } else { position.to_string() };
        rows.insert(identity, record["value"].as_str().map(parse));
    }
    rows.into_values().flatten().collect()
}

fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap()
}

/// Returns rows in a canonical form: sorted, and each with sorted columns.
fn sorted(rows: impl IntoIterator<Item = Value>) -> Vec<String> {
    let canonical = |mut row: Value| {
        row.sort_all_objects();
        row.to_string()
    };
    let mut rows: Vec<String> = rows.into_iter().map(canonical).collect();
    rows.sort();
    rows
}
