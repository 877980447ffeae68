//! Fixture for the Postgres source: a database, a connector that captures it, and readers for its topics.

use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_client::{
    AutoOffsetReset, BlockingConsumer, Consumer, ConsumerConfig, IsolationLevel, TopicPartition,
};
use tidemill_testkit::eventually;

use crate::postgres_server::PostgresServer;
use crate::worker::Connect;

/// A Postgres server, a broker and a worker. The connector name and the topic prefix are both `db`.
pub(crate) struct Source {
    pub(crate) server: PostgresServer,
    pub(crate) connect: Connect,
}

impl Source {
    /// Starts a server with these tables, a broker and a worker.
    pub(crate) fn start(sql: &str) -> Self {
        Self::start_on(PostgresServer::start(), sql)
    }

    /// Like [`Self::start`], on the given server.
    pub(crate) fn start_on(server: PostgresServer, sql: &str) -> Self {
        server.query(sql);
        Self { server, connect: Connect::start() }
    }

    /// Returns a typical Debezium configuration, merged with `more`.
    pub(crate) fn config(&self, more: &Json) -> Json {
        let mut config = json!({
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "database.hostname": "127.0.0.1",
            "database.port": self.server.port().to_string(),
            "database.user": "postgres",
            "database.dbname": "postgres",
            "topic.prefix": "db",
            "status.update.interval.ms": "100",
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "key.converter.schemas.enable": "false",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        });
        for (key, value) in more.as_object().unwrap() {
            config[key] = value.clone();
        }
        config
    }

    /// Creates the connector.
    pub(crate) fn create(&self, more: &Json) {
        self.connect.create("db", &self.config(more));
    }

    /// Waits until the connector is streaming: its slot is active and it has committed an LSN.
    pub(crate) fn wait_for_changes(&self) {
        eventually(|| {
            let offsets = self.connect.get("/connectors/db/offsets");
            let offset = &offsets["offsets"][0]["offset"];
            let is_active =
                self.server.query("SELECT active FROM pg_replication_slots WHERE slot_name = 'debezium'");
            let is_reading =
                offset["lsn"].is_number() && offset["snapshot"].is_null() && is_active.trim() == "t";
            if is_reading { Ok(()) } else { Err(format!("{offsets}; {}", self.status())) }
        });
    }

    /// Stops the connector and waits until its slot is inactive. Returns the committed source offset.
    pub(crate) fn stop(&self) -> Json {
        assert_eq!(self.connect.ask("PUT", "/connectors/db/stop", None).0, 204);
        eventually(|| {
            let active = self.server.query("SELECT count(*) FROM pg_replication_slots WHERE active");
            if active.trim() == "0" { Ok(()) } else { Err("the slot is in use".to_owned()) }
        });
        self.connect.get("/connectors/db/offsets")["offsets"][0].clone()
    }

    /// Resumes the connector.
    pub(crate) fn resume(&self) {
        assert_eq!(self.connect.ask("PUT", "/connectors/db/resume", None).0, 202);
    }

    /// Waits until the task has failed, and returns its trace.
    pub(crate) fn failure(&self) -> String {
        eventually(|| {
            let status = self.status();
            let task = &status["tasks"][0];
            let trace = task["trace"].as_str().filter(|_| task["state"] == "FAILED");
            trace.map(str::to_owned).ok_or_else(|| status.to_string())
        })
    }

    pub(crate) fn status(&self) -> Json {
        self.connect.get("/connectors/db/status")
    }

    /// Reads a topic from the beginning with `read_committed` isolation.
    pub(crate) fn topic(&self, name: &str) -> Topic<'_> {
        let mut config = ConsumerConfig::new(&self.connect.bootstrap());
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.allow_auto_create_topics = false;
        let consumer = Consumer::connect(config).unwrap().blocking();
        consumer.assign(vec![TopicPartition::new(name, 0)]).unwrap();
        Topic { source: self, consumer, read: Vec::new() }
    }
}

/// A topic with one partition.
pub(crate) struct Topic<'a> {
    source: &'a Source,
    consumer: BlockingConsumer,
    read: Vec<Entry>,
}

/// A record. A missing key or value is JSON null.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Entry {
    pub(crate) key: Json,
    pub(crate) value: Json,
    pub(crate) headers: Vec<String>,
}

impl Topic<'_> {
    /// Waits for the next `count` records and returns them.
    pub(crate) fn next(&mut self, count: usize) -> Vec<Entry> {
        eventually(|| {
            self.poll();
            if self.read.len() >= count {
                return Ok(());
            }
            Err(format!("{} of {count} records; {}", self.read.len(), self.statuses()))
        });
        self.read.drain(..count).collect()
    }

    /// Waits for a record that matches `is_last`, and returns all records up to and including it.
    pub(crate) fn until(&mut self, is_last: impl Fn(&Entry) -> bool) -> Vec<Entry> {
        let end = eventually(|| {
            self.poll();
            let found = self.read.iter().position(&is_last);
            found.ok_or_else(|| format!("not among {} records; {}", self.read.len(), self.statuses()))
        });
        self.read.drain(..=end).collect()
    }

    fn statuses(&self) -> Json {
        self.source.connect.get("/connectors?expand=status")
    }

    fn poll(&mut self) {
        let json =
            |bytes: Option<&[u8]>| bytes.map_or(Json::Null, |bytes| serde_json::from_slice(bytes).unwrap());
        let polled = self.consumer.poll(Duration::from_millis(20)).unwrap();
        for record in polled.batches().flat_map(|batch| batch.records().map(Result::unwrap)) {
            let header =
                |header: tidemill_client::HeaderRef<'_>| String::from_utf8(header.key.to_vec()).unwrap();
            let headers = record.headers.clone().map(header).collect();
            self.read.push(Entry { key: json(record.key), value: json(record.value), headers });
        }
    }
}
