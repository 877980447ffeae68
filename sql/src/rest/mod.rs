//! The REST API of ksqlDB, over HTTP/1.1 and HTTP/2.
//!
//! `statements` takes statements, `rows` answers queries, as `web_socket` does, `inserts` takes records, `information` says how the
//! server is, `cluster` how the others are; `answer` is how all of them answer, `row_text` and `value_json` how rows and values are
//! written, `parts` how they go out. `connections` closes those that nobody uses. Every request passes `access` first.

mod access;
mod answer;
mod cluster;
mod connections;
mod information;
mod inserts;
mod notices;
mod parts;
mod row_text;
mod rows;
mod statements;
mod value_json;
mod web_socket;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::from_fn_with_state;
use axum::routing::{any, get, post};

use crate::server::Instance;
pub(crate) use connections::Connections;

/// A request, or one line of `/inserts-stream`, has no more.
const MAX_BODY_BYTES: usize = 10 << 20;

/// Returns what answers requests. A server whose statements are in a file only says how it is.
pub(crate) fn router(instance: Arc<Instance>) -> Router {
    let mut router = Router::new()
        .route("/", get(information::root))
        .route("/info", get(information::info))
        .route("/healthcheck", get(information::health))
        .route("/chc/ready", get(information::alive))
        .route("/chc/live", get(information::alive))
        .route("/v1/metadata", get(information::metadata))
        .route("/v1/metadata/id", get(information::metadata_id))
        .route("/clusterStatus", get(cluster::status))
        .route("/heartbeat", post(cluster::heartbeat))
        .route("/lag", post(cluster::lag));
    if !instance.context.is_headless() {
        router = router
            .route("/status", get(information::statuses))
            .route("/status/{kind}/{entity}/{action}", get(information::status))
            .route("/is_valid_property/{name}", get(information::is_valid_property))
            .route("/ksql", post(statements::execute))
            .route("/ksql/terminate", post(cluster::terminate))
            .route("/query", post(rows::query))
            .route("/query-stream", post(rows::query_stream))
            .route("/close-query", post(rows::close))
            .route("/inserts-stream", post(inserts::insert))
            .route("/ws/query", any(web_socket::query));
    }
    router
        .fallback(answer::not_found)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn_with_state(Arc::clone(&instance), access::check))
        .with_state(instance)
}
