//! The errors of the API, which have the JSON form of Kafka Connect's.

use std::fmt::Display;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use tidemill_client::{AdminError, ItemResults, Recoverable, Recovery};

/// A failed request.
#[derive(Debug)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) message: String,
}

pub(crate) type ApiResult<T = Response> = Result<T, ApiError>;

impl ApiError {
    pub(crate) fn new(status: StatusCode, message: impl Display) -> Self {
        Self { status, message: message.to_string() }
    }

    pub(crate) fn invalid(message: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// Returns the error for a server behind the console that has failed.
    pub(crate) fn upstream(message: impl Display) -> Self {
        Self::new(StatusCode::BAD_GATEWAY, message)
    }
}

impl From<AdminError> for ApiError {
    fn from(error: AdminError) -> Self {
        let status = match &error {
            AdminError::Call { source, .. } if source.is_authentication() => {
                return Self::new(StatusCode::UNAUTHORIZED, "wrong user name or password");
            }
            AdminError::Refused { code, .. } if code.name().ends_with("AUTHORIZATION_FAILED") => {
                StatusCode::FORBIDDEN
            }
            AdminError::Refused { code, .. } if code.name().starts_with("UNKNOWN_TOPIC") => {
                StatusCode::NOT_FOUND
            }
            // A live tail reconnects after any status but 400.
            AdminError::Refused { .. } if error.recovery() == Recovery::Retry => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            AdminError::Refused { .. } => StatusCode::BAD_REQUEST,
            _ => return Self::upstream(format_args!("the Kafka cluster does not respond: {error}")),
        };
        Self::new(status, error)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        (
            self.status,
            ok(&json!({ "error_code": self.status.as_u16(), "message": self.message }))
                .ok()
                .unwrap_or_default(),
        )
            .into_response()
    }
}

/// Responds with JSON.
pub(crate) fn ok(body: &Json) -> ApiResult {
    Ok(([(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response())
}

/// Responds to a change, with the error of the first item that has failed.
pub(crate) fn changed<K, V>(results: ItemResults<K, V>) -> ApiResult {
    results.into_iter().try_for_each(|(_, result)| result.map(drop))?;
    ok(&json!({}))
}

/// Returns the result of a call about one item.
pub(crate) fn only<K, V>(mut results: ItemResults<K, V>) -> ApiResult<V> {
    Ok(results.pop().ok_or_else(|| ApiError::upstream("the cluster's response is empty"))?.1?)
}

/// Parses the JSON body of a request.
pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> ApiResult<T> {
    serde_json::from_slice(body).map_err(|error| ApiError::invalid(format_args!("invalid request: {error}")))
}

/// Runs a call that blocks its thread.
pub(crate) async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> ApiResult<T> + Send + 'static,
) -> ApiResult<T> {
    tokio::task::spawn_blocking(call)
        .await
        .map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error))?
}

#[cfg(test)]
mod tests {
    use tidemill_client::ErrorCode;

    use super::*;

    #[test]
    fn a_retriable_broker_error_is_not_a_bad_request() {
        for (code, status) in [
            (ErrorCode::LeaderNotAvailable, StatusCode::SERVICE_UNAVAILABLE),
            (ErrorCode::UnknownTopicOrPartition, StatusCode::NOT_FOUND),
            (ErrorCode::InvalidPartitions, StatusCode::BAD_REQUEST),
        ] {
            let error = AdminError::Refused { subject: "topic orders".to_owned(), code, message: None };
            assert_eq!(ApiError::from(error).status, status, "{code:?}");
        }
    }
}
