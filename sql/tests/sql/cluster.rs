//! The test harness: one broker, SQL servers, and an HTTP client for them.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value as Json, json};
use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_sql::{Access, SqlServer, SqlServerConfig};
use ureq::config::ConfigBuilder;
use ureq::http::{HeaderValue, Request, Response, header};
use ureq::middleware::MiddlewareNext;
use ureq::typestate::AgentScope;
use ureq::{Agent, Body, SendBody};

/// The number of attempts when polling for an eventual result.
const ATTEMPTS: u32 = 600;
const PAUSE: Duration = Duration::from_millis(50);
/// The `Authorization` header of requests to servers with an authorizer.
pub(crate) const ACCOUNTANT: &str = "Bearer accountant";

pub(crate) struct Cluster {
    broker: Broker,
    folder: TempDir,
}

pub(crate) struct Server {
    server: SqlServer,
    agent: Agent,
}

impl Cluster {
    /// Starts a Schema Registry on the broker.
    pub(crate) fn registry(&self, listen: &str) -> Registry {
        Registry::start(RegistryConfig::new(&self.broker.bootstrap_servers(), listen).unwrap()).unwrap()
    }

    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let broker = Broker::start(BrokerConfig::for_tests(&folder.path().join("broker"))).unwrap();
        Self { broker, folder }
    }

    /// Starts a server. Successive servers with the same name share a state directory.
    pub(crate) fn server(&self, name: &str) -> Server {
        self.server_with(name, &[])
    }

    /// Starts a server with additional properties.
    pub(crate) fn server_with(&self, name: &str, more: &[(&str, &str)]) -> Server {
        let server = SqlServer::start(self.config(name, more)).unwrap();
        Server { server, agent: agent().build().into() }
    }

    /// Starts a server with an authorizer. Requests to it carry the header [`ACCOUNTANT`].
    pub(crate) fn server_with_authorizer(&self, name: &str, allows: fn(&Access<'_>) -> bool) -> Server {
        let server = SqlServer::builder(self.config(name, &[])).authorizer(allows).start().unwrap();
        Server { server, agent: agent().middleware(as_accountant).build().into() }
    }

    /// Returns the error of a server that must fail to start.
    pub(crate) fn refusal(&self, more: &[(&str, &str)]) -> String {
        SqlServer::start(self.config("refused", more)).err().unwrap().to_string()
    }

    /// Writes a record without a key to a topic.
    pub(crate) fn write(&self, topic: &str, value: &str) {
        let config = ProducerConfig::new(&self.broker.bootstrap_servers());
        let producer = Producer::connect(config).unwrap().blocking();
        let record = ProducerRecord::new(topic).value(value.to_owned());
        producer.send(record).unwrap().wait().unwrap();
    }

    /// Writes records in order.
    pub(crate) fn write_all(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        let producer =
            Producer::connect(ProducerConfig::new(&self.broker.bootstrap_servers())).unwrap().blocking();
        let deliveries: Vec<_> = records.into_iter().map(|record| producer.send(record).unwrap()).collect();
        deliveries.into_iter().for_each(|delivery| drop(delivery.wait().unwrap()));
    }

    /// Starts a server with default settings.
    pub(crate) fn plain_server(&self, name: &str) -> Server {
        let server = SqlServer::start(self.config_of(name, &[])).unwrap();
        Server { server, agent: agent().build().into() }
    }

    /// Writes a record without a key in a transaction, and aborts the transaction.
    pub(crate) fn write_aborted(&self, topic: &str, value: &str) {
        let mut config = ProducerConfig::new(&self.broker.bootstrap_servers());
        config.transactional_id = Some("aborting".to_owned());
        let producer = Producer::connect(config).unwrap().blocking();
        producer.init_transactions().unwrap();
        producer.begin_transaction().unwrap();
        producer.send(ProducerRecord::new(topic).value(value.to_owned())).unwrap().wait().unwrap();
        producer.abort_transaction().unwrap();
    }

    fn config(&self, name: &str, more: &[(&str, &str)]) -> SqlServerConfig {
        self.config_of(name, &[&[("ksql.streams.auto.offset.reset", "earliest")], more].concat())
    }

    fn config_of(&self, name: &str, more: &[(&str, &str)]) -> SqlServerConfig {
        let properties = [
            ("bootstrap.servers", self.broker.bootstrap_servers()),
            ("listeners", "http://127.0.0.1:0".to_owned()),
            ("ksql.streams.state.dir", self.folder.path().join(name).display().to_string()),
        ];
        let mut properties: BTreeMap<_, _> = properties.map(|(key, value)| (key.to_owned(), value)).into();
        properties.extend(more.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        SqlServerConfig::from_properties(&properties).unwrap()
    }
}

fn agent() -> ConfigBuilder<AgentScope> {
    Agent::config_builder().http_status_as_error(false).timeout_global(Some(Duration::from_secs(60)))
}

fn as_accountant(
    mut request: Request<SendBody<'_>>,
    next: MiddlewareNext<'_>,
) -> Result<Response<Body>, ureq::Error> {
    request.headers_mut().insert(header::AUTHORIZATION, HeaderValue::from_static(ACCOUNTANT));
    next.handle(request)
}

/// Polls until a condition holds.
pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    for _ in 0..ATTEMPTS {
        if holds() {
            return;
        }
        std::thread::sleep(PAUSE);
    }
    panic!("timed out waiting until {what}");
}

impl Server {
    pub(crate) fn address(&self) -> SocketAddr {
        self.server.address()
    }

    pub(crate) fn get(&self, path: &str) -> Json {
        let mut answer = self.agent.get(format!("http://{}{path}", self.server.address())).call().unwrap();
        serde_json::from_str(&answer.body_mut().read_to_string().unwrap()).unwrap()
    }

    /// Posts a request with an `Accept` header, and returns the JSON response.
    pub(crate) fn post_for(&self, path: &str, accept: &str, body: &Json) -> Json {
        let request = self.agent.post(format!("http://{}{path}", self.server.address()));
        let mut answer = request.header("Accept", accept).send(body.to_string()).unwrap();
        serde_json::from_str(&answer.body_mut().read_to_string().unwrap()).unwrap()
    }

    pub(crate) fn post(&self, path: &str, body: &Json) -> (u16, String) {
        self.send(path, &body.to_string())
    }

    pub(crate) fn post_text(&self, path: &str, body: &str) -> String {
        self.send(path, body).1
    }

    fn send(&self, path: &str, body: &str) -> (u16, String) {
        let request = self.agent.post(format!("http://{}{path}", self.server.address()));
        let mut answer = request.send(body).unwrap();
        (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
    }

    /// Executes statements that must succeed.
    pub(crate) fn execute(&self, statements: &str) -> Json {
        let (status, body) = self.post("/ksql", &json!({ "ksql": statements }));
        assert_eq!(status, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Executes statements that must fail; returns the status and the error.
    pub(crate) fn refused(&self, statements: &str) -> (u16, Json) {
        let (status, body) = self.post("/ksql", &json!({ "ksql": statements }));
        assert_ne!(status, 200, "{statements}: {body}");
        (status, serde_json::from_str(&body).unwrap())
    }

    /// Executes statements repeatedly until the response satisfies the predicate.
    pub(crate) fn wait_for(&self, statements: &str, is_right: impl Fn(&Json) -> bool) {
        let mut answer = Json::Null;
        for _ in 0..ATTEMPTS {
            answer = self.execute(statements);
            if is_right(&answer) {
                return;
            }
            std::thread::sleep(PAUSE);
        }
        panic!("timed out: {statements} returned {answer}");
    }

    /// Returns the rows of a query.
    pub(crate) fn rows(&self, query: &str) -> Vec<Json> {
        let (status, body) = self.post("/query", &json!({ "ksql": query }));
        assert_eq!(status, 200, "{body}");
        let parts: Vec<Json> = serde_json::from_str(&body).unwrap();
        parts.into_iter().filter_map(|part| part.pointer("/row/columns").cloned()).collect()
    }

    /// Returns the error of a query, whether it comes instead of the rows or after them.
    pub(crate) fn query_error(&self, query: &str) -> String {
        let (_, body) = self.post("/query", &json!({ "ksql": query }));
        let answer: Json = serde_json::from_str(&body).unwrap();
        let last = answer.as_array().and_then(|parts| parts.iter().find_map(|part| part.get("errorMessage")));
        let message = last.unwrap_or(&answer)["message"].as_str();
        message.unwrap_or_else(|| panic!("{query:.200} returned {body:.500}")).to_owned()
    }

    /// Returns the inline warnings of a query.
    pub(crate) fn warnings(&self, query: &str) -> String {
        let request = self
            .agent
            .post(format!("http://{}/query", self.server.address()))
            .header("Tidemill-Warnings", "inline");
        let body =
            request.send(json!({ "ksql": query }).to_string()).unwrap().body_mut().read_to_string().unwrap();
        let parts: Vec<Json> = serde_json::from_str(&body).unwrap();
        parts.iter().filter_map(|part| part["warning"].as_str()).collect::<Vec<_>>().join("\n")
    }

    /// Repeats a query until it returns these rows, in any order.
    pub(crate) fn expect(&self, query: &str, expected: &Json) {
        self.expect_arranged(query, expected, |rows| rows.sort_by_key(ToString::to_string));
    }

    /// Repeats a query until it returns these rows in this order.
    pub(crate) fn expect_in_order(&self, query: &str, expected: &Json) {
        self.expect_arranged(query, expected, |_| {});
    }

    fn expect_arranged(&self, query: &str, expected: &Json, arrange: fn(&mut [Json])) {
        let mut found = Vec::new();
        let mut expected = expected.as_array().unwrap().clone();
        arrange(&mut expected);
        for _ in 0..ATTEMPTS {
            found = self.rows(query);
            arrange(&mut found);
            if found == expected {
                return;
            }
            std::thread::sleep(PAUSE);
        }
        panic!("{query} returned {found:?}, expected {expected:?}");
    }

    /// Starts a query on `/query-stream`, and returns its lines as they arrive.
    pub(crate) fn lines(&self, query: &str) -> impl Iterator<Item = String> {
        let request = self.agent.post(format!("http://{}/query-stream", self.server.address()));
        let answer = request.send(json!({ "sql": query }).to_string()).unwrap();
        assert_eq!(answer.status().as_u16(), 200);
        BufReader::new(answer.into_body().into_reader()).lines().map(Result::unwrap)
    }

    pub(crate) fn stop(self) {
        self.server.shutdown();
    }
}
