//! The REST API of Kafka Connect: JSON in and out, errors as `{"error_code":404,"message":".."}`.
//!
//! `connectors` and `offsets` are about connectors, `plugins` about what can be run, `loggers` about what is logged, `answer` is how
//! all of them answer. What is not for this worker goes on to another (`forward`). Before anything comes of a request it passes
//! `access`: there it is decided who may ask for what.

mod access;
mod answer;
mod connectors;
mod forward;
mod loggers;
mod offsets;
mod plugins;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use serde_json::json;

use self::answer::{Answer, ErrorAnswer, in_one_form, ok, with_status};
use crate::metrics;
use crate::worker::Herder;

/// How long a worker may be busy before it is not healthy (KIP-1017).
const PATIENCE: Duration = Duration::from_secs(10);

/// Returns what answers requests.
pub(crate) fn router(herder: Arc<Herder>) -> Router {
    Router::new()
        .route("/", get(root))
        .route("/health", get(health))
        .route("/connectors", get(connectors::list).post(connectors::create))
        .route("/connectors/{name}", get(connectors::info).delete(connectors::delete))
        .route(
            "/connectors/{name}/config",
            get(connectors::config).put(connectors::put_config).patch(connectors::patch_config),
        )
        .route("/connectors/{name}/status", get(connectors::status))
        .route("/connectors/{name}/restart", post(connectors::restart))
        .route("/connectors/{name}/pause", put(connectors::pause))
        .route("/connectors/{name}/resume", put(connectors::resume))
        .route("/connectors/{name}/stop", put(connectors::stop))
        .route("/connectors/{name}/tasks", get(connectors::tasks))
        .route("/connectors/{name}/tasks/{task}/status", get(connectors::task_status))
        .route("/connectors/{name}/tasks/{task}/restart", post(connectors::restart_task))
        .route("/connectors/{name}/topics", get(connectors::topics))
        .route("/connectors/{name}/topics/reset", put(connectors::reset_topics))
        .route("/connectors/{name}/offsets", get(offsets::get).patch(offsets::patch).delete(offsets::delete))
        .route("/connector-plugins", get(plugins::list))
        .route("/connector-plugins/{class}/config", get(plugins::definition))
        .route("/connector-plugins/{class}/config/validate", put(plugins::validate))
        .route("/connector-plugins/{class}/config/preview", put(plugins::preview))
        .route("/admin/loggers", get(loggers::list))
        .route("/admin/loggers/{logger}", get(loggers::get).put(loggers::put))
        .route("/metrics", get(figures))
        .fallback(answer::not_found)
        .layer(from_fn_with_state(Arc::clone(&herder), forward::to_leader))
        .layer(from_fn_with_state(Arc::clone(&herder), access::check))
        .layer(DefaultBodyLimit::max(forward::MAX_BODY_BYTES))
        .layer(from_fn(run_to_the_end))
        .with_state(herder)
}

/// Does what a request asks even if whoever sent it does not wait for the answer: half a change would be worse than either.
async fn run_to_the_end(request: Request, next: Next) -> Response {
    let answered = tokio::time::timeout(forward::TIMEOUT, tokio::spawn(next.run(request))).await;
    match answered {
        Ok(Ok(answer)) => in_one_form(answer).await,
        Ok(Err(error)) => ErrorAnswer::failed(&error).into_response(),
        Err(_) => ErrorAnswer::failed("Request timed out. The worker goes on with it.").into_response(),
    }
}

async fn root(State(herder): State<Arc<Herder>>) -> Answer {
    let version = env!("CARGO_PKG_VERSION");
    ok(&json!({ "version": version, "commit": "", "kafka_cluster_id": herder.cluster_id() }))
}

async fn figures(State(herder): State<Arc<Herder>>) -> Answer {
    const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    let text = metrics::render(&herder).await.map_err(ErrorAnswer::failed)?;
    Ok(([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response())
}

async fn health(State(herder): State<Arc<Herder>>) -> Answer {
    if let Some(message) = herder.outage() {
        let body = json!({ "status": "unhealthy", "message": message });
        return Ok(with_status(StatusCode::INTERNAL_SERVER_ERROR, &body));
    }
    // Whoever changes something is done in time, or the worker is not healthy.
    if tokio::time::timeout(PATIENCE, herder.rest()).await.is_err() {
        let message = "A change of connectors lasts for longer than 10 s.";
        let body = json!({ "status": "unhealthy", "message": message });
        return Ok(with_status(StatusCode::INTERNAL_SERVER_ERROR, &body));
    }
    ok(
        &json!({ "status": "healthy", "message": "Worker has completed startup and is ready to handle requests." }),
    )
}
