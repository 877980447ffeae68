//! `/admin/loggers`: reads and sets log levels on this worker, or on all workers with `scope=cluster`
//! (KIP-976).

use std::sync::Arc;

use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use serde_json::{Map, Value as Json, json};

use super::response::{ErrorResponse, RestResult, empty, ok, parse};
use crate::loggers::{LoggerLevel, level};
use crate::worker::Herder;

type Worker = State<Arc<Herder>>;

fn shown(LoggerLevel { level, last_modified }: &LoggerLevel) -> Json {
    json!({ "level": level, "last_modified": last_modified })
}

pub(super) async fn list(State(herder): Worker) -> RestResult {
    let loggers = herder.loggers.all();
    let all: Map<String, Json> = loggers.iter().map(|(name, level)| (name.clone(), shown(level))).collect();
    ok(&Json::Object(all))
}

pub(super) async fn get(State(herder): Worker, Path(logger): Path<String>) -> RestResult {
    let unknown = || ErrorResponse::unknown(format!("Logger {logger} not found."));
    ok(&shown(&herder.loggers.get(&logger).ok_or_else(unknown)?))
}

pub(super) async fn put(
    State(herder): Worker,
    Path(logger): Path<String>,
    RawQuery(query): RawQuery,
    body: String,
) -> RestResult {
    let request = parse(&body)?;
    let missing = || ErrorResponse::bad_request("Desired 'level' parameter was not specified in request.");
    let name = request["level"].as_str().ok_or_else(missing)?;
    let level = level(name).ok_or_else(|| ErrorResponse::unknown(format!("invalid log level '{name}'.")))?;
    let query = query.unwrap_or_default();
    if query.split('&').any(|part| part.eq_ignore_ascii_case("scope=cluster")) {
        herder.set_level_of_all(&logger, level).await?;
        return empty(StatusCode::NO_CONTENT);
    }
    herder.set_level(&logger, level)?;
    ok(&json!([logger]))
}
