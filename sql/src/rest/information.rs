//! Handlers for server information, health checks, command statuses and `/is_valid_property`.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use tidemill_http_server::RequestMetrics;

use super::response::{HandlerResult, ok};
use crate::responses::{
    ClusterId, CommandStatuses, EmptyBody, Health, HealthCheck, HealthDetails, InfoResponse, ServerInfo,
    ServerMetadata,
};
use crate::server::{Instance, RequestError, blocking, check_name};

type Server = State<Arc<Instance>>;

/// The ksqlDB release whose API the server implements. Clients check it.
const KSQLDB_VERSION: &str = "0.29.0";

pub(super) async fn root() -> impl IntoResponse {
    Redirect::temporary("/info")
}

pub(super) async fn info(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    let info = ServerInfo {
        version: KSQLDB_VERSION.to_owned(),
        kafka_cluster_id: instance.context.cluster_id().to_owned(),
        ksql_service_id: instance.context.service_id().to_owned(),
        server_status: "RUNNING".to_owned(),
    };
    ok(&headers, &InfoResponse { server: Some(info) })
}

pub(super) async fn health(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    let follows = instance.commands.check_commands().is_ok();
    let reaches = blocking(move || Ok(instance.context.reaches_cluster())).await?;
    let details = HealthDetails {
        metastore: HealthCheck { is_healthy: true },
        kafka: HealthCheck { is_healthy: reaches },
        command_runner: HealthCheck { is_healthy: follows },
    };
    ok(&headers, &Health { is_healthy: reaches && follows, details, server_state: "READY" })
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

fn cluster_id(instance: &Instance) -> ClusterId {
    ClusterId::new(instance.context.cluster_id(), instance.context.service_id())
}

pub(super) async fn metadata(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &ServerMetadata { version: KSQLDB_VERSION, cluster_id: cluster_id(&instance) })
}

pub(super) async fn metadata_id(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &cluster_id(&instance))
}

/// Handles liveness and readiness probes.
pub(super) async fn alive(headers: HeaderMap) -> HandlerResult {
    ok(&headers, &EmptyBody {})
}

pub(super) async fn statuses(State(instance): Server, headers: HeaderMap) -> HandlerResult {
    ok(&headers, &CommandStatuses { command_statuses: instance.commands.statuses() })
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
    ok(&headers, &true)
}
