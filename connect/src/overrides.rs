//! Merges a connector's client overrides with the worker's settings, without exposing the worker's credentials.
//!
//! Anyone who can create a connector can set overrides. In Kafka Connect that is enough to send the worker's password to
//! another host, or to read a local file as an OAuth token (CVE-2025-27817).

use tidemill_client::{ConfigError, Properties};

const TOKEN_ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
const TOKEN_CALLBACK: &str = "sasl.login.callback.handler.class";
/// The keys that decide where credentials are sent.
const DESTINATIONS: [&str; 3] = ["bootstrap.servers", "metadata.broker.list", TOKEN_ENDPOINT];
/// Prefixes of the keys that make up one identity, in Java's and librdkafka's spellings.
const IDENTITIES: [&[&str]; 2] = [
    &["sasl.jaas.config", "sasl.username", "sasl.password", "sasl.oauthbearer.client.", TOKEN_CALLBACK],
    &["ssl.keystore.", "ssl.key.", "ssl.certificate."],
];

/// Returns the properties of a connector's client.
///
/// An overridden identity replaces the worker's as a whole. A connector that overrides a destination inherits none.
pub(crate) fn apply(mut worker: Properties, overrides: Properties) -> Result<Properties, ConfigError> {
    let changed = |key: &str| overrides.get(key).filter(|value| worker.get(key) != Some(*value));
    let is_redirected = DESTINATIONS.iter().any(|key| changed(key).is_some());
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
    for prefixes in IDENTITIES {
        let is_part = |key: &String| prefixes.iter().any(|prefix| key.starts_with(prefix));
        if is_redirected || overrides.keys().any(is_part) {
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
    fn an_identity_is_replaced_as_a_whole() {
        let merged = merged(&[("sasl.username", "tenant")]).unwrap();
        assert!(!merged.contains("canary") && merged.contains("worker.p12"), "{merged}");
    }
}
