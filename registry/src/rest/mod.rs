//! Confluent's REST API. `call` parses and authorizes a request; `subjects`, `schemas` and `settings` handle it.

mod call;
mod schemas;
mod settings;
mod subjects;

use std::sync::Arc;

use axum::Router;
use axum::response::Response;
use axum::routing::{MethodFilter, get, on};
use serde_json::{Value as Json, json};
use tidemill_http::metrics::{Registry, gauge, single};
use tidemill_http_server::RequestMetrics;
use tidemill_schemas::SchemaType;
use tower_http::normalize_path::NormalizePath;

pub(crate) use call::RestState;

use self::call::{Handler, RestCall, respond};
use crate::error::ApiError;

/// Twice the longest schema, which JSON escaping can double.
pub(crate) const MAX_BODY_BYTES: usize = 2 * tidemill_schemas::limits::MAX_SCHEMA_BYTES + (64 << 10);

/// The prefixes under which the routes are served again. A client may encode the dot, to keep it in the path.
const DEFAULT_CONTEXT_PATHS: [&str; 3] = ["/contexts/.", "/contexts/%2E", "/contexts/%2e"];

const GET: MethodFilter = MethodFilter::GET;
const POST: MethodFilter = MethodFilter::POST;
const PUT: MethodFilter = MethodFilter::PUT;
const DELETE: MethodFilter = MethodFilter::DELETE;

const ROUTES: [(MethodFilter, &str, Handler); 38] = [
    (GET, "/", |_| Ok(json!({}))),
    (POST, "/", |_| Ok(json!({}))),
    (GET, "/v1/metadata/id", cluster_ids),
    (GET, "/v1/metadata/version", |_| Ok(json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "" }))),
    (GET, "/contexts", |_| Ok(json!(["."]))),
    (GET, "/schemas/types", |_| Ok(json!(SchemaType::ALL))),
    (GET, "/schemas", schemas::list),
    (GET, "/schemas/ids/{id}", schemas::by_id),
    (GET, "/schemas/ids/{id}/schema", schemas::by_id),
    (GET, "/schemas/ids/{id}/subjects", schemas::subjects),
    (GET, "/schemas/ids/{id}/versions", schemas::versions),
    (GET, "/schemas/guids/{guid}", schemas::by_id),
    (GET, "/schemas/guids/{guid}/ids", schemas::ids),
    (GET, "/subjects", subjects::list),
    (POST, "/subjects/{subject}", subjects::look_up),
    (DELETE, "/subjects/{subject}", subjects::delete),
    (GET, "/subjects/{subject}/versions", subjects::versions),
    (POST, "/subjects/{subject}/versions", subjects::register),
    (GET, "/subjects/{subject}/versions/{version}", subjects::version),
    (DELETE, "/subjects/{subject}/versions/{version}", subjects::delete_version),
    (GET, "/subjects/{subject}/versions/{version}/schema", subjects::version),
    (GET, "/subjects/{subject}/versions/{version}/referencedby", subjects::referenced_by),
    (POST, "/compatibility/subjects/{subject}/versions", subjects::check),
    (POST, "/compatibility/subjects/{subject}/versions/{version}", subjects::check),
    (GET, "/config", settings::get),
    (PUT, "/config", settings::set_config),
    (DELETE, "/config", settings::delete),
    (GET, "/config/{subject}", settings::get),
    (PUT, "/config/{subject}", settings::set_config),
    (DELETE, "/config/{subject}", settings::delete),
    (GET, "/mode", settings::get),
    (PUT, "/mode", settings::set_mode),
    (DELETE, "/mode", settings::delete),
    (GET, "/mode/{subject}", settings::get),
    (PUT, "/mode/{subject}", settings::set_mode),
    (DELETE, "/mode/{subject}", settings::delete),
    (GET, "/health/live", |_| Ok(json!({}))),
    (GET, "/health/ready", |call| call.service.store.current().map(|_| json!({}))),
];

fn cluster_ids(call: &RestCall) -> Result<Json, ApiError> {
    call.authorize(None, tidemill_access::Operation::Describe)?;
    let clusters = json!({ "kafka-cluster": call.service.store.cluster_id, "schema-registry-cluster": call.service.name });
    Ok(json!({ "scope": { "path": [], "clusters": clusters } }))
}

async fn metrics(requests: RequestMetrics, call: RestCall) -> Response {
    if let Err(denied) = call.authorize(None, tidemill_access::Operation::Describe) {
        return respond(Err(denied));
    }
    let state = call.service.store.cached();
    let mut registry = Registry::default();
    let versions = single(state.in_scope(None).count() as f64);
    gauge(
        &mut registry,
        "kafka_schema_registry_registered_count",
        "Stored versions, including soft-deleted ones",
        versions,
    );
    let bytes = single(state.size_bytes() as f64);
    gauge(
        &mut registry,
        "tidemill_registry_schema_bytes",
        "The size that tidemill.registry.max.bytes limits",
        bytes,
    );
    requests.respond(&registry)
}

pub(crate) fn router(service: Arc<RestState>) -> Router {
    let router = ROUTES.into_iter().fold(Router::new(), |router, (method, path, handler)| {
        router.route(path, on(method, move |call: RestCall| call.run(path, handler)))
    });
    let with_contexts =
        DEFAULT_CONTEXT_PATHS.iter().fold(router.clone(), |all, path| all.nest(path, router.clone()));
    let router = with_contexts
        .route("/metrics", get(metrics))
        .fallback(async || respond(Err(ApiError::NoRoute)))
        .method_not_allowed_fallback(async || respond(Err(ApiError::WrongMethod)));
    Router::new().fallback_service(NormalizePath::trim_trailing_slash(router.with_state(service)))
}
