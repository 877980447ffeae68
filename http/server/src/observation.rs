//! Times each request, and runs it in a tracing span.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use tidemill_http::metrics::{self, Labels, Registry};
use tokio::time::Instant;
use tracing::Instrument as _;

/// OpenTelemetry's buckets for HTTP servers, in seconds.
const BUCKETS: [f64; 14] = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1.0, 2.5, 5.0, 7.5, 10.0];
/// A client can invent other methods, which must not each become a series.
const METHODS: [Method; 7] =
    [Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE, Method::OPTIONS];

/// The request metrics of a server. A handler of `/metrics` extracts them.
#[derive(Clone)]
pub struct RequestMetrics {
    durations: Family<Labels, Histogram, fn() -> Histogram>,
    registry: Arc<Registry>,
}

impl RequestMetrics {
    pub(crate) fn new() -> Self {
        let durations: Family<_, _, fn() -> Histogram> =
            Family::new_with_constructor(|| Histogram::new(BUCKETS));
        let mut registry = Registry::default();
        registry.register(
            "http_server_request_duration_seconds",
            "Time until the response headers",
            durations.clone(),
        );
        Self { durations, registry: Arc::new(registry) }
    }

    /// Responds with the role's metrics, these, and those of the process.
    #[must_use]
    pub fn respond(&self, role: &Registry) -> Response {
        metrics::respond(&[role, &self.registry])
    }
}

impl<S: Sync> FromRequestParts<S> for RequestMetrics {
    type Rejection = StatusCode;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, StatusCode> {
        parts.extensions.get().cloned().ok_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

pub(crate) async fn observe(
    State(metrics): State<RequestMetrics>,
    mut request: Request,
    next: Next,
) -> Response {
    let method =
        METHODS.iter().find(|known| *known == request.method()).map_or("_OTHER", Method::as_str).to_owned();
    // The query string is left out, because it may hold a statement.
    let span = tracing::info_span!("request", %method, path = ?request.uri().path());
    let begun = Instant::now();
    request.extensions_mut().insert(metrics.clone());
    let response = next.run(request).instrument(span.clone()).await;
    let status = response.status().as_u16();
    let elapsed = begun.elapsed();
    span.in_scope(|| tracing::debug!(status, ?elapsed, "responded"));
    let labels = vec![("http_request_method", method), ("http_response_status_code", status.to_string())];
    metrics.durations.get_or_create(&labels).observe(elapsed.as_secs_f64());
    response
}
