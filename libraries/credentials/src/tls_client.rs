//! Builds a client's TLS configuration from the `ssl.` keys of Java's client and of librdkafka, and explains TLS errors.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::SingleCertAndKey;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};

use crate::provider::process_provider;
use crate::{TlsKeys, UnusableKey, VERIFY_CERTIFICATE};

/// Reads a client's trust store, key store and verification settings.
///
/// # Errors
/// [`UnusableKey`] if a store is unreadable.
pub fn client_config(keys: TlsKeys<'_>) -> Result<ClientConfig, UnusableKey> {
    let provider = Arc::new(keys.provider()?);
    let verifier = Verifier::read(keys, &provider)?;
    let versions = keys.versions(&provider)?;
    let identity = keys.identity(&provider)?;
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&versions);
    let builder = builder.map_err(|error| UnusableKey::new("ssl.enabled.protocols", error))?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    Ok(match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    })
}

/// Returns the configuration of a client that trusts only `certificates`, and has none of its own.
///
/// # Errors
/// [`UnusableKey`] if the process has no cryptography provider.
pub fn client_config_trusting(
    certificates: Vec<CertificateDer<'static>>,
) -> Result<ClientConfig, UnusableKey> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    let builder = ClientConfig::builder_with_provider(Arc::new(process_provider()?));
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| UnusableKey::new("ssl.provider", error))?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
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
    fn read(keys: TlsKeys<'_>, provider: &Arc<CryptoProvider>) -> Result<Self, UnusableKey> {
        let trusted = keys.trusted_or_system()?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let standard =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider)).build();
        let standard = standard.map_err(|_| {
            UnusableKey::new(
                "ssl.truststore.location",
                "found no trusted certificate; set this key or install the system's CA certificates",
            )
        })?;
        const HOSTNAME: &str = "ssl.endpoint.identification.algorithm";
        let checks_hostname = match keys.0.get(HOSTNAME).map(|value| value.trim().to_lowercase()).as_deref() {
            None | Some("https") => true,
            Some("" | "none") => false,
            Some(_) => return Err(UnusableKey::new(HOSTNAME, "expected https, none or an empty value")),
        };
        let checks_certificate = keys.get(VERIFY_CERTIFICATE) != Some("false");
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
            crate::pinned::verify(certificate, name, now)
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

pub(crate) const VERSION_1: &str = "the peer's certificate is X.509 version 1; issue it again with an extension, such as a subject alternative name";

/// rustls exposes this cause only as an opaque error of its certificate library.
pub(crate) fn is_version_1(error: &Error) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(cause)) if cause.to_string().contains("UnsupportedCertVersion"))
}

/// Returns the cause and remedy of a TLS error, or `None` for an ordinary I/O error that a retry may overcome.
#[must_use]
pub fn explain_tls_error(error: &std::io::Error) -> Option<String> {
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
        error if is_version_1(error) => VERSION_1,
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
