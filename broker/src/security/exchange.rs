//! The server side of one SASL exchange, as a state machine over the client's messages.
//!
//! ```text
//! PLAIN        Initial --user and password--> done
//! SCRAM        Initial --client-first--> AwaitingProof --client-final--> done
//! OAUTHBEARER  Initial --valid token--> done
//!              Initial --invalid token--> Rejected --any message--> error
//! ```
//!
//! Only an invalid token gets an error challenge (RFC 7628); every other failure is an immediate error. An unknown
//! SCRAM user still gets a challenge, so the first response does not report whether the user exists.

use std::time::Duration;

use tidemill_credentials::{
    BearerRequest, PlainRequest, SaslError, ScramRequest, ScramServer, is_same_secret,
};
use tidemill_environment::Now;
use tidemill_http::{TokenError, TokenValidator};

use super::mechanisms::{Mechanism, Verifier};
use crate::catalog::security::SecurityImage;

/// The challenge that reports a rejected token (RFC 7628, section 3.2.2).
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// Why a client is rejected. The text is for the broker's log only.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum SaslRejection {
    /// The message is invalid, whichever user it names.
    #[error(transparent)]
    Message(#[from] SaslError),
    /// The credentials are wrong.
    #[error("user {user:?}: {error}")]
    Credentials { user: String, error: SaslError },
    /// The token is invalid.
    #[error(transparent)]
    Token(#[from] TokenError),
}

/// The result of one client message.
pub(crate) enum SaslStep {
    /// Send this message and wait for the next.
    Challenge(String),
    /// Send this message; the client is authenticated.
    Done { message: String, user: String, lifetime: Option<Duration> },
}

/// An exchange in progress.
pub(crate) struct Exchange<'a> {
    mechanism: &'a Mechanism,
    state: ExchangeState,
}

enum ExchangeState {
    Initial,
    AwaitingProof(Box<ScramServer>),
    /// The client has been sent an error challenge, and must acknowledge it.
    Rejected(SaslRejection),
}

impl<'a> Exchange<'a> {
    pub(crate) fn new(mechanism: &'a Mechanism) -> Self {
        Self { mechanism, state: ExchangeState::Initial }
    }

    /// Returns the reason if the client has already been told that it is rejected.
    pub(crate) fn rejection(&self) -> Option<&SaslRejection> {
        if let ExchangeState::Rejected(rejection) = &self.state { Some(rejection) } else { None }
    }

    /// Processes a message. Blocks while an identity provider's keys are downloaded.
    pub(crate) fn step(
        &mut self,
        message: &[u8],
        image: &SecurityImage,
        now: Now,
    ) -> Result<SaslStep, SaslRejection> {
        let max_session = self.mechanism.max_session;
        let done = |user: &str, message: Result<String, SaslError>| match message {
            Ok(message) => Ok(SaslStep::Done { message, user: user.to_owned(), lifetime: max_session }),
            Err(error) => Err(SaslRejection::Credentials { user: user.chars().take(100).collect(), error }),
        };
        match (&self.state, &self.mechanism.verifier) {
            (ExchangeState::Rejected(rejection), _) => Err(rejection.clone()),
            (ExchangeState::AwaitingProof(server), _) => done(server.user(), server.finish(message)),
            (ExchangeState::Initial, Verifier::Plain(users)) => {
                let PlainRequest { user, password } = PlainRequest::parse(message)?;
                let expected = users.get(user);
                let is_same = is_same_secret(expected.map_or(&[], String::as_bytes), password.as_bytes());
                let error =
                    if expected.is_some() { SaslError::WrongPassword } else { SaslError::UnknownUser };
                done(user, is_same.then(String::new).ok_or(error))
            }
            (ExchangeState::Initial, Verifier::Scram(hash)) => {
                let request = ScramRequest::parse(message)?;
                let credential = image.credentials.get(&request.user).and_then(|own| own.get(hash)).cloned();
                let server = ScramServer::new(*hash, request, credential);
                let challenge = server.challenge().to_owned();
                self.state = ExchangeState::AwaitingProof(Box::new(server));
                Ok(SaslStep::Challenge(challenge))
            }
            (ExchangeState::Initial, Verifier::OAuthBearer(validator)) => {
                self.check_token(validator, message, now)
            }
        }
    }

    fn check_token(
        &mut self,
        validator: &TokenValidator,
        message: &[u8],
        now: Now,
    ) -> Result<SaslStep, SaslRejection> {
        let request = BearerRequest::parse(message)?;
        let token = match validator.validate(request.token, now.monotonic) {
            Ok(token) => token,
            Err(error) => {
                self.state = ExchangeState::Rejected(error.into());
                return Ok(SaslStep::Challenge(INVALID_TOKEN.to_owned()));
            }
        };
        request.check_subject(&token.subject)?;
        // A lifetime of zero would mean that the session never expires.
        let until_expiry_ms = token.expires_ms.saturating_sub(now.wall_ms);
        let distance = Duration::from_millis(until_expiry_ms.unsigned_abs());
        // A token that only the clock skew admits lasts until the end of the skew.
        let remaining =
            if until_expiry_ms > 0 { distance } else { validator.clock_skew().saturating_sub(distance) };
        let remaining = remaining.max(Duration::from_millis(1));
        let lifetime = self.mechanism.max_session.map_or(remaining, |limit| limit.min(remaining));
        Ok(SaslStep::Done { message: String::new(), user: token.subject, lifetime: Some(lifetime) })
    }
}
