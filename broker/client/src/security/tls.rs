//! Builds the TLS configuration from the `ssl.` keys of Java's client and of librdkafka, and explains TLS errors.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme, SupportedProtocolVersion,
};
use tidemill_config::Settings;
use tidemill_credentials::{read_certificates, read_private_key};

use super::settings::{unusable, warn_once};
use crate::config::ConfigError;

pub(super) const VERIFY_CERTIFICATE: &str = "enable.ssl.certificate.verification";
/// The alternative keys for each input. A `.location` is a path, and the others are PEM text.
const TRUST: [&str; 4] =
    ["ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem"];
const KEY: [&str; 4] = ["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"];
const CHAIN: [&str; 3] =
    ["ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem"];

type Identity = (PrivateKeyDer<'static>, Vec<CertificateDer<'static>>);

pub(super) fn client_config(settings: &Settings<'_>) -> Result<ClientConfig, ConfigError> {
    let provider = Arc::new(provider(settings)?);
    let verifier = Verifier::read(settings, &provider)?;
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&versions(settings));
    let builder = builder.map_err(|_| {
        unusable(
            "ssl.enabled.protocols",
            "expected TLSv1.2 or TLSv1.3, with a cipher suite in ssl.cipher.suites",
        )
    })?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    match (chosen(settings, &KEY)?, chosen(settings, &CHAIN)?) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (None, Some(chain)) => {
            Err(unusable(chain, "also set the private key, in ssl.keystore.key or ssl.key.location"))
        }
        (Some(key), chain) => {
            let (private_key, chain) = identity(settings, key, chain)?;
            let config = builder.with_client_auth_cert(chain, private_key);
            config.map_err(|error| {
                unusable(key, format!("the private key and its certificate cannot be used: {error}"))
            })
        }
    }
}

fn versions(settings: &Settings<'_>) -> Vec<&'static SupportedProtocolVersion> {
    let mut enabled = settings.list("ssl.enabled.protocols");
    enabled.retain(|name| settings.text("ssl.protocol") != "TLSv1.2" || *name == "TLSv1.2");
    let known = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    known.filter(|(name, _)| enabled.contains(name)).map(|(_, version)| version).collect()
}

fn provider(settings: &Settings<'_>) -> Result<CryptoProvider, ConfigError> {
    let mut provider = aws_lc_rs::default_provider();
    let allowed = settings.list("ssl.cipher.suites");
    if !allowed.is_empty() {
        let iana_name =
            |suite: &rustls::SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        let supported: Vec<String> = provider.cipher_suites.iter().map(iana_name).collect();
        provider.cipher_suites.retain(|suite| allowed.contains(&iana_name(suite).as_str()));
        if provider.cipher_suites.is_empty() {
            return Err(unusable("ssl.cipher.suites", format!("expected one of {}", supported.join(", "))));
        }
    }
    Ok(provider)
}

/// Returns the key of `alternatives` that is set.
fn chosen(
    settings: &Settings<'_>,
    alternatives: &[&'static str],
) -> Result<Option<&'static str>, ConfigError> {
    let mut set = alternatives.iter().copied().filter(|key| settings.is_set(key));
    match (set.next(), set.next()) {
        (Some(first), Some(second)) => {
            Err(unusable(first, format!("{second} is also set; keep only one of them")))
        }
        (first, _) => Ok(first),
    }
}

fn contents(settings: &Settings<'_>, key: &'static str) -> Result<Vec<u8>, ConfigError> {
    let value = settings.text(key);
    if !key.ends_with(".location") {
        return Ok(value.into());
    }
    if value.contains("-----BEGIN") {
        return Err(unusable(key, "expected a path, not PEM text"));
    }
    std::fs::read(value).map_err(|error| unusable(key, format!("cannot read {value}: {error}")))
}

fn identity(
    settings: &Settings<'_>,
    key: &'static str,
    chain: Option<&'static str>,
) -> Result<Identity, ConfigError> {
    let store_password = settings.optional("ssl.keystore.password");
    let stored =
        read_private_key(&contents(settings, key)?, store_password, settings.optional("ssl.key.password"));
    let (private_key, stored_chain) = stored.map_err(|error| unusable(key, error))?;
    let chain = match chain {
        Some(chain) => {
            read_certificates(&contents(settings, chain)?, None).map_err(|error| unusable(chain, error))?
        }
        None if stored_chain.is_empty() => {
            return Err(unusable(
                key,
                "also set the certificate, in ssl.keystore.certificate.chain or ssl.certificate.location",
            ));
        }
        None => stored_chain,
    };
    Ok((private_key, chain))
}

/// Returns the configured certificates, or the system's if none are configured.
pub(super) fn trusted(settings: &Settings<'_>) -> Result<Vec<CertificateDer<'static>>, ConfigError> {
    // librdkafka's `probe` searches the usual locations.
    let Some(key) = chosen(settings, &TRUST)?.filter(|key| settings.text(key) != "probe") else {
        return Ok(rustls_native_certs::load_native_certs().certs);
    };
    let path = std::path::Path::new(settings.text(key));
    if key == "ssl.ca.location" && path.is_dir() {
        return Ok(rustls_native_certs::load_certs_from_paths(None, Some(path)).certs);
    }
    let certificates =
        read_certificates(&contents(settings, key)?, settings.optional("ssl.truststore.password"));
    certificates.map_err(|error| unusable(key, error))
}

/// Standard certificate verification, except for the checks that the user has disabled.
#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
    checks_certificate: bool,
    checks_hostname: bool,
}

impl Verifier {
    fn read(settings: &Settings<'_>, provider: &Arc<CryptoProvider>) -> Result<Self, ConfigError> {
        let trusted = trusted(settings)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let standard =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider)).build();
        let standard = standard.map_err(|_| {
            unusable(
                TRUST[0],
                "found no trusted certificate; set this key or install the system's CA certificates",
            )
        })?;
        const HOSTNAME: &str = "ssl.endpoint.identification.algorithm";
        let checks_hostname =
            match settings.values().get(HOSTNAME).map(|value| value.trim().to_lowercase()).as_deref() {
                None | Some("https") => true,
                Some("" | "none") => false,
                Some(_) => return Err(unusable(HOSTNAME, "expected https, none or an empty value")),
            };
        let checks_certificate = settings.boolean(VERIFY_CERTIFICATE);
        if !checks_certificate {
            warn_once(&format!("{VERIFY_CERTIFICATE}=false lets any server impersonate the brokers"));
        }
        Ok(Self { standard, trusted, checks_certificate, checks_hostname })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.checks_certificate {
            return Ok(ServerCertVerified::assertion());
        }
        // In both checks the name comes last, so a name error implies that everything else is valid.
        let verified = if self.trusted.iter().any(|trusted| trusted.as_ref() == certificate.as_ref()) {
            super::pinned::verify(certificate, name, now)
        } else {
            self.standard.verify_server_cert(certificate, intermediates, name, ocsp, now).map(drop)
        };
        match verified {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_hostname => Ok(ServerCertVerified::assertion()),
            other => other.map(|()| ServerCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

/// Returns the cause and remedy of a TLS error, or `None` for an ordinary I/O error that a retry may overcome.
pub(crate) fn explain_tls_error(error: &std::io::Error) -> Option<String> {
    let error = error.get_ref()?.downcast_ref::<Error>()?;
    let advice = match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the broker's certificate is not trusted; put its CA in ssl.truststore.location or ssl.ca.location"
        }
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "the host name does not match a subject alternative name of the broker's certificate",
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            "the broker's certificate has expired"
        }
        Error::InvalidCertificate(_) => "the broker's certificate is invalid",
        Error::AlertReceived(
            AlertDescription::BadCertificate
            | AlertDescription::CertificateRequired
            | AlertDescription::CertificateUnknown
            | AlertDescription::CertificateExpired
            | AlertDescription::UnknownCA,
        ) => "the broker requires a client certificate that it trusts; check ssl.keystore.location",
        Error::AlertReceived(AlertDescription::HandshakeFailure | AlertDescription::ProtocolVersion)
        | Error::PeerIncompatible(_) => {
            "the broker requires a client certificate, or another TLS version or cipher suite"
        }
        Error::InvalidMessage(_) => "the listener does not use TLS; check the port and security.protocol",
        _ => return None,
    };
    Some(format!("{advice} ({error})"))
}
