//! Forwards requests that modify connectors to the group leader.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tidemill_http::{Client, HttpError};

use super::response::{ErrorResponse, RestResult};
use crate::worker::{Herder, RequestError, explain};

/// The time limit for a request, as in Kafka Connect.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
/// The size limit for a request body.
pub(super) const MAX_BODY_BYTES: usize = 1024 * 1024;
/// Marks a forwarded request, so that a leader change cannot cause a forwarding loop.
const FORWARDED: &str = "x-tidemill-forwarded";

/// Middleware that forwards connector changes to the leader. Reads and requests about this worker are handled
/// locally.
pub(super) async fn to_leader(State(herder): State<Arc<Herder>>, request: Request, next: Next) -> Response {
    let changes = !matches!(*request.method(), Method::GET | Method::HEAD);
    let is_of_connectors = request.uri().path().starts_with("/connectors");
    let leader = if changes && is_of_connectors { await_leader(&herder).await } else { None };
    match leader {
        None => next.run(request).await,
        Some(Err(error)) => ErrorResponse::from(error).into_response(),
        Some(Ok(_)) if request.headers().contains_key(FORWARDED) => {
            ErrorResponse::from(RequestError::NotLeader).into_response()
        }
        Some(Ok(leader)) => forward(leader, request).await.into_response(),
    }
}

/// Like [`Herder::other_leader`], but first waits for a rebalance, such as the one that follows startup.
async fn await_leader(herder: &Herder) -> Option<Result<String, RequestError>> {
    const POLL: Duration = Duration::from_millis(50);
    const MAX_POLLS: u32 = 200;
    for _ in 0..MAX_POLLS {
        match herder.other_leader() {
            Some(Err(_)) => tokio::time::sleep(POLL).await,
            known => return known,
        }
    }
    herder.other_leader()
}

async fn forward(leader: String, request: Request) -> RestResult {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, MAX_BODY_BYTES).await;
    let body = body.map_err(|error| ErrorResponse::bad_request(error.to_string()))?;
    let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
    let (method, url) = (head.method.clone(), format!("http://{leader}{path}"));
    // The leader authorizes the request again.
    let authorization = head.headers.get(header::AUTHORIZATION).cloned();
    let sent = tokio::task::spawn_blocking(move || send(method, &url, authorization, &body)).await;
    let failed = |reason: String| ErrorResponse::from(RequestError::Forward { leader, reason });
    match sent {
        Ok(Ok((status, headers, body))) => Ok((status, headers, body).into_response()),
        Ok(Err(error)) => Err(failed(explain(&error))),
        Err(error) => Err(failed(error.to_string())),
    }
}

fn send(
    method: Method,
    url: &str,
    authorization: Option<HeaderValue>,
    body: &Bytes,
) -> Result<(StatusCode, HeaderMap, String), HttpError> {
    let request = Client::with_timeout(TIMEOUT).request(method, url);
    let mut request = request.header(FORWARDED, "true").body("application/json", body.clone());
    if let Some(authorization) = authorization {
        request = request.header("Authorization", authorization);
    }
    let mut response = request.send()?;
    let kept = [header::CONTENT_TYPE, header::LOCATION];
    let headers =
        kept.into_iter().filter_map(|name| Some((name.clone(), response.headers.get(name)?.clone())));
    let headers: HeaderMap = headers.collect();
    Ok((response.status, headers, response.text()?))
}
