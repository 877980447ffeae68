//! REST responses: JSON bodies, the error format, and the HTTP status of each request error.

use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value as Json, json};

use crate::worker::{RequestError, explain};

/// The result of a request handler.
pub(super) type RestResult = Result<Response, ErrorResponse>;

/// An error response: `{"error_code":..,"message":".."}`.
pub(super) struct ErrorResponse {
    status: StatusCode,
    message: String,
}

impl ErrorResponse {
    /// Creates a 400 error.
    pub(super) fn bad_request(message: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.into() }
    }

    /// Creates a 500 error.
    pub(super) fn failed(message: impl ToString) -> Self {
        Self { status: StatusCode::INTERNAL_SERVER_ERROR, message: message.to_string() }
    }

    /// Creates a 403 error.
    pub(super) fn forbidden(message: impl Into<String>) -> Self {
        Self { status: StatusCode::FORBIDDEN, message: message.into() }
    }

    /// Creates a 404 error.
    pub(super) fn unknown(message: impl Into<String>) -> Self {
        Self { status: StatusCode::NOT_FOUND, message: message.into() }
    }
}

impl From<RequestError> for ErrorResponse {
    fn from(error: RequestError) -> Self {
        let status = match &error {
            RequestError::UnknownConnector { .. } | RequestError::UnknownTask { .. } => StatusCode::NOT_FOUND,
            RequestError::Exists { .. } | RequestError::NoLeader | RequestError::NotLeader => {
                StatusCode::CONFLICT
            }
            RequestError::Disabled { .. } => StatusCode::FORBIDDEN,
            RequestError::Invalid { .. }
            | RequestError::NotStopped { .. }
            | RequestError::BadRequest { .. }
            | RequestError::Preview { .. } => StatusCode::BAD_REQUEST,
            RequestError::Storage(_)
            | RequestError::Group { .. }
            | RequestError::GroupBehind { .. }
            | RequestError::KeptOffsets { .. }
            | RequestError::Forward { .. } => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self { status, message: explain(&error) }
    }
}

impl IntoResponse for ErrorResponse {
    fn into_response(self) -> Response {
        let body = json!({ "error_code": self.status.as_u16(), "message": self.message });
        with_status(self.status, &body)
    }
}

/// Returns a 200 response with a JSON body.
pub(super) fn ok(body: &Json) -> RestResult {
    Ok(with_status(StatusCode::OK, body))
}

/// Returns a response with a JSON body.
pub(super) fn with_status(status: StatusCode, body: &Json) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

/// Returns a response without a body.
pub(super) fn empty(status: StatusCode) -> RestResult {
    Ok(status.into_response())
}

/// Handles an unknown path.
pub(super) async fn not_found(uri: Uri) -> ErrorResponse {
    ErrorResponse::unknown(format!("HTTP 404 Not Found: {}", uri.path()))
}

/// Converts axum's plain-text error responses to the JSON error format.
pub(super) async fn with_json_errors(response: Response) -> Response {
    const MAX_TEXT_BYTES: usize = 4096;
    let status = response.status();
    let is_json = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if is_json || !(status.is_client_error() || status.is_server_error()) {
        return response;
    }
    let text = axum::body::to_bytes(response.into_body(), MAX_TEXT_BYTES).await.unwrap_or_default();
    let message = match String::from_utf8_lossy(&text).trim() {
        "" => format!("HTTP {status}"),
        text => format!("HTTP {status}: {text}"),
    };
    ErrorResponse { status, message }.into_response()
}

/// Parses a JSON request body.
pub(super) fn parse(body: &str) -> Result<Json, ErrorResponse> {
    serde_json::from_str(body.trim_start_matches('\u{feff}'))
        .map_err(|error| ErrorResponse::bad_request(format!("The request body is not valid JSON: {error}")))
}
