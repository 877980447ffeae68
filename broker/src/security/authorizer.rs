//! Reads the authorizer's settings, and warns about listeners that let any client in.

use std::net::SocketAddr;

use tidemill_access::Policy;

use crate::config::error::ConfigError;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::properties::Properties;
use crate::config::registry;

const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
/// Kafka's authorizers for KRaft and for ZooKeeper, which have the same rules.
const CLASSES: [&str; 2] =
    ["org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer"];

/// Returns the policy, or `None` if the broker has no authorizer.
pub(crate) fn policy(fixed: &Properties) -> Result<Option<Policy>, ConfigError> {
    let value = |key: &str| fixed.get(key).map_or("", |value| value.trim());
    let invalid = |key: &str, expected: &str| ConfigError::InvalidValue {
        key: key.to_owned(),
        value: value(key).to_owned(),
        expected: expected.to_owned(),
    };
    if value(CLASS).is_empty() {
        return Ok(None);
    }
    if !CLASSES.contains(&value(CLASS)) {
        return Err(invalid(CLASS, &format!("{}; other Java classes cannot be loaded", CLASSES[0])));
    }
    let policy =
        Policy::new(value(SUPER_USERS), value("allow.everyone.if.no.acl.found").eq_ignore_ascii_case("true"));
    policy
        .map(Some)
        .ok_or_else(|| invalid(SUPER_USERS, "principals separated by semicolons, such as User:a;User:b"))
}

/// Logs a warning if a listener that other hosts can reach accepts anonymous clients or passwords in clear text.
pub(crate) fn warn_if_exposed(listener: &Listener, address: SocketAddr, fixed: &Properties) {
    let own = fixed.get(&format!("{}ssl.client.auth", registry::listener_prefix(&listener.name)));
    let requires_certificate =
        own.or(fixed.get("ssl.client.auth")).is_some_and(|mode| mode.trim() == "required");
    let risk = match listener.protocol {
        SecurityProtocol::SaslSsl => return,
        SecurityProtocol::Ssl if requires_certificate => return,
        SecurityProtocol::SaslPlaintext => "without encryption; use SASL_SSL",
        SecurityProtocol::Plaintext | SecurityProtocol::Ssl => {
            "without authentication; use SASL_SSL, or SSL with ssl.client.auth=required"
        }
    };
    tidemill_http::warn_if_exposed(&format!("listener {}", listener.name), address, risk);
}
