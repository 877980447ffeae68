//! Serves `/metrics`, `/health/live` and `/health/ready` on `http.listener`.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::routing::get;
use tidemill_http::RequestGuard;
use tidemill_http::metrics::{Registry, respond};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::broker_state::BrokerState;
use crate::cluster::health::Problem;
use crate::cluster::node::Startup;
use crate::disk_space;
use crate::environment::blocking;
use crate::metrics::{groups, logs};

/// Serves until `stopping` turns true.
pub(crate) async fn run(
    listener: TcpListener,
    address: SocketAddr,
    broker: Arc<BrokerState>,
    mut stopping: watch::Receiver<bool>,
) {
    let router = Router::new()
        .route("/metrics", get(metrics))
        .route("/health/live", get(async || "live\n"))
        .route("/health/ready", get(ready))
        .with_state(Arc::clone(&broker));
    let guard = RequestGuard::new(&broker.config.fixed);
    let guard = guard.allowing_host(broker.config.http_listener.as_deref().unwrap_or_default());
    let router = guard.protect(router, address);
    let stopped = async move {
        // An error means that the broker has already been dropped.
        let _ = stopping.wait_for(|stopping| *stopping).await;
    };
    if let Err(error) = axum::serve(listener, router).with_graceful_shutdown(stopped).await {
        tracing::error!(%error, "the HTTP listener failed");
    }
}

async fn metrics(State(broker): State<Arc<BrokerState>>) -> impl IntoResponse {
    broker.metrics.set_fetch_sessions(broker.fetch_sessions.counts());
    broker.metrics.replication.update(&broker);
    let mut scraped = Registry::default();
    groups::collect(&broker, &mut scraped).await;
    blocking(|| {
        logs::collect(&broker, &mut scraped);
        respond(&[&broker.metrics.registry, &scraped])
    })
}

/// Ready means that every local partition accepts writes, and that the node is a working member of its cluster.
async fn ready(State(broker): State<Arc<BrokerState>>) -> impl IntoResponse {
    let problems = broker.cluster.as_ref().map(|cluster| cluster.health.problems()).unwrap_or_default();
    let mut lines: Vec<String> = problems.iter().map(|(_, message)| format!("{message}\n")).collect();
    lines.dedup();
    let details = lines.concat();
    let is_starting =
        broker.cluster.as_ref().is_some_and(|cluster| *cluster.startup.borrow() != Startup::Ready);
    if is_starting || problems.iter().any(|(problem, _)| *problem != Problem::Voters) {
        let summary = if is_starting { "this node has not joined its cluster yet\n" } else { "" };
        return (StatusCode::SERVICE_UNAVAILABLE, format!("{summary}{details}"));
    }
    let path = broker.data_dir_path();
    let failed = broker.partitions.all().iter().filter(|partition| partition.has_failed()).count();
    if disk_space::is_full(path) {
        (StatusCode::SERVICE_UNAVAILABLE, format!("the disk of {} is full\n", path.display()))
    } else if failed == 0 {
        (StatusCode::OK, format!("ready\n{details}"))
    } else {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("{failed} partitions reject writes after a failed sync; see the log\n"),
        )
    }
}
