//! Authenticates a connection: the TLS handshake, the SASL exchange (KIP-43, KIP-152) and re-authentication (KIP-368).
//!
//! Until a client is authenticated, its frames are small, are read one at a time, and must arrive before a deadline.

use std::time::Duration;

use bytes::Bytes;
use tidemill_credentials::{UnusableKey, explain_handshake_error};
use tidemill_protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use tidemill_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use tidemill_protocol::{ApiKey, ErrorCode, Message};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::connection::ConnectionError;
use super::frame_reader::{FrameLimit, FrameReader};
use super::response_writer::ResponseWriter;
use super::transport::{TLS_READ_BYTES, TlsSocket, Transport};
use crate::broker_state::BrokerState;
use crate::handlers::api_versions;
use crate::handlers::call::Call;
use crate::security::exchange::{Exchange, SaslRejection, SaslStep};
use crate::security::listeners::{ListenerSecurity, Tls};
use crate::security::mechanisms::Mechanisms;

/// Why a connection is not, or no longer, authenticated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AuthenticationError {
    #[error("TLS handshake failed: {0}")]
    Handshake(String),
    #[error(transparent)]
    Principal(UnusableKey),
    #[error("the client did not authenticate within {0:?} (socket.connection.setup.timeout.ms)")]
    Deadline(Duration),
    #[error("the client sent {0:?} before authentication; check its security.protocol")]
    Premature(ApiKey),
    #[error("the mechanism {0:?} is not enabled (sasl.enabled.mechanisms)")]
    Mechanism(String),
    #[error(transparent)]
    Rejected(SaslRejection),
    #[error("the client re-authenticated as another user")]
    PrincipalChanged,
    #[error("the SASL session has expired, and the client did not re-authenticate")]
    Expired,
}

/// The result of a SASL exchange.
pub(super) struct SaslSession {
    pub(super) user: String,
    pub(super) expires: Option<Instant>,
}

/// The parts of a connection that a SASL exchange uses.
pub(super) struct Authenticator<'a, 'b> {
    pub(super) broker: &'b BrokerState,
    pub(super) security: &'a ListenerSecurity,
    pub(super) transport: &'a mut Transport,
    pub(super) frames: &'a mut FrameReader<'b>,
    /// For a re-authentication, the user of the current session.
    pub(super) current_user: Option<&'a str>,
}

/// Runs an authentication within the listener's time limit.
pub(super) async fn in_time<T>(
    security: &ListenerSecurity,
    authentication: impl Future<Output = Result<T, ConnectionError>>,
) -> Result<T, ConnectionError> {
    let limit = security.setup_timeout;
    tokio::time::timeout(limit, authentication).await.map_err(|_| AuthenticationError::Deadline(limit))?
}

/// Performs the TLS handshake.
pub(super) async fn accept_tls(stream: TcpStream, tls: &Tls) -> Result<TlsSocket, ConnectionError> {
    let stream = BufReader::with_capacity(TLS_READ_BYTES, stream);
    tls.acceptor.accept(stream).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::UnexpectedEof => ConnectionError::Abandoned,
        _ => AuthenticationError::Handshake(explain_handshake_error(&error)).into(),
    })
}

/// Returns the user that the client's certificate names, if the client has sent one.
pub(super) fn certificate_user(stream: &TlsSocket, tls: &Tls) -> Option<Result<String, AuthenticationError>> {
    let certificate = stream.get_ref().1.peer_certificates()?.first()?;
    Some(tls.rules.user_of(certificate).map_err(AuthenticationError::Principal))
}

impl Authenticator<'_, '_> {
    /// Runs a SASL exchange. `first` is its first frame, if that has been read already.
    pub(super) async fn run(
        &mut self,
        mechanisms: &Mechanisms,
        first: Option<Bytes>,
    ) -> Result<SaslSession, ConnectionError> {
        let limit = FrameLimit { bytes: mechanisms.max_frame_bytes, key: "sasl.server.max.receive.size" };
        let usual = self.frames.replace_limit(limit);
        let mut call = Call::read(match first {
            Some(frame) => frame,
            None => self.next_frame().await?,
        })?;
        while call.api == ApiKey::ApiVersions {
            ResponseWriter::send(self.transport, api_versions::answer(call)?)
                .await
                .map_err(ConnectionError::Write)?;
            call = Call::read(self.next_frame().await?)?;
        }
        if call.api != ApiKey::SaslHandshake {
            return Err(AuthenticationError::Premature(call.api).into());
        }
        let SaslHandshakeRequest { mechanism: name } = call.decode()?;
        let mechanism = mechanisms.by_name.get(&name);
        let error = if mechanism.is_some() { ErrorCode::None } else { ErrorCode::UnsupportedSaslMechanism };
        let enabled = mechanisms.by_name.keys().cloned().collect();
        self.respond(&call, &SaslHandshakeResponse { error_code: error.code(), mechanisms: enabled }).await?;
        let mechanism =
            mechanism.ok_or_else(|| AuthenticationError::Mechanism(name.chars().take(100).collect()))?;
        let mut exchange = Exchange::new(mechanism);
        // After version 0 of the handshake, the messages are bare frames without a Kafka header.
        let ended = self.exchange(&mut exchange, &name, call.version == 0).await;
        self.frames.replace_limit(usual);
        // A client may disconnect instead of acknowledging an error challenge.
        ended.map_err(|error| {
            exchange.rejection().cloned().map_or(error, |why| AuthenticationError::Rejected(why).into())
        })
    }

    async fn exchange(
        &mut self,
        exchange: &mut Exchange<'_>,
        name: &str,
        is_bare: bool,
    ) -> Result<SaslSession, ConnectionError> {
        loop {
            let frame = self.next_frame().await?;
            let (call, message) = if is_bare { (None, frame) } else { unwrap_message(frame)? };
            let mut response = SaslAuthenticateResponse::default();
            let (message, session) = match self.step(exchange, &message) {
                Ok(SaslStep::Challenge(message)) => (message, None),
                Ok(SaslStep::Done { message, user, lifetime }) => {
                    response.session_lifetime_ms = lifetime
                        .map_or(0, |lifetime| i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX));
                    let expires = lifetime.and_then(|lifetime| Instant::now().checked_add(lifetime));
                    (message, Some(SaslSession { user, expires }))
                }
                Err(error) => {
                    tokio::time::sleep(self.security.failure_delay).await;
                    if let Some(call) = call {
                        response.error_code = ErrorCode::SaslAuthenticationFailed.code();
                        response.error_message = Some(format!(
                            "Authentication failed: invalid credentials for SASL mechanism {name}"
                        ));
                        // The client may have disconnected, which must not hide the cause.
                        drop(self.respond(&call, &response).await);
                    }
                    return Err(error.into());
                }
            };
            match call {
                Some(call) => {
                    self.respond(&call, &SaslAuthenticateResponse { auth_bytes: message.into(), ..response })
                        .await?
                }
                None => {
                    self.transport.send_frame(message.as_bytes()).await.map_err(ConnectionError::Write)?
                }
            }
            if let Some(session) = session {
                return Ok(session);
            }
        }
    }

    fn step(&self, exchange: &mut Exchange<'_>, message: &[u8]) -> Result<SaslStep, AuthenticationError> {
        let image = self.broker.metadata.image();
        let now = self.broker.clock.now();
        let step = crate::environment::blocking(|| exchange.step(message, image.security(), now));
        match step.map_err(AuthenticationError::Rejected)? {
            SaslStep::Done { user, .. } if self.current_user.is_some_and(|current| current != user) => {
                Err(AuthenticationError::PrincipalChanged)
            }
            step => Ok(step),
        }
    }

    async fn next_frame(&mut self) -> Result<Bytes, ConnectionError> {
        let frame = self.frames.next(self.transport).await?.ok_or(ConnectionError::Abandoned)?;
        drop(self.frames.take_reservation());
        Ok(frame)
    }

    async fn respond(&mut self, call: &Call, response: &impl Message) -> Result<(), ConnectionError> {
        ResponseWriter::send(self.transport, call.encode(response, Vec::new())?)
            .await
            .map_err(ConnectionError::Write)
    }
}

/// Extracts the SASL message from a SaslAuthenticate request.
fn unwrap_message(frame: Bytes) -> Result<(Option<Call>, Bytes), ConnectionError> {
    let call = Call::read(frame)?;
    if call.api != ApiKey::SaslAuthenticate {
        return Err(AuthenticationError::Premature(call.api).into());
    }
    let SaslAuthenticateRequest { auth_bytes } = call.decode()?;
    Ok((Some(call), auth_bytes))
}
