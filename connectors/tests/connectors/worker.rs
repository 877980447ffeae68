//! Fixture: an in-process broker and Connect worker, with helpers for REST requests.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value as Json;
use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{Admin, AdminConfig, Producer, ProducerConfig, ProducerRecord, Properties};
use tidemill_connect::{Plugins, Worker, WorkerConfig};
use tidemill_connect_api::Connector;
use tidemill_environment::{Clock, SystemClock};
use ureq::Agent;
use ureq::http::Request;

/// Timeout of [`eventually`], long enough for a machine that is busy compiling.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A broker, a worker and a temporary directory.
pub(crate) struct Connect {
    pub(crate) dir: TempDir,
    pub(crate) broker: Broker,
    /// Extra worker properties, applied at the next start.
    pub(crate) properties: Properties,
    /// Plugins in addition to the connectors of this crate.
    pub(crate) plugins: Vec<Arc<dyn Connector>>,
    worker: Option<Worker>,
    agent: Agent,
}

impl Connect {
    /// Starts a broker and a worker. The file connectors are confined to `dir`.
    pub(crate) fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let broker = Broker::start(BrokerConfig::for_tests(&dir.path().join("broker"))).unwrap();
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        let mut connect =
            Self { dir, broker, properties: Properties::new(), plugins: Vec::new(), worker: None, agent };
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
        let bootstrap = self.broker.address().to_string();
        let properties = [
            ("bootstrap.servers", bootstrap.as_str()),
            ("listeners", "http://127.0.0.1:0"),
            ("offset.flush.interval.ms", "50"),
            ("value.converter", "StringConverter"),
        ];
        let mut properties: Properties =
            properties.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        properties.extend(self.properties.clone());
        properties
    }

    /// Kills the worker without a clean shutdown, and starts another.
    pub(crate) fn crash(&mut self) {
        self.worker.take().unwrap().kill();
        self.restart();
    }

    /// Returns the broker's address.
    pub(crate) fn bootstrap(&self) -> String {
        self.broker.address().to_string()
    }

    /// Sends a request and returns status and body; an empty body is null.
    pub(crate) fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> (u16, Json) {
        let (status, text) = self.ask_for_text(method, path, body);
        (status, serde_json::from_str(&text).unwrap_or(Json::Null))
    }

    /// Sends a raw body, which need not be JSON, and returns status and response body.
    pub(crate) fn ask_with_text(&self, method: &str, path: &str, text: &str) -> (u16, Json) {
        let address = self.worker.as_ref().unwrap().address();
        let (status, text) = send(&self.agent, address, (method, path), text.to_owned());
        (status, serde_json::from_str(&text).unwrap_or(Json::Null))
    }

    /// Sends a request and returns the status and the unparsed body.
    pub(crate) fn ask_for_text(&self, method: &str, path: &str, body: Option<&Json>) -> (u16, String) {
        ask(&self.agent, self.worker.as_ref().unwrap().address(), method, path, body)
    }

    /// Sends a GET request and asserts status 200.
    pub(crate) fn get(&self, path: &str) -> Json {
        let (status, body) = self.ask("GET", path, None);
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// Creates a connector.
    pub(crate) fn create(&self, name: &str, config: &Json) {
        let (status, body) = self.ask("PUT", &format!("/connectors/{name}/config"), Some(config));
        assert_eq!(status, 201, "{body}");
    }

    /// Produces records to partition 0 of a topic. An empty key or value is sent as null.
    pub(crate) fn send(&self, topic: &str, records: &[(&str, &str)]) {
        let config = ProducerConfig::new(&self.broker.address().to_string());
        let producer = Producer::connect(config).unwrap().blocking();
        let bytes = |text: &str| (!text.is_empty()).then(|| text.to_owned().into());
        let send = |(key, value): &(&str, &str)| {
            let record = ProducerRecord {
                topic: topic.into(),
                partition: Some(0),
                key: bytes(key),
                value: bytes(value),
                headers: Vec::new(),
                timestamp: None,
            };
            producer.send(record).unwrap()
        };
        let deliveries: Vec<_> = records.iter().map(send).collect();
        deliveries.into_iter().for_each(|delivery| drop(delivery.wait().unwrap()));
    }

    /// Stops the worker, deletes a consumer group with its offsets, and starts another worker.
    pub(crate) fn forget_group(&mut self, group: &str) {
        self.stop();
        let admin = Admin::connect(AdminConfig::new(&self.broker.address().to_string())).unwrap().blocking();
        eventually(|| match admin.delete_groups(&[group]).map_err(|error| error.to_string())?.pop() {
            Some((_, Ok(()))) => Ok(()),
            deleted => Err(format!("{deleted:?}")),
        });
        self.restart();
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
pub(crate) fn config_in_group(broker: &Broker) -> WorkerConfig {
    let bootstrap = broker.address().to_string();
    let properties = [
        ("bootstrap.servers", bootstrap.as_str()),
        ("listeners", "http://127.0.0.1:0"),
        ("group.id", "workers"),
        ("session.timeout.ms", "6000"),
        ("heartbeat.interval.ms", "200"),
        ("scheduled.rebalance.max.delay.ms", "500"),
    ];
    let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
    WorkerConfig::from_properties(&Properties::from(properties)).unwrap()
}

/// Sends a request to a worker.
pub(crate) fn ask(
    agent: &Agent,
    worker: SocketAddr,
    method: &str,
    path: &str,
    body: Option<&Json>,
) -> (u16, String) {
    send(agent, worker, (method, path), body.map(ToString::to_string).unwrap_or_default())
}

fn send(agent: &Agent, worker: SocketAddr, (method, path): (&str, &str), text: String) -> (u16, String) {
    let request = Request::builder().method(method).uri(format!("http://{worker}{path}"));
    let mut answer = agent.run(request.body(text).unwrap()).unwrap();
    (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Retries `attempt` until it succeeds. Panics with its last error on timeout.
pub(crate) fn eventually<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let clock = SystemClock::new();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(missing) => assert!(clock.now().monotonic < TIMEOUT, "{missing}"),
        }
        std::thread::yield_now();
    }
}
