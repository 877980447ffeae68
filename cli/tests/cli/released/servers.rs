//! Starts servers, sends HTTP requests, reads topics and polls for results.

use std::fmt::Debug;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use serde_json::{Value, json};
use tidemill_client::{
    Admin, AdminConfig, BlockingAdmin, Consumer, ConsumerConfig, IsolationLevel, ItemResults, RecordRef,
    TopicPartition,
};
use tidemill_environment::{Clock, SystemClock};

use crate::process::TIDEMILL;

/// Must stay well below the 10 minutes after which a broker first expires group offsets.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL: Duration = Duration::from_millis(100);

/// A server process that has printed its first line. Dropping it kills it.
pub(super) struct Server {
    process: Child,
    pub(super) ready_line: String,
}

impl Server {
    /// Runs the binary in `folder` with space-separated `arguments`.
    pub(super) fn start(folder: &Path, arguments: &str) -> Self {
        let mut command = Command::new(TIDEMILL);
        command.args(arguments.split(' ')).current_dir(folder).env_remove("RUST_LOG");
        let mut process = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let stdout = BufReader::new(process.stdout.take().unwrap());
        let mut server = Self { process, ready_line: String::new() };
        let (sender, first_line) = sync_channel(1);
        std::thread::spawn(move || sender.send(stdout.lines().next()));
        let line = first_line.recv_timeout(TIMEOUT).ok().flatten();
        server.ready_line = line.unwrap_or_else(|| panic!("`{arguments}` printed no READY line")).unwrap();
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// Polls until `actual` returns `expected`.
#[track_caller]
pub(super) fn eventually<T: PartialEq + Debug>(subject: &str, expected: &T, mut actual: impl FnMut() -> T) {
    let clock = SystemClock::new();
    let deadline = clock.now().monotonic + TIMEOUT;
    loop {
        let found = actual();
        if found == *expected || clock.now().monotonic > deadline {
            return assert_eq!(found, *expected, "{subject}");
        }
        std::thread::sleep(POLL);
    }
}

/// Returns the status, and the body if it is JSON.
pub(super) fn http(method: &str, address: &str, path: &str, body: &str) -> (u16, Value) {
    let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0).proxy(None);
    let agent: ureq::Agent = config.timeout_global(Some(TIMEOUT)).build().into();
    let request = ureq::http::Request::builder().method(method).uri(format!("http://{address}{path}"));
    let request = request.header("Content-Type", "application/json");
    let response = match method {
        "GET" | "DELETE" => agent.run(request.body(()).unwrap()),
        _ => agent.run(request.body(body).unwrap()),
    };
    let mut response = response.unwrap_or_else(|error| panic!("{method} {path}: {error}"));
    let body = response.body_mut().read_to_string().unwrap();
    (response.status().as_u16(), serde_json::from_str(&body).unwrap_or_default())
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
    eventually(topic, &true, || {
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
