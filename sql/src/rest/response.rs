//! Builds HTTP responses: content negotiation, errors and `Warning` headers.

use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::responses::to_text;
use crate::server::RequestError;

pub(super) const KSQL_JSON: &str = "application/vnd.ksql.v1+json";
pub(super) const JSON: &str = "application/json";

/// The result of a handler. An error is converted to ksqlDB's error response.
pub(super) type HandlerResult = Result<Response, RequestError>;

/// Returns the `Accept` header.
pub(super) fn accepted(headers: &HeaderMap) -> &str {
    headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok()).unwrap_or_default()
}

/// Returns the media type of a JSON response.
pub(super) fn media_type(headers: &HeaderMap) -> &'static str {
    if accepted(headers).contains(KSQL_JSON) { KSQL_JSON } else { JSON }
}

/// Returns a 200 response with a JSON body.
pub(super) fn ok(headers: &HeaderMap, body: &impl Serialize) -> HandlerResult {
    Ok(([(header::CONTENT_TYPE, media_type(headers))], to_text(body)).into_response())
}

impl IntoResponse for RequestError {
    fn into_response(self) -> Response {
        let status =
            u16::try_from(self.code() / 100).ok().and_then(|status| StatusCode::from_u16(status).ok());
        let status = status.unwrap_or(StatusCode::BAD_GATEWAY);
        (status, [(header::CONTENT_TYPE, JSON)], to_text(&self.body())).into_response()
    }
}

/// Handles unknown paths.
pub(super) async fn not_found(uri: Uri) -> RequestError {
    RequestError::NotFound(format!("Path not found: {}", uri.path()))
}

/// Adds a `Warning` header for each warning: `SET`, `INSERT` and queries have no entity that could carry one.
pub(super) fn with_warnings(mut response: Response, warnings: &[String]) -> Response {
    const MAX_WARNINGS: usize = 8;
    const MAX_CHARACTERS: usize = 400;
    for warning in warnings.iter().take(MAX_WARNINGS) {
        let plain = |character: char| {
            if matches!(character, ' '..='~') && !matches!(character, '"' | '\\') { character } else { '?' }
        };
        let text: String = warning.chars().take(MAX_CHARACTERS).map(plain).collect();
        if let Ok(value) = format!("299 - \"{text}\"").parse() {
            response.headers_mut().append(header::WARNING, value);
        }
    }
    response
}
