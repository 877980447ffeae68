//! HTTP requests between the servers of a service: forwarded pull queries and heartbeats.
//!
//! A table's partitions are spread over the servers, so the server that receives a pull query forwards it to
//! the others.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::time::Duration;

use serde_json::{Map, Value as Json, json};
use tidemill_http::{Method, Response, Timeouts};
use tidemill_http_server::ServerConfig;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::engine::{AnswerRow, Pages, QueryError};

use super::forwarded_rows::{ForwardedRows, MEDIA_TYPE};
use crate::responses::{Heartbeat, HostStoreLags, PeerResponse, QueryFrame, from_json, to_text};
use crate::server::access::Caller;
use crate::server::request::Request;

/// The property that marks a forwarded query. Its value is the table's topic: servers cut over to a rebuild
/// at slightly different times, and rows of the old and the new table must not be mixed.
const IS_FORWARDED: &str = "ksql.query.pull.skip.forwarding";
/// The property with the comma-separated partitions that the receiving server alone must read.
pub(crate) const PARTITIONS: &str = "ksql.query.pull.partitions";
/// Like [`PARTITIONS`], for partitions that the receiving server reads from its standby replicas.
pub(crate) const STANDBY_PARTITIONS: &str = "ksql.query.pull.copies";
/// The connect timeout. A host that is down does not even refuse the connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a server may take to send the response headers.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a server may take to send the next row.
const ROW_TIMEOUT: Duration = Duration::from_secs(300);
/// The number of rows in a page.
const PAGE: usize = 1_000;
/// How long a server may take to respond to a heartbeat.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the table's topic for a forwarded query, or `None` for a client's query.
pub(crate) fn forwarded_topic(request: &Request) -> Option<&str> {
    request.properties.get(IS_FORWARDED).map(String::as_str)
}

/// Returns the partitions listed in the property `name`, which is [`PARTITIONS`] or [`STANDBY_PARTITIONS`].
pub(crate) fn forwarded_partitions(request: &Request, name: &str) -> BTreeSet<i32> {
    let partitions = request.properties.get(name).into_iter().flat_map(|listed| listed.split(','));
    partitions.filter_map(|partition| partition.parse().ok()).collect()
}

/// A pull query that is forwarded to other servers.
pub(crate) struct ForwardedQuery<'a> {
    pub(crate) http: &'a ServerConfig,
    pub(crate) request: &'a Request,
    /// The topic of the table.
    pub(crate) topic: &'a str,
    pub(crate) columns: &'a [SelectedColumn],
}

/// The rows of a response, or the reason for which it ended early.
type ResponseRows = Box<dyn Iterator<Item = Result<AnswerRow, String>> + Send>;

impl ForwardedQuery<'_> {
    /// Returns the rows that `host` has in these partitions. `property` is [`PARTITIONS`] or [`STANDBY_PARTITIONS`].
    pub(crate) fn rows(
        &self,
        host: &str,
        property: &str,
        partitions: &BTreeSet<i32>,
    ) -> Result<Pages, QueryError> {
        let failed = {
            let host = host.to_owned();
            move |reason: String| QueryError::RemoteServer { host: host.clone(), reason }
        };
        let response = self.send(host, self.body(property, partitions)).map_err(&failed)?;
        let is_binary = response.headers.get("content-type").is_some_and(|found| found == MEDIA_TYPE);
        let mut rows = if is_binary { self.binary_rows(response) } else { self.text_rows(host, response) };
        Ok(Box::new(std::iter::from_fn(move || {
            match rows.by_ref().take(PAGE).collect::<Result<Vec<AnswerRow>, String>>() {
                Ok(page) if page.is_empty() => None,
                page => Some(page.map_err(&failed)),
            }
        })))
    }

    fn body(&self, property: &str, partitions: &BTreeSet<i32>) -> String {
        let request = self.request;
        let mut properties: Map<String, Json> =
            request.properties.iter().map(|(name, value)| (name.clone(), value.as_str().into())).collect();
        properties.insert(IS_FORWARDED.to_owned(), self.topic.into());
        let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
        properties.insert(property.to_owned(), partitions.join(",").into());
        json!({ "sql": request.text, "properties": properties, "sessionVariables": request.variables })
            .to_string()
    }

    fn send(&self, host: &str, body: String) -> Result<Response, String> {
        let fallback =
            if self.request.is_protobuf { "vnd.ksql.v1+protobuf" } else { "vnd.ksqlapi.delimited.v1" };
        let mut timeouts = Timeouts::default();
        timeouts.connect = Some(CONNECT_TIMEOUT);
        timeouts.response = Some(TIMEOUT);
        timeouts.read = Some(ROW_TIMEOUT);
        let mut response = self
            .request
            .caller
            .client(self.http, timeouts)
            .request(Method::POST, &(self.http.url(host) + "/query-stream"))
            .body("application/json", body)
            .header("Accept", format!("{MEDIA_TYPE}, application/{fallback}"))
            .send()
            .map_err(|error| error.to_string())?;
        if !response.status.is_success() {
            return Err(response.text().map_or_else(|error| error.to_string(), error_message));
        }
        Ok(response)
    }

    fn binary_rows(&self, response: Response) -> ResponseRows {
        let decoder = ForwardedRows::new(self.request);
        let column_count = self.columns.len();
        let mut lines = BufReader::new(response).lines();
        let next_row = move || match lines.next() {
            Some(Ok(line)) => decoder.read(&line, column_count).transpose(),
            Some(Err(error)) => Some(Err(error.to_string())),
            None => Some(Err("the response ended before its last line".to_owned())),
        };
        Box::new(std::iter::from_fn(next_row).fuse())
    }

    /// Reads the response of a server of release 0.2 or earlier, during a rolling upgrade.
    fn text_rows(&self, host: &str, response: Response) -> ResponseRows {
        let is_protobuf = self.request.is_protobuf;
        if !is_protobuf && self.columns.iter().any(|column| contains_time(&column.kind)) {
            self.request.tally.note(&format!(
                "server {host} runs an earlier release, which sends TIME values without their milliseconds; upgrade it"
            ));
        }
        // The first line is the header with the schema.
        Box::new(BufReader::new(response).lines().skip(1).map(move |line| {
            let line = line.map_err(|error| error.to_string())?;
            text_row(&line, is_protobuf).ok_or(line)
        }))
    }
}

/// Returns the message in the body of an error response, without the statement, which the client's own error repeats.
fn error_message(body: String) -> String {
    let error: Json = serde_json::from_str(&body).unwrap_or_default();
    error["message"]
        .as_str()
        .and_then(|message| message.split("\nStatement: ").next())
        .map_or(body, str::to_owned)
}

fn contains_time(kind: &SqlType) -> bool {
    match kind {
        SqlType::Array(element) => contains_time(element),
        SqlType::Map(key, value) => contains_time(key) || contains_time(value),
        SqlType::Struct(fields) => fields.iter().any(|field| contains_time(&field.kind)),
        scalar => *scalar == SqlType::Time,
    }
}

/// Parses a line in one of ksqlDB's formats: a JSON array, or an object with a Protobuf message.
fn text_row(line: &str, is_protobuf: bool) -> Option<AnswerRow> {
    if !is_protobuf {
        return line.starts_with('[').then(|| AnswerRow::Written(line.to_owned()));
    }
    // The line is an element of a JSON array.
    let frame: QueryFrame = serde_json::from_str(line.trim_end_matches([',', ']'])).ok()?;
    Some(AnswerRow::Written(frame.row?.protobuf_bytes?.get().to_owned()))
}

/// Sends a heartbeat and returns the store lags of `host`, or `None` if it does not respond.
pub(super) fn heartbeat(
    http: &ServerConfig,
    host: &str,
    own: &str,
    caller: &Caller,
    now_ms: i64,
) -> Option<HostStoreLags> {
    let body = to_text(&Heartbeat { host_info: own, timestamp_ms: now_ms });
    let client = caller.client(http, Timeouts::total(HEARTBEAT_TIMEOUT));
    let request =
        client.request(Method::POST, &(http.url(host) + "/heartbeat")).body("application/json", body);
    let answer = request.send().ok()?.text().ok()?;
    from_json::<PeerResponse>(&serde_json::from_str(&answer).ok()?).host_store_lags
}
