//! Fixture: an in-process broker and Connect worker, with helpers for REST requests.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tempfile::TempDir;
use tidemill_client::{ProducerRecord, Properties};
use tidemill_connect::{Plugins, Worker, WorkerConfig};
use tidemill_connect_api::Connector;
use tidemill_testkit::{HttpClient, TestBroker, eventually, properties};

/// A broker, a worker and a temporary directory.
pub(crate) struct Connect {
    worker: Option<Worker>,
    pub(crate) broker: TestBroker,
    pub(crate) dir: TempDir,
    /// Extra worker properties, applied at the next start.
    pub(crate) properties: Properties,
    /// Plugins in addition to the connectors of this crate.
    pub(crate) plugins: Vec<Arc<dyn Connector>>,
}

impl Connect {
    /// Starts a broker and a worker. The file connectors are confined to `dir`.
    pub(crate) fn start() -> Self {
        let mut connect = Self {
            worker: None,
            broker: TestBroker::start(),
            dir: tempfile::tempdir().unwrap(),
            properties: Properties::new(),
            plugins: Vec::new(),
        };
        connect.restart();
        connect
    }

    /// Stops the worker and starts another.
    pub(crate) fn restart(&mut self) {
        self.stop();
        let plugins = [tidemill_connectors::all(Some(self.dir.path())), self.plugins.clone()].concat();
        let config = WorkerConfig::from_properties(&self.worker_properties()).unwrap();
        self.worker = Some(Worker::start(config, Plugins::new(plugins)).unwrap());
    }

    /// Stops the worker.
    pub(crate) fn stop(&mut self) {
        drop(self.worker.take());
    }

    /// Returns the worker's complete configuration.
    pub(crate) fn worker_properties(&self) -> Properties {
        let mut config = properties(&[
            ("bootstrap.servers", &self.bootstrap()),
            ("listeners", "http://127.0.0.1:0"),
            ("offset.flush.interval.ms", "50"),
            ("value.converter", "StringConverter"),
        ]);
        config.extend(self.properties.clone());
        config
    }

    /// Kills the worker without a clean shutdown, and starts another.
    pub(crate) fn crash(&mut self) {
        self.worker.take().unwrap().kill();
        self.restart();
    }

    /// Returns the broker's address.
    pub(crate) fn bootstrap(&self) -> String {
        self.broker.bootstrap_servers()
    }

    /// Returns a client of the worker's REST API.
    pub(crate) fn http(&self) -> HttpClient {
        HttpClient::new(self.worker.as_ref().unwrap().address())
    }

    /// Sends a request and returns status and body; an empty body is null.
    pub(crate) fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> (u16, Json) {
        self.ask_with_text(method, path, &body.map(Json::to_string).unwrap_or_default())
    }

    /// Sends a raw body, which need not be JSON, and returns status and response body.
    pub(crate) fn ask_with_text(&self, method: &str, path: &str, text: &str) -> (u16, Json) {
        let response = self.http().send(method, path, text);
        (response.status, response.json())
    }

    /// Sends a request that validates a configuration, and returns status and body.
    ///
    /// Retries if validation times out: it waits five seconds for Elasticsearch or OpenSearch, which can
    /// respond later under the load of other tests.
    pub(crate) fn send_config(&self, method: &str, path: &str, config: &Json) -> (u16, Json) {
        eventually(|| {
            let (status, body) = self.ask(method, path, Some(config));
            let text = body.to_string();
            if text.contains("operation timed out") { Err(text) } else { Ok((status, body)) }
        })
    }

    /// Sends a GET request and asserts status 200.
    pub(crate) fn get(&self, path: &str) -> Json {
        let (status, body) = self.ask("GET", path, None);
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// Creates a connector.
    pub(crate) fn create(&self, name: &str, config: &Json) {
        let (status, body) = self.send_config("PUT", &format!("/connectors/{name}/config"), config);
        assert_eq!(status, 201, "{body}");
    }

    /// Runs a verification, and returns the results by table.
    pub(crate) fn verify(&self, name: &str, repair: bool) -> BTreeMap<String, Json> {
        let report = self.verification_report(name, repair);
        assert_eq!(report["state"], "DONE", "{report}");
        let tables = report["tables"].as_array().unwrap().iter();
        tables.map(|table| (table["table"].as_str().unwrap().to_owned(), table.clone())).collect()
    }

    /// Runs a verification until it has ended or failed.
    pub(crate) fn verification_report(&self, name: &str, repair: bool) -> Json {
        let path = format!("/connectors/{name}/verification");
        assert_eq!(self.ask("POST", &path, Some(&serde_json::json!({ "repair": repair }))).0, 202);
        eventually(|| match self.get(&path) {
            report if report["state"] == "RUNNING" => Err(format!("{report}; {:?}", self.warnings(name))),
            report => Ok(report),
        })
    }

    /// Returns the statuses of a connector's tasks, without the traces of failures that they have got past.
    fn task_statuses(&self, name: &str) -> Vec<Json> {
        let mut tasks = self.get(&format!("/connectors/{name}/status"))["tasks"].as_array().unwrap().clone();
        for task in tasks.iter_mut().filter(|task| task["state"] == "RUNNING") {
            task["trace"].take();
        }
        tasks
    }

    /// Returns the trace and the warnings of a connector's tasks.
    pub(crate) fn warnings(&self, name: &str) -> Vec<String> {
        let tasks = self.task_statuses(name);
        let messages = tasks
            .iter()
            .flat_map(|task| task["warnings"].as_array().into_iter().flatten().chain([&task["trace"]]));
        messages.filter_map(Json::as_str).map(str::to_owned).collect()
    }

    /// Produces records to partition 0 of a topic. An empty key or value is sent as null.
    pub(crate) fn send(&self, topic: &str, records: &[(&str, &str)]) {
        let bytes = |text: &str| (!text.is_empty()).then(|| text.to_owned().into());
        self.broker.produce_all(records.iter().map(|&(key, value)| ProducerRecord {
            key: bytes(key),
            value: bytes(value),
            ..ProducerRecord::new(topic).partition(0)
        }));
    }

    /// Stops the worker, lets the offsets of all consumer groups expire, and starts another worker.
    pub(crate) fn expire_groups(&mut self) {
        self.stop();
        self.broker.expire_groups();
        self.restart();
    }

    /// Waits until the status of a connector's first task has this state and mentions `text`.
    pub(crate) fn wait_for_status(&self, name: &str, state: &str, text: &str) {
        eventually(|| {
            let task = self.task_statuses(name).into_iter().next().unwrap_or_default();
            if task["state"] == state && task.to_string().contains(text) {
                Ok(())
            } else {
                Err(task.to_string())
            }
        });
    }

    /// Changes some keys of a connector.
    pub(crate) fn update(&self, name: &str, keys: &Json) {
        let (status, body) = self.send_config("PATCH", &format!("/connectors/{name}/config"), keys);
        assert_eq!(status, 200, "{body}");
    }

    /// Sets the offset of a stopped sink in one partition.
    pub(crate) fn alter_sink_offset(&self, name: &str, topic: &str, partition: i32, offset: i64) {
        let offsets = sink_offsets(topic, partition, offset);
        eventually(|| match self.ask("PATCH", &format!("/connectors/{name}/offsets"), Some(&offsets)) {
            (200, _) => Ok(()),
            refusal => Err(format!("{refusal:?}")),
        });
    }

    /// Stops a connector, runs `meanwhile`, and resumes it.
    pub(crate) fn while_stopped(&self, name: &str, meanwhile: impl FnOnce()) {
        assert_eq!(self.ask("PUT", &format!("/connectors/{name}/stop"), None).0, 204);
        meanwhile();
        assert_eq!(self.ask("PUT", &format!("/connectors/{name}/resume"), None).0, 202);
    }

    /// Waits until a file contains exactly `expected`.
    pub(crate) fn wait_for_text(&self, file: &str, expected: &str) {
        let path = self.dir.path().join(file);
        eventually(|| {
            let text = read(&path);
            if text == expected {
                Ok(())
            } else {
                Err(format!("{text:?}; {}", self.get("/connectors?expand=status")))
            }
        });
    }
}

/// Returns the configuration of a worker in distributed mode.
pub(crate) fn config_in_group(broker: &TestBroker) -> WorkerConfig {
    let config = properties(&[
        ("bootstrap.servers", &broker.bootstrap_servers()),
        ("listeners", "http://127.0.0.1:0"),
        ("group.id", "workers"),
        ("session.timeout.ms", "6000"),
        ("heartbeat.interval.ms", "200"),
        ("scheduled.rebalance.max.delay.ms", "500"),
    ]);
    WorkerConfig::from_properties(&config).unwrap()
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Returns the offsets of a sink with one partition, as the REST API has them.
pub(crate) fn sink_offsets(topic: &str, partition: i32, offset: i64) -> Json {
    let partition = json!({ "kafka_topic": topic, "kafka_partition": partition });
    json!({ "offsets": [{ "partition": partition, "offset": { "kafka_offset": offset } }] })
}
