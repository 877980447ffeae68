//! How requests are answered.

use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value as Json, json};

use crate::worker::{RequestError, explain};

/// An answer, or an error that becomes one.
pub(super) type Answer = Result<Response, ErrorAnswer>;

/// `{"error_code":..,"message":".."}`.
pub(super) struct ErrorAnswer {
    status: StatusCode,
    message: String,
}

impl ErrorAnswer {
    /// Says that a request is wrong.
    pub(super) fn bad_request(message: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.into() }
    }

    /// Says that something is wrong here.
    pub(super) fn failed(message: impl ToString) -> Self {
        Self { status: StatusCode::INTERNAL_SERVER_ERROR, message: message.to_string() }
    }

    /// Says that whoever asks may not.
    pub(super) fn forbidden(message: impl Into<String>) -> Self {
        Self { status: StatusCode::FORBIDDEN, message: message.into() }
    }

    /// Says that there is no such thing.
    pub(super) fn unknown(message: impl Into<String>) -> Self {
        Self { status: StatusCode::NOT_FOUND, message: message.into() }
    }
}

impl From<RequestError> for ErrorAnswer {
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

impl IntoResponse for ErrorAnswer {
    fn into_response(self) -> Response {
        let body = json!({ "error_code": self.status.as_u16(), "message": self.message });
        with_status(self.status, &body)
    }
}

/// Answers 200 with JSON.
pub(super) fn ok(body: &Json) -> Answer {
    Ok(with_status(StatusCode::OK, body))
}

/// Answers with JSON.
pub(super) fn with_status(status: StatusCode, body: &Json) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

/// Answers without a body.
pub(super) fn empty(status: StatusCode) -> Answer {
    Ok(status.into_response())
}

/// Answers for a path that is not there.
pub(super) async fn not_found(uri: Uri) -> ErrorAnswer {
    ErrorAnswer::unknown(format!("HTTP 404 Not Found: {}", uri.path()))
}

/// Gives an error the form that all errors have: those that the framework makes are texts.
pub(super) async fn in_one_form(answer: Response) -> Response {
    const MAX_TEXT_BYTES: usize = 4096;
    let status = answer.status();
    let is_json = answer.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if is_json || !(status.is_client_error() || status.is_server_error()) {
        return answer;
    }
    let text = axum::body::to_bytes(answer.into_body(), MAX_TEXT_BYTES).await.unwrap_or_default();
    let message = match String::from_utf8_lossy(&text).trim() {
        "" => format!("HTTP {status}"),
        text => format!("HTTP {status}: {text}"),
    };
    ErrorAnswer { status, message }.into_response()
}

/// Reads the JSON of a request.
pub(super) fn parse(body: &str) -> Result<Json, ErrorAnswer> {
    serde_json::from_str(body.trim_start_matches('\u{feff}'))
        .map_err(|error| ErrorAnswer::bad_request(format!("The request is no JSON: {error}")))
}
