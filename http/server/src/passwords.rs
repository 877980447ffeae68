//! Verifies a caller's password by logging in to the Kafka cluster with it.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{Admin, AdminConfig, AdminError, ConfigError};
use tidemill_config::Properties;
use tidemill_credentials::{ScramHash, is_same_secret};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::authentication::Rejection;

/// How long a verified password is accepted without asking the cluster again.
const CACHE_TIME: Duration = Duration::from_secs(30);
/// Bounds the connections that unauthenticated callers can cause.
const MAX_CONCURRENT_LOGINS: usize = 8;
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The users of a cluster.
pub(crate) struct Passwords {
    /// Connection keys without credentials.
    kafka: Properties,
    logins: Semaphore,
    verified: Mutex<HashMap<String, VerifiedPassword>>,
}

struct VerifiedPassword {
    password: String,
    expires: Instant,
}

/// Returns the connection keys `kafka` with the SASL credentials of a caller.
#[must_use]
pub fn with_password(kafka: &Properties, user: &str, password: &str) -> Properties {
    // Escaping `$` also keeps config providers from resolving a reference in the caller's text.
    let quoted = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('$', "\\044");
    let entry = format!("Login required username=\"{}\" password=\"{}\";", quoted(user), quoted(password));
    let mut properties = kafka.clone();
    properties.insert("sasl.jaas.config".to_owned(), entry);
    properties
}

impl Passwords {
    pub(crate) fn new(kafka: &Properties, mechanism: Option<&str>) -> Result<Self, ConfigError> {
        let conflict = |conflict: &str| ConfigError::Conflict {
            key: "authentication.method",
            conflict: conflict.to_owned(),
        };
        let value = |key: &str| kafka.get(key).map(|value| value.trim().to_ascii_uppercase());
        // A listener without SASL would accept any password.
        if !value("security.protocol").is_some_and(|protocol| protocol.starts_with("SASL_")) {
            return Err(conflict(
                "BASIC verifies passwords with the Kafka cluster, so security.protocol must use SASL",
            ));
        }
        let mechanism = mechanism
            .map(str::to_owned)
            .or_else(|| value("sasl.mechanism").or_else(|| value("sasl.mechanisms")));
        let mechanism = mechanism.filter(|name| name == "PLAIN" || ScramHash::from_mechanism(name).is_some());
        let mechanism = mechanism
            .ok_or_else(|| conflict("BASIC needs PLAIN or SCRAM in tidemill.http.sasl.mechanism"))?;
        let mut kafka = kafka.clone();
        kafka.retain(|key, _| !key.starts_with("sasl."));
        kafka.insert("sasl.mechanism".to_owned(), mechanism);
        Ok(Self { kafka, logins: Semaphore::new(MAX_CONCURRENT_LOGINS), verified: Mutex::default() })
    }

    pub(crate) async fn verify(&self, user: &str, password: &str) -> Result<(), Rejection> {
        if self.is_cached(user, password) {
            return Ok(());
        }
        let login = async {
            let _slot = self.logins.acquire().await;
            if self.is_cached(user, password) { Ok(()) } else { self.log_in(user, password).await }
        };
        let late =
            |_| Rejection::Unavailable("timed out verifying the password with the Kafka cluster".to_owned());
        timeout(LOGIN_TIMEOUT, login).await.map_err(late)?
    }

    fn is_cached(&self, user: &str, password: &str) -> bool {
        self.verified.lock().get(user).is_some_and(|known| {
            Instant::now() < known.expires && is_same_secret(known.password.as_bytes(), password.as_bytes())
        })
    }

    async fn log_in(&self, user: &str, password: &str) -> Result<(), Rejection> {
        let wrong = || {
            Rejection::Credentials(format!(
                "wrong password, or unknown user {:.100}",
                user.escape_debug().to_string()
            ))
        };
        if [user, password].iter().any(|text| text.is_empty() || text.contains('\0')) {
            return Err(wrong());
        }
        let properties = with_password(&self.kafka, user, password);
        let connect = move || AdminConfig::from_properties(&properties).and_then(Admin::connect);
        let unavailable = |error: &dyn std::fmt::Display| {
            Rejection::Unavailable(format!("cannot verify the password: {error}"))
        };
        // Reading the trust store blocks.
        let admin = tokio::task::spawn_blocking(connect).await.map_err(|error| unavailable(&error))?;
        match admin.map_err(|error| unavailable(&error))?.describe_cluster().await {
            Ok(_) => {}
            Err(AdminError::Call { source, .. }) if source.is_authentication() => {
                tracing::debug!(error = %source, "the cluster rejected a caller's login");
                return Err(wrong());
            }
            Err(error) => return Err(unavailable(&error)),
        }
        let now = Instant::now();
        let mut verified = self.verified.lock();
        verified.retain(|_, known| now < known.expires);
        verified.insert(
            user.to_owned(),
            VerifiedPassword { password: password.to_owned(), expires: now + CACHE_TIME },
        );
        Ok(())
    }
}
