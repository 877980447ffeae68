//! Reads certificates and private keys from PEM text, PKCS12 files and JKS files.
//!
//! The format is detected from the contents: `keytool` has written PKCS12 into files named `.jks` since Java 9, and
//! Java opens them under either `ssl.keystore.type`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

#[cfg(feature = "key-stores")]
use crate::java_stores;

/// The first bytes of a JKS file.
pub(crate) const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// A private key and its certificate chain, in DER.
pub(crate) struct StoredKey {
    pub(crate) key: Vec<u8>,
    pub(crate) chain: Vec<Vec<u8>>,
}

/// Why a store cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// The contents have none of the supported formats.
    #[error("it is not a PEM, PKCS12 or JKS store")]
    Format,
    /// A binary store failed its integrity check or cannot be parsed.
    #[error("the store password is wrong or missing, or the {format} file is corrupt ({reason})")]
    Open {
        /// `PKCS12` or `JKS`.
        format: &'static str,
        /// The parser's message.
        reason: String,
    },
    /// The store has no certificate.
    #[error("it contains no certificate")]
    NoCertificate,
    /// The store has no private key.
    #[error("it contains no private key")]
    NoKey,
    /// The private key is encrypted.
    #[error("cannot decrypt the private key: ssl.key.password is wrong or missing")]
    KeyPassword,
    /// The private key uses a cipher that is not implemented.
    #[error("the private key uses a legacy encryption; convert it with `openssl pkcs8 -topk8 -v2 aes256`")]
    LegacyEncryption,
    /// The program was built without the code for this format.
    #[error("it is not unencrypted PEM; convert it, or enable the Cargo feature `key-stores`")]
    NeedsFeature,
}

/// Returns all certificates of a store, or of a single DER certificate.
///
/// # Errors
/// [`StoreError`] if the store cannot be opened or has no certificate. JKS needs no password for this.
pub fn read_certificates(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let certificates = if is_pem(bytes) {
        pem_sections(bytes, |label| label == "CERTIFICATE")?
    } else {
        java_stores::certificates(bytes, password)?
    };
    if certificates.is_empty() {
        return Err(StoreError::NoCertificate);
    }
    Ok(certificates.into_iter().map(CertificateDer::from).collect())
}

/// Returns the first private key of a store, and the certificate chain that is stored with it, which may be empty.
///
/// `key_password` decrypts the key in a JKS or PEM store, and defaults to `store_password`.
///
/// # Errors
/// [`StoreError`] if the store cannot be opened or has no usable key.
pub fn read_private_key(
    bytes: &[u8],
    store_password: Option<&str>,
    key_password: Option<&str>,
) -> Result<(PrivateKeyDer<'static>, Vec<CertificateDer<'static>>), StoreError> {
    let key_password = key_password.or(store_password).unwrap_or_default();
    let StoredKey { key, chain } = if is_pem(bytes) {
        StoredKey {
            key: pem_key(bytes, key_password)?,
            chain: pem_sections(bytes, |label| label == "CERTIFICATE")?,
        }
    } else {
        java_stores::private_key(bytes, store_password, key_password)?
    };
    // PKCS8, PKCS1 and SEC1 are told apart by their structure.
    let key = PrivateKeyDer::try_from(key.clone()).unwrap_or_else(|_| PrivatePkcs8KeyDer::from(key).into());
    Ok((key, chain.into_iter().map(CertificateDer::from).collect()))
}

fn is_pem(bytes: &[u8]) -> bool {
    !bytes.starts_with(&JKS_MAGIC) && String::from_utf8_lossy(bytes).contains("-----BEGIN ")
}

fn pem_key(bytes: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    if String::from_utf8_lossy(bytes).contains("DEK-Info:") {
        return Err(StoreError::LegacyEncryption);
    }
    if let Some(encrypted) = pem_sections(bytes, |label| label == "ENCRYPTED PRIVATE KEY")?.first() {
        return java_stores::decrypt_key(encrypted, password);
    }
    pem_sections(bytes, |label| label.ends_with("PRIVATE KEY"))?.into_iter().next().ok_or(StoreError::NoKey)
}

/// Decodes the sections with a wanted label. Continued lines of a properties file lose their line breaks, which PEM
/// parsers require and Kafka does not.
fn pem_sections(bytes: &[u8], is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Vec<u8>>, StoreError> {
    let text = String::from_utf8_lossy(bytes);
    let sections = text.split("-----BEGIN ").skip(1).filter_map(|section| section.split_once("-----"));
    let decode = |(_, rest): (&str, &str)| {
        let (body, _) = rest.split_once("-----END ").ok_or(StoreError::Format)?;
        STANDARD.decode(body.split_whitespace().collect::<String>()).map_err(|_| StoreError::Format)
    };
    sections.filter(|(label, _)| is_wanted(label)).map(decode).collect()
}

#[cfg(not(feature = "key-stores"))]
mod java_stores {
    use super::{StoreError, StoredKey};

    pub(super) fn certificates(_: &[u8], _: Option<&str>) -> Result<Vec<Vec<u8>>, StoreError> {
        Err(StoreError::NeedsFeature)
    }

    pub(super) fn private_key(_: &[u8], _: Option<&str>, _: &str) -> Result<StoredKey, StoreError> {
        Err(StoreError::NeedsFeature)
    }

    pub(super) fn decrypt_key(_: &[u8], _: &str) -> Result<Vec<u8>, StoreError> {
        Err(StoreError::NeedsFeature)
    }
}
