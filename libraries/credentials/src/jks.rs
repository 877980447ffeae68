//! Reads Java's JKS key stores. It does not write them, and does not read JCEKS.
//!
//! ```text
//! store        magic, version (u32: 1 or 2), count (u32), entries, digest
//! entry        kind (u32), alias (string), creation time (u64), then a key or one certificate
//! key          EncryptedPrivateKeyInfo (block), count (u32), certificates
//! certificate  type (string, only in version 2), DER (block)
//! string       length (u16), bytes
//! block        length (u32), bytes
//! digest       SHA-1 of the password, `DIGEST_PHRASE` and all preceding bytes
//! ```
//!
//! Integers are big-endian, and passwords are hashed as UTF-16BE.

use aws_lc_rs::digest::{Digest, SHA1_FOR_LEGACY_USE_ONLY, digest};
use x509_parser::der_parser::parse_der;

use crate::store::{JKS_MAGIC, StoreError};

const DIGEST_PHRASE: &[u8] = b"Mighty Aphrodite";
const SHA1_BYTES: usize = 20;
const KEY_ENTRY: u32 = 1;
const CERTIFICATE_ENTRY: u32 = 2;

/// A trusted certificate, or a private key with its certificate chain.
#[derive(Debug)]
pub(crate) struct StoreEntry<'a> {
    pub(crate) alias: &'a [u8],
    /// The input of [`decrypt_key`].
    pub(crate) encrypted_key: Option<&'a [u8]>,
    /// In DER, with the entry's own certificate first.
    pub(crate) certificates: Vec<&'a [u8]>,
}

/// Returns the entries of a store. Like Java, it skips the integrity check without a password.
pub(crate) fn read<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<StoreEntry<'a>>, StoreError> {
    let mut reader = FieldReader { rest: bytes };
    reader.bytes(JKS_MAGIC.len())?;
    let has_certificate_types = match reader.integer()? {
        1 => false,
        2 => true,
        version => return Err(unreadable(format!("unknown version {version}"))),
    };
    let entries = (0..reader.integer()?).map(|_| reader.entry(has_certificate_types));
    let entries = entries.collect::<Result<_, _>>()?;
    let contents = &bytes[..bytes.len() - reader.rest.len()];
    let stored_digest = reader.bytes(SHA1_BYTES)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), DIGEST_PHRASE, contents]).as_ref() != stored_digest
    {
        return Err(unreadable("invalid digest".to_owned()));
    }
    Ok(entries)
}

/// Returns a private key in PKCS8, or `None` if the password is wrong or the key is corrupt.
///
/// The encrypted data is a salt, the key XORed with a key stream, and the SHA-1 of the password and the key. Each block
/// of the key stream is the SHA-1 of the password and the previous block, starting with the salt.
pub(crate) fn decrypt_key(encrypted_key: &[u8], password: &str) -> Option<Vec<u8>> {
    let (_, info) = parse_der(encrypted_key).ok()?;
    let data = info.as_sequence().ok()?.get(1)?.as_slice().ok()?;
    let (salt, data) = data.split_first_chunk::<SHA1_BYTES>()?;
    let (cipher_text, check) = data.split_last_chunk::<SHA1_BYTES>()?;
    let password = utf16(password);
    let mut key = Vec::with_capacity(cipher_text.len());
    let mut stream_block = salt.to_vec();
    for chunk in cipher_text.chunks(SHA1_BYTES) {
        stream_block = sha1(&[&password, &stream_block]).as_ref().to_vec();
        key.extend(chunk.iter().zip(&stream_block).map(|(byte, mask)| byte ^ mask));
    }
    (sha1(&[&password, &key]).as_ref() == check).then_some(key)
}

/// The unread bytes of a store.
struct FieldReader<'a> {
    rest: &'a [u8],
}

impl<'a> FieldReader<'a> {
    fn entry(&mut self, has_certificate_types: bool) -> Result<StoreEntry<'a>, StoreError> {
        let kind = self.integer()?;
        let alias = self.string()?;
        let _creation_time = self.bytes(size_of::<u64>())?;
        let encrypted_key = match kind {
            KEY_ENTRY => Some(self.block()?),
            CERTIFICATE_ENTRY => None,
            _ => return Err(unreadable(format!("unknown entry kind {kind}"))),
        };
        let certificate_count = if encrypted_key.is_some() { self.integer()? } else { 1 };
        let mut certificates = Vec::new();
        for _ in 0..certificate_count {
            if has_certificate_types {
                self.string()?;
            }
            certificates.push(self.block()?);
        }
        Ok(StoreEntry { alias, encrypted_key, certificates })
    }

    fn string(&mut self) -> Result<&'a [u8], StoreError> {
        let length = u16::from_be_bytes(self.array()?);
        self.bytes(usize::from(length))
    }

    fn block(&mut self) -> Result<&'a [u8], StoreError> {
        let length = self.integer()?;
        self.bytes(usize::try_from(length).unwrap_or(usize::MAX))
    }

    fn integer(&mut self) -> Result<u32, StoreError> {
        self.array().map(u32::from_be_bytes)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], StoreError> {
        Ok(self.bytes(N)?.try_into().expect("the slice has N bytes"))
    }

    fn bytes(&mut self, length: usize) -> Result<&'a [u8], StoreError> {
        self.rest.split_off(..length).ok_or_else(|| unreadable("the file is truncated".to_owned()))
    }
}

fn unreadable(reason: String) -> StoreError {
    StoreError::Open { format: "JKS", reason }
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> Digest {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat())
}

#[cfg(test)]
mod tests {
    use rustls::crypto::aws_lc_rs::default_provider;
    use rustls::sign::CertifiedKey;

    use crate::{StoreError, read_certificates, read_private_key};

    /// Written by Java 17's `keytool -storetype JKS`: the keys `second` and `first`, in that order, and the trusted
    /// certificate `authority`. Each has its alias as its common name. The keys protect nothing.
    const STORE: &[u8] = include_bytes!("jks/three-entries.jks");
    const STORE_PASSWORD: &str = "store-password";
    const KEY_PASSWORD: &str = "key-pässwörd";

    fn subject(der: &[u8]) -> String {
        x509_parser::parse_x509_certificate(der).unwrap().1.subject().to_string()
    }

    #[test]
    fn the_first_key_by_alias_matches_its_certificate() {
        let (key, chain) = read_private_key(STORE, Some(STORE_PASSWORD), Some(KEY_PASSWORD)).unwrap();
        assert_eq!(subject(&chain[0]), "CN=first");
        CertifiedKey::from_der(chain, key, &default_provider()).unwrap().keys_match().unwrap();
    }

    #[test]
    fn certificates_need_no_password() {
        for password in [None, Some(STORE_PASSWORD)] {
            let certificates = read_certificates(STORE, password).unwrap();
            let mut subjects: Vec<String> = certificates.iter().map(|der| subject(der)).collect();
            subjects.sort();
            assert_eq!(subjects, ["CN=authority", "CN=first", "CN=second"]);
        }
    }

    #[test]
    fn wrong_passwords_are_rejected() {
        assert!(matches!(read_certificates(STORE, Some("wrong")), Err(StoreError::Open { .. })));
        assert_eq!(read_private_key(STORE, Some(STORE_PASSWORD), None), Err(StoreError::KeyPassword));
    }

    #[test]
    fn truncated_and_corrupt_stores_are_rejected() {
        for position in super::JKS_MAGIC.len()..STORE.len() {
            assert!(read_certificates(&STORE[..position], None).is_err(), "truncated at {position}");
            let mut corrupt = STORE.to_vec();
            corrupt[position] ^= 0x80;
            assert!(read_certificates(&corrupt, Some(STORE_PASSWORD)).is_err(), "corrupt at {position}");
        }
    }
}
