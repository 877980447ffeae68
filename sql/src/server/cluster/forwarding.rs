//! HTTP requests between the servers of a service: forwarded pull queries and heartbeats.
//!
//! A table's partitions are spread over the servers, so the server that receives a pull query forwards it to
//! the others.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::time::Duration;

use serde_json::{Map, Value as Json, json};
use tidemill_http::{Method, Timeouts};
use tidemill_http_server::ServerConfig;

use crate::engine::{AnswerRow, Pages, QueryError};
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

/// Parses a line of another server's response: a JSON array, or an object with a Protobuf message.
fn row(line: &str, is_protobuf: bool) -> Option<AnswerRow> {
    if !is_protobuf {
        return line.starts_with('[').then(|| AnswerRow::Written(line.to_owned()));
    }
    // The line is an element of a JSON array.
    let part = serde_json::from_str::<Json>(line.trim_end_matches([',', ']']));
    let message = part.as_ref().ok().and_then(|part| part.pointer("/row/protobufBytes"));
    message.map(|message| AnswerRow::Written(message.to_string()))
}

/// Forwards a pull query over the table in `topic` to `host`, and returns the rows of the given partitions.
/// `name` is [`PARTITIONS`] or [`STANDBY_PARTITIONS`].
pub(crate) fn rows(
    http: &ServerConfig,
    host: &str,
    request: &Request,
    topic: &str,
    (name, partitions): (&str, &BTreeSet<i32>),
) -> Result<Pages, QueryError> {
    let mut properties: Map<String, Json> =
        request.properties.iter().map(|(name, value)| (name.clone(), value.as_str().into())).collect();
    properties.insert(IS_FORWARDED.to_owned(), topic.into());
    let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
    properties.insert(name.to_owned(), partitions.join(",").into());
    let body =
        json!({ "sql": request.text, "properties": properties, "sessionVariables": request.variables });
    let is_protobuf = request.is_protobuf;
    let form = if is_protobuf { "vnd.ksql.v1+protobuf" } else { "vnd.ksqlapi.delimited.v1" };
    let url = http.url(host) + "/query-stream";
    let host = host.to_owned();
    let failed = move |reason: String| QueryError::RemoteServer { host: host.clone(), reason };
    let mut timeouts = Timeouts::default();
    timeouts.connect = Some(CONNECT_TIMEOUT);
    timeouts.response = Some(TIMEOUT);
    timeouts.read = Some(ROW_TIMEOUT);
    let mut answer = request
        .caller
        .client(http, timeouts)
        .request(Method::POST, &url)
        .body("application/json", body.to_string())
        .header("Accept", format!("application/{form}"))
        .send()
        .map_err(|error| failed(error.to_string()))?;
    if !answer.status.is_success() {
        let reason = answer.text();
        return Err(failed(reason.unwrap_or_else(|error| error.to_string())));
    }
    // The first line is the header with the schema.
    let mut lines = BufReader::new(answer).lines().skip(1);
    Ok(Box::new(std::iter::from_fn(move || {
        let read = lines.by_ref().take(PAGE);
        let row = |line: std::io::Result<String>| {
            let line = line.map_err(|error| failed(error.to_string()))?;
            row(&line, is_protobuf).ok_or_else(|| failed(line))
        };
        match read.map(row).collect::<Result<Vec<AnswerRow>, QueryError>>() {
            Ok(page) if page.is_empty() => None,
            page => Some(page),
        }
    })))
}

/// Sends a heartbeat and returns the store lags of `host`, or `None` if it does not respond.
pub(super) fn heartbeat(
    http: &ServerConfig,
    host: &str,
    own: &str,
    caller: &Caller,
    now_ms: i64,
) -> Option<Json> {
    let body = json!({ "hostInfo": own, "timestamp": now_ms });
    let client = caller.client(http, Timeouts::total(HEARTBEAT_TIMEOUT));
    let request = client
        .request(Method::POST, &(http.url(host) + "/heartbeat"))
        .body("application/json", body.to_string());
    let answer = request.send().ok()?.text().ok()?;
    serde_json::from_str::<Json>(&answer).ok()?.get("hostStoreLags").cloned()
}
