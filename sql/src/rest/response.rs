//! Builds HTTP responses: content negotiation, ksqlDB's error bodies and codes, and `Warning` headers.

use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value as Json, json};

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
pub(super) fn ok(headers: &HeaderMap, body: &Json) -> HandlerResult {
    Ok(([(header::CONTENT_TYPE, media_type(headers))], body.to_string()).into_response())
}

/// Returns the HTTP status and ksqlDB's `error_code` for an error.
pub(super) fn codes(error: &RequestError) -> (StatusCode, u32) {
    match error {
        RequestError::BadRequest(_) | RequestError::Canceled => (StatusCode::BAD_REQUEST, 40_000),
        RequestError::Statement { .. } => (StatusCode::BAD_REQUEST, 40_001),
        RequestError::Endpoint { .. } => (StatusCode::BAD_REQUEST, 40_002),
        RequestError::TooManyQueries => (StatusCode::BAD_REQUEST, 40_003),
        RequestError::Forbidden(_) => (StatusCode::FORBIDDEN, 40_300),
        RequestError::ForbiddenTopic(_) => (StatusCode::FORBIDDEN, 40_301),
        RequestError::NotFound(_) => (StatusCode::NOT_FOUND, 40_400),
        RequestError::Assertion { .. } => (StatusCode::EXPECTATION_FAILED, 41_700),
        RequestError::NoRegistry { .. } => (StatusCode::PRECONDITION_REQUIRED, 42_801),
        RequestError::Connect { status, .. } => {
            let known = StatusCode::from_u16(*status).unwrap_or(StatusCode::BAD_GATEWAY);
            (known, u32::from(known.as_u16()) * 100)
        }
        RequestError::Failed(_) => (StatusCode::INTERNAL_SERVER_ERROR, 50_000),
        RequestError::Behind(_) => (StatusCode::SERVICE_UNAVAILABLE, 50_301),
    }
}

impl IntoResponse for RequestError {
    fn into_response(self) -> Response {
        let (kind, text) = match &self {
            Self::Statement { text, .. }
            | Self::Endpoint { text, .. }
            | Self::Assertion { text, .. }
            | Self::NoRegistry { text } => ("statement_error", Some(text.clone())),
            _ => ("generic_error", None),
        };
        let (status, code) = codes(&self);
        let mut body = json!({ "@type": kind, "error_code": code, "message": self.to_string() });
        if let Some(text) = text {
            body["statementText"] = text.into();
            body["entities"] = json!([]);
        }
        (status, [(header::CONTENT_TYPE, JSON)], body.to_string()).into_response()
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
