//! Reads the `ssl.` keys that clients and servers share, in the spellings of Java and librdkafka.

use std::fmt;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};
use tidemill_config::{Properties, list_elements};

use crate::UnusableKey;
use crate::provider::process_provider;
use crate::store::{read_certificates, read_private_key};

/// The alternative keys for each input. A `.location` is a path, and the others are PEM text.
const TRUST: [&str; 4] =
    ["ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem"];
const KEY: [&str; 4] = ["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"];
const CHAIN: [&str; 3] =
    ["ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem"];

/// The `ssl.` keys of a configuration. An empty value is the same as none.
#[derive(Clone, Copy)]
pub struct TlsKeys<'a>(pub &'a Properties);

impl<'a> TlsKeys<'a> {
    /// Returns the cryptography provider with the permitted cipher suites.
    ///
    /// # Errors
    /// [`UnusableKey`] if the process has no provider, or no permitted suite is supported.
    pub fn provider(self) -> Result<CryptoProvider, UnusableKey> {
        let mut provider = process_provider()?;
        let Some(allowed) = self.get("ssl.cipher.suites").map(list_elements) else { return Ok(provider) };
        let iana_name =
            |suite: &SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        let supported: Vec<String> = provider.cipher_suites.iter().map(iana_name).collect();
        provider.cipher_suites.retain(|suite| allowed.contains(&iana_name(suite).as_str()));
        if provider.cipher_suites.is_empty() {
            return Err(UnusableKey::new(
                "ssl.cipher.suites",
                format!("expected one of {}", supported.join(", ")),
            ));
        }
        Ok(provider)
    }

    /// Returns the permitted TLS versions.
    ///
    /// # Errors
    /// [`UnusableKey`] unless one of them has a cipher suite in `provider`.
    pub fn versions(
        self,
        provider: &CryptoProvider,
    ) -> Result<Vec<&'static SupportedProtocolVersion>, UnusableKey> {
        const KEY: &str = "ssl.enabled.protocols";
        let mut enabled = list_elements(self.get(KEY).unwrap_or("TLSv1.2,TLSv1.3"));
        enabled.retain(|name| self.get("ssl.protocol") != Some("TLSv1.2") || *name == "TLSv1.2");
        let known = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
        let versions: Vec<_> =
            known.filter(|(name, _)| enabled.contains(name)).map(|(_, version)| version).collect();
        if !provider.cipher_suites.iter().any(|suite| versions.contains(&suite.version())) {
            return Err(UnusableKey::new(
                KEY,
                "expected TLSv1.2 or TLSv1.3, with a cipher suite in ssl.cipher.suites",
            ));
        }
        Ok(versions)
    }

    /// Returns the private key and its certificate chain, if they are configured.
    ///
    /// # Errors
    /// [`UnusableKey`] if one is missing or unreadable, or if they do not belong together.
    pub fn identity(self, provider: &CryptoProvider) -> Result<Option<CertifiedKey>, UnusableKey> {
        let (key, chain) = match (self.chosen(&KEY)?, self.chosen(&CHAIN)?) {
            (None, None) => return Ok(None),
            (None, Some(chain)) => {
                return Err(UnusableKey::new(
                    chain,
                    "also set the private key, in ssl.keystore.key or ssl.key.location",
                ));
            }
            (Some(key), chain) => (key, chain),
        };
        let stored = read_private_key(
            &self.contents(key)?,
            self.get("ssl.keystore.password"),
            self.get("ssl.key.password"),
        );
        let (private_key, stored_chain) = stored.map_err(|error| UnusableKey::new(key, error))?;
        let chain = match chain {
            Some(chain) => read_certificates(&self.contents(chain)?, None)
                .map_err(|error| UnusableKey::new(chain, error))?,
            None if stored_chain.is_empty() => {
                return Err(UnusableKey::new(
                    key,
                    "also set the certificate, in ssl.keystore.certificate.chain or ssl.certificate.location",
                ));
            }
            None => stored_chain,
        };
        let unusable = |reason: &dyn fmt::Display| {
            UnusableKey::new(key, format!("the private key and its certificate cannot be used: {reason}"))
        };
        let private_key =
            provider.key_provider.load_private_key(private_key).map_err(|error| unusable(&error))?;
        // rustls would compare the keys with a parser that rejects X.509 version 1, which Java and OpenSSL accept.
        let (_, leaf) = x509_parser::parse_x509_certificate(&chain[0]).map_err(|error| unusable(&error))?;
        if private_key.public_key().is_some_and(|own| own.as_ref() != leaf.public_key().raw) {
            return Err(unusable(&"the key does not match the first certificate"));
        }
        Ok(Some(CertifiedKey::new(chain, private_key)))
    }

    /// Returns the configured trusted certificates; `None` stands for the system's.
    ///
    /// # Errors
    /// [`UnusableKey`] if the trust store is unreadable.
    pub fn trusted(self) -> Result<Option<Vec<CertificateDer<'static>>>, UnusableKey> {
        // librdkafka's `probe` searches the usual locations.
        let Some(key) = self.chosen(&TRUST)?.filter(|key| self.get(key) != Some("probe")) else {
            return Ok(None);
        };
        let path = std::path::Path::new(self.get(key).unwrap_or_default());
        if key == "ssl.ca.location" && path.is_dir() {
            return Ok(Some(rustls_native_certs::load_certs_from_paths(None, Some(path)).certs));
        }
        let certificates = read_certificates(&self.contents(key)?, self.get("ssl.truststore.password"));
        certificates.map(Some).map_err(|error| UnusableKey::new(key, error))
    }

    /// Returns the configured trusted certificates, or else the system's.
    ///
    /// # Errors
    /// As [`trusted`](Self::trusted).
    pub fn trusted_or_system(self) -> Result<Vec<CertificateDer<'static>>, UnusableKey> {
        Ok(self.trusted()?.unwrap_or_else(|| rustls_native_certs::load_native_certs().certs))
    }

    /// Returns the contents of the files that the keys name, so that a server can detect a renewal.
    #[must_use]
    pub fn files(self) -> Vec<Option<Vec<u8>>> {
        let keys = TRUST.iter().chain(&KEY).chain(&CHAIN).filter(|key| key.ends_with(".location"));
        keys.map(|key| std::fs::read(self.get(key)?).ok()).collect()
    }

    pub(crate) fn get(self, key: &str) -> Option<&'a str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the key of `alternatives` that is set.
    fn chosen(self, alternatives: &[&'static str]) -> Result<Option<&'static str>, UnusableKey> {
        let mut set = alternatives.iter().copied().filter(|key| self.get(key).is_some());
        match (set.next(), set.next()) {
            (Some(first), Some(second)) => {
                Err(UnusableKey::new(first, format!("{second} is also set; keep only one of them")))
            }
            (first, _) => Ok(first),
        }
    }

    fn contents(self, key: &'static str) -> Result<Vec<u8>, UnusableKey> {
        let value = self.get(key).unwrap_or_default();
        if !key.ends_with(".location") {
            return Ok(value.into());
        }
        if value.contains("-----BEGIN") {
            return Err(UnusableKey::new(key, "expected a path, not PEM text"));
        }
        std::fs::read(value).map_err(|error| UnusableKey::new(key, format!("cannot read {value}: {error}")))
    }
}
