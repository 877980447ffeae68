//! `/ws/query`: rows as they come, each in a frame of text.
//!
//! ```text
//! -> GET /ws/query?request={"ksql":"SELECT V FROM S EMIT CHANGES;","streamsProperties":{}}
//! <- [{"name":"V","schema":{"type":"STRING","fields":null,"memberSchema":null}}]
//! <- {"row":{"columns":["a"]}}
//! <- {"error":"done"}
//! ```
//!
//! The last frame says why the socket is closed, even if nothing is wrong. `PRINT` has no schema, and its lines are texts.

use std::sync::Arc;

use axum::extract::ws::{CloseFrame, Message, WebSocket};
use axum::extract::{RawQuery, State, WebSocketUpgrade};
use axum::http::HeaderMap;
use axum::response::Response;
use serde_json::{Value as Json, json};
use tokio::sync::mpsc;

use super::access::caller;
use super::answer::blocking;
use super::row_text::{Form, RowText, fields};
use super::rows::{ROWS_TOGETHER, Rows};
use crate::engine::AnswerRow;
use crate::server::{Answered, Caller, Instance, Request, RequestError};

/// Why a socket is closed (RFC 6455, 7.4.1): all was said, or the request cannot be answered.
const DONE: u16 = 1000;
const REFUSED: u16 = 1003;
/// A frame that closes a socket has no place for more.
const MAX_REASON_BYTES: usize = 123;

pub(super) async fn query(
    State(instance): State<Arc<Instance>>,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
    upgrade: WebSocketUpgrade,
) -> Response {
    upgrade.on_upgrade(move |mut socket| async move {
        let (code, reason) = match frames(instance, caller(&headers), &query.unwrap_or_default()).await {
            Ok(frames) => {
                if !send(frames, &mut socket).await {
                    return;
                }
                (DONE, "done".to_owned())
            }
            Err(error) => (REFUSED, error.to_string()),
        };
        close(socket, code, &reason).await;
    })
}

/// What is sent.
enum Frames {
    Rows(Box<Rows>, RowText, Option<Json>),
    /// Of `PRINT`.
    Lines(mpsc::Receiver<String>),
}

/// Begins to answer what stands in an address.
async fn frames(instance: Arc<Instance>, caller: Caller, query: &str) -> Result<Frames, RequestError> {
    let request = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "request");
    let missing = || RequestError::BadRequest("Error parsing request: missing request parameter".to_owned());
    let request = Request::read(&request.ok_or_else(missing)?.1, caller)?;
    Ok(match blocking(move || instance.queries.query(&request)).await? {
        Answered::Rows(answer) => {
            let (schema, text) = (fields(&answer), RowText::new(&answer, Form::Objects)?);
            Frames::Rows(Box::new(Rows::of(*answer)), text, Some(schema))
        }
        Answered::Lines(lines) => Frames::Lines(lines),
    })
}

impl Frames {
    /// Returns the next frames; none once there are no more.
    async fn next(&mut self) -> Vec<String> {
        match self {
            Self::Rows(rows, text, schema) => {
                if let Some(schema) = schema.take() {
                    return vec![schema.to_string()];
                }
                let found = rows.next(ROWS_TOGETHER).await;
                let object = |row: &AnswerRow| {
                    let mut object = String::new();
                    text.object(row, &mut object);
                    object
                };
                found.iter().map(object).collect()
            }
            Self::Lines(lines) => {
                let line = lines.recv().await;
                line.iter().map(|line| Json::from(line.trim_end()).to_string()).collect()
            }
        }
    }
}

/// Sends all frames; says whether whoever asked is still there.
async fn send(mut frames: Frames, socket: &mut WebSocket) -> bool {
    loop {
        let next = tokio::select! {
            next = frames.next() => next,
            received = socket.recv() => match received {
                None | Some(Err(_) | Ok(Message::Close(_))) => return false,
                Some(Ok(_)) => continue,
            },
        };
        if next.is_empty() {
            return true;
        }
        for frame in next {
            if socket.send(Message::text(frame)).await.is_err() {
                return false;
            }
        }
    }
}

async fn close(mut socket: WebSocket, code: u16, reason: &str) {
    let ends = reason.char_indices().map(|(start, character)| start + character.len_utf8());
    let end = ends.take_while(|end| *end <= MAX_REASON_BYTES).last().unwrap_or_default();
    let closing = Message::Close(Some(CloseFrame { code, reason: reason[..end].into() }));
    let last = Message::text(json!({ "error": reason }).to_string());
    for message in [last, closing] {
        if socket.send(message).await.is_err() {
            // Whoever asked is gone.
            return;
        }
    }
}
