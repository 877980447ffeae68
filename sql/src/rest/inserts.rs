//! `/inserts-stream`: produces rows as they arrive, and acknowledges each while the request is still open.
//!
//! ```text
//! -> {"target":"ORDERS"}
//! -> {"ID":"a","AMOUNT":1}
//! <- {"seq":0,"status":"ok"}
//! ```
//!
//! A client that accepts `application/json` gets the acknowledgements as an array. A client that sends more
//! than the socket buffers hold must read acknowledgements concurrently, which HTTP/1.1 clients may not
//! support.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::{Body, BodyDataStream};
use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use futures_util::{StreamExt, stream};
use serde_json::Value as Json;

use super::response::{HandlerResult, JSON, accepted};
use crate::responses::{InsertAcknowledgement, to_text};
use crate::server::{Caller, Instance, MAX_BODY_BYTES, RequestError, blocking};

pub(super) async fn insert(
    State(instance): State<Arc<Instance>>,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> HandlerResult {
    let mut lines = BodyLines { data: body.into_data_stream(), rest: Vec::new(), has_ended: false };
    let mut first = lines.next().await?.into_iter();
    let head: Json = first.next().and_then(|line| serde_json::from_str(&line).ok()).unwrap_or_default();
    let missing = || {
        RequestError::BadRequest("the first line must name the target: {\"target\":\"STREAM\"}".to_owned())
    };
    let target = head["target"].as_str().ok_or_else(missing)?;
    let target = match target.strip_prefix('`').and_then(|name| name.strip_suffix('`')) {
        Some(quoted) => quoted.to_owned(),
        None => target.to_uppercase(),
    };
    instance.inserts.check_target(&target)?;
    let is_array = accepted(&headers).contains(JSON);
    let media_type = if is_array { JSON } else { "application/vnd.ksqlapi.delimited.v1" };
    let waiting = first.collect();
    let inserts = InsertStream { instance, caller, target, lines, waiting, sequence: 0, is_array };
    let acknowledged = stream::unfold(Some(inserts), |inserts| async move {
        let mut inserts = inserts?;
        let (part, is_last) = inserts.next().await;
        let left = (!is_last).then_some(inserts);
        (!part.is_empty()).then_some((Ok::<_, Infallible>(part), left))
    });
    Ok(([(header::CONTENT_TYPE, media_type)], Body::from_stream(acknowledged)).into_response())
}

/// Splits a streamed request body into lines.
struct BodyLines {
    data: BodyDataStream,
    /// The incomplete last line.
    rest: Vec<u8>,
    has_ended: bool,
}

impl BodyLines {
    /// Returns the next complete lines, or an empty list at the end of the request.
    async fn next(&mut self) -> Result<Vec<String>, RequestError> {
        while !self.has_ended {
            // A disconnect counts as the end of the body.
            let data = self.data.next().await.and_then(Result::ok);
            self.has_ended = data.is_none();
            let data = data.as_deref().unwrap_or(b"\n");
            let end =
                data.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| self.rest.len() + last + 1);
            self.rest.extend_from_slice(data);
            if self.rest.len() - end > MAX_BODY_BYTES {
                self.has_ended = true;
                return Err(RequestError::BadRequest(format!(
                    "a line exceeds the limit of {MAX_BODY_BYTES} bytes"
                )));
            }
            if end == 0 {
                continue;
            }
            let rest = self.rest.split_off(end);
            let whole = std::mem::replace(&mut self.rest, rest);
            let whole = String::from_utf8_lossy(&whole);
            let lines: Vec<String> =
                whole.lines().filter(|line| !line.trim().is_empty()).map(str::to_owned).collect();
            if !lines.is_empty() {
                return Ok(lines);
            }
        }
        Ok(Vec::new())
    }
}

/// An `/inserts-stream` request in progress.
struct InsertStream {
    instance: Arc<Instance>,
    caller: Caller,
    target: String,
    lines: BodyLines,
    /// The rows that arrived together with the first line.
    waiting: Vec<String>,
    /// The sequence number of the next row.
    sequence: u64,
    is_array: bool,
}

impl InsertStream {
    /// Produces the next rows. Returns their acknowledgements, and whether the response is complete.
    async fn next(&mut self) -> (String, bool) {
        let records = match std::mem::take(&mut self.waiting) {
            waiting if waiting.is_empty() => self.lines.next().await,
            waiting => Ok(waiting),
        };
        let written = match records {
            Ok(records) if records.is_empty() => return (self.end().to_owned(), true),
            Ok(records) => {
                let instance = Arc::clone(&self.instance);
                let caller = self.caller.clone();
                let target = self.target.clone();
                blocking(move || Ok(instance.inserts.insert_objects(&caller, &target, &records))).await
            }
            Err(error) => Err(error),
        };
        let mut text = String::new();
        match written {
            Ok(written) => written.into_iter().for_each(|written| self.acknowledge(written, &mut text)),
            Err(error) => self.acknowledge(Err(error), &mut text),
        }
        (text, false)
    }

    fn acknowledge(&mut self, written: Result<Option<String>, RequestError>, text: &mut String) {
        let seq = self.sequence;
        let acknowledgement = match written {
            Ok(warning) => InsertAcknowledgement::Ok { seq, warning },
            Err(error) => {
                InsertAcknowledgement::Error { seq, error_code: error.code(), message: error.to_string() }
            }
        };
        if self.is_array {
            text.push(if self.sequence == 0 { '[' } else { ',' });
        }
        text.push_str(&to_text(&acknowledgement));
        if !self.is_array {
            text.push('\n');
        }
        self.sequence += 1;
    }

    fn end(&self) -> &'static str {
        match (self.is_array, self.sequence) {
            (false, _) => "",
            (true, 0) => "[]",
            (true, _) => "]",
        }
    }
}
