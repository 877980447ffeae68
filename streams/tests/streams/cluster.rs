//! A single-broker test cluster with helpers to produce, consume and start applications.
//!
//! The broker is embedded, or Apache Kafka if `TIDEMILL_TEST_KAFKA` names its start script (`make
//! test-kafka`).

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tidemill_client::{AutoOffsetReset, Consumer, ConsumerConfig, IsolationLevel, ProducerRecord};
use tidemill_streams::{Application, ApplicationState, StreamsConfig, Topology};
use tidemill_testkit::{TIMEOUT, TestBroker, end_offsets, eventually};

/// Keeps a stopped member in its group for the rest of a test, however slow the machine is.
pub(crate) fn with_long_session(mut config: StreamsConfig) -> StreamsConfig {
    config.client_properties.insert("consumer.session.timeout.ms".to_owned(), "900000".to_owned());
    config
}

/// A record as a test sees it: key, value, timestamp.
pub(crate) type Row = (Option<Vec<u8>>, Option<Vec<u8>>, i64);

pub(crate) struct Cluster(TestBroker);

impl Deref for Cluster {
    type Target = TestBroker;

    fn deref(&self) -> &TestBroker {
        &self.0
    }
}

impl Cluster {
    pub(crate) fn start() -> Self {
        Self(TestBroker::embedded_or_kafka())
    }

    pub(crate) fn state_dir(&self, instance: &str) -> PathBuf {
        self.path(instance)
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
        self.produce_all(records.into_iter().map(|(key, value, timestamp)| {
            let mut record = ProducerRecord::new(topic).value(value.to_owned()).timestamp(timestamp);
            record.key = key.map(|key| key.to_owned().into());
            record
        }));
    }

    /// Reads all currently committed records of a topic.
    pub(crate) fn read_all(&self, topic: &str) -> Vec<Row> {
        let mut left = end_offsets(&self.admin(), topic).unwrap();
        left.retain(|_, end| *end > 0);
        let mut config = ConsumerConfig::new(&self.bootstrap_servers());
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = IsolationLevel::ReadCommitted;
        let consumer = Consumer::connect(config).unwrap().blocking();
        consumer.assign(left.keys().cloned().collect()).unwrap();
        let mut rows = Vec::new();
        eventually(|| {
            while !left.is_empty() {
                let polled = consumer.poll(Duration::from_millis(10)).unwrap();
                for record in polled.batches().flat_map(|batch| batch.records()).map(Result::unwrap) {
                    rows.push((
                        record.key.map(<[u8]>::to_vec),
                        record.value.map(<[u8]>::to_vec),
                        record.timestamp,
                    ));
                }
                left.retain(|partition, end| consumer.position(partition).unwrap() < *end);
                if polled.is_empty() && !left.is_empty() {
                    return Err(format!("{topic} is not read to its end: {left:?}"));
                }
            }
            Ok(())
        });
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
