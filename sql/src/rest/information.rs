//! Handlers for server information, health checks, command statuses and `/is_valid_property`.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::{Value as Json, json};
use tidemill_http_server::RequestMetrics;

use super::response::{HandlerResult, ok};
use crate::server::{Instance, RequestError, blocking, check_name};

type Server = State<Arc<Instance>>;

/// The ksqlDB release whose API the server implements. Clients check it.
const KSQLDB_VERSION: &str = "0.29.0";

pub(super) async fn root() -> impl IntoResponse {
    Redirect::temporary("/info")
}

pub(super) async fn info(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    let info = json!({
        "version": KSQLDB_VERSION, "kafkaClusterId": instance.context.cluster_id(), "ksqlServiceId": instance.context.service_id(),
        "serverStatus": "RUNNING",
    });
    ok(&headers, &json!({ "KsqlServerInfo": info }))
}

pub(super) async fn health(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    let follows = instance.commands.check_commands().is_ok();
    let reaches = blocking(move || Ok(instance.context.reaches_cluster())).await?;
    let detail = |is_healthy: bool| json!({ "isHealthy": is_healthy });
    let details =
        json!({ "metastore": detail(true), "kafka": detail(reaches), "commandRunner": detail(follows) });
    ok(&headers, &json!({ "isHealthy": reaches && follows, "details": details, "serverState": "READY" }))
}

/// Unlike `/healthcheck`, it reports a problem by its status code.
pub(super) async fn ready(State(instance): Server) -> Response {
    if let Err(error) = instance.commands.check_commands() {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response();
    }
    match blocking(move || Ok(instance.context.reaches_cluster())).await {
        Ok(true) => "ready\n".into_response(),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "the Kafka cluster does not respond\n").into_response(),
    }
}

pub(super) async fn metrics(State(instance): Server, requests: RequestMetrics) -> Response {
    requests.respond(&instance.metrics())
}

/// Returns the Kafka cluster id and the service id.
fn cluster_id(instance: &Instance) -> Json {
    let clusters = json!({ "kafka-cluster": instance.context.cluster_id(), "ksql-cluster": instance.context.service_id() });
    json!({ "id": "", "scope": { "path": [], "clusters": clusters } })
}

pub(super) async fn metadata(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &json!({ "version": KSQLDB_VERSION, "clusterId": cluster_id(&instance) }))
}

pub(super) async fn metadata_id(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &cluster_id(&instance))
}

/// Handles liveness and readiness probes.
pub(super) async fn alive(headers: HeaderMap) -> HandlerResult {
    ok(&headers, &json!({}))
}

pub(super) async fn statuses(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &json!({ "commandStatuses": instance.commands.statuses() }))
}

pub(super) async fn status(
    State(instance): Server,
    Path((kind, entity, action)): Path<(String, String, String)>,
    headers: HeaderMap,
) -> HandlerResult {
    let status = instance.commands.command_status(&format!("{kind}/{entity}/{action}"));
    ok(&headers, &status.ok_or_else(|| RequestError::NotFound("Command not found".to_owned()))?)
}

pub(super) async fn is_valid_property(Path(name): Path<String>, headers: HeaderMap) -> HandlerResult {
    check_name(&name)?;
    ok(&headers, &json!(true))
}
