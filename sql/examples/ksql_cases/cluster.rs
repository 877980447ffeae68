//! An embedded broker and SQL server for one case, with helpers to send requests and to write and read
//! topics.

use std::collections::BTreeMap;
use std::io::Read;
use std::thread;
use std::time::Duration;

use regex::Regex;
use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{
    Admin, AdminConfig, BlockingAdmin, NewTopic, OffsetSpec, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use tidemill_sql::{SqlServer, SqlServerConfig};
use tidemill_streams::{Header, Headers};
use ureq::Agent;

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
    url: String,
    bootstrap: String,
    agent: Agent,
    admin: BlockingAdmin,
    producer: Producer,
    /// Stopped before the broker.
    _server: SqlServer,
    _broker: Broker,
    _folder: TempDir,
}

/// An HTTP response.
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) body: String,
}

impl Cluster {
    pub(crate) fn start(settings: &[(&str, &str)]) -> Result<Self, String> {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let broker = Broker::start(BrokerConfig::for_tests(&folder.path().join("broker")))
            .map_err(|error| error.to_string())?;
        let bootstrap = broker.bootstrap_servers();
        let state = folder.path().join("state").display().to_string();
        let properties = [
            ("bootstrap.servers", &*bootstrap),
            ("listeners", "http://127.0.0.1:0"),
            ("ksql.streams.state.dir", &state),
        ];
        let properties: BTreeMap<_, _> = properties
            .iter()
            .chain(settings)
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        let config = SqlServerConfig::from_properties(&properties).map_err(|error| error.to_string())?;
        let server = SqlServer::start(config).map_err(|error| error.to_string())?;
        let agent = Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT)).build();
        Ok(Self {
            url: format!("http://{}", server.address()),
            agent: agent.into(),
            admin: Admin::connect(AdminConfig::new(&bootstrap))
                .map_err(|error| error.to_string())?
                .blocking(),
            producer: Producer::connect(ProducerConfig::new(&bootstrap))
                .map_err(|error| error.to_string())?,
            bootstrap,
            _server: server,
            _broker: broker,
            _folder: folder,
        })
    }

    /// Sends statements, and calls `begun` when the response body starts.
    pub(crate) fn ask(
        &self,
        path: &str,
        statements: &str,
        case: &Case,
        begun: impl FnOnce(),
    ) -> Result<Response, String> {
        let text = serde_json::Value::from(statements);
        let properties: Vec<String> = case
            .properties
            .iter()
            .map(|(name, value)| format!("{}:{value}", serde_json::Value::from(name.as_str())))
            .collect();
        let body = format!("{{\"ksql\":{text},\"streamsProperties\":{{{}}}}}", properties.join(","));
        let request =
            self.agent.post(format!("{}{path}", self.url)).header("Content-Type", "application/json");
        let request = request.header("Accept", if path == "/query-stream" { PROTOBUF } else { JSON });
        let mut answer = request.send(body).map_err(|error| error.to_string())?;
        let status = answer.status().as_u16();
        let (mut reader, mut bytes, mut part) = (answer.body_mut().as_reader(), Vec::new(), [0; 4096]);
        let mut begun = Some(begun);
        loop {
            let length = reader
                .read(&mut part)
                .map_err(|error| format!("{error} after {}", String::from_utf8_lossy(&bytes)))?;
            begun.take().into_iter().for_each(|begun| begun());
            if length == 0 {
                return Ok(Response { status, body: String::from_utf8_lossy(&bytes).into_owned() });
            }
            bytes.extend_from_slice(&part[..length]);
        }
    }

    /// Creates the source topics of a case.
    pub(crate) fn create_topics(&self, case: &Case) -> Result<(), String> {
        let pattern = |text: &str| Regex::new(text).map_err(|error| error.to_string());
        let (topic, partitions) =
            (pattern(r"(?i)kafka_topic\s*=\s*'([^']+)'")?, pattern(r"(?i)partitions\s*=\s*(\d+)")?);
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
            (sent.key, sent.value) = (record.key.clone(), record.value.clone());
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
        let failed = |error: tidemill_client::AdminError| error.to_string();
        let described = self.admin.describe_topics(&[topic]).map_err(failed)?.remove(0).1.map_err(failed)?;
        let wanted = described
            .partitions
            .iter()
            .map(|found| (TopicPartition::new(topic, found.partition), OffsetSpec::Latest));
        let found = self.admin.list_offsets(&wanted.collect()).map_err(failed)?;
        found
            .into_iter()
            .map(|(partition, end)| Ok((partition, end.map_err(failed)?.map_or(0, |end| end.offset))))
            .collect()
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
        let consumer =
            tidemill_client::Consumer::connect(tidemill_client::ConsumerConfig::new(&self.bootstrap))
                .map_err(|error| error.to_string())?;
        let consumer = consumer.blocking();
        let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
        consumer.assign(partitions.clone()).map_err(|error| error.to_string())?;
        consumer.seek_to_beginning(&partitions).map_err(|error| error.to_string())?;
        let (mut left, mut records) = (ends.values().sum::<i64>(), Vec::new());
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
