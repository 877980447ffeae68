//! The routes that the pages call. They are not a stable API. Offsets and other 64-bit integers are JSON strings.
//!
//! `cluster`, `topics`, `produce`, `groups`, `streams` and `security` handle the requests about Kafka, and
//! `offsets` lists offsets for them.

mod cluster;
mod groups;
pub(crate) mod offsets;
mod produce;
mod security;
mod streams;
mod topics;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::{any, get, post, put};
use serde_json::json;

use crate::error::{ApiError, ApiResult, ok};
use crate::service::ConsoleState;
use crate::session::Session;
use crate::{browse, proxy, read_only};

pub(crate) fn router(service: Arc<ConsoleState>) -> Router {
    Router::new()
        .route("/session", get(session))
        .route("/cluster", get(cluster::describe))
        .route("/topics", get(topics::list).post(topics::create))
        .route("/topics/{topic}", get(topics::describe).delete(topics::delete))
        .route("/topics/{topic}/config", get(topics::config).put(topics::configure))
        .route("/topics/{topic}/partitions", put(topics::add_partitions))
        .route("/topics/{topic}/offsets/{time}", get(topics::offsets_at))
        .route("/topics/{topic}/records", post(produce::produce))
        .route("/records/search", post(browse::search))
        .route("/groups", get(groups::list))
        .route("/groups/{group}", get(groups::describe).delete(groups::delete))
        .route("/groups/{group}/offsets", put(groups::commit))
        .route("/groups/{group}/topology", get(streams::topology))
        .route("/users", get(security::users))
        .route("/users/{user}", put(security::set_password).delete(security::delete_user))
        .route("/acls", get(security::acls).post(security::add_acl).delete(security::delete_acl))
        .route("/connect/{*path}", any(proxy::forward))
        .route("/sql/{*path}", any(proxy::forward))
        .route("/registry/{*path}", any(proxy::forward))
        .fallback(async || ApiError::new(StatusCode::NOT_FOUND, "no such route"))
        .layer(from_fn_with_state(Arc::clone(&service), read_only::check))
        .with_state(service)
}

async fn session(State(service): State<Arc<ConsoleState>>, Session(user): Session) -> ApiResult {
    let config = &service.config;
    ok(&json!({
        "user": user.name, "isReadOnly": config.is_read_only, "version": env!("CARGO_PKG_VERSION"),
        "hasConnect": config.connect_url.is_some(), "hasSql": config.sql_url.is_some(), "hasRegistry": config.registry_url.is_some(),
    }))
}
