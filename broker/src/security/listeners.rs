//! The TLS and SASL settings of each listener. They are rebuilt when a key or a file changes; open connections keep
//! the settings that they were accepted with.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tidemill_credentials::{PrincipalRules, TlsKeys, UnusableKey, server_config};
use tokio_rustls::TlsAcceptor;

use super::mechanisms::{self, Mechanisms};
use crate::config::layers::BrokerLayers;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::properties::Properties;
use crate::config::registry;

/// How often key stores, trust stores and JAAS files are checked for changes.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// A listener whose security settings cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {error}")]
pub(crate) struct ListenerError {
    listener: String,
    error: UnusableKey,
}

impl ListenerError {
    pub(super) fn new(listener: &Listener, error: UnusableKey) -> Self {
        Self { listener: listener.name.clone(), error }
    }
}

/// How one listener authenticates its clients.
pub(crate) struct ListenerSecurity {
    pub(crate) tls: Option<Tls>,
    pub(crate) sasl: Option<Mechanisms>,
    /// The time limit for the TLS handshake and the SASL exchange together.
    pub(crate) setup_timeout: Duration,
    pub(crate) failure_delay: Duration,
}

/// The TLS settings of a listener.
pub(crate) struct Tls {
    pub(crate) acceptor: TlsAcceptor,
    pub(crate) rules: PrincipalRules,
}

/// A listener and its current settings.
pub(crate) struct SecuredListener {
    pub(crate) config: Listener,
    current: RwLock<Arc<ListenerSecurity>>,
    /// The inputs of the last attempt, so that a failure is reported once.
    last_read: Mutex<SecurityInputs>,
}

/// The security keys of a listener, and the content of the files that they name.
#[derive(PartialEq, Eq)]
pub(super) struct SecurityInputs {
    pub(super) keys: Properties,
    files: Vec<Option<Vec<u8>>>,
}

impl SecuredListener {
    /// Reads the listener's keys and files.
    pub(crate) fn new(config: &Listener, layers: BrokerLayers<'_>) -> Result<Self, ListenerError> {
        let inputs = SecurityInputs::read(config, layers);
        let current = RwLock::new(Arc::new(ListenerSecurity::new(config, &inputs.keys)?));
        Ok(Self { config: config.clone(), current, last_read: Mutex::new(inputs) })
    }

    /// Returns the settings for a new connection.
    pub(crate) fn current(&self) -> Arc<ListenerSecurity> {
        Arc::clone(&self.current.read())
    }

    /// Checks that a configuration change leaves the listener usable. Blocks on disk I/O.
    pub(crate) fn validate(&self, layers: BrokerLayers<'_>) -> Result<(), ListenerError> {
        let keys = SecurityInputs::read(&self.config, layers).keys;
        if keys == self.last_read.lock().keys {
            return Ok(());
        }
        ListenerSecurity::new(&self.config, &keys).map(drop)
    }

    /// Applies changed keys and files. Invalid ones leave the current settings in use. Blocks on disk I/O.
    pub(crate) fn reload(&self, layers: BrokerLayers<'_>) {
        let mut last_read = self.last_read.lock();
        let inputs = SecurityInputs::read(&self.config, layers);
        if inputs == *last_read {
            return;
        }
        match ListenerSecurity::new(&self.config, &inputs.keys) {
            Ok(security) => {
                *self.current.write() = Arc::new(security);
                tracing::info!(listener = self.config.name, "reloaded the security settings");
            }
            Err(error) => tracing::error!("cannot reload {error}; the previous settings stay in use"),
        }
        *last_read = inputs;
    }
}

impl SecurityInputs {
    pub(super) fn read(listener: &Listener, layers: BrokerLayers<'_>) -> Self {
        const PREFIXES: [&str; 6] =
            ["ssl.", "sasl.", "java.security.", "principal.", "connection", "socket.connection."];
        if listener.protocol == SecurityProtocol::Plaintext {
            return Self { keys: Properties::new(), files: Vec::new() };
        }
        let mut all = Properties::new();
        for layer in [layers.fixed, layers.dynamic_default, layers.dynamic_broker] {
            all.extend(layer.clone());
        }
        let own = registry::listener_prefix(&listener.name);
        let is_security = |name: &str| PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        let mut keys: Properties = all.clone().into_iter().filter(|(name, _)| is_security(name)).collect();
        if listener.protocol == SecurityProtocol::SaslSsl {
            // As in Kafka (KIP-684), a SASL listener asks for certificates only if its own key says so.
            keys.remove("ssl.client.auth");
        }
        keys.extend(
            all.into_iter().filter_map(|(name, value)| Some((name.strip_prefix(&own)?.to_owned(), value))),
        );
        let mut files = TlsKeys(&keys).files();
        files.push(keys.get(mechanisms::JAAS_FILE).and_then(|path| std::fs::read(path).ok()));
        Self { keys, files }
    }
}

impl ListenerSecurity {
    fn new(listener: &Listener, keys: &Properties) -> Result<Self, ListenerError> {
        Self::read(listener, keys).map_err(|error| ListenerError::new(listener, error))
    }

    fn read(listener: &Listener, keys: &Properties) -> Result<Self, UnusableKey> {
        use SecurityProtocol::{SaslPlaintext, SaslSsl, Ssl};
        let settings = mechanisms::settings(keys, "");
        const BUILDER: &str = "principal.builder.class";
        if !settings.text(BUILDER).ends_with(".DefaultKafkaPrincipalBuilder") {
            return Err(UnusableKey::new(
                BUILDER,
                "Java classes cannot be loaded; use ssl.principal.mapping.rules",
            ));
        }
        let tls = || {
            let acceptor = TlsAcceptor::from(Arc::new(server_config(TlsKeys(settings.values()))?));
            Ok::<_, UnusableKey>(Tls {
                acceptor,
                rules: PrincipalRules::parse(settings.text("ssl.principal.mapping.rules"))?,
            })
        };
        let sasl = || Mechanisms::read(&listener.name, keys);
        let millis = |key| Duration::from_millis(settings.integer::<i64>(key).max(0).unsigned_abs());
        Ok(Self {
            tls: matches!(listener.protocol, Ssl | SaslSsl).then(tls).transpose()?,
            sasl: matches!(listener.protocol, SaslPlaintext | SaslSsl).then(sasl).transpose()?,
            setup_timeout: millis("socket.connection.setup.timeout.ms"),
            failure_delay: millis("connection.failed.authentication.delay.ms"),
        })
    }
}
