//! Serves `/metrics` and the checks under `/health` on `http.listener`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::routing::get;
use tidemill_http::RequestGuard;
use tidemill_http::metrics::{Registry, respond};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::broker_state::BrokerState;
use crate::environment::blocking;
use crate::metrics::{failures, groups, logs};
use crate::readiness::{self, Findings};

const MAX_WAIT_SECONDS: u64 = 3_600;
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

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
        .route("/health/in-sync", get(in_sync))
        .route("/health/stoppable", get(stoppable))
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
    failures::collect(&broker, &mut scraped);
    // The other metrics wait for the locks of logs.
    if broker.disk.state().is_hanging {
        return respond(&[&broker.metrics.registry, &scraped]);
    }
    groups::collect(&broker, &mut scraped).await;
    blocking(|| {
        logs::collect(&broker, &mut scraped);
        respond(&[&broker.metrics.registry, &scraped])
    })
}

async fn ready(State(broker): State<Arc<BrokerState>>) -> (StatusCode, String) {
    answer("ready", &readiness::ready(&broker))
}

async fn in_sync(State(broker): State<Arc<BrokerState>>) -> (StatusCode, String) {
    answer("in sync", &readiness::in_sync(&broker))
}

/// `?wait=SECONDS` delays the response until the check passes, for a hook that runs before a stop.
async fn stoppable(
    State(broker): State<Arc<BrokerState>>,
    RawQuery(query): RawQuery,
) -> (StatusCode, String) {
    let seconds = query.map_or(Some(0), |query| query.strip_prefix("wait=")?.parse().ok());
    let Some(seconds @ ..=MAX_WAIT_SECONDS) = seconds else {
        return (
            StatusCode::BAD_REQUEST,
            format!("expected no query, or wait=SECONDS up to {MAX_WAIT_SECONDS}\n"),
        );
    };
    let deadline = Instant::now() + Duration::from_secs(seconds);
    loop {
        let findings = readiness::stoppable(&broker);
        if findings.obstacles.is_empty() || Instant::now() >= deadline || *broker.stopping.borrow() {
            return answer("stoppable", &findings);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn answer(success: &str, findings: &Findings) -> (StatusCode, String) {
    let lines: String =
        findings.obstacles.iter().chain(&findings.remarks).map(|line| format!("{line}\n")).collect();
    if findings.obstacles.is_empty() {
        (StatusCode::OK, format!("{success}\n{lines}"))
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, lines)
    }
}
