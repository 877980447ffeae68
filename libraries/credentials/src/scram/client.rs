//! The client side of a SCRAM exchange.

use std::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{SaltedPassword, ScramHash};
use crate::secret::{is_same_secret, random_secret};

/// Kafka accepts 4,096 to 16,384 iterations. Fewer weaken the proof, and a huge count would stall the client.
const MIN_ITERATIONS: u32 = 4_096;
const MAX_ITERATIONS: u32 = 1_000_000;

/// Why the client rejects a server's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ScramError {
    /// A required attribute is missing or unreadable.
    #[error("the server's SCRAM message is malformed")]
    Malformed,
    /// The exchange may be a replay.
    #[error("the server's SCRAM nonce does not extend the client's")]
    Nonce,
    /// The iteration count is unsafe.
    #[error("the server requests {0} SCRAM iterations; expected {MIN_ITERATIONS} to {MAX_ITERATIONS}")]
    Iterations(u32),
    /// The server has not authenticated itself.
    #[error("the server's SCRAM signature is wrong, so the server does not have this user's credential")]
    Signature,
}

/// One exchange: [`first_message`](Self::first_message), [`final_message`](Self::final_message),
/// [`verify`](Self::verify).
pub struct ScramClient {
    hash: ScramHash,
    nonce: String,
    first_bare: String,
    /// The server's signature, after the final message.
    expected: Option<Vec<u8>>,
}

impl ScramClient {
    /// Starts an exchange with a random nonce. A delegation token logs in with its id as `username`.
    #[must_use]
    pub fn new(hash: ScramHash, username: &str, is_delegation_token: bool) -> Self {
        let mut client = Self::with_nonce(hash, username, random_secret());
        if is_delegation_token {
            client.first_bare.push_str(",tokenauth=true");
        }
        client
    }

    fn with_nonce(hash: ScramHash, username: &str, nonce: String) -> Self {
        let first_bare = format!("n={},r={nonce}", username.replace('=', "=3D").replace(',', "=2C"));
        Self { hash, nonce, first_bare, expected: None }
    }

    /// Returns the client-first message.
    #[must_use]
    pub fn first_message(&self) -> String {
        format!("n,,{}", self.first_bare)
    }

    /// Returns the client-final message, which proves knowledge of the password. This takes milliseconds of CPU time.
    ///
    /// # Errors
    /// [`ScramError`] if the server-first message is malformed or unsafe.
    pub fn final_message(&mut self, server_first: &[u8], password: &str) -> Result<String, ScramError> {
        let server_first = str::from_utf8(server_first).map_err(|_| ScramError::Malformed)?;
        let mut attributes = server_first.split(',');
        let mut next = |name: &str| {
            attributes.next().and_then(|text| text.strip_prefix(name)).ok_or(ScramError::Malformed)
        };
        let nonce = next("r=")?;
        let salt = STANDARD.decode(next("s=")?).map_err(|_| ScramError::Malformed)?;
        let iterations: NonZeroU32 = next("i=")?.parse().map_err(|_| ScramError::Malformed)?;
        if nonce.strip_prefix(&self.nonce).is_none_or(str::is_empty) {
            return Err(ScramError::Nonce);
        }
        if !(MIN_ITERATIONS..=MAX_ITERATIONS).contains(&iterations.get()) {
            return Err(ScramError::Iterations(iterations.get()));
        }
        let salted = SaltedPassword::with_salt(self.hash, password, iterations, salt);
        let credential = salted.credential();
        // `biws` is the GS2 header `n,,` in base64.
        let without_proof = format!("c=biws,r={nonce}");
        let transcript = format!("{},{server_first},{without_proof}", self.first_bare);
        let proof = self.hash.mask(&salted.client_key(), &credential.stored_key, &transcript);
        self.expected = Some(self.hash.sign(&credential.server_key, transcript.as_bytes()));
        Ok(format!("{without_proof},p={}", STANDARD.encode(proof)))
    }

    /// Verifies the server-final message in constant time.
    ///
    /// # Errors
    /// [`ScramError::Signature`] unless the server proves that it has the user's credential.
    pub fn verify(&self, server_final: &[u8]) -> Result<(), ScramError> {
        let expected = self.expected.as_ref().ok_or(ScramError::Signature)?;
        let verifier =
            server_final.split(|byte| *byte == b',').next().and_then(|first| first.strip_prefix(b"v="));
        let signature = verifier.and_then(|text| STANDARD.decode(text).ok()).ok_or(ScramError::Signature)?;
        if is_same_secret(expected, &signature) { Ok(()) } else { Err(ScramError::Signature) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 7677, section 3.
    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
    const SERVER_FIRST: &str =
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    fn client() -> ScramClient {
        ScramClient::with_nonce(ScramHash::Sha256, "user", NONCE.to_owned())
    }

    #[test]
    fn the_exchange_matches_the_rfc_and_requires_the_server_signature() {
        let mut client = client();
        assert_eq!(client.first_message(), format!("n,,n=user,r={NONCE}"));
        let message = client.final_message(SERVER_FIRST.as_bytes(), "pencil").unwrap();
        assert!(message.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), "{message}");
        assert_eq!(client.verify(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(()));
        for forged in ["v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", "v=", "", "e=invalid-proof"] {
            assert_eq!(client.verify(forged.as_bytes()), Err(ScramError::Signature));
        }
    }

    #[test]
    fn unsafe_challenges_are_rejected() {
        for (old, new, expected) in [
            ("r=rO", "r=xO", ScramError::Nonce),
            ("%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "", ScramError::Nonce),
            ("i=4096", "i=1", ScramError::Iterations(1)),
            ("i=4096", "i=4000000000", ScramError::Iterations(4_000_000_000)),
            ("r=", "m=extension,r=", ScramError::Malformed),
        ] {
            assert_eq!(
                client().final_message(SERVER_FIRST.replace(old, new).as_bytes(), "pencil"),
                Err(expected)
            );
        }
    }
}
