//! Executes connector statements through a Connect worker's REST API, and converts its responses to ksqlDB's
//! entities.
//!
//! ```text
//! CREATE SOURCE CONNECTOR c WITH (..)  ->  PUT /connector-plugins/CLASS/config/validate, POST /connectors  ->  connector_info
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_ksql::ast::{ExpressionKind, Properties, Shown, Statement};

use super::connect_worker::{ConnectWorker, ConnectorConfig, ConnectorStatus, ValidatedValue, WorkerError};
use crate::responses::{
    ConnectorDescription, ConnectorPlugin, ConnectorSummary, CreatedConnector, DroppedConnector, Entity,
    StatementResponse, Warning,
};
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::describe::sources::SourceDescriber;
use crate::server::request::RequestError;
use crate::session::Session;

const NOT_FOUND: u16 = 404;
const CONFLICT: u16 = 409;

/// Converts the `WITH` properties of a statement to a connector configuration.
fn config(name: &str, properties: &Properties) -> ConnectorConfig {
    let mut config = BTreeMap::new();
    for (key, value) in properties {
        let text = match &value.kind {
            ExpressionKind::String(text) => text.to_string(),
            _ => value.to_string(),
        };
        config.insert(key.to_string(), text);
    }
    config.insert("name".to_owned(), name.to_owned());
    config
}

/// Returns the statement text to echo in responses, with every value except `connector.class` masked.
fn masked(is_source: bool, name: &str, config: &ConnectorConfig) -> String {
    let kind = if is_source { "SOURCE" } else { "SINK" };
    let properties = config.iter().filter(|(key, _)| *key != "name");
    let property = |(key, value): (&String, &String)| {
        let value = if key == "connector.class" { value } else { "[string]" };
        format!("'{key}'='{value}'")
    };
    let properties: Vec<String> = properties.map(property).collect();
    format!("CREATE {kind} CONNECTOR {name} WITH ({});", properties.join(", "))
}

/// Summarizes the state of a connector and its tasks.
fn state(status: &ConnectorStatus) -> String {
    let state = status.connector.state.as_deref().unwrap_or("UNKNOWN");
    let tasks = &status.tasks;
    let running = tasks.iter().filter(|task| task.state.as_deref() == Some("RUNNING")).count();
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
        ConnectWorker::new(&self.context.config, caller)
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
        let class = config.get("connector.class").map(|class| class.trim()).filter(|class| !class.is_empty());
        let class = class.ok_or_else(|| invalid("Connector config contains no connector type"))?;
        let values =
            worker.validate(class, &config).map_err(|error| error.of("Failed to validate connector"))?;
        let problems: Vec<String> = values.iter().filter_map(ValidatedValue::problem).collect();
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
    ) -> Result<StatementResponse, RequestError> {
        let worker = self.worker(caller);
        let warning = |text: &str, message: String| {
            Ok(StatementResponse::new(text, Entity::Warning(Warning { message })))
        };
        match statement {
            Statement::CreateConnector { is_source, name, if_not_exists, properties } => {
                let config = config(name, properties);
                let text = masked(*is_source, name, &config);
                if *if_not_exists && worker.has(name)? {
                    return warning(&text, format!("Connector {name} already exists"));
                }
                let created =
                    worker.create(name, &config).map_err(|error| error.of("Failed to create connector"))?;
                let entity = Entity::ConnectorInfo(CreatedConnector { info: created.info });
                Ok(StatementResponse::new(&text, entity).with_warnings(created.warnings))
            }
            Statement::DropConnector { name, if_exists } => match worker.delete(name) {
                Ok(()) => {
                    let dropped = DroppedConnector { connector_name: name.to_string() };
                    Ok(StatementResponse::new(text, Entity::DropConnector(dropped)))
                }
                Err(WorkerError { status: NOT_FOUND, .. }) if *if_exists => {
                    warning(text, format!("Connector '{name}' does not exist."))
                }
                Err(error) => Err(error.of("Failed to drop connector")),
            },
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
    ) -> Result<StatementResponse, RequestError> {
        let status = worker.status(name).map_err(|error| error.of("Failed to query connector status"))?;
        let info = worker.info(name).map_err(|error| error.of("Failed to query connector info"))?;
        let (topics, warning) = match worker.topics(name) {
            Ok(topics) => (topics, None),
            Err(error) => {
                let error = error.of("Failed to query connector topics");
                (Vec::new(), Some(format!("Could not list related topics due to error: {error}")))
            }
        };
        let is_of_it = |topic: &str| topics.iter().any(|known| known == topic);
        let sources = session.catalog().sources().filter(|source| is_of_it(&source.topic.name));
        let sources = sources.map(|source| self.source_describer.source_description(source, session, false));
        let sources = sources.collect::<Result<_, _>>()?;
        let described = ConnectorDescription { connector_class: info.config.class, status, topics, sources };
        Ok(StatementResponse::new(text, Entity::ConnectorDescription(described)).with_warnings(warning))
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
    ) -> Result<StatementResponse, RequestError> {
        let worker = self.worker(caller);
        if what == Shown::ConnectorPlugins {
            let plugins = worker.plugins().map_err(|error| error.of("Failed to list connector plugins"))?;
            let plugins = plugins.into_iter().map(|plugin| ConnectorPlugin {
                class_name: plugin.class,
                kind: plugin.kind,
                version: plugin.version,
            });
            return Ok(StatementResponse::new(
                text,
                Entity::ConnectorPluginsList { plugins: plugins.collect() },
            ));
        }
        let connectors = worker.connectors().map_err(|error| error.of("Failed to list connectors"))?;
        let summaries = connectors.into_iter().map(|(name, connector)| ConnectorSummary {
            name,
            kind: connector.info.kind,
            class_name: connector.info.config.class,
            state: state(&connector.status),
        });
        let is_meant = |connector: &ConnectorSummary| match what {
            Shown::SourceConnectors => connector.kind.as_deref() == Some("source"),
            Shown::SinkConnectors => connector.kind.as_deref() == Some("sink"),
            _ => true,
        };
        Ok(StatementResponse::new(
            text,
            Entity::ConnectorList { connectors: summaries.filter(is_meant).collect() },
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::responses::from_json;

    #[test]
    fn all_values_except_the_connector_class_are_masked() {
        let config = json!({ "name": "C", "connector.class": "X", "database.password": "secret" });
        let expected =
            "CREATE SINK CONNECTOR C WITH ('connector.class'='X', 'database.password'='[string]');";
        assert_eq!(masked(false, "C", &from_json(&config)), expected);
    }

    #[test]
    fn a_connector_whose_tasks_all_failed_has_a_warning() {
        let status = |connector: &str, tasks: &[&str]| {
            let tasks: Vec<Json> = tasks.iter().map(|state| json!({ "state": state })).collect();
            state(&from_json(&json!({ "connector": { "state": connector }, "tasks": tasks })))
        };
        assert_eq!(status("RUNNING", &["RUNNING", "FAILED"]), "RUNNING (1/2 tasks RUNNING)");
        assert_eq!(status("RUNNING", &["FAILED"]), "WARNING (0/1 tasks RUNNING)");
        assert_eq!(status("PAUSED", &["PAUSED"]), "PAUSED");
    }
}
