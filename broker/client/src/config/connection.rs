//! Connection settings common to all clients: bootstrap servers, timeouts and backoffs.

use std::time::Duration;

use tidemill_config::Settings;

use super::ConfigError;
use super::properties::invalid;
use crate::cluster::SharedConnections;

/// Connection settings of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionConfig {
    /// `bootstrap.servers`: `host:port` pairs, tried in order until one responds. Must not be empty.
    pub bootstrap_servers: Vec<String>,
    /// `client.id`: the client name sent with each request. Default `tidemill`.
    pub client_id: String,
    /// `request.timeout.ms`: timeout of a response. Default 30 s.
    pub request_timeout: Duration,
    /// `reconnect.backoff.ms`: backoff after the first failed connection attempt. Default 50 ms.
    pub reconnect_backoff: Duration,
    /// `reconnect.backoff.max.ms`: maximum backoff between connection attempts. Default 1 s.
    pub reconnect_backoff_max: Duration,
    /// `retry.backoff.ms`: backoff before the first retry of a request. Default 100 ms.
    pub retry_backoff: Duration,
    /// `retry.backoff.max.ms`: maximum backoff between retries. Default 1 s.
    pub retry_backoff_max: Duration,
    /// `socket.connection.setup.timeout.ms`: timeout for establishing a connection. Default 10 s.
    pub connection_setup_timeout: Duration,
    /// `connections.max.idle.ms`: an unused connection is closed after this time. Default 9 minutes.
    pub connections_max_idle: Duration,
    /// `metadata.max.age.ms`: metadata is refreshed after this time. Default 5 minutes.
    pub metadata_max_age: Duration,
    /// `receive.message.max.bytes` (a librdkafka key): maximum response size in bytes. Default 100 MiB.
    pub max_response_bytes: u32,
    /// Shares connections and fetches with other clients. Kafka has no such key. Default `None`.
    pub shared: Option<SharedConnections>,
}

impl ConnectionConfig {
    /// Returns the default configuration for the comma-separated `bootstrap` servers.
    #[must_use]
    pub fn new(bootstrap: &str) -> Self {
        Self {
            bootstrap_servers: bootstrap
                .split(',')
                .map(str::trim)
                .filter(|server| !server.is_empty())
                .map(|server| server.strip_prefix("PLAINTEXT://").unwrap_or(server).to_owned())
                .collect(),
            client_id: "tidemill".to_owned(),
            request_timeout: Duration::from_secs(30),
            reconnect_backoff: Duration::from_millis(50),
            reconnect_backoff_max: Duration::from_secs(1),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(1),
            connection_setup_timeout: Duration::from_secs(10),
            connections_max_idle: Duration::from_secs(540),
            metadata_max_age: Duration::from_secs(300),
            max_response_bytes: 100 * 1024 * 1024,
            shared: None,
        }
    }

    /// Reads the connection keys.
    pub(crate) fn read(settings: &Settings<'_>) -> Result<Self, ConfigError> {
        let bootstrap = settings
            .optional("bootstrap.servers")
            .ok_or(ConfigError::Missing { key: "bootstrap.servers" })?;
        let default = Self::new(bootstrap);
        let setup_max = settings.millis("socket.connection.setup.timeout.max.ms");
        let max_idle_ms: i64 = settings.integer("connections.max.idle.ms");
        let config = Self {
            client_id: settings.text("client.id").to_owned(),
            request_timeout: settings.millis("request.timeout.ms"),
            reconnect_backoff: settings.millis("reconnect.backoff.ms"),
            reconnect_backoff_max: settings.millis("reconnect.backoff.max.ms"),
            retry_backoff: settings.millis("retry.backoff.ms"),
            retry_backoff_max: settings.millis("retry.backoff.max.ms"),
            connection_setup_timeout: settings.millis("socket.connection.setup.timeout.ms").min(setup_max),
            connections_max_idle: u64::try_from(max_idle_ms).map_or(Duration::MAX, Duration::from_millis),
            metadata_max_age: settings.millis("metadata.max.age.ms"),
            max_response_bytes: settings.integer("receive.message.max.bytes"),
            ..default
        };
        config.validate()?;
        Ok(config)
    }

    /// Validates the configuration, whether it was parsed or built in code.
    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        if self.bootstrap_servers.is_empty() {
            return Err(ConfigError::Missing { key: "bootstrap.servers" });
        }
        for server in &self.bootstrap_servers {
            let port = server.rsplit_once(':').and_then(|(host, port)| {
                let port = port.parse::<u16>().ok()?;
                (!host.is_empty() && !host.contains("://") && port > 0).then_some(port)
            });
            if port.is_none() {
                return Err(invalid("bootstrap.servers", server, "host:port"));
            }
        }
        Ok(())
    }
}
