//! The persistent queries in the released data directory continue with exact results.
//!
//! State is stored twice, in RocksDB and in changelog topics, and either copy would hide the loss of the other.
//! Each test therefore removes one copy first.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use rustix::process::Signal;
use serde_json::Value;
use tidemill_client::{
    AlterOperation, ConfigAlteration, ConfigResource, IsolationLevel, OffsetSpec, Producer, ProducerConfig,
    ProducerRecord,
};

use super::frozen::{json_lines, unpack};
use super::query_model::{Sink, sinks};
use super::servers::{admin, eventually, only, partitions, records};
use crate::dev::Dev;
use crate::process::{Broker, run, tidemill};

#[test]
fn queries_continue_from_rocksdb_without_changelog_records() {
    let folder = unpack();
    purge_changelogs(folder.path());
    queries_continue(folder.path());
}

#[test]
fn queries_continue_from_changelogs_without_rocksdb() {
    let folder = unpack();
    let entries = |folder: &Path| folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    // Only task directories are deleted. Without its `process-id` file a query would join as a new static member,
    // and wait 45 seconds for the session of the stored member to expire.
    for query in entries(&folder.path().join(".tidemill/state")) {
        entries(&query).filter(|path| path.is_dir()).for_each(|task| fs::remove_dir_all(task).unwrap());
    }
    queries_continue(folder.path());
}

/// Deletes all changelog records. End offsets stay, so the checkpoints in RocksDB remain valid.
fn purge_changelogs(folder: &Path) {
    let (stored, borrowed) = (folder.join(".tidemill/broker"), folder.join("data"));
    fs::rename(&stored, &borrowed).unwrap();
    let as_dev = ["-X", "offsets.topic.num.partitions=1", "-X", "transaction.state.log.num.partitions=1"];
    let broker = Broker::start_with(folder, "127.0.0.1:0", &as_dev);
    let admin = admin(broker.address());
    let mut changelogs = admin.list_topics().unwrap();
    changelogs.retain(|topic| topic.name.ends_with("-changelog"));
    assert_eq!(changelogs.len(), 8);
    for changelog in changelogs {
        let topic = ConfigResource::topic(&*changelog.name);
        let set_policy = |policy: &str| {
            let (name, value) = ("cleanup.policy".to_owned(), Some(policy.to_owned()));
            let alteration = ConfigAlteration { name, operation: AlterOperation::Set, value };
            only(admin.incremental_alter_configs(&[(topic.clone(), vec![alteration])]));
        };
        let config = only(admin.describe_configs(std::slice::from_ref(&topic)));
        // DeleteRecords rejects topics that are only compacted.
        set_policy("compact,delete");
        for partition in partitions(&admin, &changelog.name) {
            let latest = BTreeMap::from([(partition.clone(), OffsetSpec::Latest)]);
            let end_offset = only(admin.list_offsets(&latest)).unwrap().offset;
            assert_eq!(only(admin.delete_records(&BTreeMap::from([(partition, end_offset)]))), end_offset);
        }
        set_policy(config.value("cleanup.policy").unwrap());
    }
    assert!(broker.stop(Signal::TERM).success());
    fs::rename(&borrowed, &stored).unwrap();
}

fn queries_continue(folder: &Path) {
    let (before, after) = (json_lines("data/before.jsonl"), json_lines("data/after.jsonl"));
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
        eventually(sink.name, &expected, || sorted(sink_rows(dev, &sink)));
        if sink.is_table {
            let columns: Vec<&str> = sink.rows[0].as_object().unwrap().keys().map(String::as_str).collect();
            let query = format!("SELECT {} FROM {};", columns.join(", "), sink.name);
            eventually(&query, &Ok(expected), || pull(dev, &query));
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
