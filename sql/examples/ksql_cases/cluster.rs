//! An embedded broker and SQL server for one case, with helpers to send requests and to write and read
//! topics.

use std::collections::BTreeMap;
use std::io::Read;
use std::thread;
use std::time::Duration;

use regex::Regex;
use tidemill_client::{
    BlockingAdmin, Consumer, ConsumerConfig, NewTopic, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use tidemill_sql::{SqlServer, SqlServerConfig};
use tidemill_streams::{Header, Headers};
use tidemill_testkit::{HttpClient, HttpResponse, TestBroker, end_offsets, properties};

use crate::case::Case;
use crate::run::TopicRecord;

/// The partition count of a topic if the case specifies none.
const PARTITIONS: i32 = 4;
/// The interval between checks. `MAX_CHECKS` is the maximum number of checks.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);
const MAX_CHECKS: u32 = 1_000;
const TIMEOUT: Duration = Duration::from_secs(30);
const JSON: &str = "application/vnd.ksql.v1+json";
const PROTOBUF: &str = "application/vnd.ksql.v1+protobuf";

/// A broker and a server.
pub(crate) struct Cluster {
    http: HttpClient,
    admin: BlockingAdmin,
    producer: Producer,
    /// Stopped before the broker.
    _server: SqlServer,
    broker: TestBroker,
}

impl Cluster {
    pub(crate) fn start(settings: &[(&str, &str)]) -> Result<Self, String> {
        let broker = TestBroker::start();
        let mut config = properties(&[
            ("bootstrap.servers", &broker.bootstrap_servers()),
            ("listeners", "http://127.0.0.1:0"),
            ("ksql.streams.state.dir", &broker.path("state").display().to_string()),
        ]);
        config.extend(properties(settings));
        let config = SqlServerConfig::from_properties(&config).map_err(|error| error.to_string())?;
        let server = SqlServer::start(config).map_err(|error| error.to_string())?;
        let http = HttpClient::with_timeout(server.address(), TIMEOUT);
        let producer = Producer::connect(ProducerConfig::new(&broker.bootstrap_servers()));
        Ok(Self {
            http: http.with_header("Content-Type", "application/json"),
            admin: broker.admin(),
            producer: producer.map_err(|error| error.to_string())?,
            _server: server,
            broker,
        })
    }

    /// Sends statements, and calls `begun` when the response body starts.
    pub(crate) fn ask(
        &self,
        path: &str,
        statements: &str,
        case: &Case,
        begun: impl FnOnce(),
    ) -> Result<HttpResponse, String> {
        let text = serde_json::Value::from(statements);
        let properties: Vec<String> = case
            .properties
            .iter()
            .map(|(name, value)| format!("{}:{value}", serde_json::Value::from(name.as_str())))
            .collect();
        let body = format!("{{\"ksql\":{text},\"streamsProperties\":{{{}}}}}", properties.join(","));
        let http = self.http.with_header("Accept", if path == "/query-stream" { PROTOBUF } else { JSON });
        let mut response = http.stream("POST", path, &body)?;
        let mut bytes = Vec::new();
        let mut part = [0; 4096];
        let mut begun = Some(begun);
        loop {
            let length = response
                .body
                .read(&mut part)
                .map_err(|error| format!("{error} after {}", String::from_utf8_lossy(&bytes)))?;
            begun.take().into_iter().for_each(|begun| begun());
            if length == 0 {
                return Ok(HttpResponse {
                    status: response.status,
                    body: String::from_utf8_lossy(&bytes).into_owned(),
                });
            }
            bytes.extend_from_slice(&part[..length]);
        }
    }

    /// Creates the source topics of a case.
    pub(crate) fn create_topics(&self, case: &Case) -> Result<(), String> {
        let pattern = |text: &str| Regex::new(text).map_err(|error| error.to_string());
        let topic = pattern(r"(?i)kafka_topic\s*=\s*'([^']+)'")?;
        let partitions = pattern(r"(?i)partitions\s*=\s*(\d+)")?;
        let mut topics: BTreeMap<String, i32> = BTreeMap::new();
        for statement in
            case.statements.iter().filter(|statement| !statement.to_uppercase().contains(" AS SELECT"))
        {
            if let Some(found) = topic.captures(statement) {
                let partitions = partitions.captures(statement).and_then(|found| found[1].parse().ok());
                topics.insert(found[1].to_owned(), partitions.unwrap_or(PARTITIONS));
            }
        }
        let named =
            case.topics.iter().map(|topic| (topic.name.clone(), topic.partitions.unwrap_or(PARTITIONS)));
        topics.extend(named);
        self.create(topics)
    }

    /// Creates topics with these partition counts.
    pub(crate) fn create(&self, topics: BTreeMap<String, i32>) -> Result<(), String> {
        let topics = topics.into_iter().map(|(name, partitions)| NewTopic::new(name, partitions)).collect();
        let created = self.admin.create_topics(topics).map_err(|error| error.to_string())?;
        created.into_iter().try_for_each(|(_, created)| created.map(drop)).map_err(|error| error.to_string())
    }

    pub(crate) fn produce(&self, inputs: &[(String, TopicRecord)]) -> Result<(), String> {
        let producer = self.producer.blocking();
        let mut deliveries = Vec::new();
        for (topic, record) in inputs {
            let mut sent = ProducerRecord::new(topic.as_str()).timestamp(record.timestamp);
            sent.key = record.key.clone();
            sent.value = record.value.clone();
            let headers = record.headers.as_slice().iter();
            sent.headers = headers
                .map(|header| tidemill_client::Header {
                    key: header.key.clone(),
                    value: header.value.clone(),
                })
                .collect();
            deliveries.push(producer.send(sent).map_err(|error| error.to_string())?);
        }
        producer.flush().map_err(|error| error.to_string())?;
        deliveries
            .into_iter()
            .try_for_each(|delivery| delivery.wait().map(drop))
            .map_err(|error| error.to_string())
    }

    pub(crate) fn ends(&self, topic: &str) -> Result<BTreeMap<TopicPartition, i64>, String> {
        end_offsets(&self.admin, topic).map_err(|error| error.to_string())
    }

    /// Waits until a query has committed the end offsets of its source topics.
    pub(crate) fn wait_for(&self, query: &str, topics: &[String]) -> Result<(), String> {
        let name = query.trim_end_matches(|character: char| character.is_ascii_digit());
        let part = format!("-query-{name}");
        for _ in 0..MAX_CHECKS {
            let groups = self.admin.list_groups().unwrap_or_default();
            if let Some(group) = groups.iter().find(|group| group.group_id.contains(&part)) {
                let committed = self
                    .admin
                    .list_group_offsets(&group.group_id, None)
                    .map_err(|error| error.to_string())?;
                let mut is_done = true;
                for topic in topics {
                    let reaches = |(partition, end): (&TopicPartition, &i64)| {
                        *end == 0
                            || committed.get(partition).is_some_and(|committed| committed.offset >= *end)
                    };
                    is_done &= self.ends(topic)?.iter().all(reaches);
                }
                if is_done {
                    return Ok(());
                }
            }
            thread::sleep(PAUSE);
        }
        Err(format!("{query} did not reach the end of {}", topics.join(", ")))
    }

    /// Reads all records of a topic.
    pub(crate) fn read(&self, topic: &str) -> Result<Vec<TopicRecord>, String> {
        let ends = self.ends(topic)?;
        let config = ConsumerConfig::new(&self.broker.bootstrap_servers());
        let consumer = Consumer::connect(config).map_err(|error| error.to_string())?.blocking();
        let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
        consumer.assign(partitions.clone()).map_err(|error| error.to_string())?;
        consumer.seek_to_beginning(&partitions).map_err(|error| error.to_string())?;
        let mut left = ends.values().sum::<i64>();
        let mut records = Vec::new();
        while left > 0 {
            for batch in consumer.poll(TIMEOUT).map_err(|error| error.to_string())?.batches() {
                for record in batch.records() {
                    let record = record.map_err(|error| error.to_string())?;
                    let bytes = |bytes: Option<&[u8]>| bytes.map(bytes::Bytes::copy_from_slice);
                    let headers = record.headers.map(|header| Header {
                        key: header.key_text().into_owned(),
                        value: bytes(header.value),
                    });
                    let read = TopicRecord::new(bytes(record.key), bytes(record.value), record.timestamp);
                    records.push(read.with_headers(Headers::from_list(headers.collect())));
                    left -= 1;
                }
            }
        }
        Ok(records)
    }
}
