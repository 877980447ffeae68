//! Requests to a worker.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use serde_json::Value as Json;
use tidemill_http::{Client, StatusCode};

use crate::hint::Unreachable;

/// A worker looks at other systems before it answers: as long as Kafka Connect's requests may take.
const TIMEOUT: Duration = Duration::from_secs(90);

/// How to reach a worker.
#[derive(Debug, Clone, Args)]
pub(super) struct Worker {
    /// Where a worker's REST API is
    #[arg(long, env = "TIDEMILL_CONNECT_URL", default_value = "http://127.0.0.1:8083", value_name = "URL")]
    connect_url: String,
}

impl Worker {
    /// Returns how to reach a worker that listens there.
    pub(super) fn at(address: SocketAddr) -> Self {
        Self { connect_url: format!("http://{address}") }
    }

    /// Sends a request and returns the answer; null if it is empty.
    ///
    /// # Errors
    /// If nobody answers, or the worker says no: in its own words.
    pub(super) fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> anyhow::Result<Json> {
        let answer = self.send(method, path, body)?;
        self.accepted(answer)
    }

    /// Asks for something that need not be there.
    ///
    /// # Errors
    /// As [`ask`](Self::ask).
    pub(super) fn find(&self, path: &str) -> anyhow::Result<Option<Json>> {
        match self.send("GET", path, None)? {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            answer => self.accepted(answer).map(Some),
        }
    }

    fn accepted(&self, (status, answer): (StatusCode, Json)) -> anyhow::Result<Json> {
        if status.is_success() {
            let warnings = answer.get("warnings").and_then(Json::as_array).into_iter().flatten();
            warnings.filter_map(Json::as_str).for_each(|warning| crate::output::warn(&warning));
            return Ok(answer);
        }
        let message = answer["message"].as_str().map(str::to_owned);
        Err(anyhow!(message.unwrap_or_else(|| format!("{} answered {status}", self.connect_url))))
    }

    fn send(&self, method: &str, path: &str, body: Option<&Json>) -> anyhow::Result<(StatusCode, Json)> {
        let url = format!("{}{path}", self.connect_url.trim_end_matches('/'));
        let request = Client::with_timeout(TIMEOUT).request(method.parse()?, &url);
        let request = request.body("application/json", body.map(ToString::to_string).unwrap_or_default());
        let unreachable = || Unreachable::ConnectWorker(self.connect_url.clone());
        let mut answer = request.send().with_context(unreachable)?;
        let text = answer.text().with_context(unreachable)?;
        Ok((answer.status, serde_json::from_str(&text).unwrap_or_default()))
    }
}
