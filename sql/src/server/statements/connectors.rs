//! Executes connector statements through a Connect worker's REST API, and converts its responses to ksqlDB's
//! entities.
//!
//! ```text
//! CREATE SOURCE CONNECTOR c WITH (..)  ->  PUT /connector-plugins/CLASS/config/validate, POST /connectors  ->  connector_info
//! ```

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value as Json, json};
use tidemill_http::{Client, Method, Timeouts, path_segment};
use tidemill_sql_ksql::ast::{ExpressionKind, Properties, Shown, Statement};

use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::describe::describer::{entity, warnings};
use crate::server::describe::sources::SourceDescriber;
use crate::server::request::RequestError;
use crate::session::Session;

/// Generous, because a worker contacts external systems to validate a connector.
const TIMEOUT: Duration = Duration::from_secs(60);
const NOT_FOUND: u16 = 404;
const CONFLICT: u16 = 409;
/// The HTTP status reported for an unreachable worker.
const UNREACHABLE: u16 = 500;

/// The worker at `ksql.connect.url`.
struct ConnectWorker<'a> {
    url: &'a str,
    /// Sends the caller's credentials.
    client: Client,
}

/// The HTTP status and message of a failed request to the worker.
struct WorkerError {
    status: u16,
    message: String,
}

impl WorkerError {
    /// Converts it to a request error whose message starts with `action`.
    fn of(self, action: &str) -> RequestError {
        RequestError::Connect { status: self.status, message: format!("{action}: {}", self.message) }
    }
}

impl ConnectWorker<'_> {
    /// Sends a request and returns the response body, or null if it is empty.
    fn request(&self, method: Method, path: &str, body: Option<&Json>) -> Result<Json, WorkerError> {
        let unreachable = |reason: &dyn std::fmt::Display| WorkerError {
            status: UNREACHABLE,
            message: format!("cannot reach the Connect worker at {} (ksql.connect.url): {reason}", self.url),
        };
        let url = format!("{}{path}", self.url.trim_end_matches('/'));
        let request = self.client.request(method, &url);
        let request = request.body("application/json", body.map(ToString::to_string).unwrap_or_default());
        let mut answer = request.send().map_err(|error| unreachable(&error))?;
        let text = answer.text().map_err(|error| unreachable(&error))?;
        let json: Json = serde_json::from_str(&text).unwrap_or_default();
        if answer.status.is_success() {
            return Ok(json);
        }
        let message = json["message"].as_str().map_or(text, str::to_owned);
        Err(WorkerError { status: answer.status.as_u16(), message })
    }

    /// Returns whether a connector with this name exists, ignoring case.
    fn has(&self, name: &str) -> Result<bool, RequestError> {
        let failed = |error: WorkerError| error.of("Failed to check for existing connector");
        let names = self.request(Method::GET, "/connectors", None).map_err(failed)?;
        let mut names = names.as_array().into_iter().flatten().filter_map(Json::as_str);
        Ok(names.any(|known| known.eq_ignore_ascii_case(name)))
    }
}

/// Converts the `WITH` properties of a statement to a connector configuration.
fn config(name: &str, properties: &Properties) -> Json {
    let mut config = Map::new();
    for (key, value) in properties {
        let text = match &value.kind {
            ExpressionKind::String(text) => text.to_string(),
            _ => value.to_string(),
        };
        config.insert(key.to_string(), text.into());
    }
    config.insert("name".to_owned(), name.into());
    Json::Object(config)
}

/// Returns the statement text to echo in responses, with every value except `connector.class` masked.
fn masked(is_source: bool, name: &str, config: &Json) -> String {
    let kind = if is_source { "SOURCE" } else { "SINK" };
    let properties = config.as_object().into_iter().flatten().filter(|(key, _)| *key != "name");
    let property = |(key, value): (&String, &Json)| {
        let value = value.as_str().filter(|_| key == "connector.class").unwrap_or("[string]");
        format!("'{key}'='{value}'")
    };
    let properties: Vec<String> = properties.map(property).collect();
    format!("CREATE {kind} CONNECTOR {name} WITH ({});", properties.join(", "))
}

/// Summarizes the state of a connector and its tasks.
fn state(status: &Json) -> String {
    let state = status["connector"]["state"].as_str().unwrap_or("UNKNOWN");
    let tasks: Vec<&Json> = status["tasks"].as_array().into_iter().flatten().collect();
    let running = tasks.iter().filter(|task| task["state"] == "RUNNING").count();
    match state {
        "RUNNING" if running == 0 && !tasks.is_empty() => {
            format!("WARNING (0/{} tasks RUNNING)", tasks.len())
        }
        "RUNNING" => format!("RUNNING ({running}/{} tasks RUNNING)", tasks.len()),
        other => other.to_owned(),
    }
}

/// Executes connector statements through a Connect worker.
pub(crate) struct ConnectorStatements {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) source_describer: Arc<SourceDescriber>,
}

impl ConnectorStatements {
    fn worker(&self, caller: &Caller) -> ConnectWorker<'_> {
        let config = &self.context.config;
        ConnectWorker {
            url: &config.connect_url,
            client: caller.client(&config.http, Timeouts::total(TIMEOUT)),
        }
    }

    /// Validates a `CREATE CONNECTOR` with the worker, before any statement of the request is executed.
    ///
    /// # Errors
    /// [`RequestError`] if the connector already exists or its configuration is invalid.
    pub(crate) fn check_connector(&self, caller: &Caller, statement: &Statement) -> Result<(), RequestError> {
        let Statement::CreateConnector { name, if_not_exists, properties, .. } = statement else {
            return Ok(());
        };
        let worker = self.worker(caller);
        if worker.has(name)? {
            let message = format!("Connector {name} already exists");
            return if *if_not_exists {
                Ok(())
            } else {
                Err(RequestError::Connect { status: CONFLICT, message })
            };
        }
        let config = config(name, properties);
        let invalid = |problem: &str| RequestError::BadRequest(format!("Validation error: {problem}"));
        let class = config["connector.class"].as_str().map(str::trim).filter(|class| !class.is_empty());
        let class = class.ok_or_else(|| invalid("Connector config contains no connector type"))?;
        let path = format!("/connector-plugins/{}/config/validate", path_segment(class));
        let checked = worker.request(Method::PUT, &path, Some(&config));
        let checked = checked.map_err(|error| error.of("Failed to validate connector"))?;
        let values = checked["configs"].as_array().into_iter().flatten().map(|config| &config["value"]);
        let problem = |value: &Json| {
            let errors: Vec<&str> = value["errors"].as_array()?.iter().filter_map(Json::as_str).collect();
            let name = value["name"].as_str().unwrap_or_default();
            (!errors.is_empty()).then(|| format!("{name} - {}", errors.join(". ")))
        };
        let problems: Vec<String> = values.filter_map(problem).collect();
        if problems.is_empty() { Ok(()) } else { Err(invalid(&problems.join("\n"))) }
    }

    /// Executes a statement about one connector.
    ///
    /// # Errors
    /// [`RequestError`] with the status and the message of the worker.
    pub(crate) fn connector_statement(
        &self,
        caller: &Caller,
        statement: &Statement,
        session: &Session,
        text: &str,
    ) -> Result<Json, RequestError> {
        let worker = self.worker(caller);
        let warning =
            |text: &str, message: String| Ok(entity("warning_entity", text, json!({ "message": message })));
        match statement {
            Statement::CreateConnector { is_source, name, if_not_exists, properties } => {
                let config = config(name, properties);
                let text = masked(*is_source, name, &config);
                if *if_not_exists && worker.has(name)? {
                    return warning(&text, format!("Connector {name} already exists"));
                }
                let created = json!({ "name": name, "config": config });
                let info = worker.request(Method::POST, "/connectors", Some(&created));
                let mut info = info.map_err(|error| error.of("Failed to create connector"))?;
                let messages = info.as_object_mut().and_then(|info| info.remove("warnings"));
                let messages: Option<Vec<String>> =
                    messages.and_then(|list| serde_json::from_value(list).ok());
                Ok(entity(
                    "connector_info",
                    &text,
                    json!({ "info": info, "warnings": warnings(messages.unwrap_or_default()) }),
                ))
            }
            Statement::DropConnector { name, if_exists } => {
                match worker.request(Method::DELETE, &format!("/connectors/{}", path_segment(name)), None) {
                    Ok(_) => Ok(entity("drop_connector", text, json!({ "connectorName": name }))),
                    Err(WorkerError { status: NOT_FOUND, .. }) if *if_exists => {
                        warning(text, format!("Connector '{name}' does not exist."))
                    }
                    Err(error) => Err(error.of("Failed to drop connector")),
                }
            }
            Statement::DescribeConnector(name) => self.describe_connector(&worker, name, session, text),
            _ => Err(RequestError::Failed("expected a connector statement".to_owned())),
        }
    }

    fn describe_connector(
        &self,
        worker: &ConnectWorker<'_>,
        name: &str,
        session: &Session,
        text: &str,
    ) -> Result<Json, RequestError> {
        let path = format!("/connectors/{}", path_segment(name));
        let request = |part: &str, what: &str| {
            let answer = worker.request(Method::GET, &format!("{path}{part}"), None);
            answer.map_err(|error| error.of(&format!("Failed to query connector {what}")))
        };
        let status = request("/status", "status")?;
        let info = request("", "info")?;
        let (topics, warning) = match request("/topics", "topics") {
            Ok(topics) => (topics[name]["topics"].as_array().cloned().unwrap_or_default(), None),
            Err(error) => (Vec::new(), Some(format!("Could not list related topics due to error: {error}"))),
        };
        let is_of_it = |topic: &str| topics.iter().any(|known| known == topic);
        let sources = session.catalog().sources().filter(|source| is_of_it(&source.topic.name));
        let sources = sources.map(|source| self.source_describer.source_description(source, session, false));
        let described = json!({
            "connectorClass": info["config"]["connector.class"], "status": status,
            "sources": sources.collect::<Result<Vec<_>, _>>()?, "topics": topics, "warnings": warnings(warning),
        });
        Ok(entity("connector_description", text, described))
    }

    /// Lists connectors or connector plugins.
    ///
    /// # Errors
    /// As [`connector_statement`](Self::connector_statement).
    pub(crate) fn show_connectors(
        &self,
        caller: &Caller,
        what: Shown,
        text: &str,
    ) -> Result<Json, RequestError> {
        let worker = self.worker(caller);
        if what == Shown::ConnectorPlugins {
            let plugins = worker.request(Method::GET, "/connector-plugins", None);
            let plugins = plugins.map_err(|error| error.of("Failed to list connector plugins"))?;
            let plugins = plugins.as_array().into_iter().flatten().map(|plugin| {
                json!({ "className": plugin["class"], "type": plugin["type"], "version": plugin["version"] })
            });
            let listed = json!({ "connectorsPlugins": plugins.collect::<Vec<_>>() });
            return Ok(entity("connector_plugins_list", text, listed));
        }
        let connectors = worker.request(Method::GET, "/connectors?expand=info&expand=status", None);
        let connectors = connectors.map_err(|error| error.of("Failed to list connectors"))?;
        let is_meant = |kind: &Json| match what {
            Shown::SourceConnectors => kind == "source",
            Shown::SinkConnectors => kind == "sink",
            _ => true,
        };
        let connectors = connectors.as_object().into_iter().flatten();
        let connectors = connectors.filter(|(_, connector)| is_meant(&connector["info"]["type"]));
        let listed = connectors.map(|(name, connector)| {
            let info = &connector["info"];
            json!({
                "name": name, "type": info["type"], "className": info["config"]["connector.class"],
                "state": state(&connector["status"]),
            })
        });
        Ok(entity("connector_list", text, json!({ "connectors": listed.collect::<Vec<_>>() })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_values_except_the_connector_class_are_masked() {
        let config = json!({ "name": "C", "connector.class": "X", "database.password": "secret" });
        let expected =
            "CREATE SINK CONNECTOR C WITH ('connector.class'='X', 'database.password'='[string]');";
        assert_eq!(masked(false, "C", &config), expected);
    }

    #[test]
    fn a_connector_whose_tasks_all_failed_has_a_warning() {
        let status = |connector: &str, tasks: &[&str]| {
            let tasks: Vec<Json> = tasks.iter().map(|state| json!({ "state": state })).collect();
            state(&json!({ "connector": { "state": connector }, "tasks": tasks }))
        };
        assert_eq!(status("RUNNING", &["RUNNING", "FAILED"]), "RUNNING (1/2 tasks RUNNING)");
        assert_eq!(status("RUNNING", &["FAILED"]), "WARNING (0/1 tasks RUNNING)");
        assert_eq!(status("PAUSED", &["PAUSED"]), "PAUSED");
    }
}
