//! A single-broker test cluster with helpers to produce, consume and start applications.
//!
//! The broker is embedded, or Apache Kafka if `TIDEMILL_TEST_KAFKA` names its start script (`make
//! test-kafka`).

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{
    Admin, AdminConfig, AutoOffsetReset, BlockingAdmin, Consumer, ConsumerConfig, IsolationLevel, NewTopic,
    OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{Application, ApplicationState, StreamsConfig, Topology};

/// The timeout of every wait in a test.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A record as a test sees it: key, value, timestamp.
pub(crate) type Row = (Option<Vec<u8>>, Option<Vec<u8>>, i64);

pub(crate) struct Cluster {
    node: Node,
    folder: TempDir,
}

enum Node {
    Embedded(Broker),
    Kafka { process: Child, port: u16 },
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Self::Kafka { process, .. } = self {
            drop(process.kill());
            drop(process.wait());
        }
    }
}

impl Node {
    /// Starts Apache Kafka in `folder` and waits until it responds.
    fn kafka(script: &str, folder: &Path) -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        // Test records are dated 1970, so retention would delete them at its first check, 30 s after the start.
        let settings =
            ["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "log.retention.ms=-1"];
        let formatted =
            Command::new(script).arg("format").arg(folder).arg(port.to_string()).args(settings).status();
        assert!(formatted.unwrap().success(), "{script} format");
        let mut serve = Command::new(script);
        let process = serve.arg("serve").arg(folder).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let node = Self::Kafka { process: process.unwrap(), port };
        let admin = Admin::connect(AdminConfig::new(&node.bootstrap_servers())).unwrap().blocking();
        eventually("an answer of Kafka", || admin.list_topics().is_ok(), |answers| *answers);
        node
    }

    fn bootstrap_servers(&self) -> String {
        match self {
            Self::Embedded(broker) => broker.bootstrap_servers(),
            Self::Kafka { port, .. } => format!("127.0.0.1:{port}"),
        }
    }
}

impl Cluster {
    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("broker");
        let node = match std::env::var("TIDEMILL_TEST_KAFKA") {
            Ok(script) => Node::kafka(&script, &data),
            Err(_) => Node::Embedded(Broker::start(BrokerConfig::for_tests(&data)).unwrap()),
        };
        Self { node, folder }
    }

    pub(crate) fn state_dir(&self, instance: &str) -> PathBuf {
        self.folder.path().join(instance)
    }

    pub(crate) fn admin(&self) -> BlockingAdmin {
        Admin::connect(AdminConfig::new(&self.bootstrap_servers())).unwrap().blocking()
    }

    pub(crate) fn create_topic(&self, name: &str, partitions: i32) {
        for (_, created) in self.admin().create_topics(vec![NewTopic::new(name, partitions)]).unwrap() {
            created.unwrap();
        }
    }

    /// Sends records without keys and waits until all are acknowledged.
    pub(crate) fn produce<'a>(&self, topic: &str, values: impl IntoIterator<Item = (&'a str, i64)>) {
        self.produce_keyed(topic, values.into_iter().map(|(value, timestamp)| (None, value, timestamp)));
    }

    /// Sends records and waits until all are acknowledged.
    pub(crate) fn produce_keyed<'a>(
        &self,
        topic: &str,
        records: impl IntoIterator<Item = (Option<&'a str>, &'a str, i64)>,
    ) {
        let mut config = ProducerConfig::new(&self.bootstrap_servers());
        config.linger = Duration::from_millis(20);
        let producer = Producer::connect(config).unwrap().blocking();
        let deliveries: Vec<_> = records
            .into_iter()
            .map(|(key, value, timestamp)| {
                let record = ProducerRecord::new(topic).value(value.to_owned()).timestamp(timestamp);
                let record = match key {
                    Some(key) => record.key(key.to_owned()),
                    None => record,
                };
                producer.send(record).unwrap()
            })
            .collect();
        producer.flush().unwrap();
        for delivery in deliveries {
            delivery.wait().unwrap();
        }
    }

    pub(crate) fn bootstrap_servers(&self) -> String {
        self.node.bootstrap_servers()
    }

    /// Reads all currently committed records of a topic.
    pub(crate) fn read_all(&self, topic: &str) -> Vec<Row> {
        let admin = self.admin();
        let described = admin.describe_topics(&[topic]).unwrap().remove(0).1.unwrap();
        let partitions: Vec<TopicPartition> = (0..described.partitions.len())
            .map(|number| TopicPartition::new(topic, i32::try_from(number).unwrap()))
            .collect();
        let wanted = partitions.iter().map(|partition| (partition.clone(), OffsetSpec::Latest)).collect();
        let mut left: BTreeMap<TopicPartition, i64> = admin
            .list_offsets(&wanted)
            .unwrap()
            .into_iter()
            .map(|(partition, found)| (partition, found.unwrap().map_or(0, |found| found.offset)))
            .filter(|(_, end)| *end > 0)
            .collect();
        let mut config = ConsumerConfig::new(&self.bootstrap_servers());
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = IsolationLevel::ReadCommitted;
        let consumer = Consumer::connect(config).unwrap().blocking();
        consumer.assign(left.keys().cloned().collect()).unwrap();
        let mut rows = Vec::new();
        let clock = SystemClock::new();
        let deadline = clock.now().monotonic + TIMEOUT;
        while !left.is_empty() {
            assert!(clock.now().monotonic < deadline, "{topic} is not read to its end: {left:?}");
            let polled = consumer.poll(Duration::from_millis(10)).unwrap();
            for batch in polled.batches() {
                for record in batch.records().map(Result::unwrap) {
                    rows.push((
                        record.key.map(<[u8]>::to_vec),
                        record.value.map(<[u8]>::to_vec),
                        record.timestamp,
                    ));
                }
            }
            left.retain(|partition, end| consumer.position(partition).unwrap() < *end);
        }
        rows
    }

    /// Starts an application and waits until all its tasks run.
    pub(crate) fn start_application(&self, topology: &Topology, config: &StreamsConfig) -> Application {
        let application = Application::start(topology, config).unwrap();
        let state = application.wait_until_running(TIMEOUT);
        assert_eq!(state, ApplicationState::Running, "{:?}", application.failure());
        application
    }

    pub(crate) fn config(&self, application_id: &str, state_dir: &Path) -> StreamsConfig {
        let mut config = StreamsConfig::new(application_id, &self.bootstrap_servers());
        config.state_dir = state_dir.to_path_buf();
        config.commit_interval = Duration::from_millis(50);
        config.poll = Duration::from_millis(20);
        // Members learn of a rebalance at their next heartbeat.
        let key = "consumer.heartbeat.interval.ms".to_owned();
        config.client_properties.insert(key, "100".to_owned());
        config
    }
}

/// Polls `read` until its result satisfies `holds`.
pub(crate) fn eventually<T: std::fmt::Debug>(
    what: &str,
    mut read: impl FnMut() -> T,
    holds: impl Fn(&T) -> bool,
) -> T {
    let clock = SystemClock::new();
    let deadline = clock.now().monotonic + TIMEOUT;
    loop {
        let value = read();
        if holds(&value) {
            return value;
        }
        assert!(clock.now().monotonic < deadline, "timed out waiting for {what}; last: {value:?}");
        std::thread::yield_now();
    }
}
