//! The server side of a SCRAM exchange.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{ScramCredential, ScramHash};
use crate::sasl::{SaslError, check_authorization_id, split_gs2_header, unescape_name};
use crate::secret::{is_same_secret, random_secret};

/// A client-first message.
pub struct ScramRequest {
    /// The user that the client claims to be.
    pub user: String,
    gs2_header: String,
    bare: String,
    nonce: String,
}

/// An exchange that awaits the client's proof.
pub struct ScramServer {
    hash: ScramHash,
    request: ScramRequest,
    credential: Option<ScramCredential>,
    nonce: String,
    challenge: String,
}

impl ScramRequest {
    /// Parses a client-first message.
    ///
    /// # Errors
    /// [`SaslError`] if it is malformed, or asks to act as another user or with a delegation token.
    pub fn parse(message: &[u8]) -> Result<Self, SaslError> {
        Self::parse_with(None, message)
    }

    /// Parses the message of a protocol that has named the user before. As in Postgres, the name in the message is ignored.
    ///
    /// # Errors
    /// As [`parse`](Self::parse).
    pub fn parse_for(user: &str, message: &[u8]) -> Result<Self, SaslError> {
        Self::parse_with(Some(user), message)
    }

    fn parse_with(known_user: Option<&str>, message: &[u8]) -> Result<Self, SaslError> {
        let text = str::from_utf8(message).map_err(|_| SaslError::Malformed)?;
        let (authorization_id, bare) = split_gs2_header(text)?;
        let mut attributes = bare.split(',');
        let mut next = |name: &str| {
            let value = attributes.next().and_then(|text| text.strip_prefix(name));
            value
                .filter(|value| !value.is_empty() || (name == "n=" && known_user.is_some()))
                .ok_or(SaslError::Malformed)
        };
        let named_user = next("n=")?;
        let user = known_user.map_or_else(|| unescape_name(named_user), |user| Ok(user.to_owned()))?;
        let nonce = next("r=")?.to_owned();
        if attributes.any(|extension| extension == "tokenauth=true") {
            return Err(SaslError::DelegationToken);
        }
        check_authorization_id(&authorization_id, &user)?;
        Ok(Self {
            user,
            gs2_header: text[..text.len() - bare.len()].to_owned(),
            bare: bare.to_owned(),
            nonce,
        })
    }
}

impl ScramServer {
    /// Continues an exchange with the user's credential. An unknown user gets a plausible challenge and fails with the
    /// proof, so that a client cannot tell which users exist.
    #[must_use]
    pub fn new(hash: ScramHash, request: ScramRequest, credential: Option<ScramCredential>) -> Self {
        Self::with_nonce(hash, request, credential, &random_secret())
    }

    fn with_nonce(
        hash: ScramHash,
        request: ScramRequest,
        credential: Option<ScramCredential>,
        suffix: &str,
    ) -> Self {
        static DECOY_KEY: LazyLock<String> = LazyLock::new(random_secret);
        let (salt, iterations) = match &credential {
            Some(credential) => (credential.salt.clone(), credential.iterations),
            None => {
                let salt = hex::encode(&hash.sign(DECOY_KEY.as_bytes(), request.user.as_bytes())[..16]);
                (salt.into_bytes(), ScramHash::DEFAULT_ITERATIONS)
            }
        };
        let nonce = format!("{}{suffix}", request.nonce);
        let challenge = format!("r={nonce},s={},i={iterations}", STANDARD.encode(salt));
        Self { hash, request, credential, nonce, challenge }
    }

    /// Returns the user that the client claims to be.
    #[must_use]
    pub fn user(&self) -> &str {
        &self.request.user
    }

    /// Returns the server-first message.
    #[must_use]
    pub fn challenge(&self) -> &str {
        &self.challenge
    }

    /// Verifies the client-final message, and returns the server-final message.
    ///
    /// # Errors
    /// [`SaslError`] unless the client proves that it knows the password.
    pub fn finish(&self, message: &[u8]) -> Result<String, SaslError> {
        let text = str::from_utf8(message).map_err(|_| SaslError::Malformed)?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or(SaslError::Malformed)?;
        let proof = STANDARD.decode(proof).map_err(|_| SaslError::Malformed)?;
        let mut attributes = without_proof.split(',');
        let binding = format!("c={}", STANDARD.encode(&self.request.gs2_header));
        let is_bound = attributes.next() == Some(&binding);
        // librdkafka before 2.6.1 repeats its own nonce in front of the server's, which Kafka also accepts.
        let nonce = attributes.next().and_then(|text| text.strip_prefix("r=")?.strip_suffix(&self.nonce));
        if !is_bound || !nonce.is_some_and(|front| front.is_empty() || front == self.request.nonce) {
            return Err(SaslError::Nonce);
        }
        let credential = self.credential.as_ref().ok_or(SaslError::UnknownUser)?;
        let transcript = format!("{},{},{without_proof}", self.request.bare, self.challenge);
        let client_key = self.hash.mask(&proof, &credential.stored_key, &transcript);
        if proof.len() != client_key.len()
            || !is_same_secret(&self.hash.digest(&client_key), &credential.stored_key)
        {
            return Err(SaslError::WrongPassword);
        }
        Ok(format!("v={}", STANDARD.encode(self.hash.sign(&credential.server_key, transcript.as_bytes()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SaltedPassword;

    /// The example of RFC 7677, section 3.
    const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const FINAL: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                         p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn server(password: Option<&str>) -> ScramServer {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let credential = password.map(|password| {
            SaltedPassword::with_salt(ScramHash::Sha256, password, ScramHash::DEFAULT_ITERATIONS, salt)
                .credential()
        });
        let request = ScramRequest::parse(FIRST.as_bytes()).unwrap();
        ScramServer::with_nonce(ScramHash::Sha256, request, credential, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0")
    }

    #[test]
    fn the_exchange_matches_the_rfc() {
        let signature = server(Some("pencil")).finish(FINAL.as_bytes());
        assert_eq!(signature.unwrap(), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }

    #[test]
    fn wrong_proofs_and_replays_are_rejected() {
        assert_eq!(server(Some("pen")).finish(FINAL.as_bytes()), Err(SaslError::WrongPassword));
        assert_eq!(server(None).finish(FINAL.as_bytes()), Err(SaslError::UnknownUser));
        for (old, new) in [("$k0", "$k1"), ("c=biws", "c=eSws"), (",r=", ",r=x")] {
            assert_eq!(
                server(Some("pencil")).finish(FINAL.replace(old, new).as_bytes()),
                Err(SaslError::Nonce)
            );
        }
    }

    #[test]
    fn an_unknown_user_gets_the_same_challenge_each_time() {
        assert_eq!(server(None).challenge(), server(None).challenge());
    }

    #[test]
    fn a_client_cannot_act_as_another_user() {
        assert_eq!(ScramRequest::parse(b"n,a=admin,n=user,r=1").err(), Some(SaslError::AuthorizationId));
        assert_eq!(ScramRequest::parse(b"n,a=a=2Cb,n=a=2Cb,r=1").unwrap().user, "a,b");
    }
}
