//! The shell's client for the ksqlDB REST API, which works with Tidemill and ksqlDB servers.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use anyhow::Context;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_http::{Client, Method, Request, Response, Timeouts};
use tidemill_sql::responses::{
    ErrorBody, LoadRequest, LoadResponse, QueryFrame, StatementResponse, from_json,
};

use super::refusal;
use crate::hint::{StatementError, Unreachable};

const KSQL_JSON: &str = "application/vnd.ksql.v1+json";
/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of response parts buffered between the reading thread and the display.
const PARTS: usize = 1_000;

/// The session settings that are sent with each statement.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    /// Properties set by `SET`.
    pub(super) properties: BTreeMap<String, String>,
    /// Variables set by `DEFINE`.
    pub(super) variables: BTreeMap<String, String>,
    /// Sequence number of this session's last command. A server must execute that command before the next
    /// request.
    pub(super) last_command: Option<i64>,
    /// Whether a query asks for its values as Postgres writes them. ksqlDB ignores that.
    pub(super) wants_text: bool,
}

/// One element of a query response.
#[derive(Debug)]
pub(super) enum Part {
    Frame(Box<QueryFrame>),
    /// A line of `PRINT` output, which is not JSON.
    Line(String),
}

/// The response to a statement.
#[derive(Debug)]
pub(crate) struct ReceivedResponse {
    /// All that the server sent, including the members that this release does not know.
    pub(super) json: Json,
    pub(crate) parsed: StatementResponse,
}

impl From<Json> for ReceivedResponse {
    fn from(json: Json) -> Self {
        Self { parsed: from_json(&json), json }
    }
}

/// A client for one server.
#[derive(Debug, Clone)]
pub(crate) struct SqlClient {
    url: String,
    client: Client,
}

/// Returns the texts of the `Warning` headers.
pub(super) fn header_warnings(response: &Response) -> impl Iterator<Item = &str> {
    let headers = response.headers.get_all("warning").iter();
    headers.filter_map(|header| header.to_str().ok()?.strip_prefix("299 - \"")?.strip_suffix('"'))
}

impl Settings {
    pub(crate) fn of_postgres() -> Self {
        Self {
            properties: BTreeMap::from([("tidemill.dialect".to_owned(), "postgres".to_owned())]),
            ..Self::default()
        }
    }

    fn request(&self, statement: &str) -> Json {
        json!({
            "ksql": statement, "streamsProperties": self.properties, "sessionVariables": self.variables,
            "commandSequenceNumber": self.last_command,
        })
    }
}

impl SqlClient {
    /// Returns a client for the server at a URL or `HOST:PORT`.
    pub(crate) fn at(address: &str) -> Self {
        Self::with_client(address, &Client::new(Timeouts::default()))
    }

    /// Like [`at`](Self::at), with the credentials and TLS settings of `client`.
    pub(crate) fn with_client(address: &str, client: &Client) -> Self {
        let protocol = if address.contains("://") { "" } else { "http://" };
        let mut timeouts = Timeouts::default();
        timeouts.connect = Some(CONNECT_TIMEOUT);
        Self {
            url: format!("{protocol}{}", address.trim_end_matches('/')),
            client: client.with_timeouts(timeouts),
        }
    }

    /// Returns a client for another server, with the same credentials unless they would lose their encryption.
    pub(super) fn switched_to(&self, address: &str) -> Self {
        let is_downgrade = self.url.starts_with("https://") && !address.starts_with("https://");
        if is_downgrade { Self::at(address) } else { Self::with_client(address, &self.client) }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    /// Executes statements other than queries, and returns their response entities. An `INSERT .. VALUES` has none, so its
    /// warnings are printed.
    ///
    /// # Errors
    /// Fails if the server is unreachable, or with the server's message if it rejects a statement.
    pub(crate) fn execute(
        &self,
        statements: &str,
        settings: &Settings,
    ) -> anyhow::Result<Vec<ReceivedResponse>> {
        let mut answer = self.post("/ksql", statements, &settings.request(statements))?;
        let text = answer.text().with_context(|| self.unreachable())?;
        let entities: Vec<Json> = serde_json::from_str(&text).with_context(|| self.unreachable())?;
        // Otherwise the first entity repeats these warnings.
        if entities.is_empty() {
            header_warnings(&answer).for_each(|warning| crate::output::warn(&warning));
        }
        Ok(entities.into_iter().map(ReceivedResponse::from).collect())
    }

    /// Writes rows in the text format of `COPY`. Without rows, it only describes their columns.
    pub(crate) fn load(&self, head: &LoadRequest, rows: &[u8]) -> anyhow::Result<LoadResponse> {
        let body = [serde_json::to_string(head)?.as_bytes(), b"\n", rows].concat();
        let request = self.client.request(Method::POST, &format!("{}/load", self.url));
        let text = self.send(request.body("application/octet-stream", body), "")?.text();
        serde_json::from_str(&text.with_context(|| self.unreachable())?).with_context(|| self.unreachable())
    }

    /// Submits a `SET` statement for validation and prints the server's warnings. Returns true if there were
    /// none.
    pub(super) fn check_set(&self, statement: &str, settings: &Settings) -> anyhow::Result<bool> {
        let answer = self.post("/ksql", statement, &settings.request(statement))?;
        let warnings: Vec<&str> = header_warnings(&answer).collect();
        warnings.iter().for_each(crate::output::warn);
        Ok(warnings.is_empty())
    }

    /// Whether the server has ever executed a command, such as `stream/ORDERS/create`.
    pub(crate) fn has_executed(&self, command: &str) -> anyhow::Result<bool> {
        let answer = self.client.request(Method::GET, &format!("{}/status/{command}", self.url)).send();
        Ok(answer.with_context(|| self.unreachable())?.status.is_success())
    }

    /// Starts a query or `PRINT`, and returns a channel that streams the response.
    pub(super) fn query(
        &self,
        statement: &str,
        settings: &Settings,
    ) -> anyhow::Result<Receiver<anyhow::Result<Part>>> {
        let (sender, parts) = sync_channel(PARTS);
        let service = self.clone();
        let request = self.json_request("/query", &settings.request(statement));
        let request = if settings.wants_text { request.header("Tidemill-Values", "text") } else { request };
        let statement = statement.to_owned();
        let reading = move || {
            if let Err(error) = service.read(&statement, request, &sender) {
                // The receiver may have been dropped.
                drop(sender.send(Err(error)));
            }
        };
        let thread = std::thread::Builder::new().name("rows".to_owned()).spawn(reading);
        thread.context("cannot start the thread that reads query results")?;
        Ok(parts)
    }

    /// Runs a query to its end, prints its warnings, and returns each row as a JSON array.
    pub(crate) fn rows(&self, query: &str) -> anyhow::Result<Vec<String>> {
        let mut rows = Vec::new();
        for part in self.query(query, &Settings::default())? {
            let Part::Frame(frame) = part? else { continue };
            frame.warning.iter().for_each(crate::output::warn);
            if let Some(row) = frame.row {
                rows.push(serde_json::to_string(&row.columns)?);
            }
        }
        Ok(rows)
    }

    /// Closes a query. Errors are ignored, because it may already have ended.
    pub(super) fn close(&self, query_id: &str) {
        drop(self.json_request("/close-query", &json!({ "queryId": query_id })).send());
    }

    fn read(
        &self,
        statement: &str,
        request: Request,
        parts: &SyncSender<anyhow::Result<Part>>,
    ) -> anyhow::Result<()> {
        let answer = self.send(request, statement)?;
        let mut reader = BufReader::new(answer);
        let is_json = reader.fill_buf().with_context(|| self.unreachable())?.starts_with(b"[");
        loop {
            let part = if is_json { next_frame(&mut reader) } else { next_line(&mut reader) };
            let Some(part) = part.with_context(|| self.unreachable())? else { return Ok(()) };
            if let Part::Frame(frame) = &part
                && let Some(error) = &frame.error_message
            {
                let message = error.message.as_deref().unwrap_or("the query failed");
                return Err(StatementError::new(refusal::explain(statement, message)).into());
            }
            if parts.send(Ok(part)).is_err() {
                return Ok(());
            }
        }
    }

    fn post(&self, path: &str, statement: &str, request: &Json) -> anyhow::Result<Response> {
        self.send(self.json_request(path, request), statement)
    }

    fn send(&self, post: Request, statement: &str) -> anyhow::Result<Response> {
        let answer = post.header("Accept", KSQL_JSON).header("Tidemill-Warnings", "inline").send();
        let mut answer = answer.with_context(|| self.unreachable())?;
        if answer.status.is_success() {
            return Ok(answer);
        }
        let text = answer.text().with_context(|| self.unreachable())?;
        let status = || format!("{} responded with {}", self.url, answer.status);
        let message = ErrorBody::message_in(&text).unwrap_or_else(status);
        Err(StatementError::new(refusal::explain(statement, &message)).into())
    }

    fn json_request(&self, path: &str, body: &Json) -> Request {
        self.client.request(Method::POST, &format!("{}{path}", self.url)).body(KSQL_JSON, body.to_string())
    }

    fn unreachable(&self) -> Unreachable {
        Unreachable::SqlServer(self.url.clone())
    }
}

fn next_frame(reader: &mut impl BufRead) -> anyhow::Result<Option<Part>> {
    Ok(next_object(reader)?.map(|frame| Part::Frame(Box::new(frame))))
}

/// Reads the next object of a JSON array without waiting for the bytes after it, which may arrive much later.
fn next_object(reader: &mut impl BufRead) -> anyhow::Result<Option<QueryFrame>> {
    loop {
        match reader.fill_buf()?.first().copied() {
            None => return Ok(None),
            Some(b'{') => break,
            // Brackets, commas and spaces.
            Some(_) => reader.consume(1),
        }
    }
    Ok(Some(QueryFrame::deserialize(&mut serde_json::Deserializer::from_reader(reader))?))
}

fn next_line(reader: &mut impl BufRead) -> anyhow::Result<Option<Part>> {
    let mut line = String::new();
    reader.read_line(&mut line)?;
    Ok((!line.is_empty()).then_some(Part::Line(line)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_read_object_by_object() {
        let text = "[{\"header\":{\"queryId\":\"q\",\"schema\":\"`A` DECIMAL(3, 2)\"}},\n\n{\"row\":{\"columns\":[1.20,null]}},\n{\"finalMessage\":\"Limit Reached\"}]\n";
        let mut reader = text.as_bytes();
        let header = next_object(&mut reader).unwrap().unwrap().header.unwrap();
        assert_eq!((&*header.query_id, header.key_columns.unwrap_or_default().len()), ("q", 0));
        assert!(reader.starts_with(b",\n"), "the reader must stop at the end of the object");
        let row = next_object(&mut reader).unwrap().unwrap().row.unwrap();
        assert_eq!(row.columns.iter().map(|value| value.get()).collect::<Vec<_>>(), ["1.20", "null"]);
        assert!(!row.tombstone && next_object(&mut reader).unwrap().unwrap().row.is_none());
        assert!(next_object(&mut reader).unwrap().is_none());
    }

    #[test]
    fn an_address_without_a_protocol_means_http() {
        assert_eq!(SqlClient::at("localhost:8088").url(), "http://localhost:8088");
        assert_eq!(SqlClient::at("http://localhost:8088/").url(), "http://localhost:8088");
    }
}
