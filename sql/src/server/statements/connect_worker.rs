//! A client for a Connect worker's REST API. Its types have only the members that connector statements read.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use tidemill_http::{Client, Method, Timeouts, path_segment};

use crate::responses::{ErrorBody, from_json, to_json, try_from_json};
use crate::server::Caller;
use crate::server::config::SqlServerConfig;
use crate::server::request::RequestError;

/// Generous, because a worker contacts external systems to validate a connector.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The HTTP status reported if the worker is unreachable or its response is invalid.
const INTERNAL_SERVER_ERROR: u16 = 500;

pub(super) type ConnectorConfig = BTreeMap<String, String>;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ExpandedConnector {
    pub(super) info: ConnectorInfo,
    pub(super) status: ConnectorStatus,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ConnectorInfo {
    #[serde(rename = "type")]
    pub(super) kind: Option<String>,
    pub(super) config: ConfiguredClass,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ConfiguredClass {
    #[serde(rename = "connector.class")]
    pub(super) class: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ConnectorStatus {
    pub(super) connector: RunState,
    pub(super) tasks: Vec<RunState>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct RunState {
    pub(super) state: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct PluginInfo {
    pub(super) class: Option<String>,
    #[serde(rename = "type")]
    pub(super) kind: Option<String>,
    pub(super) version: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ActiveTopics {
    topics: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Validation {
    configs: Vec<ValidatedKey>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ValidatedKey {
    value: ValidatedValue,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ValidatedValue {
    name: String,
    /// A Java plugin reports an exception without a message as null.
    errors: Vec<Option<String>>,
}

impl ValidatedValue {
    /// Returns the key and its error messages, or `None` if the value is valid.
    pub(super) fn problem(&self) -> Option<String> {
        let messages: Vec<&str> = self.errors.iter().flatten().map(String::as_str).collect();
        (!self.errors.is_empty()).then(|| format!("{} - {}", self.name, messages.join(". ")))
    }
}

/// The response to the creation of a connector.
pub(super) struct Creation {
    /// The members other than the warnings, unchanged.
    pub(super) info: Json,
    /// Only Tidemill's workers send them.
    pub(super) warnings: Vec<String>,
}

/// The worker at `ksql.connect.url`.
pub(super) struct ConnectWorker<'a> {
    url: &'a str,
    /// Sends the caller's credentials.
    client: Client,
}

/// The HTTP status and message of a failed request to the worker.
pub(super) struct WorkerError {
    pub(super) status: u16,
    message: String,
}

impl WorkerError {
    /// Converts it to a request error whose message starts with `action`.
    pub(super) fn of(self, action: &str) -> RequestError {
        RequestError::Connect { status: self.status, message: format!("{action}: {}", self.message) }
    }
}

impl<'a> ConnectWorker<'a> {
    pub(super) fn new(config: &'a SqlServerConfig, caller: &Caller) -> Self {
        Self { url: &config.connect_url, client: caller.client(&config.http, Timeouts::total(TIMEOUT)) }
    }

    /// Sends a request and returns the response body, or null if it is empty.
    fn request(&self, method: Method, path: &str, body: Option<&Json>) -> Result<Json, WorkerError> {
        let unreachable = |reason: &dyn std::fmt::Display| WorkerError {
            status: INTERNAL_SERVER_ERROR,
            message: format!("cannot reach the Connect worker at {} (ksql.connect.url): {reason}", self.url),
        };
        let url = format!("{}{path}", self.url.trim_end_matches('/'));
        let request = self.client.request(method, &url);
        let request = request.body("application/json", body.map(ToString::to_string).unwrap_or_default());
        let mut answer = request.send().map_err(|error| unreachable(&error))?;
        let text = answer.text().map_err(|error| unreachable(&error))?;
        if answer.status.is_success() {
            return Ok(serde_json::from_str(&text).unwrap_or_default());
        }
        let message = ErrorBody::message_in(&text).unwrap_or(text);
        Err(WorkerError { status: answer.status.as_u16(), message })
    }

    fn decode<T: DeserializeOwned + Default>(&self, response: &Json) -> Result<T, WorkerError> {
        try_from_json(response).map_err(|error| WorkerError {
            status: INTERNAL_SERVER_ERROR,
            message: format!(
                "invalid response from the Connect worker at {} (ksql.connect.url): {error}",
                self.url
            ),
        })
    }

    fn get<T: DeserializeOwned + Default>(&self, path: &str) -> Result<T, WorkerError> {
        self.decode(&self.request(Method::GET, path, None)?)
    }

    /// Returns whether a connector with this name exists, ignoring case.
    pub(super) fn has(&self, name: &str) -> Result<bool, RequestError> {
        let failed = |error: WorkerError| error.of("Failed to check for existing connector");
        let names: Vec<String> = self.get("/connectors").map_err(failed)?;
        Ok(names.iter().any(|known| known.eq_ignore_ascii_case(name)))
    }

    pub(super) fn connectors(&self) -> Result<BTreeMap<String, ExpandedConnector>, WorkerError> {
        self.get("/connectors?expand=info&expand=status")
    }

    pub(super) fn plugins(&self) -> Result<Vec<PluginInfo>, WorkerError> {
        self.get("/connector-plugins")
    }

    pub(super) fn validate(
        &self,
        class: &str,
        config: &ConnectorConfig,
    ) -> Result<Vec<ValidatedValue>, WorkerError> {
        let path = format!("/connector-plugins/{}/config/validate", path_segment(class));
        let validation: Validation =
            self.decode(&self.request(Method::PUT, &path, Some(&to_json(config)))?)?;
        Ok(validation.configs.into_iter().map(|key| key.value).collect())
    }

    pub(super) fn create(&self, name: &str, config: &ConnectorConfig) -> Result<Creation, WorkerError> {
        let body = json!({ "name": name, "config": config });
        let mut info = self.request(Method::POST, "/connectors", Some(&body))?;
        let warnings = info.as_object_mut().and_then(|info| info.remove("warnings"));
        Ok(Creation { info, warnings: from_json(&warnings.unwrap_or_default()) })
    }

    pub(super) fn delete(&self, name: &str) -> Result<(), WorkerError> {
        self.request(Method::DELETE, &connector_path(name), None).map(drop)
    }

    pub(super) fn info(&self, name: &str) -> Result<ConnectorInfo, WorkerError> {
        self.get(&connector_path(name))
    }

    /// Returns the status unchanged, for the client of `DESCRIBE CONNECTOR`.
    pub(super) fn status(&self, name: &str) -> Result<Json, WorkerError> {
        self.request(Method::GET, &(connector_path(name) + "/status"), None)
    }

    /// Returns the topics that a connector has used.
    pub(super) fn topics(&self, name: &str) -> Result<Vec<String>, WorkerError> {
        let mut by_connector: BTreeMap<String, ActiveTopics> =
            self.get(&(connector_path(name) + "/topics"))?;
        Ok(by_connector.remove(name).unwrap_or_default().topics)
    }
}

fn connector_path(name: &str) -> String {
    format!("/connectors/{}", path_segment(name))
}
