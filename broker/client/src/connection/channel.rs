//! Pipelined requests and responses over one connection.
//!
//! A writer task and a reader task share the queue of in-flight requests. Kafka responds in request order, so
//! a response with an unexpected correlation id closes the connection. Each request holds a semaphore permit,
//! which bounds the queue.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tidemill_protocol::frame::{self, FramePart, SIZE_PREFIX_BYTES};
use tidemill_protocol::{ApiKey, Message, Reader, Request, RequestHeader, ResponseHeader, unlisted};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{MutexGuard, Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::session::Session;
use super::transport::{ReadHalf, Transport, WriteHalf};
use super::unsent::Unsent;
use super::{CallError, SupportedVersions};
use crate::network;

/// Maximum number of in-flight requests per connection.
const MAX_PIPELINED: usize = 256;
/// Size of the socket's read buffer.
const READ_AHEAD_BYTES: usize = 16 * 1024;
/// Limit on the allocation for a frame before its bytes have arrived.
const FIRST_ALLOCATION_BYTES: usize = 4 * 1024 * 1024;

/// An open connection. Dropping it closes the socket.
#[derive(Debug)]
pub(crate) struct Channel {
    address: String,
    client_id: String,
    versions: SupportedVersions,
    next_correlation_id: AtomicI32,
    outgoing: mpsc::Sender<QueuedRequest>,
    permits: Arc<Semaphore>,
    session: Option<Session>,
    shared: Arc<ChannelState>,
}

#[derive(Debug, Default)]
struct ChannelState {
    awaiting: Mutex<VecDeque<InFlightRequest>>,
    closed: AtomicBool,
    closing: Notify,
    /// The TLS problem that closed the connection.
    rejection: OnceLock<String>,
}

#[derive(Debug)]
struct InFlightRequest {
    correlation_id: i32,
    reply: oneshot::Sender<Bytes>,
    _permit: OwnedSemaphorePermit,
}

#[derive(Debug)]
struct QueuedRequest {
    frame: Unsent,
    awaiting: Option<InFlightRequest>,
}

#[derive(Debug, thiserror::Error)]
#[error("the listener uses TLS; set security.protocol to SSL or SASL_SSL")]
struct UnexpectedTls;

/// A request that was handed to the connection.
#[derive(Debug)]
pub(crate) struct PendingCall {
    version: i16,
    api: ApiKey,
    reply: oneshot::Receiver<Bytes>,
}

impl ChannelState {
    /// Closes the connection, which stops both tasks and fails all in-flight requests.
    fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.closing.notify_waiters();
        self.closing.notify_one();
        self.awaiting.lock().clear();
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Channel {
    /// Starts the reader and writer tasks. `address` is used in errors and logs.
    pub(crate) fn start(
        transport: Transport,
        address: String,
        client_id: String,
        max_response_bytes: usize,
    ) -> Self {
        let (outgoing, requests) = mpsc::channel(MAX_PIPELINED);
        let shared = Arc::new(ChannelState::default());
        network::spawn(write_frames(transport.writer, requests, Arc::clone(&shared)));
        network::spawn(read_frames(
            transport.reader,
            Arc::clone(&shared),
            max_response_bytes,
            address.clone(),
        ));
        Self {
            address,
            client_id,
            versions: SupportedVersions::default(),
            next_correlation_id: AtomicI32::new(0),
            outgoing,
            permits: Arc::new(Semaphore::new(MAX_PIPELINED)),
            session: None,
            shared,
        }
    }

    /// Stores the API versions that the broker supports.
    pub(super) fn set_versions(&mut self, versions: SupportedVersions) {
        self.versions = versions;
    }

    pub(super) fn set_session(&mut self, session: Option<Session>) {
        self.session = session;
    }

    /// Returns `host:port` of the broker.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Whether the connection is closed.
    pub(crate) fn is_closed(&self) -> bool {
        self.shared.closed.load(Ordering::Acquire)
    }

    /// Closes the connection.
    pub(crate) fn close(&self) {
        self.shared.close();
    }

    /// Returns the highest version of `R` that both sides support, at most `limit`.
    pub(crate) fn version<R: Request>(&self, limit: i16) -> Result<i16, CallError> {
        self.versions
            .pick::<R>(limit)
            .ok_or_else(|| CallError::Unsupported { address: self.address.clone(), api: R::API_KEY })
    }

    /// Returns the level of `transaction.version` that the cluster had finalised when the connection was made.
    pub(crate) fn transaction_version(&self) -> i16 {
        self.versions.transaction_version()
    }

    /// Sends `request` in `version` and waits for the response.
    pub(crate) async fn call<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, CallError> {
        let call = async {
            let pending = self.send(request, version).await?;
            self.answer::<R>(pending).await
        };
        match tokio::time::timeout(timeout, call).await {
            Ok(answered) => answered,
            Err(_) => {
                // Responses arrive in order, so a missing one blocks all later ones.
                self.close();
                Err(CallError::Timeout { address: self.address.clone(), api: R::API_KEY, timeout })
            }
        }
    }

    /// Calls version 0 of a quorum API that [`ApiKey`] does not list. Errors name DescribeQuorum in its place.
    pub(crate) async fn call_unlisted<T: Message>(
        &self,
        api_key: i16,
        request: &impl Message,
        timeout: Duration,
    ) -> Result<T, CallError> {
        const API: ApiKey = ApiKey::DescribeQuorum;
        let correlation_id = self.next_correlation_id.fetch_add(1, Ordering::Relaxed);
        let body = unlisted::Header::new(api_key, 0, correlation_id).encode_request(&self.client_id, request);
        let body = body.map_err(|source| CallError::Encode { api: API, source })?;
        let size = Bytes::copy_from_slice(&u32::try_from(body.len()).unwrap_or(u32::MAX).to_be_bytes());
        let call = async {
            let session = self.enter_session().await?;
            let pending =
                self.queue_frame([size, body].into_iter().collect(), correlation_id, API, 0).await?;
            drop(session);
            self.frame(pending).await
        };
        let timed_out = |_| CallError::Timeout { address: self.address.clone(), api: API, timeout };
        let mut reader = Reader::new(
            tokio::time::timeout(timeout, call).await.inspect_err(|_| self.close()).map_err(timed_out)??,
        );
        let response = ResponseHeader::decode(&mut reader, API, 0).and_then(|_| T::decode(&mut reader, 0));
        response.map_err(|source| CallError::Decode { address: self.address.clone(), api: API, source })
    }

    /// Queues `request`. Requests are written in the order of these calls.
    pub(crate) async fn send<R: Request>(&self, request: &R, version: i16) -> Result<PendingCall, CallError> {
        let _session = self.enter_session().await?;
        self.queue(request, version).await
    }

    /// Sends a request of the SASL exchange and waits for the response. The caller limits the time.
    pub(crate) async fn call_unauthenticated<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, CallError> {
        let pending = self.queue(request, version).await?;
        self.answer::<R>(pending).await
    }

    async fn enter_session(&self) -> Result<Option<MutexGuard<'_, Duration>>, CallError> {
        match &self.session {
            // Boxed, to keep the exchange out of the future of every request.
            Some(session) => Box::pin(session.enter(self)).await.map(Some),
            None => Ok(None),
        }
    }

    async fn queue<R: Request>(&self, request: &R, version: i16) -> Result<PendingCall, CallError> {
        let (frame, correlation_id) = self.encode(request, version)?;
        self.queue_frame(frame, correlation_id, R::API_KEY, version).await
    }

    async fn queue_frame(
        &self,
        frame: Unsent,
        correlation_id: i32,
        api: ApiKey,
        version: i16,
    ) -> Result<PendingCall, CallError> {
        let disconnected = || self.disconnected(api);
        let permit = Arc::clone(&self.permits).acquire_owned().await.map_err(|_| disconnected())?;
        let (reply, received) = oneshot::channel();
        let awaiting = Some(InFlightRequest { correlation_id, reply, _permit: permit });
        self.hand_over(QueuedRequest { frame, awaiting }, api).await?;
        Ok(PendingCall { version, api, reply: received })
    }

    /// Queues a request that has no response (Produce with `acks=0`).
    pub(crate) async fn send_unanswered<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<(), CallError> {
        let _session = self.enter_session().await?;
        let (frame, _) = self.encode(request, version)?;
        self.hand_over(QueuedRequest { frame, awaiting: None }, R::API_KEY).await
    }

    /// Waits for the response to a sent request.
    pub(crate) async fn answer<R: Request>(&self, pending: PendingCall) -> Result<R::Response, CallError> {
        let version = pending.version;
        let frame = self.frame(pending).await?;
        self.decode::<R>(frame, version)
    }

    /// Waits for the undecoded response to a sent request.
    pub(super) async fn frame(&self, pending: PendingCall) -> Result<Bytes, CallError> {
        pending.reply.await.map_err(|_| self.disconnected(pending.api))
    }

    /// Decodes a response to `R` in `version`.
    pub(super) fn decode<R: Request>(&self, frame: Bytes, version: i16) -> Result<R::Response, CallError> {
        let mut reader = Reader::new(frame);
        ResponseHeader::decode(&mut reader, R::API_KEY, version)
            .and_then(|_| R::Response::decode(&mut reader, version))
            .map_err(|source| CallError::Decode { address: self.address.clone(), api: R::API_KEY, source })
    }

    async fn hand_over(&self, outgoing: QueuedRequest, api: ApiKey) -> Result<(), CallError> {
        if self.is_closed() {
            return Err(self.disconnected(api));
        }
        self.outgoing.send(outgoing).await.map_err(|_| self.disconnected(api))
    }

    fn encode<R: Request>(&self, request: &R, version: i16) -> Result<(Unsent, i32), CallError> {
        let correlation_id = self.next_correlation_id.fetch_add(1, Ordering::Relaxed);
        let header = RequestHeader {
            api_key: R::API_KEY,
            api_version: version,
            correlation_id,
            client_id: Some(self.client_id.clone()),
        };
        let encoded = frame::encode_request(&header, request)
            .map_err(|source| CallError::Encode { api: R::API_KEY, source })?;
        let parts = encoded.into_parts().map(|part| match part {
            FramePart::Bytes(bytes) => bytes,
            FramePart::Deferred(_) => unreachable!("clients never defer records"),
        });
        Ok((parts.collect(), correlation_id))
    }

    fn disconnected(&self, api: ApiKey) -> CallError {
        match self.shared.rejection.get() {
            Some(cause) => CallError::authentication(&self.address, cause),
            None => CallError::Disconnected { address: self.address.clone(), api },
        }
    }
}

/// Writes requests until the connection ends.
async fn write_frames(
    mut socket: WriteHalf,
    mut requests: mpsc::Receiver<QueuedRequest>,
    shared: Arc<ChannelState>,
) {
    loop {
        let closing = shared.closing.notified();
        if shared.closed.load(Ordering::Acquire) {
            break;
        }
        let outgoing = tokio::select! {
            outgoing = requests.recv() => outgoing,
            () = closing => None,
        };
        let Some(QueuedRequest { mut frame, awaiting }) = outgoing else {
            break;
        };
        if let Some(awaiting) = awaiting {
            shared.awaiting.lock().push_back(awaiting);
        }
        // TLS buffers the last record until it is flushed.
        let write = async { socket.write_all_buf(&mut frame).await.is_ok() && socket.flush().await.is_ok() };
        let written = tokio::select! {
            written = write => written,
            () = shared.closing.notified() => false,
        };
        if !written {
            break;
        }
    }
    requests.close();
    shared.close();
}

/// Reads responses until the connection ends.
async fn read_frames(socket: ReadHalf, shared: Arc<ChannelState>, max_bytes: usize, address: String) {
    let mut socket = BufReader::with_capacity(READ_AHEAD_BYTES, socket);
    loop {
        let closing = shared.closing.notified();
        if shared.closed.load(Ordering::Acquire) {
            break;
        }
        let frame = tokio::select! {
            frame = read_frame(&mut socket, max_bytes) => frame,
            () = closing => break,
        };
        match frame {
            Ok(frame) if deliver(&shared, &frame) => {}
            // A close discards the requests that await their responses.
            Ok(_) if shared.closed.load(Ordering::Acquire) => break,
            Ok(_) => {
                tracing::warn!(%address, "the response has an unexpected correlation id; closing the connection");
                break;
            }
            Err(reason) => {
                tracing::debug!(%address, %reason, "connection closed");
                // With TLS 1.3, a broker rejects a client certificate after the client has finished its handshake.
                #[cfg(feature = "tls")]
                if let Some(cause) = tidemill_credentials::explain_tls_error(&reason) {
                    shared.rejection.get_or_init(|| cause);
                }
                if let Some(cause) = reason.get_ref().filter(|cause| cause.is::<UnexpectedTls>()) {
                    shared.rejection.get_or_init(|| cause.to_string());
                }
                break;
            }
        }
    }
    shared.close();
}

/// Delivers a response to the oldest in-flight request. Returns false if the broker has broken that order.
fn deliver(shared: &ChannelState, frame: &Bytes) -> bool {
    let Some(id) = frame.first_chunk::<4>().map(|bytes| i32::from_be_bytes(*bytes)) else {
        return false;
    };
    let oldest = shared.awaiting.lock().pop_front();
    let Some(awaiting) = oldest.filter(|awaiting| awaiting.correlation_id == id) else {
        // Another thread may have closed the connection, and discarded its requests, while the response was read.
        return shared.closed.load(Ordering::Acquire);
    };
    // The caller may have cancelled the request.
    drop(awaiting.reply.send(frame.clone()));
    true
}

/// Reads one frame and strips its size prefix.
async fn read_frame(socket: &mut BufReader<ReadHalf>, max_bytes: usize) -> Result<Bytes, std::io::Error> {
    let mut prefix = [0; SIZE_PREFIX_BYTES];
    socket.read_exact(&mut prefix).await?;
    // The header of a TLS alert; as a frame size it would exceed 336 MiB.
    if matches!(prefix, [0x15, 0x03, 0x00..=0x04, 0x00]) {
        return Err(std::io::Error::other(UnexpectedTls));
    }
    let size = frame::frame_size(prefix, max_bytes).map_err(std::io::Error::other)?;
    let mut bytes = BytesMut::with_capacity(size.min(FIRST_ALLOCATION_BYTES));
    let mut limited = socket.take(size as u64);
    while bytes.len() < size {
        if limited.read_buf(&mut bytes).await? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(bytes.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_without_a_request_is_an_error_only_on_an_open_connection() {
        let shared = ChannelState::default();
        let response = Bytes::copy_from_slice(&7_i32.to_be_bytes());
        assert!(!deliver(&shared, &response));
        shared.close();
        assert!(deliver(&shared, &response));
    }
}
