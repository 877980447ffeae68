//! `/connectors/NAME/verification`: starts, follows and cancels the comparison of a connector with its tables.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use tidemill_http_server::Caller;

use super::access::authorize_topics;
use super::response::{ErrorResponse, RestResult, empty, ok, parse, with_status};
use crate::worker::Herder;

type Worker = State<Arc<Herder>>;

/// Returns whether a path is that of a verification. Every request for one needs the right to alter the connector,
/// and goes to the leader.
pub(super) fn is_path(path: &str) -> bool {
    path.trim_matches('/').split('/').nth(2) == Some("verification")
}

/// Starts a verification. The body may be `{"repair": true}`.
pub(super) async fn start(
    State(herder): Worker,
    caller: Caller,
    Path(name): Path<String>,
    body: String,
) -> RestResult {
    // A report shows keys.
    authorize_topics(&herder, &caller, &herder.connector(&name)?.config)?;
    let options = if body.trim().is_empty() { serde_json::Value::Null } else { parse(&body)? };
    let repair = options.get("repair").map_or(Some(false), serde_json::Value::as_bool);
    let repair = repair.ok_or_else(|| ErrorResponse::bad_request("repair must be true or false"))?;
    Ok(with_status(StatusCode::ACCEPTED, &herder.verify(&name, repair)?))
}

pub(super) async fn report(State(herder): Worker, caller: Caller, Path(name): Path<String>) -> RestResult {
    authorize_topics(&herder, &caller, &herder.connector(&name)?.config)?;
    let missing =
        || ErrorResponse::unknown(format!("Connector {name} has no verification on the current leader"));
    ok(&herder.verification(&name).ok_or_else(missing)?)
}

pub(super) async fn cancel(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.cancel_verification(&name);
    empty(StatusCode::NO_CONTENT)
}
