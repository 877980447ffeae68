//! Without transactions, a thread that closes or meets an outage repeats no record that it could have committed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::thread::sleep;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_client::{NewTopic, OffsetAndMetadata, ProducerRecord};
use tidemill_streams::serde::{Presence, Serde, SerdeError, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
    Topology,
};
use tidemill_testkit::{ApiKey, TIMEOUT, TestBroker, delaying_broker, end_offsets, wait_for};

use crate::cluster::Cluster;

const UNDECODABLE: &str = "undecodable";

/// A string serde whose registry is unavailable for the value [`UNDECODABLE`].
struct Outage;

impl Serde<String> for Outage {
    fn serialize(&self, value: &String, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        string().serialize(value, output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<String, SerdeError> {
        if bytes == Some(UNDECODABLE.as_bytes()) {
            return Err(SerdeError::unavailable("the registry is down"));
        }
        string().deserialize(bytes)
    }
}

/// A string serde whose second serialization meets an outage.
#[derive(Default)]
struct SecondWriteFails(AtomicUsize);

impl Serde<String> for SecondWriteFails {
    fn serialize(&self, value: &String, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        if self.0.fetch_add(1, SeqCst) == 1 {
            // The producer has time to send what it has got.
            sleep(Duration::from_millis(500));
            return Err(SerdeError::unavailable("the registry is down"));
        }
        string().serialize(value, output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<String, SerdeError> {
        string().deserialize(bytes)
    }
}

fn copying() -> Topology {
    let builder = StreamsBuilder::new();
    builder.stream("in", Consumed::keyless(Outage)).to("out", Produced::inherited());
    builder.build().unwrap()
}

/// The requests that the proxy holds.
#[derive(Default)]
struct Holds {
    /// Whether assignments wait until a commit is retried. The coordinator rejects commits meanwhile.
    holds_assignments: AtomicBool,
    held_assignments: AtomicUsize,
    commits: AtomicUsize,
    /// Whether the first commit after those assignments waits for ever.
    holds_commit: AtomicBool,
}

impl Holds {
    fn delay(&self, api_key: ApiKey) {
        let holds_assignments = self.holds_assignments.load(SeqCst);
        if api_key == ApiKey::SyncGroup && holds_assignments {
            self.held_assignments.fetch_add(1, SeqCst);
            while self.commits.load(SeqCst) < 2 {
                sleep(Duration::from_millis(1));
            }
            // The assignment is to arrive in the poll after the retry.
            sleep(Duration::from_millis(10));
            self.holds_assignments.store(false, SeqCst);
        } else if api_key == ApiKey::OffsetCommit && holds_assignments {
            self.commits.fetch_add(1, SeqCst);
        } else if api_key == ApiKey::OffsetCommit && self.holds_commit.swap(false, SeqCst) {
            sleep(TIMEOUT);
        }
    }
}

/// An application that copies a topic with two partitions, and makes no periodic commit.
struct Copier {
    broker: TestBroker,
    address: SocketAddr,
    holds: Arc<Holds>,
}

impl Copier {
    fn new() -> Self {
        let holds = Arc::new(Holds::default());
        let of_proxy = Arc::clone(&holds);
        let (broker, address) = delaying_broker(move |api_key| of_proxy.delay(api_key));
        broker.create_topic("in", 2);
        broker.create_topic("out", 1);
        Self { broker, address, holds }
    }

    fn config(&self, instance: &str) -> StreamsConfig {
        let mut config = StreamsConfig::new("copier", &self.address.to_string());
        config.state_dir = self.broker.path(instance);
        config.commit_interval = TIMEOUT;
        // The first outage ends the application.
        config.client_properties.insert("task.timeout.ms".to_owned(), "0".to_owned());
        config.client_properties.insert("consumer.heartbeat.interval.ms".to_owned(), "100".to_owned());
        config
    }

    fn produce(&self, partition: i32, value: &'static str) {
        self.broker
            .produce_all([ProducerRecord::new("in").partition(partition).value(value).timestamp(1000)]);
    }

    /// Starts an instance, and waits until it has copied one record of each partition.
    fn start_first(&self, config: &StreamsConfig) -> Application {
        let first = Application::start(&copying(), config).unwrap();
        assert_eq!(first.wait_until_running(TIMEOUT), ApplicationState::Running);
        self.produce(0, "a");
        self.produce(1, "b");
        wait_for("the output", || self.copies(), |count| *count == 2);
        first
    }

    /// Starts another instance, and returns while the rebalance defers commits.
    fn start_rebalance(&self) -> Application {
        self.holds.holds_assignments.store(true, SeqCst);
        let second = Application::start(&copying(), &self.config("second")).unwrap();
        wait_for("both members", || self.holds.held_assignments.load(SeqCst), |count| *count >= 2);
        second
    }

    fn copies(&self) -> i64 {
        end_offsets(&self.broker.admin(), "out").unwrap().into_values().sum()
    }

    fn committed(&self) -> Vec<OffsetAndMetadata> {
        self.broker.admin().list_group_offsets("copier", None).unwrap().into_values().collect()
    }

    fn committed_offsets(&self) -> Vec<i64> {
        self.committed().iter().map(|next| next.offset).collect()
    }
}

#[test]
fn a_close_during_a_rebalance_commits_the_processed_records() {
    let copier = Copier::new();
    let first = copier.start_first(&copier.config("first"));
    let _second = copier.start_rebalance();
    assert_eq!(first.close(TIMEOUT), ApplicationState::Stopped);
    assert_eq!(copier.committed_offsets(), [1, 1]);
}

#[test]
fn a_close_reports_the_failed_commit_of_a_revocation() {
    let copier = Copier::new();
    let mut config = copier.config("first");
    for key in ["consumer.default.api.timeout.ms", "consumer.request.timeout.ms"] {
        config.client_properties.insert(key.to_owned(), "10000".to_owned());
    }
    let first = copier.start_first(&config);
    let _second = copier.start_rebalance();
    copier.holds.holds_commit.store(true, SeqCst);
    // On a busy machine, the retry can arrive after the assignment and succeed.
    let state = first.close(TIMEOUT);
    assert!(state == ApplicationState::Failed || copier.committed_offsets() == [1, 1], "{state:?}");
}

#[test]
fn an_outage_during_a_rebalance_commits_the_processed_records() {
    let copier = Copier::new();
    let first = copier.start_first(&copier.config("first"));
    let _second = copier.start_rebalance();
    copier.produce(0, UNDECODABLE);
    copier.produce(1, UNDECODABLE);
    assert_eq!(first.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    assert_eq!(copier.committed_offsets(), [1, 1]);
    assert_eq!(copier.copies(), 2);
}

#[test]
fn a_partition_with_an_undecodable_record_is_not_committed_as_caught_up() {
    let copier = Copier::new();
    let mut config = copier.config("first");
    config.client_properties.insert("tidemill.task.alignment".to_owned(), "true".to_owned());
    let first = copier.start_first(&config);
    copier.produce(0, UNDECODABLE);
    assert_eq!(first.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let frontier = |next: &OffsetAndMetadata| {
        i64::from_be_bytes(*STANDARD.decode(&next.metadata).unwrap().last_chunk().unwrap())
    };
    assert_eq!(Vec::from_iter(copier.committed().iter().map(frontier)), [1000, i64::MAX]);
}

#[test]
fn a_task_that_fails_in_a_commit_makes_no_other_task_apply_a_record_twice() {
    let cluster = Cluster::start();
    cluster.create_topic("in", 2);
    cluster.produce_all([0, 1].map(|partition| {
        ProducerRecord::new("in").partition(partition).key(partition.to_string()).value("x")
    }));
    let builder = StreamsBuilder::new();
    builder.stream("in", Consumed::with(string(), string())).group_by_key(Grouped::inherited()).aggregate(
        String::new,
        |_, value, joined| joined + value,
        Materialized::named("joined").value_serde(SecondWriteFails::default()),
    );
    let mut config = cluster.config("joiner", &cluster.state_dir("one"));
    config.commit_interval = Duration::from_secs(2);
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    let committed = || cluster.admin().list_group_offsets("joiner", None).unwrap();
    wait_for("the commit", committed, |offsets| offsets.values().map(|next| next.offset).eq([1, 1]));
    wait_for("the restart", || application.metrics().processed_records, |count| *count > 2);
    let changes = cluster.read_all("joiner-joined-changelog");
    assert_eq!(Vec::from_iter(changes.into_iter().map(|(_, value, _)| value.unwrap())), [b"x", b"x"]);
}

#[test]
fn no_change_is_logged_by_a_commit_whose_output_is_rejected() {
    let cluster = Cluster::start();
    cluster.create_topic("in", 2);
    let small = NewTopic::new("out", 1).config("max.message.bytes", "1000");
    cluster.admin().create_topics(vec![small]).unwrap().remove(0).1.unwrap();
    cluster.produce_all([(0, 1), (1, 2000)].map(|(partition, length)| {
        ProducerRecord::new("in").partition(partition).key(partition.to_string()).value("x".repeat(length))
    }));
    let builder = StreamsBuilder::new();
    builder
        .stream("in", Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .aggregate(
            String::new,
            |_, value, joined| joined + value,
            Materialized::named("joined").value_serde(string()),
        )
        .to_stream()
        .to("out", Produced::inherited());
    let mut config = cluster.config("joiner", &cluster.state_dir("one"));
    config.client_properties.insert("producer.compression.type".to_owned(), "none".to_owned());
    config.commit_interval = Duration::from_secs(2);
    let application = Application::start(&builder.build().unwrap(), &config).unwrap();
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let committed = cluster.admin().list_group_offsets("joiner", None).unwrap();
    let committed_records: i64 = committed.values().map(|next| next.offset).sum();
    assert_eq!(cluster.read_all("joiner-joined-changelog").len() as i64, committed_records);
}
