//! One authenticated connection to another node, with one request at a time.

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tidemill_credentials::{ScramClient, explain_tls_error};
use tidemill_protocol::frame::{self, FramePart, SIZE_PREFIX_BYTES};
use tidemill_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use tidemill_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use tidemill_protocol::{ErrorCode, Message, Reader, Request, RequestHeader, ResponseHeader};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;
use tokio_rustls::rustls::pki_types::ServerName;

use super::messages::Rejection;
use crate::catalog::cluster::Address;
use crate::environment::{Network, Socket};
use crate::security::outgoing::{Credentials, Login};

/// The size limit of a response. A fetch response can exceed `replica.fetch.response.max.bytes` by one batch.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// The limit on the allocation for a response before its bytes have arrived.
const FIRST_ALLOCATION_BYTES: usize = 16 << 20;

/// A failed request to another node. The messages continue "node X: ".
#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerError {
    #[error("{}", describe(.0))]
    Io(#[from] io::Error),
    #[error("no response within {0:?}")]
    Timeout(Duration),
    #[error("authentication failed: {0}")]
    Authentication(String),
    #[error("the response is malformed ({0}); check that the address belongs to a Tidemill node")]
    Malformed(String),
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            "it closed the connection; if this persists, check the port and the listener's security protocol"
                .to_owned()
        }
        _ => explain_tls_error(error).unwrap_or_else(|| error.to_string()),
    }
}

/// A connection. After an error or a cancelled request, it must be dropped.
pub(crate) struct PeerConnection {
    socket: Box<dyn Socket>,
    /// The time from which the SASL session is too close to its end for another request.
    expires: Option<Instant>,
    /// Reused once the previous response is dropped. The allocator would keep each freed buffer for a second.
    buffer: BytesMut,
}

impl PeerConnection {
    /// Connects and authenticates. The caller limits the time.
    pub(crate) async fn open(
        network: &dyn Network,
        address: &Address,
        credentials: &Credentials,
    ) -> Result<Self, PeerError> {
        let mut socket = network.connect(address).await?;
        if let Some(tls) = &credentials.tls {
            let name = ServerName::try_from(address.host.clone()).map_err(io::Error::other)?;
            socket = Box::new(tls.connect(name, socket).await?);
        }
        let mut connection = Self { socket, expires: None, buffer: BytesMut::new() };
        if let Some(login) = &credentials.login {
            connection.log_in(login).await?;
        }
        Ok(connection)
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.expires.is_some_and(|expires| Instant::now() >= expires)
    }

    /// Sends a request of the Kafka protocol and returns its response.
    pub(crate) async fn call<R: Request>(
        &mut self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, PeerError> {
        let client_id = Some("tidemill-broker".to_owned());
        let header =
            RequestHeader { api_key: R::API_KEY, api_version: version, correlation_id: 0, client_id };
        let mut bytes = Vec::new();
        for part in frame::encode_request(&header, request).map_err(malformed)?.into_parts() {
            if let FramePart::Bytes(part) = part {
                bytes.extend_from_slice(&part);
            }
        }
        let mut reader = Reader::new(self.exchange(&bytes).await?);
        ResponseHeader::decode(&mut reader, R::API_KEY, version).map_err(malformed)?;
        R::Response::decode(&mut reader, version).map_err(malformed)
    }

    /// Sends a whole frame, and returns the response without its size.
    pub(super) async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes, PeerError> {
        self.socket.write_all(frame).await?;
        self.socket.flush().await?;
        let mut prefix = [0; SIZE_PREFIX_BYTES];
        self.socket.read_exact(&mut prefix).await?;
        let size = frame::frame_size(prefix, MAX_RESPONSE_BYTES).map_err(malformed)?;
        let first_bytes = size.min(FIRST_ALLOCATION_BYTES);
        if !self.buffer.try_reclaim(first_bytes) {
            self.buffer = BytesMut::with_capacity(first_bytes.next_power_of_two());
        }
        let mut limited = (&mut self.socket).take(size as u64);
        while self.buffer.len() < size {
            if limited.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
        }
        Ok(if size > FIRST_ALLOCATION_BYTES { std::mem::take(&mut self.buffer) } else { self.buffer.split() }
            .freeze())
    }

    async fn log_in(&mut self, Login { scram, username, password }: &Login) -> Result<(), PeerError> {
        let mechanism = scram.map_or("PLAIN", |hash| hash.mechanism()).to_owned();
        let offered = self.call(&SaslHandshakeRequest { mechanism: mechanism.clone() }, 1).await?;
        if offered.error_code != ErrorCode::None.code() {
            return Err(PeerError::Authentication(format!(
                "its listener does not offer the mechanism {mechanism}"
            )));
        }
        let Some(hash) = scram else {
            return self.authenticate(format!("\0{username}\0{password}")).await.map(drop);
        };
        let failed = |error: tidemill_credentials::ScramError| PeerError::Authentication(error.to_string());
        let mut client = ScramClient::new(*hash, username, false);
        let challenge = self.authenticate(client.first_message()).await?;
        let signature =
            self.authenticate(client.final_message(&challenge, password).map_err(failed)?).await?;
        client.verify(&signature).map_err(failed)
    }

    /// Sends one SASL message and returns the answer.
    async fn authenticate(&mut self, message: String) -> Result<Bytes, PeerError> {
        let response = self.call(&SaslAuthenticateRequest { auth_bytes: message.into() }, 2).await?;
        if response.error_code != ErrorCode::None.code() {
            return Err(PeerError::Authentication(
                "it rejected this node's user name or password".to_owned(),
            ));
        }
        let lifetime_ms = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0);
        self.expires = lifetime_ms.and_then(|ms| Instant::now().checked_add(Duration::from_millis(ms / 2)));
        Ok(response.auth_bytes)
    }
}

pub(super) fn malformed(error: impl ToString) -> PeerError {
    PeerError::Malformed(error.to_string())
}
