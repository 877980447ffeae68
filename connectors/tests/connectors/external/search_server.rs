//! An Elasticsearch server shared by all tests of a run, each with its own indexes. It exits with the test
//! process.
//!
//! `TIDEMILL_TEST_SEARCH_URL` names a running Elasticsearch or OpenSearch. Without it, the script that
//! `TIDEMILL_TEST_SEARCH_SERVER` names starts one: `opensearch`, or by default `elasticsearch`.

use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use serde_json::{Value as Json, json};
use tidemill_testkit::{HttpClient, Process, setting};

use crate::postgres_server::succeed;

static SERVER: LazyLock<SearchServer> = LazyLock::new(SearchServer::start);

/// The shared server and an HTTP client for it.
pub(crate) struct SearchServer {
    pub(crate) http: HttpClient,
    /// The server exits when its stdin closes; only this process holds the pipe.
    _process: Option<Process>,
}

impl SearchServer {
    /// Returns the server; the first call starts it.
    pub(crate) fn shared() -> &'static Self {
        &SERVER
    }

    fn start() -> Self {
        let client = |address: &str| HttpClient::new(address).with_header("Content-Type", "application/json");
        if let Ok(url) = std::env::var("TIDEMILL_TEST_SEARCH_URL")
            && !url.is_empty()
        {
            return Self { http: client(&url), _process: None };
        }
        let name = setting("TIDEMILL_TEST_SEARCH_SERVER", "elasticsearch".to_owned());
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts").join(&name);
        // The download must not count against the timeout of the start.
        succeed(Command::new(&script).arg("fetch"));
        let log = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.log"));
        let process = Process::start(Command::new(&script).arg("serve"), &log);
        Self { http: client(process.address("search")), _process: Some(process) }
    }

    /// Returns the server's URL.
    pub(crate) fn url(&self) -> String {
        self.http.url().to_owned()
    }

    /// Sends a request and returns the response body.
    pub(crate) fn ask(&self, method: &str, path: &str, body: &Json) -> Json {
        self.http.send_json(method, path, Some(body).filter(|body| !body.is_null())).json()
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
