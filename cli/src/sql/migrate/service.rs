//! The ksqlDB REST client of `migrate`, which adds the project's headers to each request.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value as Json, json};
use tidemill_http::{Client, Method, Timeouts};
use tidemill_sql::responses::{ErrorBody, InfoResponse, QueryFrame, from_json};

use super::project::Project;
use crate::arguments::Pair;
use crate::hint::{StatementError, Unreachable};
use crate::sql::request::header_warnings;

const KSQL_JSON: &str = "application/vnd.ksql.v1+json";
/// The server responds only after it has executed all statements of a file.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A client for one server.
#[derive(Debug)]
pub(super) struct MigrationClient {
    url: String,
    headers: BTreeMap<String, String>,
    client: Client,
}

impl MigrationClient {
    /// Returns a client for the project's server.
    pub(super) fn of(project: &Project) -> Self {
        Self {
            url: project.server_url().trim_end_matches('/').to_owned(),
            headers: project.headers.clone(),
            client: project.client.with_timeouts(Timeouts::total(TIMEOUT)),
        }
    }

    /// Executes statements other than queries.
    ///
    /// # Errors
    /// Fails if the server is unreachable, or with the server's message if it rejects a statement.
    pub(super) fn execute(&self, statements: &str, variables: &[Pair]) -> anyhow::Result<()> {
        let variables: BTreeMap<&str, &str> =
            variables.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let request = json!({ "ksql": statements, "sessionVariables": variables });
        self.send(Method::POST, "/ksql", &request.to_string()).map(drop)
    }

    /// Runs a query and returns its rows as JSON arrays.
    ///
    /// # Errors
    /// As [`execute`](Self::execute).
    pub(super) fn rows(&self, query: &str) -> anyhow::Result<Vec<Json>> {
        let answer = self.send(Method::POST, "/query", &json!({ "ksql": query }).to_string())?;
        let frames = answer.as_array().into_iter().flatten().map(from_json::<QueryFrame>);
        let rows = frames.filter_map(|frame| frame.row);
        Ok(rows.map(|row| serde_json::to_value(row.columns)).collect::<Result<_, _>>()?)
    }

    /// Returns the server's `ksql.service.id`, which prefixes the names of the metadata topics.
    ///
    /// # Errors
    /// Fails if no SQL server responds.
    pub(super) fn service_id(&self) -> anyhow::Result<String> {
        let info: InfoResponse = from_json(&self.send(Method::GET, "/info", "")?);
        info.server.map(|server| server.ksql_service_id).with_context(|| self.unreachable())
    }

    fn send(&self, method: Method, path: &str, body: &str) -> anyhow::Result<Json> {
        let request = self.client.request(method, &format!("{}{path}", self.url));
        let mut request = request.body(KSQL_JSON, body.to_owned()).header("Accept", KSQL_JSON);
        for (name, value) in &self.headers {
            request = request.header(name.as_str(), value.as_str());
        }
        let mut answer = request.send().with_context(|| self.unreachable())?;
        let text = answer.text().with_context(|| self.unreachable())?;
        if answer.status.is_success() {
            header_warnings(&answer).for_each(|warning| crate::output::warn(&warning));
            return Ok(serde_json::from_str(&text).unwrap_or_default());
        }
        let message = ErrorBody::message_in(&text);
        Err(StatementError::new(
            message.unwrap_or_else(|| format!("{} responded with {}", self.url, answer.status)),
        )
        .into())
    }

    fn unreachable(&self) -> Unreachable {
        Unreachable::SqlServer(self.url.clone())
    }
}
