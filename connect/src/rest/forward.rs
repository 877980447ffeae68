//! Requests that change something go to the worker that leads the group, whichever was asked.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tidemill_http::{Client, HttpError};

use super::answer::{Answer, ErrorAnswer};
use crate::worker::{Herder, RequestError, explain};

/// How long a request may take, as with Kafka Connect.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
/// What a request may have.
pub(super) const MAX_BODY_BYTES: usize = 1024 * 1024;
/// Marks what was forwarded: leaders may change meanwhile, and requests must not go around in circles.
const FORWARDED: &str = "x-tidemill-forwarded";

/// Answers here what is only asked, and what is about this worker.
pub(super) async fn to_leader(State(herder): State<Arc<Herder>>, request: Request, next: Next) -> Response {
    let changes = !matches!(*request.method(), Method::GET | Method::HEAD);
    let is_of_connectors = request.uri().path().starts_with("/connectors");
    let leader = herder.other_leader().filter(|_| changes && is_of_connectors);
    match leader {
        None => next.run(request).await,
        Some(Err(error)) => ErrorAnswer::from(error).into_response(),
        Some(Ok(_)) if request.headers().contains_key(FORWARDED) => {
            ErrorAnswer::from(RequestError::NotLeader).into_response()
        }
        Some(Ok(leader)) => forward(leader, request).await.into_response(),
    }
}

async fn forward(leader: String, request: Request) -> Answer {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, MAX_BODY_BYTES).await;
    let body = body.map_err(|error| ErrorAnswer::bad_request(error.to_string()))?;
    let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
    let (method, url) = (head.method.clone(), format!("http://{leader}{path}"));
    // The leader wants to know who asks, too.
    let authorization = head.headers.get(header::AUTHORIZATION).cloned();
    let asked = tokio::task::spawn_blocking(move || ask(method, &url, authorization, &body)).await;
    let failed = |reason: String| ErrorAnswer::from(RequestError::Forward { leader, reason });
    match asked {
        Ok(Ok((status, headers, body))) => Ok((status, headers, body).into_response()),
        Ok(Err(error)) => Err(failed(explain(&error))),
        Err(error) => Err(failed(error.to_string())),
    }
}

fn ask(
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
    let mut answer = request.send()?;
    let kept = [header::CONTENT_TYPE, header::LOCATION];
    let headers = kept.into_iter().filter_map(|name| Some((name.clone(), answer.headers.get(name)?.clone())));
    let headers: HeaderMap = headers.collect();
    Ok((answer.status, headers, answer.text()?))
}
