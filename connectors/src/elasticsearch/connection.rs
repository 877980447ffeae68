//! Connection settings for Elasticsearch and OpenSearch: node URLs, credentials, TLS, proxy and timeouts.

use std::time::Duration;

use reqwest::{Certificate, Client, ClientBuilder, Identity, Proxy, redirect};
use tidemill_connect_api::ConfigProblem;

/// The client's authentication method.
#[derive(Clone)]
pub(super) enum Credentials {
    Basic {
        user: String,
        password: String,
    },
    /// The base64-encoded form that the server returns when it creates the key.
    ApiKey(String),
    Bearer(String),
}

/// A PEM file, and the configuration key that names it.
pub(super) struct PemFile {
    pub(super) key: &'static str,
    pub(super) path: String,
}

/// TLS settings. By default the system's root certificates are trusted.
pub(super) struct Tls {
    /// Certificates to trust instead of those of the system.
    pub(super) trusted: Option<PemFile>,
    /// The client certificate and its private key.
    pub(super) identity: Option<PemFile>,
    pub(super) checks_host: bool,
    pub(super) checks_certificate: bool,
}

/// An HTTP proxy.
pub(super) struct ProxyConfig {
    pub(super) url: String,
    pub(super) user: String,
    pub(super) password: String,
}

/// Connection settings shared by the source and the sink.
pub(super) struct ConnectionConfig {
    /// Node URLs with a scheme and without a trailing slash. Never empty.
    pub(super) nodes: Vec<String>,
    pub(super) credentials: Option<Credentials>,
    pub(super) tls: Tls,
    pub(super) proxy: Option<ProxyConfig>,
    pub(super) connect_timeout: Duration,
    /// Maximum wait for each read of a response.
    pub(super) read_timeout: Duration,
    pub(super) max_idle: Duration,
    pub(super) compresses: bool,
}

/// Normalises addresses for [`ConnectionConfig::nodes`]. Errors are attributed to `key`.
pub(super) fn nodes(key: &str, addresses: &[String]) -> Result<Vec<String>, ConfigProblem> {
    let node = |address: &String| {
        let with_scheme = if address.contains("://") { address.clone() } else { format!("http://{address}") };
        let is_http = |url: &reqwest::Url| ["http", "https"].contains(&url.scheme()) && url.has_host();
        match reqwest::Url::parse(&with_scheme) {
            Ok(url) if is_http(&url) => Ok(with_scheme.trim_end_matches('/').to_owned()),
            _ => Err(ConfigProblem::new(key, "invalid address: expected the form http://host:9200")),
        }
    };
    let nodes = addresses.iter().map(node).collect::<Result<Vec<_>, _>>()?;
    if nodes.is_empty() {
        return Err(ConfigProblem::new(key, "at least one address is required, such as http://host:9200"));
    }
    Ok(nodes)
}

impl ConnectionConfig {
    /// Builds the HTTP client, which pools connections.
    pub(super) fn http_client(&self) -> Result<Client, ConfigProblem> {
        let mut builder = ClientBuilder::new()
            .connect_timeout(self.connect_timeout)
            .read_timeout(self.read_timeout)
            .pool_idle_timeout(self.max_idle)
            // Never send credentials to a host other than the configured nodes.
            .redirect(redirect::Policy::none())
            .tls_danger_accept_invalid_hostnames(!self.tls.checks_host)
            .tls_danger_accept_invalid_certs(!self.tls.checks_certificate);
        if let Some(file) = &self.tls.trusted {
            let certificates = Certificate::from_pem_bundle(&file.read()?);
            builder = builder.tls_certs_only(certificates.map_err(|error| file.problem(error))?);
        }
        if let Some(file) = &self.tls.identity {
            builder =
                builder.identity(Identity::from_pem(&file.read()?).map_err(|error| file.problem(error))?);
        }
        if let Some(proxy) = &self.proxy {
            let one = Proxy::all(&proxy.url);
            let one = one.map_err(|error| ConfigProblem::new("proxy.host", error.to_string()))?;
            builder = builder.proxy(if proxy.user.is_empty() {
                one
            } else {
                one.basic_auth(&proxy.user, &proxy.password)
            });
        }
        let unusable = |error: reqwest::Error| {
            ConfigProblem::new("connection.url", format!("cannot create the HTTP client: {error}"))
        };
        builder.build().map_err(unusable)
    }
}

impl PemFile {
    /// Returns `None` if `path` is blank.
    pub(super) fn named(key: &'static str, path: &str) -> Option<Self> {
        let path = path.trim();
        (!path.is_empty()).then(|| Self { key, path: path.to_owned() })
    }

    fn read(&self) -> Result<Vec<u8>, ConfigProblem> {
        let text = std::fs::read(&self.path).map_err(|error| self.problem(error))?;
        let begin = b"-----BEGIN";
        if text.windows(begin.len()).any(|window| window == begin) {
            return Ok(text);
        }
        let path = &self.path;
        let advice = format!(
            "not a PEM file; to convert a Java key store, run `keytool -importkeystore -srckeystore {path} \
             -destkeystore store.p12 -deststoretype PKCS12`, then `openssl pkcs12 -in store.p12 -nodes -out store.pem`"
        );
        Err(self.problem(advice))
    }

    fn problem(&self, reason: impl ToString) -> ConfigProblem {
        ConfigProblem::new(self.key, format!("cannot use {}: {}", self.path, reason.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_default_to_http_and_invalid_ones_are_rejected() {
        let read = |text: &str| nodes("connection.url", &[text.to_owned()]);
        assert_eq!(read("search:9200").unwrap(), ["http://search:9200"]);
        assert_eq!(read("https://search/prefix/").unwrap(), ["https://search/prefix"]);
        for wrong in ["ftp://search", "http://", "http://a b"] {
            assert!(read(wrong).unwrap_err().message.contains("http://host:9200"), "{wrong}");
        }
        assert!(nodes("connection.url", &[]).is_err());
    }

    #[test]
    fn java_key_store_error_suggests_the_conversion_command() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), [0xFE, 0xED, 0xFE, 0xED]).unwrap();
        let file = PemFile::named("elastic.https.ssl.truststore.location", file.path().to_str().unwrap());
        let problem = file.unwrap().read().unwrap_err();
        assert_eq!(problem.key, "elastic.https.ssl.truststore.location");
        assert!(problem.message.contains("keytool -importkeystore"), "{problem}");
    }
}
