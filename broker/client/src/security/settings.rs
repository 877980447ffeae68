//! The security settings of a client, built once for each distinct set of keys and files.
//!
//! Streams and SQL create many clients with the same keys. They share one value, so key stores are decrypted once and
//! one OAuth token serves all connections. Sharing that value is also the condition for sharing connections.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::SystemTime;

use parking_lot::Mutex;
use tidemill_config::{Properties, Settings, Warning};
#[cfg(feature = "tls")]
use tidemill_credentials::{TlsKeys, client_config};
use tidemill_credentials::{UnusableKey, VERIFY_CERTIFICATE};

use super::Sasl;
use crate::config::ConfigError;

/// The values of `security.protocol` other than `PLAINTEXT`.
pub(crate) const PROTOCOLS: [&str; 3] = ["SSL", "SASL_PLAINTEXT", "SASL_SSL"];

static IN_USE: Mutex<Vec<Weak<Security>>> = Mutex::new(Vec::new());
static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The TLS configuration and SASL credentials of a client.
pub(crate) struct Security {
    pub(crate) protocol: &'static str,
    #[cfg(feature = "tls")]
    pub(crate) tls: Option<Arc<rustls::ClientConfig>>,
    pub(crate) sasl: Option<Sasl>,
    source: SecurityInputs,
}

/// The inputs that a [`Security`] was built from.
#[derive(PartialEq, Eq)]
struct SecurityInputs {
    keys: Properties,
    /// A client that starts after a certificate was renewed must read the new file.
    files_modified: Vec<Option<SystemTime>>,
}

impl Security {
    /// Reads the security keys and their files. Returns `None` for `PLAINTEXT`.
    pub(crate) fn read(settings: &Settings<'_>) -> Result<Option<Arc<Self>>, ConfigError> {
        let given = settings.text("security.protocol");
        let protocol = PROTOCOLS.into_iter().find(|protocol| protocol.eq_ignore_ascii_case(given));
        let has = |layer: &str| protocol.is_some_and(|protocol| protocol.contains(layer));
        let mut keys = settings.values().clone();
        keys.retain(|key, _| layer_of(key).is_some());
        for key in keys.keys().filter(|key| !layer_of(key).is_some_and(has)) {
            warn_once(&Warning::no_effect(key, &format!("security.protocol is {given}.")).message);
        }
        let Some(protocol) = protocol else { return Ok(None) };
        let files = keys.iter().filter(|(key, _)| key.ends_with(".location"));
        let files_modified = files.map(|(_, path)| std::fs::metadata(path).ok()?.modified().ok()).collect();
        let source = SecurityInputs { keys, files_modified };

        let mut in_use = IN_USE.lock();
        in_use.retain(|known| known.strong_count() > 0);
        let mut known = in_use.iter().filter_map(Weak::upgrade);
        if let Some(known) = known.find(|known| known.protocol == protocol && known.source == source) {
            return Ok(Some(known));
        }
        if has("SSL") && !settings.boolean(VERIFY_CERTIFICATE) {
            warn_once(&format!("{VERIFY_CERTIFICATE}=false lets any server impersonate the brokers"));
        }
        #[cfg(feature = "tls")]
        let tls = has("SSL").then(|| client_config(TlsKeys(settings.values())).map(Arc::new)).transpose()?;
        if has("SSL") && cfg!(not(feature = "tls")) {
            return Err(needs_feature("security.protocol", protocol, "tls"));
        }
        let sasl = has("SASL").then(|| Sasl::read(settings)).transpose()?;
        let security = Arc::new(Self {
            protocol,
            #[cfg(feature = "tls")]
            tls,
            sasl,
            source,
        });
        in_use.push(Arc::downgrade(&security));
        Ok(Some(security))
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Security").field("protocol", &self.protocol).finish_non_exhaustive()
    }
}

/// Returns the part of `security.protocol` that a key configures.
fn layer_of(key: &str) -> Option<&'static str> {
    if key.starts_with("sasl.") {
        Some("SASL")
    } else {
        (key.starts_with("ssl.") || key == VERIFY_CERTIFICATE).then_some("SSL")
    }
}

/// Warns once per process, however many clients have the same configuration.
pub(super) fn warn_once(message: &str) {
    if WARNED.lock().insert(message.to_owned()) {
        tidemill_config::warn(&message);
    }
}

/// Creates an error that names a key without showing its value.
pub(super) fn unusable(key: &'static str, reason: impl fmt::Display) -> ConfigError {
    ConfigError::Conflict { key, conflict: reason.to_string() }
}

/// Creates the error for a value whose code this program was built without.
pub(super) fn needs_feature(key: &'static str, value: &str, feature: &str) -> ConfigError {
    unusable(key, format!("{value} needs the Cargo feature `{feature}`"))
}

impl From<UnusableKey> for ConfigError {
    fn from(error: UnusableKey) -> Self {
        unusable(error.key, error.reason)
    }
}
