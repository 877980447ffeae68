//! The rows of a table are spread over the servers of its service: the one that is asked asks the others.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::time::Duration;

use serde_json::{Map, Value as Json, json};
use tidemill_http::{Client, Method, Timeouts};

use crate::engine::{AnswerRow, Pages, QueryError};
use crate::server::access::Caller;
use crate::server::request::Request;

/// What a server is told that is asked by another, not by a user: the topic of the table that is meant. After a rebuild, one server changes
/// over before the other, and rows of both tables do not go together.
const IS_FORWARDED: &str = "ksql.query.pull.skip.forwarding";
/// What it is told besides: which partitions it is asked for, with commas in between. Nobody else is.
pub(crate) const PARTITIONS: &str = "ksql.query.pull.partitions";
/// The same if it is to answer for one that does not: it follows them.
pub(crate) const COPIES: &str = "ksql.query.pull.copies";
/// How long it may take to reach a server: a machine that is gone does not even refuse.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a server may take to begin an answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long it may search for the next row.
const ROW_TIMEOUT: Duration = Duration::from_secs(300);
/// Rows that make a page.
const PAGE: usize = 1_000;
/// How long it may take a server to say that it is there.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the topic of the table that another server asks for; nothing if a user asks.
pub(crate) fn asked_topic(request: &Request) -> Option<&str> {
    request.properties.get(IS_FORWARDED).map(String::as_str)
}

/// Returns the partitions that another server asks for by this name, [`PARTITIONS`] or [`COPIES`]; none if it does not.
pub(crate) fn asked_partitions(request: &Request, name: &str) -> BTreeSet<i32> {
    let partitions = request.properties.get(name).into_iter().flat_map(|listed| listed.split(','));
    partitions.filter_map(|partition| partition.parse().ok()).collect()
}

/// Begins a request to another server, in the name of whoever asked this one.
fn post(client: &Client, url: &str, caller: &Caller, body: &Json) -> tidemill_http::Request {
    let request = client.request(Method::POST, url).body("application/json", body.to_string());
    match caller {
        Caller::Client(Some(authorization)) => request.header("Authorization", authorization),
        _ => request,
    }
}

/// Reads a row as another server writes it: an array in JSON, or an object with a message of Protobuf.
fn row(line: &str, in_messages: bool) -> Option<AnswerRow> {
    if !in_messages {
        return line.starts_with('[').then(|| AnswerRow::Written(line.to_owned()));
    }
    // It is a part of an array.
    let part = serde_json::from_str::<Json>(line.trim_end_matches([',', ']']));
    let message = part.as_ref().ok().and_then(|part| part.pointer("/row/protobufBytes"));
    message.map(|message| AnswerRow::Written(message.to_string()))
}

/// Returns the rows that another server has for a query of the table in this topic, in these partitions: [`PARTITIONS`] or [`COPIES`].
pub(crate) fn rows(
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
    let in_messages = request.in_messages;
    let form = if in_messages { "vnd.ksql.v1+protobuf" } else { "vnd.ksqlapi.delimited.v1" };
    let url = format!("http://{host}/query-stream");
    let host = host.to_owned();
    let failed = move |reason: String| QueryError::RemoteServer { host: host.clone(), reason };
    let mut timeouts = Timeouts::default();
    timeouts.connect = Some(CONNECT_TIMEOUT);
    timeouts.response = Some(TIMEOUT);
    timeouts.read = Some(ROW_TIMEOUT);
    let mut answer = post(&Client::new(timeouts), &url, &request.caller, &body)
        .header("Accept", format!("application/{form}"))
        .send()
        .map_err(|error| failed(error.to_string()))?;
    if !answer.status.is_success() {
        let reason = answer.text();
        return Err(failed(reason.unwrap_or_else(|error| error.to_string())));
    }
    // The first line says what the columns are.
    let mut lines = BufReader::new(answer).lines().skip(1);
    Ok(Box::new(std::iter::from_fn(move || {
        let read = lines.by_ref().take(PAGE);
        let row = |line: std::io::Result<String>| {
            let line = line.map_err(|error| failed(error.to_string()))?;
            row(&line, in_messages).ok_or_else(|| failed(line))
        };
        match read.map(row).collect::<Result<Vec<AnswerRow>, QueryError>>() {
            Ok(page) if page.is_empty() => None,
            page => Some(page),
        }
    })))
}

/// Asks another server whether it is there; it answers with how far its tables are behind.
pub(super) fn heartbeat(host: &str, own: &str, caller: &Caller, now_ms: i64) -> Option<Json> {
    let body = json!({ "hostInfo": own, "timestamp": now_ms });
    let request =
        post(&Client::with_timeout(HEARTBEAT_TIMEOUT), &format!("http://{host}/heartbeat"), caller, &body);
    let answer = request.send().ok()?.text().ok()?;
    serde_json::from_str::<Json>(&answer).ok()?.get("hostStoreLags").cloned()
}
