//! Builds the TLS configuration of a listener, and explains failed handshakes.

use std::sync::Arc;

use rustls::server::WebPkiClientVerifier;
use rustls::sign::SingleCertAndKey;
use rustls::{AlertDescription, CertificateError, Error, RootCertStore, ServerConfig};
use x509_parser::x509::X509Version;

use crate::tls_client::{VERSION_1, is_version_1};
use crate::{TlsKeys, UnusableKey};

const TRUST: &str = "ssl.truststore.location";

/// Reads a listener's key store, trust store and `ssl.client.auth`.
///
/// # Errors
/// [`UnusableKey`] if a store is missing or unreadable.
pub fn server_config(keys: TlsKeys<'_>) -> Result<ServerConfig, UnusableKey> {
    let provider = Arc::new(keys.provider()?);
    let identity = keys.identity(&provider)?.ok_or_else(|| {
        UnusableKey::new(
            "ssl.keystore.location",
            "a TLS listener needs a key store with its key and certificate",
        )
    })?;
    let leaf = x509_parser::parse_x509_certificate(&identity.cert[0]);
    if leaf.is_ok_and(|(_, leaf)| leaf.version() == X509Version::V1) {
        tidemill_config::warn(
            &"the key store's certificate is X.509 version 1, which Tidemill's clients reject; issue it again with a subject alternative name",
        );
    }
    let verifier = match keys.get("ssl.client.auth").filter(|mode| !mode.eq_ignore_ascii_case("none")) {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(mode) => {
            // Java would fall back to the system's roots, so that any public certificate could log in.
            let missing =
                || UnusableKey::new(TRUST, "ssl.client.auth needs the CA certificates of the clients");
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(keys.trusted()?.ok_or_else(missing)?);
            let mut verifier =
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
            if mode.eq_ignore_ascii_case("requested") {
                verifier = verifier.allow_unauthenticated();
            }
            verifier.build().map_err(|error| UnusableKey::new(TRUST, error))?
        }
    };
    let versions = keys.versions(&provider)?;
    let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&versions);
    let builder = builder.map_err(|error| UnusableKey::new("ssl.enabled.protocols", error))?;
    Ok(builder
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity))))
}

/// Names the cause of a failed handshake from the server's side.
#[must_use]
pub fn explain_handshake_error(error: &std::io::Error) -> String {
    let cause = match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidMessage(_)) => "the client uses plaintext, not TLS",
        Some(Error::NoCertificatesPresented) => {
            "the client sent no certificate, but ssl.client.auth is required"
        }
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => {
            "the client's certificate is not trusted"
        }
        Some(Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => "the client's certificate has expired",
        Some(error) if is_version_1(error) => VERSION_1,
        Some(Error::InvalidCertificate(_)) => "the client's certificate is invalid",
        Some(Error::AlertReceived(
            AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::CertificateUnknown
            | AlertDescription::CertificateExpired,
        )) => "the client rejected the server's certificate",
        Some(Error::PeerIncompatible(_)) => "the client has no TLS version or cipher suite in common",
        _ => return error.to_string(),
    };
    format!("{cause} ({error})")
}
