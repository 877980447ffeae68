//! Reads the stores that Java's tools write, PKCS12 and JKS, and decrypts PKCS8 keys.

use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use pkcs8::EncryptedPrivateKeyInfoRef;

use crate::jks;
use crate::store::{JKS_MAGIC, StoreError, StoredKey};

/// The first byte of an ASN.1 sequence, and so of a PKCS12 file.
const SEQUENCE: u8 = 0x30;

/// Returns the certificates of a binary store, or a single DER certificate.
pub(crate) fn certificates(bytes: &[u8], password: Option<&str>) -> Result<Vec<Vec<u8>>, StoreError> {
    if bytes.starts_with(&JKS_MAGIC) {
        let entries = jks::read(bytes, password)?;
        return Ok(entries
            .iter()
            .filter_map(|entry| entry.certificates.first())
            .map(|der| der.to_vec())
            .collect());
    }
    if p12_keystore::Certificate::from_der(bytes).is_ok() {
        return Ok(vec![bytes.to_vec()]);
    }
    let archive = Pkcs12Archive::from_pkcs12(pkcs12(bytes)?, password.unwrap_or_default());
    Ok(archive.map_err(pkcs12_error)?.certs.iter().map(|bag| bag.cert.as_der().to_vec()).collect())
}

/// Returns the first private key of a binary store.
pub(crate) fn private_key(
    bytes: &[u8],
    store_password: Option<&str>,
    key_password: &str,
) -> Result<StoredKey, StoreError> {
    if bytes.starts_with(&JKS_MAGIC) {
        let entries = jks::read(bytes, store_password)?;
        let with_keys = entries.iter().filter_map(|entry| Some((entry, entry.encrypted_key?)));
        let (entry, encrypted_key) =
            with_keys.min_by_key(|(entry, _)| entry.alias).ok_or(StoreError::NoKey)?;
        let key = jks::decrypt_key(encrypted_key, key_password).ok_or(StoreError::KeyPassword)?;
        return Ok(StoredKey { key, chain: entry.certificates.iter().map(|der| der.to_vec()).collect() });
    }
    let password = store_password.unwrap_or(key_password);
    let store =
        KeyStore::from_pkcs12(pkcs12(bytes)?, password, Pkcs12ImportPolicy::Strict).map_err(pkcs12_error)?;
    let (_, entry) = store.private_key_chain().ok_or(StoreError::NoKey)?;
    let chain = entry.certs().iter().map(|link| link.as_der().to_vec()).collect();
    Ok(StoredKey { key: entry.key().as_der().to_vec(), chain })
}

/// Decrypts the contents of a PEM section `ENCRYPTED PRIVATE KEY`.
pub(crate) fn decrypt_key(encrypted: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let encrypted =
        EncryptedPrivateKeyInfoRef::try_from(encrypted).map_err(|_| StoreError::LegacyEncryption)?;
    if encrypted.encryption_algorithm.pbes2().is_none() {
        return Err(StoreError::LegacyEncryption);
    }
    Ok(encrypted.decrypt(password).map_err(|_| StoreError::KeyPassword)?.as_bytes().to_vec())
}

fn pkcs12(bytes: &[u8]) -> Result<&[u8], StoreError> {
    if bytes.first() == Some(&SEQUENCE) { Ok(bytes) } else { Err(StoreError::Format) }
}

fn pkcs12_error(error: p12_keystore::error::Error) -> StoreError {
    StoreError::Open { format: "PKCS12", reason: error.to_string() }
}
