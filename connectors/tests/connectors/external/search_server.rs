//! An Elasticsearch server shared by all tests of a run, each with its own indexes. It exits with the test
//! process.
//!
//! `TIDEMILL_TEST_SEARCH_URL` names a running Elasticsearch or OpenSearch. Without it, `scripts/elasticsearch` starts the version
//! in `TIDEMILL_TEST_ELASTICSEARCH_VERSION`.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use serde_json::{Value as Json, json};
use ureq::Agent;
use ureq::http::Request;

static SERVER: LazyLock<SearchServer> = LazyLock::new(SearchServer::start);

/// The shared server and an HTTP client for it.
pub(crate) struct SearchServer {
    url: String,
    agent: Agent,
    /// The server exits when its stdin closes; only this process holds the pipe.
    _process: Option<Child>,
}

impl SearchServer {
    /// Returns the server; the first call starts it.
    pub(crate) fn shared() -> &'static Self {
        &SERVER
    }

    fn start() -> Self {
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        // nextest runs each test in its own process, so `scripts/test` starts one server for all of them.
        if let Ok(url) = std::env::var("TIDEMILL_TEST_SEARCH_URL") {
            return Self { url, agent, _process: None };
        }
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/elasticsearch");
        let mut command = Command::new(script);
        let mut process = command.arg("serve").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.trim().strip_prefix("READY search=").expect("the script reports its error");
        Self { url: format!("http://{address}"), agent, _process: Some(process) }
    }

    /// Returns the server's URL.
    pub(crate) fn url(&self) -> String {
        self.url.clone()
    }

    /// Sends a request and returns the response body.
    pub(crate) fn ask(&self, method: &str, path: &str, body: &Json) -> Json {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.url()));
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let request = request.header("content-type", "application/json").body(text).unwrap();
        let answer = self.agent.run(request).unwrap().body_mut().read_to_string().unwrap();
        serde_json::from_str(&answer).unwrap()
    }

    /// Returns the documents of an index as an object keyed by ID, which is empty if the index does not
    /// exist.
    pub(crate) fn documents(&self, index: &str) -> Json {
        self.ask("POST", &format!("/{index}/_refresh"), &Json::Null);
        let found = self.ask("POST", &format!("/{index}/_search"), &json!({ "size": 10_000 }));
        let hits = found["hits"]["hits"].as_array().into_iter().flatten();
        hits.map(|hit| (hit["_id"].as_str().unwrap().to_owned(), hit["_source"].clone())).collect()
    }
}
