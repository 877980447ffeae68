//! A client for the Kafka Connect REST API.

use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use serde_json::Value as Json;
use tidemill_http::{Client, StatusCode, Timeouts};

use crate::hint::Unreachable;
use crate::rest_access::RestAccess;

/// Kafka Connect's request timeout. A worker may contact external systems before it responds.
const TIMEOUT: Duration = Duration::from_secs(90);

/// The address of a worker.
#[derive(Debug, Clone, Args)]
pub(super) struct WorkerClient {
    /// URL of the worker's REST API
    #[arg(long, env = "TIDEMILL_CONNECT_URL", default_value = "http://127.0.0.1:8083", value_name = "URL")]
    connect_url: String,
    #[command(flatten)]
    access: RestAccess,
    #[arg(skip)]
    client: OnceLock<Client>,
}

impl WorkerClient {
    /// Returns a client for a worker in this process.
    pub(super) fn local(worker: &tidemill_connect::Worker) -> Self {
        Self {
            connect_url: worker.url(),
            access: RestAccess::default(),
            client: worker.local_client().clone().into(),
        }
    }

    /// Sends a request and returns the response body, or null if it is empty.
    ///
    /// # Errors
    /// Fails if the worker is unreachable, or with the worker's message if it rejects the request.
    pub(super) fn request(&self, method: &str, path: &str, body: Option<&Json>) -> anyhow::Result<Json> {
        let (status, response) = self.send(method, path, body)?;
        self.check_response(status, response)
    }

    /// Gets a resource, or `None` if it does not exist.
    ///
    /// # Errors
    /// As [`request`](Self::request).
    pub(super) fn find(&self, path: &str) -> anyhow::Result<Option<Json>> {
        match self.send("GET", path, None)? {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (status, response) => self.check_response(status, response).map(Some),
        }
    }

    /// Prints the warnings of a successful response and returns its body. Any other status is an error.
    fn check_response(&self, status: StatusCode, body: Json) -> anyhow::Result<Json> {
        if status.is_success() {
            let warnings = body.get("warnings").and_then(Json::as_array).into_iter().flatten();
            warnings.filter_map(Json::as_str).for_each(|warning| crate::output::warn(&warning));
            return Ok(body);
        }
        let message = body["message"].as_str().map(str::to_owned);
        Err(anyhow!(message.unwrap_or_else(|| format!("{} responded with {status}", self.connect_url))))
    }

    fn send(&self, method: &str, path: &str, body: Option<&Json>) -> anyhow::Result<(StatusCode, Json)> {
        let url = format!("{}{path}", self.connect_url.trim_end_matches('/'));
        let client = match self.client.get() {
            Some(client) => client,
            None => {
                let client = self.access.client(&self.connect_url)?;
                self.client.get_or_init(|| client)
            }
        };
        let request = client.with_timeouts(Timeouts::total(TIMEOUT)).request(method.parse()?, &url);
        let request = request.body("application/json", body.map(ToString::to_string).unwrap_or_default());
        let unreachable = || Unreachable::ConnectWorker(self.connect_url.clone());
        let mut response = request.send().with_context(unreachable)?;
        let text = response.text().with_context(unreachable)?;
        Ok((response.status, serde_json::from_str(&text).unwrap_or_default()))
    }
}
