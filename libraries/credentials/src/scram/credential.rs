//! The keys that SCRAM derives from a password.

use std::fmt;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use aws_lc_rs::{digest, hmac, pbkdf2};

/// The hash function of a SCRAM mechanism.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ScramHash {
    /// `SCRAM-SHA-256`.
    Sha256 = 1,
    /// `SCRAM-SHA-512`.
    Sha512 = 2,
}

/// A password in the form that AlterUserScramCredentials sends. It suffices to log in.
#[derive(Clone, PartialEq, Eq)]
pub struct SaltedPassword {
    /// The mechanism.
    pub hash: ScramHash,
    /// The salt.
    pub salt: Vec<u8>,
    /// The number of PBKDF2 iterations.
    pub iterations: NonZeroU32,
    /// The output of PBKDF2.
    pub salted: Vec<u8>,
}

/// The verifier that a server stores. It does not suffice to log in.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt.
    pub salt: Vec<u8>,
    /// The number of PBKDF2 iterations.
    pub iterations: NonZeroU32,
    /// The hash of the client key.
    pub stored_key: Vec<u8>,
    /// The key that signs the server's final message.
    pub server_key: Vec<u8>,
}

impl ScramHash {
    /// All mechanisms.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];
    /// The iteration counts that Kafka accepts for a credential.
    pub const ITERATIONS: RangeInclusive<u32> = 4_096..=16_384;
    /// The iteration count that Kafka's tools use by default.
    pub const DEFAULT_ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).expect("not zero");

    /// Returns the name of the SASL mechanism.
    #[must_use]
    pub fn mechanism(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Converts the name of a SASL mechanism, ignoring case.
    #[must_use]
    pub fn from_mechanism(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|hash| hash.mechanism().eq_ignore_ascii_case(name))
    }

    /// Returns the mechanism's code in the SCRAM credential APIs (KIP-554).
    #[must_use]
    pub fn code(self) -> i8 {
        self as i8
    }

    /// The inverse of [`code`](Self::code).
    #[must_use]
    pub fn from_code(code: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|hash| hash.code() == code)
    }

    pub(super) fn sign(self, key: &[u8], message: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.hmac(), key), message).as_ref().to_vec()
    }

    pub(super) fn digest(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.hmac().digest_algorithm(), bytes).as_ref().to_vec()
    }

    /// Turns a client key into a client proof, or the reverse.
    pub(super) fn mask(self, bytes: &[u8], stored_key: &[u8], transcript: &str) -> Vec<u8> {
        bytes
            .iter()
            .zip(self.sign(stored_key, transcript.as_bytes()))
            .map(|(byte, mask)| byte ^ mask)
            .collect()
    }

    fn hmac(self) -> hmac::Algorithm {
        match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        }
    }
}

impl ScramCredential {
    /// Returns whether this verifier was derived from `password`. It is not meant for a password from the network,
    /// because the comparison does not take constant time.
    #[must_use]
    pub fn is_of(&self, hash: ScramHash, password: &str) -> bool {
        SaltedPassword::with_salt(hash, password, self.iterations, self.salt.clone()).credential() == *self
    }
}

impl SaltedPassword {
    /// Derives the salted password with a random salt. This takes milliseconds of CPU time.
    #[must_use]
    pub fn new(hash: ScramHash, password: &str, iterations: NonZeroU32) -> Self {
        Self::with_salt(hash, password, iterations, crate::secret::random_secret().into_bytes())
    }

    pub(super) fn with_salt(hash: ScramHash, password: &str, iterations: NonZeroU32, salt: Vec<u8>) -> Self {
        let derivation = match hash {
            ScramHash::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            ScramHash::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let mut salted = vec![0; hash.hmac().digest_algorithm().output_len()];
        pbkdf2::derive(derivation, iterations, &salt, password.as_bytes(), &mut salted);
        Self { hash, salt, iterations, salted }
    }

    /// Returns the verifier for a server.
    #[must_use]
    pub fn credential(&self) -> ScramCredential {
        ScramCredential {
            salt: self.salt.clone(),
            iterations: self.iterations,
            stored_key: self.hash.digest(&self.client_key()),
            server_key: self.hash.sign(&self.salted, b"Server Key"),
        }
    }

    pub(super) fn client_key(&self) -> Vec<u8> {
        self.hash.sign(&self.salted, b"Client Key")
    }
}

impl fmt::Debug for SaltedPassword {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SaltedPassword").field("hash", &self.hash).finish_non_exhaustive()
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}
