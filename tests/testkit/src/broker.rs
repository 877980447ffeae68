//! The broker of a test: embedded in the test's process, or Apache Kafka for `make test-kafka`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{
    Admin, AdminConfig, AdminError, BlockingAdmin, NewPartitions, NewTopic, OffsetSpec, Producer,
    ProducerConfig, ProducerRecord, Properties, TopicPartition,
};
use tidemill_client::{AlterOperation, ConfigAlteration, ConfigResource, ConsumerGroupMetadata, ErrorCode};

use crate::polling::{TIMEOUT, eventually, wait_until};
use crate::ports::free_address;
use crate::process::Process;
use crate::wire::Wire;

/// Test records are dated 1970, so Kafka's retention would delete them at its first check, after 30 seconds.
/// Window changelogs have a retention of their own, so that check is also delayed.
const KAFKA_SETTINGS: [&str; 4] = [
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
    "log.retention.ms=-1",
    "log.initial.task.delay.ms=3600000",
];

/// Keeps the embedded broker from deleting those records in a test that a busy machine stretches beyond five minutes.
const RETENTION_CHECK_INTERVAL_MS: &str = "86400000";

/// Converts pairs of keys and values to owned properties.
pub fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// A broker and a temporary directory for its data and the test's other files. Both are removed on drop.
pub struct TestBroker {
    node: Node,
    bootstrap_servers: String,
    /// The properties that override [`BrokerConfig::for_tests`].
    overrides: Properties,
    dir: TempDir,
}

enum Node {
    Embedded(Box<Broker>),
    Kafka {
        _process: Process,
    },
    /// The broker is stopped, or it is a cluster that the test did not start.
    None,
}

impl TestBroker {
    /// Starts an embedded broker.
    pub fn start() -> Self {
        Self::with(&[])
    }

    /// Starts an embedded broker with additional properties.
    pub fn with(overrides: &[(&str, &str)]) -> Self {
        let mut broker = Self::stopped(overrides);
        broker.start_again();
        broker
    }

    /// Creates the directory but starts no broker, so that a test can first fill [`Self::data_dir`].
    pub fn stopped(overrides: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        Self { node: Node::None, bootstrap_servers: String::new(), overrides: properties(overrides), dir }
    }

    /// Starts Apache Kafka if `TIDEMILL_TEST_KAFKA` is the path of `scripts/kafka`, or else an embedded broker.
    pub fn embedded_or_kafka() -> Self {
        std::env::var("TIDEMILL_TEST_KAFKA").map_or_else(|_| Self::start(), |script| Self::kafka(&script))
    }

    /// Returns the broker that all tests of this executable share: the running cluster at
    /// `TIDEMILL_TEST_BOOTSTRAP`, or else an embedded broker.
    pub fn shared() -> &'static Self {
        static SHARED: LazyLock<TestBroker> =
            LazyLock::new(|| match std::env::var("TIDEMILL_TEST_BOOTSTRAP") {
                Ok(bootstrap_servers) => TestBroker { bootstrap_servers, ..TestBroker::stopped(&[]) },
                Err(_) => TestBroker::start(),
            });
        &SHARED
    }

    fn kafka(script: &str) -> Self {
        let mut broker = Self::stopped(&[]);
        let address = free_address();
        let log = broker.path("kafka.log");
        let mut format = Command::new(script);
        format.arg("format").arg(broker.data_dir()).arg(address.port().to_string()).args(KAFKA_SETTINGS);
        assert!(format.status().is_ok_and(|status| status.success()), "{format:?} failed");
        let process = Process::spawn(Command::new(script).arg("serve").arg(broker.data_dir()), &log);
        broker.bootstrap_servers = address.to_string();
        let admin = broker.admin();
        eventually(|| admin.list_topics().map_err(|error| format!("{error}\n{}", process.log())));
        broker.node = Node::Kafka { _process: process };
        broker
    }

    /// Returns the configuration of the embedded broker.
    pub fn config(&self) -> BrokerConfig {
        let mut fixed = BrokerConfig::for_tests(&self.data_dir()).fixed;
        fixed.insert("log.retention.check.interval.ms".to_owned(), RETENTION_CHECK_INTERVAL_MS.to_owned());
        fixed.extend(self.overrides.clone());
        BrokerConfig::from_properties(fixed).expect("the test's broker properties are valid")
    }

    /// Shuts the broker down. Its data remains.
    pub fn stop(&mut self) {
        if let Node::Embedded(broker) = std::mem::replace(&mut self.node, Node::None) {
            broker.shutdown();
        }
    }

    /// Starts an embedded broker on the existing data. The port changes unless `listeners` is overridden.
    pub fn start_again(&mut self) {
        let broker = Broker::start(self.config()).expect("the broker starts");
        self.bootstrap_servers = broker.bootstrap_servers();
        self.node = Node::Embedded(Box::new(broker));
    }

    /// Shuts the broker down and starts it again.
    pub fn restart(&mut self) {
        self.stop();
        self.start_again();
    }

    /// Returns the embedded broker, which must be running.
    pub fn embedded(&self) -> &Broker {
        let Node::Embedded(broker) = &self.node else { panic!("no embedded broker is running") };
        broker
    }

    /// Returns the client listener of the embedded broker.
    pub fn address(&self) -> SocketAddr {
        self.embedded().address()
    }

    /// Returns the value for `bootstrap.servers`.
    pub fn bootstrap_servers(&self) -> String {
        self.bootstrap_servers.clone()
    }

    /// Returns the temporary directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns a path in the temporary directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    /// Returns the broker's `log.dirs`.
    pub fn data_dir(&self) -> PathBuf {
        self.path("broker")
    }

    /// Opens a raw protocol connection.
    pub fn connect(&self) -> Wire {
        Wire::connect(&self.bootstrap_servers)
    }

    /// Creates an admin client.
    pub fn admin(&self) -> BlockingAdmin {
        Admin::connect(AdminConfig::new(&self.bootstrap_servers)).expect("an admin client").blocking()
    }

    /// Creates a topic and waits until it appears in the metadata.
    pub fn create_topic(&self, name: &str, partitions: i32) {
        let admin = self.admin();
        let created = admin.create_topics(vec![NewTopic::new(name, partitions)]).expect("CreateTopics");
        assert!(created.iter().all(|(_, result)| result.is_ok()), "{created:?}");
        // Apache Kafka's brokers learn of a topic after the controller has responded.
        wait_until("the topic is in the metadata", || {
            admin.describe_topics(&[name]).expect("Metadata").iter().all(|(_, topic)| topic.is_ok())
        });
    }

    /// Adds partitions to a topic, so that it has `total`.
    pub fn add_partitions(&self, name: &str, total: i32) {
        let wanted = NewPartitions { total, assignments: Vec::new() };
        let mut results = self.admin().create_partitions(&[(name, wanted)]).expect("CreatePartitions");
        results.remove(0).1.expect("the partitions are added");
    }

    /// Deletes a topic.
    pub fn delete_topic(&self, name: &str) {
        self.admin().delete_topics(&[name]).expect("DeleteTopics").remove(0).1.expect("the topic is deleted");
    }

    /// Sets keys of a topic's configuration.
    pub fn alter_topic(&self, name: &str, pairs: &[(&str, &str)]) {
        let set = |(key, value): &(&str, &str)| ConfigAlteration {
            name: (*key).to_owned(),
            operation: AlterOperation::Set,
            value: Some((*value).to_owned()),
        };
        let changes = [(ConfigResource::topic(name), pairs.iter().map(set).collect())];
        let mut results = self.admin().incremental_alter_configs(&changes).expect("IncrementalAlterConfigs");
        results.remove(0).1.expect("the configuration is valid");
    }

    /// Returns a value of a topic's configuration.
    pub fn topic_config(&self, name: &str, key: &str) -> String {
        let mut results =
            self.admin().describe_configs(&[ConfigResource::topic(name)]).expect("DescribeConfigs");
        let config = results.remove(0).1.expect("the topic exists");
        config.value(key).expect("the key exists").to_owned()
    }

    /// Removes all records of a topic, as its retention would. The topic keeps `cleanup.policy=delete`.
    pub fn expire_records(&self, name: &str) {
        self.alter_topic(name, &[("cleanup.policy", "delete")]);
        let admin = self.admin();
        let ends = end_offsets(&admin, name).expect("ListOffsets");
        for (_, deleted) in admin.delete_records(&ends).expect("DeleteRecords") {
            deleted.expect("the records are deleted");
        }
    }

    /// Deletes all consumer groups, as `offsets.retention.minutes` would. Their processes must have stopped.
    pub fn expire_groups(&self) {
        let admin = self.admin();
        for listed in admin.list_groups().expect("ListGroups") {
            let group = listed.group_id.as_str();
            let described = admin.describe_groups(&[group]).expect("DescribeGroups").remove(0).1;
            // A static member stays until its session times out.
            for member in described.map(|described| described.members).unwrap_or_default() {
                let member = ConsumerGroupMetadata {
                    group_id: group.into(),
                    generation_id: -1,
                    member_id: member.member_id,
                    group_instance_id: member.group_instance_id,
                };
                drop(admin.remove_static_member(&member, TIMEOUT));
            }
            eventually(|| match admin.delete_groups(&[group]).expect("DeleteGroups").remove(0).1 {
                Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => Err(error.to_string()),
                _ => Ok(()),
            });
        }
    }

    /// Produces records in order and waits until all are acknowledged.
    pub fn produce_all(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        let mut config = ProducerConfig::new(&self.bootstrap_servers);
        // The flush ends the wait, so a longer linger only makes the batches larger.
        config.linger = Duration::from_millis(20);
        let producer = Producer::connect(config).expect("a producer").blocking();
        let send = |record| producer.send(record).expect("the producer accepts the record");
        let deliveries: Vec<_> = records.into_iter().map(send).collect();
        producer.flush().expect("the producer flushes");
        for delivery in deliveries {
            delivery.wait().expect("the broker acknowledges the record");
        }
    }
}

/// Returns the log end offset of each partition of a topic.
///
/// # Errors
/// The topic does not exist, or a request failed.
pub fn end_offsets(admin: &BlockingAdmin, topic: &str) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    admin.topic_offsets(&[topic], OffsetSpec::Latest)
}
