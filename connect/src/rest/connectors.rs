//! `/connectors`: lists, creates, configures, pauses, restarts and deletes connectors, and reports their
//! status.

use std::sync::Arc;

use axum::extract::{Path, RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value as Json, json};
use tidemill_connect_api::Config;
use tidemill_http_server::Caller;

use super::access::{authorize_config, may_describe};
use super::response::{ErrorResponse, RestResult, empty, ok, parse, with_status};
use crate::plugins::is_sink;
use crate::storage::{Status, StoredConnector, TargetState, TaskState};
use crate::worker::{Herder, RequestError};

type Worker = State<Arc<Herder>>;

fn info_of(herder: &Herder, name: &str, connector: &StoredConnector) -> Json {
    let tasks: Vec<Json> =
        (0..connector.tasks.len()).map(|task| json!({ "connector": name, "task": task })).collect();
    let config = herder.shown(&connector.config);
    json!({ "name": name, "config": config, "tasks": tasks, "type": kind(herder, connector) })
}

/// Returns the response to a new configuration, with a warning for each key that has no effect.
async fn configured(herder: &Herder, name: &str, connector: &StoredConnector) -> Json {
    with_warnings(
        info_of(herder, name, connector),
        super::warnings::collect(herder, &connector.config, true).await,
    )
}

/// Adds `warnings` to a response, unless there are none: Kafka Connect has no such field.
pub(super) fn with_warnings(mut response: Json, warnings: Vec<String>) -> Json {
    if !warnings.is_empty() {
        response["warnings"] = warnings.into();
    }
    response
}

fn kind(herder: &Herder, connector: &StoredConnector) -> &'static str {
    let class = connector.config.get("connector.class");
    match class.and_then(|class| herder.plugins().find(class)) {
        Some(plugin) if is_sink(plugin.as_ref()) => "sink",
        Some(_) => "source",
        None => "unknown",
    }
}

fn status_fields(status: &Status) -> Map<String, Json> {
    let mut fields = Map::new();
    fields.insert("state".to_owned(), status.state.name().into());
    fields.insert("worker_id".to_owned(), status.worker_id.as_str().into());
    fields.extend(status.trace.as_deref().map(|trace| ("trace".to_owned(), trace.into())));
    if !status.warnings.is_empty() {
        fields.insert("warnings".to_owned(), status.warnings.clone().into());
    }
    fields
}

fn status_of(herder: &Herder, name: &str, connector: &StoredConnector) -> Json {
    let tasks: Vec<Json> =
        (0..connector.tasks.len()).map(|task| task_status_of(herder, name, task)).collect();
    let status = status_fields(&herder.status(name, None));
    json!({ "name": name, "connector": status, "tasks": tasks, "type": kind(herder, connector) })
}

fn task_status_of(herder: &Herder, name: &str, task: usize) -> Json {
    let mut fields = status_fields(&herder.status(name, Some(task)));
    fields.insert("id".to_owned(), task.into());
    Json::Object(fields)
}

/// Parses a configuration from a JSON object. Numbers and booleans are converted to strings.
pub(super) fn config_of(json: &Json) -> Result<Config, ErrorResponse> {
    let object = json
        .as_object()
        .ok_or_else(|| ErrorResponse::bad_request("The configuration must be a JSON object"))?;
    let text = |(key, value): (&String, &Json)| match value {
        Json::String(text) => Ok((key.clone(), text.clone())),
        Json::Number(_) | Json::Bool(_) => Ok((key.clone(), value.to_string())),
        _ => {
            Err(ErrorResponse::bad_request(format!("The value of {key} must be a string, number or boolean")))
        }
    };
    object.iter().map(text).collect()
}

/// Adds `name` to a configuration, or checks that its name matches the one in the URL.
fn named(name: &str, mut config: Config) -> Result<Config, ErrorResponse> {
    let given = config.entry("name".to_owned()).or_insert_with(|| name.to_owned());
    if given != name {
        return Err(ErrorResponse::bad_request(format!(
            "Connector name configuration ({given}) doesn't match connector name in the URL ({name})"
        )));
    }
    Ok(config)
}

async fn created(herder: &Herder, name: &str, connector: &StoredConnector) -> Response {
    let location = [(header::LOCATION, format!("/connectors/{name}"))];
    (location, with_status(StatusCode::CREATED, &configured(herder, name, connector).await)).into_response()
}

/// Lists the connectors that the caller may describe.
pub(super) async fn list(State(herder): Worker, caller: Caller, RawQuery(query): RawQuery) -> RestResult {
    let query = query.unwrap_or_default();
    let expands = |what: &str| query.split('&').any(|part| part == format!("expand={what}"));
    let mut connectors = herder.connectors();
    connectors.retain(|name, _| may_describe(&herder, &caller, name));
    if !query.contains("expand=") {
        return ok(&json!(connectors.keys().collect::<Vec<_>>()));
    }
    let mut all = Map::new();
    for (name, connector) in &connectors {
        let mut expanded = Map::new();
        if expands("status") {
            expanded.insert("status".to_owned(), status_of(&herder, name, connector));
        }
        if expands("info") {
            expanded.insert("info".to_owned(), info_of(&herder, name, connector));
        }
        all.insert(name.clone(), Json::Object(expanded));
    }
    ok(&Json::Object(all))
}

/// Returns the connector name in a create request or a configuration; empty if there is none.
pub(super) fn name_in(request: &Json) -> &str {
    request["name"].as_str().or_else(|| request["config"]["name"].as_str()).unwrap_or_default().trim()
}

pub(super) async fn create(State(herder): Worker, caller: Caller, body: String) -> RestResult {
    let request = parse(&body)?;
    let name = name_in(&request);
    let target = match request["initial_state"].as_str().map(str::to_uppercase).as_deref() {
        None | Some("RUNNING") => TargetState::Started,
        Some("PAUSED") => TargetState::Paused,
        Some("STOPPED") => TargetState::Stopped,
        Some(_) => {
            return Err(ErrorResponse::bad_request("initial_state must be RUNNING, PAUSED or STOPPED"));
        }
    };
    let config = named(name, config_of(&request["config"])?)?;
    authorize_config(&herder, &caller, &config)?;
    let connector = herder.create(name, config, caller.submitter(), target).await?;
    Ok(created(&herder, name, &connector).await)
}

pub(super) async fn info(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    ok(&info_of(&herder, &name, &herder.connector(&name)?))
}

pub(super) async fn delete(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.delete(&name).await?;
    empty(StatusCode::NO_CONTENT)
}

pub(super) async fn config(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    ok(&json!(herder.shown(&herder.connector(&name)?.config)))
}

pub(super) async fn put_config(
    State(herder): Worker,
    caller: Caller,
    Path(name): Path<String>,
    body: String,
) -> RestResult {
    let config = named(&name, config_of(&parse(&body)?)?)?;
    let (connector, is_new) = put(&herder, &caller, &name, config).await?;
    if is_new {
        return Ok(created(&herder, &name, &connector).await);
    }
    ok(&configured(&herder, &name, &connector).await)
}

/// Authorizes and stores a configuration, and returns the connector with whether it is new.
async fn put(
    herder: &Herder,
    caller: &Caller,
    name: &str,
    config: Config,
) -> Result<(StoredConnector, bool), ErrorResponse> {
    let config = herder.with_stored_secrets(name, config);
    authorize_config(herder, caller, &config)?;
    Ok(herder.put(name, config, caller.submitter()).await?)
}

/// Merges a patch into the configuration; null removes a key (KIP-477).
pub(super) async fn patch_config(
    State(herder): Worker,
    caller: Caller,
    Path(name): Path<String>,
    body: String,
) -> RestResult {
    let mut config = herder.connector(&name)?.config;
    let mut patch = parse(&body)?;
    if let Some(patch) = patch.as_object_mut() {
        patch.retain(|key, value| {
            if value.is_null() {
                config.remove(key);
            }
            !value.is_null()
        });
    }
    config.extend(config_of(&patch)?);
    let (connector, _) = put(&herder, &caller, &name, named(&name, config)?).await?;
    ok(&configured(&herder, &name, &connector).await)
}

pub(super) async fn status(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    ok(&status_of(&herder, &name, &herder.connector(&name)?))
}

pub(super) async fn restart(
    State(herder): Worker,
    Path(name): Path<String>,
    RawQuery(query): RawQuery,
) -> RestResult {
    let query = query.unwrap_or_default();
    let is_set = |what: &str| query.split('&').any(|part| part.eq_ignore_ascii_case(&format!("{what}=true")));
    let includes_tasks = is_set("includeTasks");
    let only_failed = is_set("onlyFailed");
    let connector = herder.connector(&name)?;
    let mut status = status_of(&herder, &name, &connector);
    let mark = |part: &mut Json| {
        if !only_failed || part["state"] == TaskState::Failed.name() {
            part["state"] = TaskState::Restarting.name().into();
        }
    };
    mark(&mut status["connector"]);
    if includes_tasks {
        status["tasks"].as_array_mut().into_iter().flatten().for_each(mark);
        herder.restart(&name, None, only_failed).await?;
    } else {
        herder.restart_connector(&name).await?;
    }
    if !includes_tasks && !only_failed {
        return empty(StatusCode::NO_CONTENT);
    }
    Ok(with_status(StatusCode::ACCEPTED, &status))
}

pub(super) async fn pause(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.set_target(&name, TargetState::Paused).await?;
    empty(StatusCode::ACCEPTED)
}

pub(super) async fn resume(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.set_target(&name, TargetState::Started).await?;
    empty(StatusCode::ACCEPTED)
}

pub(super) async fn stop(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.set_target(&name, TargetState::Stopped).await?;
    empty(StatusCode::NO_CONTENT)
}

pub(super) async fn tasks(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    let connector = herder.connector(&name)?;
    let tasks = connector.tasks.iter().enumerate();
    let tasks: Vec<Json> = tasks
        .map(|(task, config)| json!({ "id": { "connector": name, "task": task }, "config": herder.shown(config) }))
        .collect();
    ok(&json!(tasks))
}

fn known_task(herder: &Herder, name: &str, task: usize) -> Result<(), RequestError> {
    if task < herder.connector(name)?.tasks.len() {
        return Ok(());
    }
    Err(RequestError::UnknownTask { connector: name.to_owned(), task })
}

pub(super) async fn task_status(
    State(herder): Worker,
    Path((name, task)): Path<(String, usize)>,
) -> RestResult {
    known_task(&herder, &name, task)?;
    ok(&task_status_of(&herder, &name, task))
}

pub(super) async fn restart_task(
    State(herder): Worker,
    Path((name, task)): Path<(String, usize)>,
) -> RestResult {
    known_task(&herder, &name, task)?;
    herder.restart(&name, Some(task), false).await?;
    empty(StatusCode::NO_CONTENT)
}

pub(super) async fn topics(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    let topics = herder.topics(&name)?;
    ok(&json!({ name: { "topics": topics } }))
}

pub(super) async fn reset_topics(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.reset_topics(&name).await?;
    empty(StatusCode::ACCEPTED)
}
