//! Merges a connector's client overrides with the worker's settings, without exposing the worker's credentials.
//!
//! Anyone who can create a connector can set overrides. In Kafka Connect that is enough to send the worker's password to
//! another host, or to read a local file as an OAuth token (CVE-2025-27817).

use tidemill_client::{ConfigError, Properties};
use tidemill_config::InvalidSetting;

pub(crate) const POLICY: &str = "connector.client.config.override.policy";
const TOKEN_ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
const TOKEN_CALLBACK: &str = "sasl.login.callback.handler.class";
/// Prefixes of the keys that decide where credentials are sent, and who can read them on the way.
const DESTINATIONS: [&str; 8] = [
    "bootstrap.servers",
    "metadata.broker.list",
    TOKEN_ENDPOINT,
    "security.protocol",
    "ssl.truststore.",
    "ssl.ca.",
    "ssl.endpoint.identification.algorithm",
    "enable.ssl.certificate.verification",
];
/// Prefixes of the keys that make up one identity, in Java's and librdkafka's spellings.
const IDENTITIES: [&[&str]; 2] = [
    &["sasl.jaas.config", "sasl.username", "sasl.password", "sasl.oauthbearer.client.", TOKEN_CALLBACK],
    &["ssl.keystore.", "ssl.key.", "ssl.certificate."],
];

/// Rejects the overrides that the worker's policy forbids (KIP-458). `policy` is a short name or Kafka's class name.
pub(crate) fn check_policy(policy: &str, overrides: &Properties) -> Result<(), ConfigError> {
    let name =
        policy.rsplit('.').next().unwrap_or_default().trim_end_matches("ConnectorClientConfigOverridePolicy");
    let allowed: &[&str] = match name.to_ascii_lowercase().as_str() {
        "all" => return Ok(()),
        "principal" => &["security.protocol", "sasl.jaas.config", "sasl.mechanism"],
        "none" => &[],
        _ => return Err(InvalidSetting::new(POLICY, policy, "All, None or Principal").into()),
    };
    match overrides.keys().find(|key| !allowed.contains(&key.as_str())) {
        Some(key) => {
            Err(ConfigError::Conflict { key: POLICY, conflict: format!("{policy} forbids overriding {key}") })
        }
        None => Ok(()),
    }
}

/// Returns the properties of a connector's client.
///
/// An overridden identity replaces the worker's as a whole. A connector that changes a destination, or its verification, inherits none.
pub(crate) fn apply(mut worker: Properties, overrides: Properties) -> Result<Properties, ConfigError> {
    let is_changed = |prefix: &str| {
        overrides.iter().any(|(key, value)| key.starts_with(prefix) && worker.get(key) != Some(value))
    };
    let is_redirected = DESTINATIONS.into_iter().any(is_changed);
    // PLAIN would reveal a password that SCRAM only proves.
    let has_other_mechanism = is_changed("sasl.mechanism");
    let forbidden = |key| ConfigError::Conflict {
        key,
        conflict: "a connector cannot use the worker's files or token callbacks".to_owned(),
    };
    if is_redirected
        && overrides
            .get(TOKEN_ENDPOINT)
            .is_some_and(|url| !url.trim().to_ascii_lowercase().starts_with("http"))
    {
        return Err(forbidden(TOKEN_ENDPOINT));
    }
    if is_redirected
        && overrides.get(TOKEN_CALLBACK).is_some_and(|name| !name.trim().starts_with("org.apache.kafka."))
    {
        return Err(forbidden(TOKEN_CALLBACK));
    }
    if is_redirected {
        worker.remove(TOKEN_ENDPOINT);
    }
    for (prefixes, is_exposed) in
        IDENTITIES.into_iter().zip([is_redirected || has_other_mechanism, is_redirected])
    {
        let is_part = |key: &String| prefixes.iter().any(|prefix| key.starts_with(prefix));
        if is_exposed || overrides.keys().any(is_part) {
            worker.retain(|key, _| !is_part(key));
        }
    }
    worker.extend(overrides);
    Ok(worker)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(overrides: &[(&str, &str)]) -> Result<String, ConfigError> {
        let properties = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let worker = [
            ("bootstrap.servers", "own:9093"),
            ("sasl.jaas.config", "canary"),
            ("ssl.keystore.location", "worker.p12"),
            (TOKEN_ENDPOINT, "file:///token"),
        ];
        apply(properties(&worker), properties(overrides)).map(|merged| format!("{merged:?}"))
    }

    #[test]
    fn the_workers_credentials_stay_with_its_cluster() {
        assert!(merged(&[("bootstrap.servers", "own:9093"), ("linger.ms", "1")]).unwrap().contains("canary"));
        for key in DESTINATIONS {
            let merged = merged(&[(key, "http://other:1")]).unwrap();
            assert!(
                ["canary", "worker.p12", "/token"].iter().all(|secret| !merged.contains(secret)),
                "{merged}"
            );
        }
        assert!(merged(&[(TOKEN_ENDPOINT, "FILE:///etc/passwd")]).is_err());
        assert!(merged(&[("bootstrap.servers", "other:1"), (TOKEN_ENDPOINT, "file:///token")]).is_err());
        assert!(merged(&[("bootstrap.servers", "other:1"), (TOKEN_CALLBACK, "cloud")]).is_err());
    }

    #[test]
    fn a_connector_that_weakens_the_transport_inherits_no_credentials() {
        for (key, value) in [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("ssl.truststore.certificates", "other"),
            ("ssl.ca.location", "other.pem"),
            ("ssl.endpoint.identification.algorithm", ""),
            ("enable.ssl.certificate.verification", "false"),
        ] {
            let merged = merged(&[(key, value)]).unwrap();
            assert!(!merged.contains("canary") && !merged.contains("worker.p12"), "{key}: {merged}");
        }
        assert!(!merged(&[("sasl.mechanism", "PLAIN")]).unwrap().contains("canary"));
    }

    #[test]
    fn the_policy_limits_the_keys() {
        let allows =
            |policy, key: &str| check_policy(policy, &[(key.to_owned(), String::new())].into()).is_ok();
        assert!(allows("All", "linger.ms") && allows("Principal", "sasl.jaas.config"));
        assert!(!allows("Principal", "linger.ms") && !allows("None", "sasl.jaas.config"));
    }

    #[test]
    fn an_identity_is_replaced_as_a_whole() {
        let merged = merged(&[("sasl.username", "tenant")]).unwrap();
        assert!(!merged.contains("canary") && merged.contains("worker.p12"), "{merged}");
    }
}
