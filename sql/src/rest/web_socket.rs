//! `/ws/query`: streams query rows over a WebSocket, one text frame per row.
//!
//! ```text
//! -> GET /ws/query?request={"ksql":"SELECT V FROM S EMIT CHANGES;","streamsProperties":{}}
//! <- [{"name":"V","schema":{"type":"STRING","fields":null,"memberSchema":null}}]
//! <- {"row":{"columns":["a"]}}
//! <- {"error":"done"}
//! ```
//!
//! The last frame gives the reason for closing, even on success. `PRINT` has no schema frame, and its lines
//! are JSON strings.

use std::sync::Arc;

use axum::extract::ws::{CloseFrame, Message, WebSocket};
use axum::extract::{RawQuery, State, WebSocketUpgrade};
use axum::response::Response;
use tidemill_sql_ksql::engine::AnswerRow;
use tokio::sync::mpsc;

use super::row_text::{ResponseFormat, RowText, fields};
use super::rows::ROWS_PER_CHUNK;
use crate::responses::{ClosingFrame, FieldInfo, to_text};
use crate::server::{Caller, Instance, QueryOutput, Request, RequestError, Rows, blocking};

/// Close codes (RFC 6455, 7.4.1) for a completed and a rejected query.
const DONE: u16 = 1000;
const REFUSED: u16 = 1003;
/// The maximum length of the reason in a close frame.
const MAX_REASON_BYTES: usize = 123;

pub(super) async fn query(
    State(instance): State<Arc<Instance>>,
    caller: Caller,
    RawQuery(query): RawQuery,
    upgrade: WebSocketUpgrade,
) -> Response {
    upgrade.on_upgrade(move |mut socket| async move {
        let query = query.unwrap_or_default();
        let started = tokio::select! {
            started = frames(instance, caller, &query) => started,
            () = closed(&mut socket) => return,
        };
        let (code, reason) = match started {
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

/// Completes when the client has left.
async fn closed(socket: &mut WebSocket) {
    while socket
        .recv()
        .await
        .is_some_and(|received| received.is_ok_and(|message| !matches!(message, Message::Close(_))))
    {}
}

/// The source of a socket's frames.
enum FrameSource {
    Rows(Box<Rows>, RowText, Option<Vec<FieldInfo>>),
    /// The lines of `PRINT`.
    Lines(mpsc::Receiver<String>),
}

/// Starts the query in the `request` parameter of a URL's query string.
async fn frames(instance: Arc<Instance>, caller: Caller, query: &str) -> Result<FrameSource, RequestError> {
    let request = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "request");
    let missing = || RequestError::BadRequest("Error parsing request: missing request parameter".to_owned());
    let mut request = Request::read(&request.ok_or_else(missing)?.1, caller)?;
    let client_token = Arc::new(());
    request.client_token = Some(Arc::downgrade(&client_token));
    Ok(match blocking(move || instance.queries.query(&request)).await? {
        QueryOutput::Rows(answer) => {
            let schema = fields(&answer);
            let text = RowText::new(&answer, ResponseFormat::Objects)?;
            FrameSource::Rows(Box::new(Rows::of(*answer)), text, Some(schema))
        }
        QueryOutput::Lines(lines) => FrameSource::Lines(lines),
    })
}

impl FrameSource {
    /// Returns the next frames, or an empty list at the end.
    async fn next(&mut self) -> Vec<String> {
        match self {
            Self::Rows(rows, text, schema) => {
                if let Some(schema) = schema.take() {
                    return vec![to_text(&schema)];
                }
                let found = rows.next(ROWS_PER_CHUNK).await;
                let object = |row: &AnswerRow| {
                    let mut object = String::new();
                    text.object(row, &mut object);
                    object
                };
                found.iter().map(object).collect()
            }
            Self::Lines(lines) => {
                let line = lines.recv().await;
                line.iter().map(|line| to_text(&line.trim_end())).collect()
            }
        }
    }
}

/// Sends all frames, and returns whether the client is still connected.
async fn send(mut frames: FrameSource, socket: &mut WebSocket) -> bool {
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
    let last = Message::text(to_text(&ClosingFrame { error: reason }));
    for message in [last, closing] {
        if socket.send(message).await.is_err() {
            // The client has disconnected.
            return;
        }
    }
}
