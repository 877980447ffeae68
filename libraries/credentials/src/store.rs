//! Reads certificates and private keys from PEM text, PKCS12 files and JKS files.
//!
//! The format is detected from the contents: `keytool` has written PKCS12 into files named `.jks` since Java 9, and
//! Java opens them under either `ssl.keystore.type`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use pkcs8::EncryptedPrivateKeyInfoRef;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::jks;

/// The first byte of an ASN.1 sequence, and so of a PKCS12 file.
const SEQUENCE: u8 = 0x30;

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
}

/// Returns all certificates of a store, or of a single DER certificate.
///
/// # Errors
/// [`StoreError`] if the store cannot be opened or has no certificate. JKS needs no password for this.
pub fn read_certificates(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let certificates: Vec<Vec<u8>> = if bytes.starts_with(&jks::MAGIC) {
        let entries = jks::read(bytes, password)?;
        entries.iter().filter_map(|entry| entry.certificates.first()).map(|der| der.to_vec()).collect()
    } else if is_pem(bytes) {
        pem_sections(bytes, |label| label == "CERTIFICATE")?
    } else if p12_keystore::Certificate::from_der(bytes).is_ok() {
        vec![bytes.to_vec()]
    } else {
        let archive = Pkcs12Archive::from_pkcs12(pkcs12(bytes)?, password.unwrap_or_default());
        archive.map_err(pkcs12_error)?.certs.iter().map(|bag| bag.cert.as_der().to_vec()).collect()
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
    let (key, chain): (Vec<u8>, Vec<Vec<u8>>) = if bytes.starts_with(&jks::MAGIC) {
        let entries = jks::read(bytes, store_password)?;
        let with_keys = entries.iter().filter_map(|entry| Some((entry, entry.encrypted_key?)));
        let (entry, encrypted_key) =
            with_keys.min_by_key(|(entry, _)| entry.alias).ok_or(StoreError::NoKey)?;
        let key = jks::decrypt_key(encrypted_key, key_password).ok_or(StoreError::KeyPassword)?;
        (key, entry.certificates.iter().map(|der| der.to_vec()).collect())
    } else if is_pem(bytes) {
        (pem_key(bytes, key_password)?, pem_sections(bytes, |label| label == "CERTIFICATE")?)
    } else {
        let password = store_password.unwrap_or(key_password);
        let store = KeyStore::from_pkcs12(pkcs12(bytes)?, password, Pkcs12ImportPolicy::Strict)
            .map_err(pkcs12_error)?;
        let (_, entry) = store.private_key_chain().ok_or(StoreError::NoKey)?;
        (entry.key().as_der().to_vec(), entry.certs().iter().map(|link| link.as_der().to_vec()).collect())
    };
    // PKCS8, PKCS1 and SEC1 are told apart by their structure.
    let key = PrivateKeyDer::try_from(key.clone()).unwrap_or_else(|_| PrivatePkcs8KeyDer::from(key).into());
    Ok((key, chain.into_iter().map(CertificateDer::from).collect()))
}

fn pkcs12(bytes: &[u8]) -> Result<&[u8], StoreError> {
    if bytes.first() == Some(&SEQUENCE) { Ok(bytes) } else { Err(StoreError::Format) }
}

fn pkcs12_error(error: p12_keystore::error::Error) -> StoreError {
    StoreError::Open { format: "PKCS12", reason: error.to_string() }
}

fn is_pem(bytes: &[u8]) -> bool {
    String::from_utf8_lossy(bytes).contains("-----BEGIN ")
}

fn pem_key(bytes: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    if String::from_utf8_lossy(bytes).contains("DEK-Info:") {
        return Err(StoreError::LegacyEncryption);
    }
    if let Some(encrypted) = pem_sections(bytes, |label| label == "ENCRYPTED PRIVATE KEY")?.first() {
        let encrypted =
            EncryptedPrivateKeyInfoRef::try_from(&encrypted[..]).map_err(|_| StoreError::LegacyEncryption)?;
        if encrypted.encryption_algorithm.pbes2().is_none() {
            return Err(StoreError::LegacyEncryption);
        }
        return Ok(encrypted.decrypt(password).map_err(|_| StoreError::KeyPassword)?.as_bytes().to_vec());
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
