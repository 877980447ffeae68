//! The TLS and SASL settings with which a node connects to a listener of other nodes. As in Kafka, they come from the node's
//! own keys for that listener: its key store is the client certificate, and its JAAS entry has the user name and password.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tidemill_credentials::{ScramHash, TlsKeys, UnusableKey, client_config};
use tokio_rustls::TlsConnector;

use super::listeners::{ListenerError, SecurityInputs};
use super::mechanisms::{self, JAAS};
use crate::config::layers::BrokerLayers;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::properties::Properties;
use crate::config::registry;

/// The means to open one connection.
#[derive(Default)]
pub(crate) struct Credentials {
    pub(crate) tls: Option<TlsConnector>,
    pub(crate) login: Option<Login>,
}

/// A SASL user.
pub(crate) struct Login {
    /// `None` is PLAIN.
    pub(crate) scram: Option<ScramHash>,
    pub(crate) username: String,
    pub(crate) password: String,
}

/// The current credentials for one listener of other nodes.
pub(crate) struct OutgoingSecurity {
    listener: Listener,
    mechanism_key: &'static str,
    current: RwLock<Arc<Credentials>>,
    last_read: Mutex<SecurityInputs>,
}

impl OutgoingSecurity {
    /// Reads the listener's keys and files. `mechanism_key` names the SASL mechanism.
    pub(crate) fn new(
        listener: &Listener,
        mechanism_key: &'static str,
        layers: BrokerLayers<'_>,
    ) -> Result<Self, ListenerError> {
        let inputs = SecurityInputs::read(listener, layers);
        let credentials = read(listener, mechanism_key, &inputs.keys)
            .map_err(|error| ListenerError::new(listener, error))?;
        let current = RwLock::new(Arc::new(credentials));
        Ok(Self { listener: listener.clone(), mechanism_key, current, last_read: Mutex::new(inputs) })
    }

    pub(crate) fn current(&self) -> Arc<Credentials> {
        Arc::clone(&self.current.read())
    }

    /// Applies changed keys and files. Invalid ones leave the current credentials in use. Blocks on disk I/O.
    pub(crate) fn reload(&self, layers: BrokerLayers<'_>) {
        let mut last_read = self.last_read.lock();
        let inputs = SecurityInputs::read(&self.listener, layers);
        if inputs != *last_read {
            match read(&self.listener, self.mechanism_key, &inputs.keys) {
                Ok(credentials) => *self.current.write() = Arc::new(credentials),
                Err(error) => {
                    tracing::error!(listener = self.listener.name, "cannot reload the credentials: {error}")
                }
            }
            *last_read = inputs;
        }
    }
}

fn read(
    listener: &Listener,
    mechanism_key: &'static str,
    keys: &Properties,
) -> Result<Credentials, UnusableKey> {
    use SecurityProtocol::{SaslPlaintext, SaslSsl, Ssl};
    let tls = || {
        client_config(TlsKeys(mechanisms::settings(keys, "").values())).map(|config| Arc::new(config).into())
    };
    let login = || login(&listener.name, mechanism_key, keys);
    Ok(Credentials {
        tls: matches!(listener.protocol, Ssl | SaslSsl).then(tls).transpose()?,
        login: matches!(listener.protocol, SaslPlaintext | SaslSsl).then(login).transpose()?,
    })
}

fn login(listener: &str, mechanism_key: &'static str, keys: &Properties) -> Result<Login, UnusableKey> {
    let mechanism = keys.get(mechanism_key).map(|name| name.trim().to_ascii_uppercase()).unwrap_or_default();
    let scram = ScramHash::from_mechanism(&mechanism);
    if scram.is_none() && mechanism != "PLAIN" {
        return Err(UnusableKey::new(mechanism_key, "expected PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"));
    }
    let prefix = format!("{}.", mechanism.to_ascii_lowercase());
    let module = if scram.is_some() { "ScramLoginModule" } else { "PlainLoginModule" };
    let entries = mechanisms::jaas_entries(listener, &mechanisms::settings(keys, &prefix))?;
    let found = entries.into_iter().filter(|entry| entry.module.ends_with(module)).find_map(|mut entry| {
        Some(Login {
            scram,
            username: entry.options.remove("username")?,
            password: entry.options.remove("password")?,
        })
    });
    found.ok_or_else(|| {
        let key = format!("{}{prefix}{JAAS}", registry::listener_prefix(listener));
        UnusableKey::new(
            JAAS,
            format!(
                "this node has no login for other nodes; set {key} to a {module} with username and password"
            ),
        )
    })
}
