//! How a search server is reached.

use std::time::Duration;

use reqwest::{Certificate, Client, ClientBuilder, Identity, Proxy, redirect};
use tidemill_connect_api::ConfigProblem;

/// Who asks.
#[derive(Clone)]
pub(super) enum Credentials {
    Basic {
        user: String,
        password: String,
    },
    /// As the server showed it once, in base64.
    ApiKey(String),
    Bearer(String),
}

/// A file that a configuration names, and the key by which it does.
pub(super) struct PemFile {
    pub(super) key: &'static str,
    pub(super) path: String,
}

/// What the connections are secured with, beside the certificates that the system trusts.
pub(super) struct Tls {
    /// Certificates to trust instead of those of the system.
    pub(super) trusted: Option<PemFile>,
    /// The client's own certificate and its key.
    pub(super) identity: Option<PemFile>,
    pub(super) checks_host: bool,
    pub(super) checks_certificate: bool,
}

/// The way out of a closed network.
pub(super) struct ProxyConfig {
    pub(super) url: String,
    pub(super) user: String,
    pub(super) password: String,
}

/// See the module.
pub(super) struct ConnectionConfig {
    /// Addresses with a scheme, without a slash at the end; at least one.
    pub(super) nodes: Vec<String>,
    pub(super) credentials: Option<Credentials>,
    pub(super) tls: Tls,
    pub(super) proxy: Option<ProxyConfig>,
    pub(super) connect_timeout: Duration,
    /// How long nothing may come of an answer.
    pub(super) read_timeout: Duration,
    pub(super) max_idle: Duration,
    pub(super) compresses: bool,
}

/// Returns addresses as [`ConnectionConfig::nodes`] has them, or what is wrong with the value of `key`.
pub(super) fn nodes(key: &str, addresses: &[String]) -> Result<Vec<String>, ConfigProblem> {
    let node = |address: &String| {
        let with_scheme = if address.contains("://") { address.clone() } else { format!("http://{address}") };
        let is_http = |url: &reqwest::Url| ["http", "https"].contains(&url.scheme()) && url.has_host();
        match reqwest::Url::parse(&with_scheme) {
            Ok(url) if is_http(&url) => Ok(with_scheme.trim_end_matches('/').to_owned()),
            _ => Err(ConfigProblem::new(key, "an address is to look like http://host:9200")),
        }
    };
    let nodes = addresses.iter().map(node).collect::<Result<Vec<_>, _>>()?;
    if nodes.is_empty() {
        return Err(ConfigProblem::new(key, "at least one address is needed, like http://host:9200"));
    }
    Ok(nodes)
}

impl ConnectionConfig {
    /// Makes the client that keeps the connections.
    pub(super) fn http_client(&self) -> Result<Client, ConfigProblem> {
        let mut builder = ClientBuilder::new()
            .connect_timeout(self.connect_timeout)
            .read_timeout(self.read_timeout)
            .pool_idle_timeout(self.max_idle)
            // Credentials go to the nodes that are named, and nowhere else.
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
            ConfigProblem::new("connection.url", format!("connections cannot be made: {error}"))
        };
        builder.build().map_err(unusable)
    }
}

impl PemFile {
    /// Returns the file of a key, if it is set.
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
            "it is no PEM file; make one of a Java key store: `keytool -importkeystore -srckeystore {path} \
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
    fn addresses_need_no_scheme_but_must_be_some() {
        let read = |text: &str| nodes("connection.url", &[text.to_owned()]);
        assert_eq!(read("search:9200").unwrap(), ["http://search:9200"]);
        assert_eq!(read("https://search/prefix/").unwrap(), ["https://search/prefix"]);
        for wrong in ["ftp://search", "http://", "http://a b"] {
            assert!(read(wrong).unwrap_err().message.contains("http://host:9200"), "{wrong}");
        }
        assert!(nodes("connection.url", &[]).is_err());
    }

    #[test]
    fn a_java_key_store_is_refused_with_the_command_that_converts_it() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), [0xFE, 0xED, 0xFE, 0xED]).unwrap();
        let file = PemFile::named("elastic.https.ssl.truststore.location", file.path().to_str().unwrap());
        let problem = file.unwrap().read().unwrap_err();
        assert_eq!(problem.key, "elastic.https.ssl.truststore.location");
        assert!(problem.message.contains("keytool -importkeystore"), "{problem}");
    }
}
