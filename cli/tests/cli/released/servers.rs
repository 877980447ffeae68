//! Starts servers, sends HTTP requests, reads topics and polls for results.

use std::fmt::Debug;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use tidemill_client::{
    Admin, AdminConfig, BlockingAdmin, Consumer, ConsumerConfig, IsolationLevel, ItemResults, RecordRef,
    TopicPartition,
};
use tidemill_testkit::{HttpClient, Process, TIMEOUT, eventually, wait_until};

use crate::process::TIDEMILL;

const POLL: Duration = Duration::from_millis(100);
const LONG_PAUSE: Duration = Duration::from_millis(400);

/// Runs a server in `folder` with space-separated `arguments`. Its log is `server.log` in that folder.
pub(super) fn start_server(folder: &Path, arguments: &str) -> Process {
    let mut command = Command::new(TIDEMILL);
    command.args(arguments.split(' ')).current_dir(folder).env_remove("RUST_LOG");
    Process::start(&mut command, &folder.join("server.log"))
}

/// Runs `tidemill dev` on free ports.
pub(super) fn start_dev(folder: &Path) -> Process {
    let listeners = "--kafka-listen 127.0.0.1:0 --connect-listen 127.0.0.1:0 --sql-listen 127.0.0.1:0";
    start_server(folder, &format!("dev --no-samples {listeners}"))
}

/// Runs only the broker of the `tidemill dev` directory in `folder`, with more `KEY=VALUE` properties.
pub(super) fn start_dev_broker(folder: &Path, properties: &[&str]) -> Process {
    let mut arguments = "broker --listen 127.0.0.1:0 --data-dir .tidemill/broker".to_owned();
    let as_dev = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"];
    for property in as_dev.iter().chain(properties) {
        arguments += &format!(" -X {property}");
    }
    start_server(folder, &arguments)
}

/// Polls until `read` returns `expected`.
#[track_caller]
pub(super) fn wait_for_value<T: PartialEq + Debug>(subject: &str, expected: &T, mut read: impl FnMut() -> T) {
    eventually(|| {
        let found = read();
        if found == *expected { Ok(()) } else { Err(format!("{subject}: {found:?}, expected {expected:?}")) }
    });
}

/// Like [`eventually`], for an attempt so expensive that frequent retries would take the CPU from the server.
#[track_caller]
pub(super) fn eventually_with_pauses(mut attempt: impl FnMut() -> Result<(), String>) {
    eventually(|| attempt().inspect_err(|_| std::thread::sleep(LONG_PAUSE)));
}

/// Returns a client whose request bodies are JSON.
pub(super) fn json_client(address: &str) -> HttpClient {
    HttpClient::new(address).with_header("Content-Type", "application/json")
}

pub(super) fn admin(kafka: &str) -> BlockingAdmin {
    Admin::connect(AdminConfig::new(kafka)).unwrap().blocking()
}

/// Returns the result of an admin call for a single item.
pub(super) fn only<K, T, E: Debug>(results: Result<ItemResults<K, T>, E>) -> T {
    results.unwrap().remove(0).1.unwrap()
}

pub(super) fn partitions(admin: &BlockingAdmin, topic: &str) -> Vec<TopicPartition> {
    let described = only(admin.describe_topics(&[topic])).partitions;
    described.iter().map(|described| TopicPartition::new(topic, described.partition)).collect()
}

/// Returns the records of a topic as JSON, ordered by partition and offset.
pub(super) fn records(kafka: &str, topic: &str, isolation_level: IsolationLevel) -> Vec<Value> {
    let partitions = partitions(&admin(kafka), topic);
    let config = ConsumerConfig { isolation_level, ..ConsumerConfig::new(kafka) };
    let consumer = Consumer::connect(config).unwrap().blocking();
    let ends = consumer.end_offsets(&partitions).unwrap();
    consumer.assign(partitions.clone()).unwrap();
    consumer.seek_to_beginning(&partitions).unwrap();
    let mut records = Vec::new();
    wait_until(&format!("{topic} is read to its end"), || {
        for batch in consumer.poll(POLL).unwrap().batches() {
            records.extend(batch.records().map(|record| to_json(batch.partition(), record.unwrap())));
        }
        ends.iter().all(|(partition, end)| consumer.position(partition).unwrap() >= *end)
    });
    consumer.close(TIMEOUT);
    records.sort_by_key(|record| record["partition"].as_i64());
    records
}

/// Returns the values of the committed records of a topic.
pub(super) fn values(kafka: &str, topic: &str) -> Vec<String> {
    let records = records(kafka, topic, IsolationLevel::ReadCommitted);
    records.iter().map(|record| record["value"].as_str().unwrap().to_owned()).collect()
}

fn to_json(partition: i32, record: RecordRef<'_>) -> Value {
    // Windowed keys are binary; they must stay distinct.
    let text =
        |bytes: &[u8]| str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned);
    let headers = record.headers.map(|header| json!([text(header.key), header.value.map(text)]));
    json!({
        "partition": partition,
        "offset": record.offset,
        "timestamp": record.timestamp,
        "key": record.key.map(text),
        "value": record.value.map(text),
        "headers": headers.collect::<Vec<_>>(),
    })
}
