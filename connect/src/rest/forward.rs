//! Forwards requests that modify connectors to the group leader.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tidemill_http::{HttpError, Timeouts};
use tidemill_http_server::Caller;

use super::response::{ErrorResponse, RestResult};
use crate::worker::{Herder, RequestError, explain};

/// The time limit for a request, as in Kafka Connect.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
/// Marks a forwarded request, so that a leader change cannot cause a forwarding loop.
const FORWARDED: &str = "x-tidemill-forwarded";

/// Middleware that forwards connector changes to the leader. Reads and requests about this worker are handled
/// locally.
pub(super) async fn to_leader(
    State(herder): State<Arc<Herder>>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let changes = !matches!(*request.method(), Method::GET | Method::HEAD);
    let is_of_connectors = request.uri().path().starts_with("/connectors");
    let is_verification = super::verification::is_path(request.uri().path());
    let leader =
        if (changes || is_verification) && is_of_connectors { await_leader(&herder).await } else { None };
    match leader {
        None => next.run(request).await,
        Some(Err(error)) => ErrorResponse::from(error).into_response(),
        Some(Ok(_)) if request.headers().contains_key(FORWARDED) => {
            ErrorResponse::from(RequestError::NotLeader).into_response()
        }
        Some(Ok(leader)) => forward(&herder, &caller, leader, request).await.into_response(),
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

async fn forward(herder: &Herder, caller: &Caller, leader: String, request: Request) -> RestResult {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, super::MAX_BODY_BYTES).await;
    let body = body.map_err(|error| ErrorResponse::bad_request(error.to_string()))?;
    let http = herder.config().http();
    let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
    let client = caller.client(http.peer_client(Timeouts::total(TIMEOUT)));
    let request = client.request(head.method.clone(), &(http.url(&leader) + path));
    let request = request.header(FORWARDED, "true").body("application/json", body);
    let sent = tokio::task::spawn_blocking(move || send(request)).await;
    let failed = |reason: String| ErrorResponse::from(RequestError::Forward { leader, reason });
    match sent {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error)) => Err(failed(explain(&error))),
        Err(error) => Err(failed(error.to_string())),
    }
}

fn send(request: tidemill_http::Request) -> Result<Response, HttpError> {
    let mut response = request.send()?;
    let kept = [header::CONTENT_TYPE, header::LOCATION];
    let headers =
        kept.into_iter().filter_map(|name| Some((name.clone(), response.headers.get(name)?.clone())));
    let headers: HeaderMap = headers.collect();
    Ok((response.status, headers, response.text()?).into_response())
}
