//! The REST API of ksqlDB, over HTTP/1.1 and HTTP/2.
//!
//! * Handlers: `statements` (`/ksql`), `rows` and `web_socket` (queries), `inserts`, `load`, `information` (this
//!   server) and `cluster` (all servers).
//! * Responses: `response` builds bodies and errors, `row_text` encodes rows,
//!   `notices` adds warnings, and `chunks` streams bodies.
//! * `access` authorizes every request first, and `connections` closes idle connections.

mod access;
mod chunks;
mod cluster;
mod connections;
mod information;
mod inserts;
mod load;
mod notices;
mod response;
mod row_text;
mod rows;
mod statements;
mod web_socket;

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{any, get, post};

use crate::server::Instance;
pub(crate) use connections::Connections;

/// Builds the router. A headless server has only the information and cluster status routes.
pub(crate) fn router(instance: Arc<Instance>) -> Router {
    let mut router = Router::new()
        .route("/", get(information::root))
        .route("/info", get(information::info))
        .route("/healthcheck", get(information::health))
        .route("/chc/ready", get(information::alive))
        .route("/chc/live", get(information::alive))
        .route("/health/live", get(information::alive))
        .route("/health/ready", get(information::ready))
        .route("/metrics", get(information::metrics))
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
            .route("/load", post(load::load))
            .route("/ws/query", any(web_socket::query));
    }
    router
        .fallback(response::not_found)
        .layer(from_fn_with_state(Arc::clone(&instance), access::check))
        .with_state(instance)
}
