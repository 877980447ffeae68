//! Forwards `/api/connect/..`, `/api/sql/..` and `/api/registry/..` to the configured servers, as the signed-in user.
//!
//! A response is streamed. The next chunk is read only when the browser has taken the previous one, so a slow browser slows the
//! query and costs the console no memory.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{Method, StatusCode, Uri, header};
use axum::response::IntoResponse;
use bytes::Bytes;
use futures_util::stream::try_unfold;

use crate::error::{ApiError, ApiResult};
use crate::service::ConsoleState;
use crate::session::Session;

/// Returns whether a URL parser would resolve a part of the path to its parent.
fn has_dot_segment(path: &str) -> bool {
    path.split(['/', '\\'])
        .any(|segment| [".", ".."].contains(&&*segment.to_ascii_lowercase().replace("%2e", ".")))
}

pub(crate) async fn forward(
    State(service): State<Arc<ConsoleState>>,
    Session(user): Session,
    method: Method,
    uri: Uri,
    body: Bytes,
) -> ApiResult {
    let config = &service.config;
    let target = uri.path_and_query().map_or("", |target| target.as_str());
    let (server, rest) = target.trim_start_matches('/').split_once('/').unwrap_or_default();
    let (key, base) = match server {
        "connect" => ("connect.url", &config.connect_url),
        "sql" => ("sql.url", &config.sql_url),
        _ => ("schema.registry.url", &config.registry_url),
    };
    let base = base.as_ref().ok_or_else(|| {
        ApiError::new(StatusCode::NOT_IMPLEMENTED, format_args!("the console has no {key}"))
    })?;
    if has_dot_segment(uri.path()) {
        return Err(ApiError::invalid("a name must not be . or .."));
    }
    let mut request = user.http.request(method, &format!("{base}/{rest}"));
    if rest == "query-stream" {
        request = request
            .header("Accept", "application/vnd.ksqlapi.delimited.v1")
            .header("Tidemill-Warnings", "inline");
    }
    if !body.is_empty() {
        request = request.body("application/json", body);
    }
    let response = request
        .stream()
        .await
        .map_err(|error| ApiError::upstream(format_args!("cannot reach {base} ({key}): {error}")))?;
    let status = response.status();
    let chunks = try_unfold(response, async |mut response| {
        response.chunk().await.map(|chunk| Some((chunk?, response)))
    });
    Ok((status, [(header::CONTENT_TYPE, "application/json")], Body::from_stream(chunks)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dot_segments_are_found_in_any_spelling() {
        assert!(["/sql/../x", "/sql/%2E%2e/x", "/sql/a\\..\\x", "/sql/."].into_iter().all(has_dot_segment));
        assert!(!has_dot_segment("/registry/subjects/shop.public..orders-value"));
    }
}
