//! Handlers for `/query`, `/query-stream` and `/close-query`, which stream rows as they are produced.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use futures_util::{StreamExt, stream};
use serde_json::Value as Json;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use super::chunks::body;
use super::notices::{INTERVAL, Notices};
use super::response::{HandlerResult, JSON, KSQL_JSON, accepted, media_type, ok, with_warnings};
use super::row_text::{ResponseFormat, RowText};
use crate::postgres::text_values::TextValues;
use crate::responses::EmptyBody;
use crate::server::{self, Caller, FORWARDED_ROWS, ForwardedRows, Instance, QueryOutput, Request};
use crate::server::{RequestError, Rows, blocking};

type Server = State<Arc<Instance>>;

const DELIMITED: &str = "application/vnd.ksqlapi.delimited.v1";
const MESSAGES: &str = "application/vnd.ksql.v1+protobuf";
/// The maximum number of rows in a chunk.
pub(super) const ROWS_PER_CHUNK: usize = 100;

pub(super) async fn query(
    State(instance): Server,
    caller: Caller,
    headers: HeaderMap,
    body: String,
) -> HandlerResult {
    let accepted = accepted(&headers);
    let form = if accepted.contains(MESSAGES) {
        ResponseFormat::Messages
    } else if accepted.contains(DELIMITED) {
        ResponseFormat::Lines
    } else {
        ResponseFormat::Objects
    };
    answer(instance, caller, &headers, &body, form).await
}

pub(super) async fn query_stream(
    State(instance): Server,
    caller: Caller,
    headers: HeaderMap,
    body: String,
) -> HandlerResult {
    let accepted = accepted(&headers);
    let form = if accepted.contains(MESSAGES) {
        ResponseFormat::Messages
    } else if accepted.contains(KSQL_JSON) {
        ResponseFormat::Objects
    } else if accepted.contains(JSON) {
        ResponseFormat::Arrays
    } else {
        ResponseFormat::Lines
    };
    answer(instance, caller, &headers, &body, form).await
}

async fn answer(
    instance: Arc<Instance>,
    caller: Caller,
    headers: &HeaderMap,
    body: &str,
    form: ResponseFormat,
) -> HandlerResult {
    // Dropped with this future when the client disconnects.
    let client_token = Arc::new(());
    let mut request = Request {
        is_protobuf: form == ResponseFormat::Messages,
        client_token: Some(Arc::downgrade(&client_token)),
        ..Request::read(body, caller)?
    };
    let media_type = match form {
        ResponseFormat::Messages => MESSAGES,
        ResponseFormat::Lines => DELIMITED,
        ResponseFormat::Objects | ResponseFormat::Arrays => media_type(headers),
    };
    let warnings = std::mem::take(&mut request.warnings);
    let notices = Notices::new(&request, headers);
    let is_for_server = request.is_forwarded() && accepted(headers).contains(FORWARDED_ROWS);
    let encoder = ForwardedRows::new(&request);
    let wants_text = form == ResponseFormat::Objects
        && headers.get("tidemill-values").is_some_and(|value| value == "text");
    let text_settings = wants_text.then(|| instance.commands.session(&request).query_settings());
    let answered = match instance
        .queries
        .look_up(&mut request)
        .or_else(|| instance.queries.seek_at_once(&mut request))
    {
        Some(answered) => answered?,
        None => blocking(move || instance.queries.query(&request)).await?,
    };
    let response = match answered {
        QueryOutput::Rows(answer) if is_for_server => {
            ([(header::CONTENT_TYPE, FORWARDED_ROWS)], forwarded(*answer, encoder)).into_response()
        }
        QueryOutput::Rows(answer) => {
            let mut encoder = RowText::new(&answer, form)?;
            encoder.text_values = text_settings.map(|settings| TextValues::new(&answer.columns, &settings));
            ([(header::CONTENT_TYPE, media_type)], text(*answer, encoder, notices)).into_response()
        }
        QueryOutput::Lines(printed) => lines(printed).into_response(),
    };
    Ok(with_warnings(response, &warnings))
}

pub(super) async fn close(
    State(instance): Server,
    caller: Caller,
    headers: HeaderMap,
    body: String,
) -> HandlerResult {
    let json: Json = serde_json::from_str(&body).unwrap_or_default();
    let id = json["queryId"].as_str().unwrap_or_default();
    if !instance.open_queries.close_query(&caller, id)? {
        return Err(RequestError::BadRequest(format!("No query with id {id}")));
    }
    ok(&headers, &EmptyBody {})
}

/// Builds the response body of `PRINT`.
fn lines(printed: mpsc::Receiver<String>) -> Body {
    body(stream::unfold(printed, |mut printed| async move { Some((printed.recv().await?, printed)) }))
}

/// Builds a response body that streams the rows of a pull query to the server that forwarded it.
fn forwarded(answer: server::RowStream, encoder: ForwardedRows) -> Body {
    body(stream::unfold(Some((Rows::of(answer), encoder)), |state| async move {
        let (mut rows, encoder) = state?;
        let mut chunk = String::new();
        for row in rows.next(ROWS_PER_CHUNK).await {
            ForwardedRows::write_row(&row, &mut chunk);
        }
        if chunk.is_empty() {
            encoder.write_end(&mut chunk);
            return Some((chunk, None));
        }
        Some((chunk, Some((rows, encoder))))
    }))
}

/// Builds a response body that streams the rows of a query.
fn text(answer: server::RowStream, text: RowText, notices: Notices) -> Body {
    let head = stream::iter([text.head()]);
    // The delimited format needs one chunk per line; see `chunks`.
    let most = if text.form == ResponseFormat::Lines { 1 } else { ROWS_PER_CHUNK };
    let rest = stream::unfold(
        Some((Rows::of(answer), text, notices, Instant::now() + INTERVAL)),
        move |left| async move {
            let (mut rows, text, mut notices, mut due) = left?;
            let mut part = String::new();
            while part.is_empty() {
                let found = if notices.is_inline {
                    timeout_at(due, rows.next(most)).await.ok()
                } else {
                    Some(rows.next(most).await)
                };
                let is_end = found.as_ref().is_some_and(Vec::is_empty);
                found.iter().flatten().for_each(|row| text.row(row, &mut part));
                if is_end || (notices.is_inline && Instant::now() >= due) {
                    notices.take_new().iter().for_each(|warning| text.warning(warning, &mut part));
                    due = Instant::now() + INTERVAL;
                }
                if is_end {
                    part += &text.end(rows.final_message(), &notices.at_end());
                    return (!part.is_empty()).then_some((part, None));
                }
            }
            Some((part, Some((rows, text, notices, due))))
        },
    );
    body(head.chain(rest))
}
