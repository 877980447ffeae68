//! The test harness: one broker, SQL servers, and an HTTP client for them.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;

use serde_json::{Value as Json, json};
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_sql::{Access, SqlServer, SqlServerConfig, UserFunction};
use tidemill_testkit::{HttpClient, TestBroker, properties, wait_for};

/// The `Authorization` header of requests to servers with an authorizer.
pub(crate) const ACCOUNTANT: &str = "Bearer accountant";

pub(crate) struct Cluster {
    pub(crate) broker: TestBroker,
}

pub(crate) struct Server {
    server: SqlServer,
    http: HttpClient,
}

impl Cluster {
    /// Starts a Schema Registry on the broker.
    pub(crate) fn registry(&self, listen: &str) -> Registry {
        Registry::start(RegistryConfig::new(&self.broker.bootstrap_servers(), listen).unwrap()).unwrap()
    }

    pub(crate) fn start() -> Self {
        Self { broker: TestBroker::start() }
    }

    /// Starts a server. Successive servers with the same name share a state directory.
    pub(crate) fn server(&self, name: &str) -> Server {
        self.server_with(name, &[])
    }

    /// Starts a server with additional properties.
    pub(crate) fn server_with(&self, name: &str, more: &[(&str, &str)]) -> Server {
        Server::new(SqlServer::start(self.config(name, more)).unwrap())
    }

    pub(crate) fn server_with_function(
        &self,
        name: &str,
        more: &[(&str, &str)],
        function: UserFunction,
    ) -> Server {
        Server::new(SqlServer::builder(self.config(name, more)).function(function).start().unwrap())
    }

    /// Starts a server with an authorizer. Requests to it carry the header [`ACCOUNTANT`].
    pub(crate) fn server_with_authorizer(&self, name: &str, allows: fn(&Access<'_>) -> bool) -> Server {
        let server = SqlServer::builder(self.config(name, &[])).authorizer(allows).start().unwrap();
        let http = HttpClient::new(server.address()).with_header("Authorization", ACCOUNTANT);
        Server { server, http }
    }

    /// Returns the error of a server that must fail to start.
    pub(crate) fn refusal(&self, more: &[(&str, &str)]) -> String {
        SqlServer::start(self.config("refused", more)).err().unwrap().to_string()
    }

    /// Writes a record without a key to a topic.
    pub(crate) fn write(&self, topic: &str, value: &str) {
        self.write_all([ProducerRecord::new(topic).value(value.to_owned())]);
    }

    /// Writes records in order.
    pub(crate) fn write_all(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        self.broker.produce_all(records);
    }

    /// Starts a server with default settings.
    pub(crate) fn plain_server(&self, name: &str) -> Server {
        Server::new(SqlServer::start(self.config_of(name, &[])).unwrap())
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
        let mut config = properties(&[
            ("bootstrap.servers", &self.broker.bootstrap_servers()),
            ("listeners", "http://127.0.0.1:0"),
            ("ksql.streams.state.dir", self.broker.path(name).to_str().unwrap()),
        ]);
        config.extend(properties(more));
        SqlServerConfig::from_properties(&config).unwrap()
    }
}

impl Server {
    fn new(server: SqlServer) -> Self {
        Self { http: HttpClient::new(server.address()), server }
    }

    pub(crate) fn postgres_address(&self) -> SocketAddr {
        self.server.postgres_address().unwrap()
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.server.address()
    }

    pub(crate) fn get(&self, path: &str) -> Json {
        self.http.get(path).json()
    }

    /// Posts a request with an `Accept` header, and returns the JSON response.
    pub(crate) fn post_for(&self, path: &str, accept: &str, body: &Json) -> Json {
        self.http.with_header("Accept", accept).send_json("POST", path, Some(body)).json()
    }

    pub(crate) fn post(&self, path: &str, body: &Json) -> (u16, String) {
        let response = self.http.send_json("POST", path, Some(body));
        (response.status, response.body)
    }

    pub(crate) fn post_text(&self, path: &str, body: &str) -> String {
        self.http.send("POST", path, body).body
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
        wait_for(statements, || self.execute(statements), is_right);
    }

    /// Waits until the first view is in a state, and its warnings contain a text.
    pub(crate) fn wait_for_view(&self, state: &str, warning: &str) {
        self.wait_for("SHOW MATERIALIZED VIEWS;", |shown| {
            shown[0]["views"][0]["state"] == state && shown[0]["warnings"].to_string().contains(warning)
        });
    }

    /// Waits until all views are running, without lag or warnings.
    pub(crate) fn wait_for_views(&self) {
        self.wait_for("SHOW MATERIALIZED VIEWS;", |shown| {
            let is_idle = |view: &Json| {
                view["state"] == "RUNNING" && view["sourceLag"] == 0 && view["internalLag"] == 0
            };
            shown[0]["views"].as_array().unwrap().iter().all(is_idle) && shown[0]["warnings"] == json!([])
        });
    }

    /// Returns the rows of a query.
    pub(crate) fn rows(&self, query: &str) -> Vec<Json> {
        self.rows_if_available(query).unwrap()
    }

    /// Returns the first result of a query that is not a request to retry.
    pub(crate) fn rows_when_available(&self, query: &str) -> Vec<Json> {
        wait_for(&format!("a result of {query}"), || self.rows_if_available(query), Result::is_ok).unwrap()
    }

    /// Returns the rows of a query, or the error that asks for a retry.
    fn rows_if_available(&self, query: &str) -> Result<Vec<Json>, String> {
        let (status, body) = self.post("/query", &json!({ "ksql": query }));
        if status != 200 && body.contains("retry the query") {
            return Err(body);
        }
        assert_eq!(status, 200, "{body}");
        let parts: Vec<Json> = serde_json::from_str(&body).unwrap();
        Ok(parts.into_iter().filter_map(|part| part.pointer("/row/columns").cloned()).collect())
    }

    /// Returns the rows in this server's partitions of a table whose topic has the same name; none if the query fails.
    pub(crate) fn local_rows(&self, table: &str) -> Vec<Json> {
        let alone = json!({ "ksql.query.pull.skip.forwarding": table });
        let request = json!({ "ksql": format!("SELECT * FROM {table};"), "streamsProperties": alone });
        let parts: Vec<Json> = serde_json::from_str(&self.post("/query", &request).1).unwrap_or_default();
        parts.iter().filter_map(|part| part.pointer("/row/columns").cloned()).collect()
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
        let http = self.http.with_header("Tidemill-Warnings", "inline");
        let body = http.send_json("POST", "/query", Some(&json!({ "ksql": query }))).body;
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
        let mut expected = expected.as_array().unwrap().clone();
        arrange(&mut expected);
        let rows = || -> Result<Vec<Json>, String> {
            let mut rows = self.rows_if_available(query)?;
            arrange(&mut rows);
            Ok(rows)
        };
        wait_for(&format!("{query} to return {expected:?}"), rows, |rows| rows.as_ref() == Ok(&expected))
            .unwrap();
    }

    /// Starts a query on `/query-stream`, and returns its lines as they arrive.
    pub(crate) fn lines(&self, query: &str) -> impl Iterator<Item = String> {
        let response =
            self.http.stream("POST", "/query-stream", &json!({ "sql": query }).to_string()).unwrap();
        assert_eq!(response.status, 200);
        BufReader::new(response.body).lines().map(Result::unwrap)
    }

    pub(crate) fn stop(self) {
        self.server.shutdown();
    }
}
