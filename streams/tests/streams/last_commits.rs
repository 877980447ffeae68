//! Without transactions, a thread that closes or meets an outage repeats no record that it could have committed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::sleep;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_client::{OffsetAndMetadata, ProducerRecord};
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
        if self.0.fetch_add(1, Ordering::SeqCst) == 1 {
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

/// An application that copies a topic with two partitions, and makes no periodic commit.
struct Copier {
    broker: TestBroker,
    address: SocketAddr,
    /// Has a message for each `SyncGroup` request.
    syncs: Receiver<()>,
    /// Whether the proxy holds the first offset commit after the next assignment.
    holds_commit: Arc<AtomicBool>,
}

impl Copier {
    fn new() -> Self {
        let (sender, syncs) = sync_channel(100);
        let holds_commit = Arc::new(AtomicBool::new(false));
        let is_wanted = Arc::clone(&holds_commit);
        let is_assigned = AtomicBool::new(false);
        let (broker, address) = delaying_broker(move |api_key| match api_key {
            // The coordinator rejects commits until the leader's assignment has arrived.
            ApiKey::SyncGroup if sender.send(()).is_ok() => {
                sleep(Duration::from_secs(1));
                is_assigned.store(is_wanted.load(Ordering::SeqCst), Ordering::SeqCst);
            }
            ApiKey::OffsetCommit
                if is_assigned.load(Ordering::SeqCst) && is_wanted.swap(false, Ordering::SeqCst) =>
            {
                sleep(TIMEOUT);
            }
            _ => {}
        });
        broker.create_topic("in", 2);
        broker.create_topic("out", 1);
        Self { broker, address, syncs, holds_commit }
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
        self.syncs.try_iter().for_each(drop);
        let second = Application::start(&copying(), &self.config("second")).unwrap();
        self.syncs.recv_timeout(TIMEOUT).unwrap();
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
    copier.holds_commit.store(true, Ordering::SeqCst);
    let _second = copier.start_rebalance();
    assert_eq!(first.close(TIMEOUT), ApplicationState::Failed);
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
    assert!(application.metrics().processed_records > 2, "the thread has not restarted");
    let changes = cluster.read_all("joiner-joined-changelog");
    assert_eq!(Vec::from_iter(changes.into_iter().map(|(_, value, _)| value.unwrap())), [b"x", b"x"]);
}
