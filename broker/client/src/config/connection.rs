//! Connection settings common to all clients: bootstrap servers, timeouts and backoffs.

use std::sync::Arc;
use std::time::Duration;

use tidemill_config::Settings;

use super::ConfigError;
use super::properties::invalid;
use crate::cluster::SharedConnections;
use crate::security::{PROTOCOLS, Security};

/// Connection settings of a client.
///
/// TLS and SASL are configured through the client's `from_properties`. The bootstrap servers then start with the
/// protocol, as in `SASL_SSL://host:9093`, and the credentials are held by `shared`.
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
    ///
    /// Set it with [`share`](Self::share): assigning it discards any credentials, and `connect` then fails.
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

    /// Shares connections and fetches with the clients that have the same `connections`, settings and credentials.
    pub fn share(&mut self, connections: Option<SharedConnections>) {
        self.shared = SharedConnections::combine(connections, self.security().cloned());
    }

    pub(crate) fn security(&self) -> Option<&Arc<Security>> {
        self.shared.as_ref()?.security()
    }

    /// Attaches credentials. Programs build this struct with literals, so it cannot have a field for them. The prefix
    /// on each server turns their loss into an error instead of a plaintext connection.
    fn secured(mut self, security: Option<Arc<Security>>) -> Self {
        if let Some(security) = &security {
            for server in &mut self.bootstrap_servers {
                *server = format!("{}://{}", security.protocol, split_protocol(server).1);
            }
        }
        Self { shared: SharedConnections::combine(None, security), ..self }
    }

    /// Returns the bootstrap servers as `host:port`.
    pub(crate) fn bootstrap_addresses(&self) -> impl Iterator<Item = &str> {
        self.bootstrap_servers.iter().map(|server| split_protocol(server).1)
    }

    /// Reads the connection keys.
    pub(crate) fn read(settings: &Settings<'_>) -> Result<Self, ConfigError> {
        let bootstrap = settings
            .optional("bootstrap.servers")
            .ok_or(ConfigError::Missing { key: "bootstrap.servers" })?;
        let default = Self::new(bootstrap).secured(Security::read(settings)?);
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
            let (protocol, address) = split_protocol(server);
            if protocol.is_some() && self.security().is_none() {
                let conflict = format!(
                    "{server} needs security.protocol and its credentials; in code, set `shared` with `share`"
                );
                return Err(ConfigError::Conflict { key: "bootstrap.servers", conflict });
            }
            let port = address.rsplit_once(':').and_then(|(host, port)| {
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

/// Splits a secure protocol's prefix off a bootstrap server.
fn split_protocol(server: &str) -> (Option<&str>, &str) {
    match server.split_once("://") {
        Some((protocol, address)) if PROTOCOLS.iter().any(|known| known.eq_ignore_ascii_case(protocol)) => {
            (Some(protocol), address)
        }
        _ => (None, server),
    }
}
