//! A minimal JSON client for the REST APIs of Connect workers, the SQL server and OpenSearch.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value as Json;
use ureq::Agent;
use ureq::http::Request;

/// Matches Kafka Connect's own request timeout.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Sends a request to `HOST:PORT` and returns the response body, or null if it is not JSON.
pub(crate) fn ask(address: &str, method: &str, path: &str, body: Option<&Json>) -> anyhow::Result<Json> {
    send(address, method, path, &body.map(ToString::to_string).unwrap_or_default())
}

/// As [`ask`], with a body that is JSON or lines of it.
pub(crate) fn send(address: &str, method: &str, path: &str, body: &str) -> anyhow::Result<Json> {
    let agent: Agent =
        Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT)).build().into();
    let request = Request::builder().method(method).uri(format!("http://{address}{path}"));
    let request = request.header("Content-Type", "application/json");
    let request = request.body(body)?;
    let what = || format!("{method} {path}");
    let mut answer = agent.run(request).with_context(what)?;
    let text = answer.body_mut().read_to_string().with_context(what)?;
    ensure!(answer.status().is_success(), "{method} {path}: {}: {text}", answer.status());
    Ok(serde_json::from_str(&text).unwrap_or_default())
}
