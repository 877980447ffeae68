//! Reads and writes the messages of one connection.

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use futures_util::FutureExt as _;
use pgwire::messages::{
    DecodeContext, PgWireBackendMessage as Backend, PgWireFrontendMessage as Frontend, ProtocolVersion,
};
use tidemill_http::ConnectionLimits;
use tidemill_http_server::Socket;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::error::{Error, Result, warning};
use super::frontend::Frame;
use super::sqlstate::{CANCELED, LIMIT_EXCEEDED, PROTOCOL_VIOLATION};
use crate::server::MAX_BODY_BYTES;

/// The limit on a message from a client that is not yet authenticated. It has room for a token.
const MAX_LOGIN_BYTES: usize = 64 << 10;

const READ_BYTES: usize = 16 << 10;

/// A socket with its buffers.
pub(super) struct Wire {
    socket: Box<dyn Socket>,
    input: BytesMut,
    output: BytesMut,
    pub(super) context: DecodeContext,
    /// The end of the current statement's time.
    deadline: Option<Instant>,
    /// Whether `client_min_messages` excludes warnings.
    pub(super) hides_warnings: bool,
    limits: ConnectionLimits,
    /// Notified by a cancel request, which arrives on another connection.
    pub(super) cancel: Arc<Notify>,
}

impl Wire {
    pub(super) fn new(socket: Box<dyn Socket>, limits: ConnectionLimits) -> Self {
        let context = DecodeContext::new(ProtocolVersion::PROTOCOL3_0);
        Self {
            socket,
            input: BytesMut::new(),
            output: BytesMut::new(),
            context,
            deadline: None,
            hides_warnings: false,
            limits,
            cancel: Arc::default(),
        }
    }

    /// Returns the socket for a TLS handshake. Bytes that came before it must not pass for encrypted ones.
    pub(super) fn into_socket(self) -> Result<Box<dyn Socket>> {
        if self.input.is_empty() {
            Ok(self.socket)
        } else {
            Err(Error::new(PROTOCOL_VIOLATION, "received unencrypted data after the SSL request"))
        }
    }

    /// Waits for a message of the login.
    pub(super) async fn receive(&mut self) -> Result<Frontend> {
        self.decoded(|wire| {
            let decoded = Frontend::decode(&mut wire.input, &wire.context);
            match decoded
                .map_err(|error| Error::fatal(PROTOCOL_VIOLATION, format!("invalid message: {error}")))?
            {
                None if wire.input.len() > MAX_LOGIN_BYTES => Err(Error::fatal(
                    LIMIT_EXCEEDED,
                    format!("a message is larger than {MAX_LOGIN_BYTES} bytes"),
                )),
                message => Ok(message),
            }
        })
        .await
    }

    /// Waits for a message after the login.
    pub(super) async fn frame(&mut self) -> Result<Frame> {
        self.decoded(|wire| Frame::take(&mut wire.input, MAX_BODY_BYTES)).await
    }

    /// Reads until `decode` finds a message. Once that has begun, the rest must arrive in time.
    async fn decoded<T>(&mut self, decode: fn(&mut Self) -> Result<Option<T>>) -> Result<T> {
        let mut begun = None;
        loop {
            match decode(self)? {
                Some(message) => return Ok(message),
                None if self.input.is_empty() => self.read().await?,
                None => {
                    let deadline =
                        *begun.get_or_insert_with(Instant::now) + self.limits.time_for(self.input.len());
                    let too_slow = "a message arrived too slowly (tidemill.http.request.timeout.ms)";
                    timeout_at(deadline, self.read())
                        .await
                        .map_err(|_| Error::fatal(PROTOCOL_VIOLATION, too_slow))??;
                }
            }
        }
    }

    /// Returns whether a part of another message has arrived.
    pub(super) fn has_input(&self) -> bool {
        !self.input.is_empty()
    }

    async fn read(&mut self) -> io::Result<()> {
        self.input.reserve(READ_BYTES);
        if self.socket.read_buf(&mut self.input).await? == 0 {
            Err(io::ErrorKind::UnexpectedEof.into())
        } else {
            Ok(())
        }
    }

    /// Sets the end of a statement's time, and discards a cancel request that came too late for the previous one.
    pub(super) fn begin_statement(&mut self, deadline: Option<Instant>) {
        self.deadline = deadline;
        self.cancel.notified().now_or_never();
    }

    /// Waits until the client cancels its statement, or the time of that is over.
    pub(super) fn canceled(&self) -> impl Future<Output = Error> + use<> {
        let cancel = Arc::clone(&self.cancel);
        let deadline = self.deadline;
        async move {
            let cause = match deadline {
                Some(deadline) if timeout_at(deadline, cancel.notified()).await.is_err() => {
                    "statement timeout"
                }
                Some(_) => "user request",
                None => cancel.notified().map(|()| "user request").await,
            };
            Error::new(CANCELED, format!("canceling statement due to {cause}"))
        }
    }

    /// As [`Self::canceled`], or until the client disconnects.
    pub(super) async fn interrupted(&mut self) -> Error {
        tokio::select! {
            error = self.canceled() => error,
            error = self.disconnected() => error.into(),
        }
    }

    /// Messages that the client sends meanwhile are kept.
    async fn disconnected(&mut self) -> io::Error {
        while self.input.len() < MAX_LOGIN_BYTES {
            if let Err(error) = self.read().await {
                return error;
            }
        }
        std::future::pending().await
    }

    /// Buffers a message until the next flush.
    pub(super) fn send(&mut self, message: &Backend) -> io::Result<()> {
        message.encode(&mut self.output).map_err(io::Error::other)
    }

    pub(super) fn warn(&mut self, code: &str, message: &str) -> io::Result<()> {
        if self.hides_warnings { Ok(()) } else { self.send(&warning(code, message)) }
    }

    pub(super) async fn flush(&mut self) -> io::Result<()> {
        self.socket.write_all_buf(&mut self.output).await?;
        self.socket.flush().await
    }

    /// Reports the error that ends the connection.
    pub(super) async fn close_with(&mut self, error: Error) -> io::Result<()> {
        self.send(&error.response(true)?)?;
        self.flush().await
    }
}
