//! Handlers for `/clusterStatus`, `/heartbeat`, `/lag` and `/ksql/terminate`.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use serde_json::Value as Json;

use super::response::{HandlerResult, ok};
use crate::responses::PeerResponse;
use crate::server::{Caller, Instance, RequestError, blocking};

type Server = State<Arc<Instance>>;

fn read(body: &str) -> Result<Json, RequestError> {
    serde_json::from_str(body)
        .map_err(|error| RequestError::BadRequest(format!("Could not parse the request: {error}")))
}

pub(super) async fn status(State(instance): Server, caller: Caller, headers: HeaderMap) -> HandlerResult {
    let status = blocking(move || Ok(instance.cluster.cluster_status(&caller))).await?;
    ok(&headers, &status)
}

/// Responds to another server's heartbeat, and includes the store lags to save a second request.
pub(super) async fn heartbeat(State(instance): Server, headers: HeaderMap, body: String) -> HandlerResult {
    read(&body)?;
    ok(&headers, &PeerResponse { is_ok: true, host_store_lags: Some(instance.cluster.store_lags()) })
}

/// Accepts and ignores a ksqlDB lag report. Tidemill servers fetch lags on demand.
pub(super) async fn lag(headers: HeaderMap, body: String) -> HandlerResult {
    read(&body)?;
    ok(&headers, &PeerResponse { is_ok: true, host_store_lags: None })
}

pub(super) async fn terminate(
    State(instance): Server,
    caller: Caller,
    headers: HeaderMap,
    body: String,
) -> HandlerResult {
    let request = read(&body)?;
    let patterns = request["deleteTopicList"].as_array().into_iter().flatten();
    let patterns: Vec<String> = patterns.filter_map(Json::as_str).map(str::to_owned).collect();
    let terminated = blocking(move || instance.cluster.terminate_cluster(&caller, &patterns)).await?;
    ok(&headers, &[terminated])
}
