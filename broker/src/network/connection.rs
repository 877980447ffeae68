//! Serves one client connection: reads requests and writes their responses in the same order.
//!
//! ```text
//! socket -> FrameReader -> [held: one request that must wait] -> handlers::start -> in flight, oldest first -> socket
//! ```
//!
//! Kafka processes one request per connection at a time. This broker pipelines consecutive Produce requests:
//! each is submitted to its partitions before the next starts, and only the waits for durability overlap, so
//! that one fsync covers many requests. Any other request starts only after all earlier ones have completed.
//!
//! No request starts while a quota mutes the connection.
//!
//! A panic in a handler ends only this connection's task.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use tidemill_log::{StorageError, parse_partition_directory_name};
use tidemill_protocol::ApiKey;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::Instant;
use tracing::instrument::{Instrument as _, Instrumented};

use super::authentication::{self, AuthenticationError, Authenticator};
use super::frame_reader::{FrameError, FrameLimit, FrameReader};
use super::response_writer::{EncodedResponse, ResponseWriter};
use super::transport::Transport;
use crate::broker_state::{BrokerState, Endpoint};
use crate::handlers::{self, RequestContext, RequestError};
use crate::partition::fault::{Fault, FaultKind, is_medium_error};
use crate::security::listeners::ListenerSecurity;

#[cfg(test)]
mod tests;

/// Maximum pipelined Produce requests per connection.
const MAX_REQUESTS_IN_FLIGHT: usize = 16;

/// The result of a request.
pub(crate) enum RequestOutcome {
    /// Send this response.
    Respond(EncodedResponse),
    /// Send these bytes as a frame, for an API that the protocol crate does not list.
    RespondRaw(Vec<u8>),
    /// Send nothing (Produce with acks=0).
    Silence,
    /// Close the connection, as Kafka does for this error.
    Close(RequestError),
}

/// A started request.
pub(crate) type Pending<'a> = Pin<Box<dyn Future<Output = RequestOutcome> + Send + 'a>>;

/// The reason for an abnormal end of a connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    /// A frame could not be read.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A request failed in a way that has no protocol response.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The client is not authenticated.
    #[error(transparent)]
    Authentication(#[from] AuthenticationError),
    /// The client left without authenticating, as a TCP health check does.
    #[error("the client disconnected before it authenticated")]
    Abandoned,
    /// A response could not be sent.
    #[error("cannot write to the socket")]
    Write(#[source] io::Error),
    /// No request came for `connections.max.idle.ms`.
    #[error("idle for longer than connections.max.idle.ms")]
    Idle,
}

/// The parameters of a connection.
pub(crate) struct ConnectionOptions {
    pub(crate) broker: Arc<BrokerState>,
    pub(crate) security: Arc<ListenerSecurity>,
    pub(crate) peer: SocketAddr,
    pub(crate) endpoint: Endpoint,
    /// Becomes true at shutdown. In-flight requests complete, but no new ones are read.
    pub(crate) stopping: watch::Receiver<bool>,
}

/// An authenticated connection.
struct Connection<'a> {
    broker: &'a BrokerState,
    security: &'a ListenerSecurity,
    transport: Transport,
    frames: FrameReader<'a>,
    responses: ResponseWriter,
    context: RequestContext,
    /// The end of the SASL session, if it is limited.
    expires: Option<Instant>,
}

/// Serves one connection until the peer closes it, an error occurs or the broker shuts down.
pub(crate) async fn serve(stream: Transport, options: ConnectionOptions) -> Result<(), ConnectionError> {
    let ConnectionOptions { broker, security, peer, endpoint, mut stopping } = options;
    let opening = Box::pin(Connection::open(stream, &broker, &security, RequestContext::new(peer, endpoint)));
    let mut connection = tokio::select! {
        opened = authentication::in_time(&security, opening) => opened?,
        _ = stopping.wait_for(|stopping| *stopping) => return Ok(()),
    };
    let ended = connection.serve_frames(stopping).await;
    match ended {
        Err(ConnectionError::Write(ref error)) => note_unreadable_segment(&broker, error),
        // Still send the responses that were completed before the error.
        _ => connection.flush().await?,
    }
    ended
}

/// Records the fault of a replica whose records the disk did not deliver while they were sent.
fn note_unreadable_segment(broker: &BrokerState, error: &io::Error) {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<StorageError>());
    // Other errors can come from a truncation after a leader change.
    let Some(cause) = cause.filter(|cause| is_medium_error(&cause.source)) else { return };
    let directory = cause.path.parent().and_then(|parent| parent.file_name()?.to_str());
    if let Some((topic, index)) = directory.and_then(parse_partition_directory_name)
        && let Ok(partition) = broker.leader_by_name(topic, index)
    {
        partition.note_fault(Fault::new(FaultKind::Corrupt, cause).until_deleted(partition.high_watermark()));
    }
}

impl<'a> Connection<'a> {
    /// Performs the TLS handshake and the SASL exchange, if the listener has them.
    async fn open(
        stream: Transport,
        broker: &'a BrokerState,
        security: &'a ListenerSecurity,
        mut context: RequestContext,
    ) -> Result<Self, ConnectionError> {
        let transport = match (&security.tls, stream) {
            (Some(tls), Transport::Plaintext(stream)) => {
                let stream = authentication::accept_tls(stream, tls).await?;
                if let (None, Some(user)) = (&security.sasl, authentication::certificate_user(&stream, tls)) {
                    context.set_user(&user?);
                }
                Transport::Tls(Box::new(stream))
            }
            (_, stream) => stream,
        };
        let limit =
            FrameLimit { bytes: broker.config.network.request_max_bytes, key: "socket.request.max.bytes" };
        let frames = FrameReader::new(limit, &broker.frame_buffers, &broker.request_memory);
        let responses = ResponseWriter::default();
        let mut connection = Self { broker, security, transport, frames, responses, context, expires: None };
        connection.authenticate(None).await?;
        Ok(connection)
    }

    /// Runs the SASL exchange. A re-authentication starts with its `handshake` frame.
    async fn authenticate(&mut self, handshake: Option<Bytes>) -> Result<(), ConnectionError> {
        let Some(mechanisms) = &self.security.sasl else { return Ok(()) };
        let mut authenticator = Authenticator {
            broker: self.broker,
            security: self.security,
            transport: &mut self.transport,
            frames: &mut self.frames,
            current_user: handshake.as_ref().map(|_| self.context.permissions.identity().user()),
        };
        let session = authenticator.run(mechanisms, handshake).await?;
        self.context.set_user(&session.user);
        self.expires = session.expires;
        Ok(())
    }

    async fn serve_frames(&mut self, mut stopping: watch::Receiver<bool>) -> Result<(), ConnectionError> {
        let idle_limit = self.broker.config.network.connection_max_idle;
        let mut in_flight: VecDeque<InFlight<'_>> = VecDeque::new();
        let mut held: Option<Bytes> = None;
        loop {
            let is_stopping = *stopping.borrow();
            if held.is_none() && !is_stopping {
                held = self.frames.take_buffered()?;
            }
            let pause = held.as_ref().and_then(|_| self.context.mute.remaining(&*self.broker.clock));
            if let Some(frame) = held.take_if(|frame| pause.is_none() && may_start(frame, &in_flight)) {
                in_flight.extend(self.start(frame).await?);
                // Do not flush while buffered frames complete immediately, so that one system call sends all
                // responses.
                if let Some(outcome) = poll_once(&mut in_flight).await {
                    self.answer(in_flight.pop_front(), outcome).await?;
                }
                continue;
            }
            self.flush().await?;
            let answering = !in_flight.is_empty();
            if !answering && is_stopping {
                return Ok(());
            }
            tokio::select! {
                biased;
                outcome = oldest(&mut in_flight), if answering => {
                    self.answer(in_flight.pop_front(), outcome).await?;
                }
                frame = self.frames.next(&mut self.transport), if held.is_none() && !is_stopping => match frame? {
                    Some(frame) => held = Some(frame),
                    None => return Ok(()),
                },
                () = sleep(pause) => {}
                () = sleep(idle_limit), if !answering => return Err(ConnectionError::Idle),
                _ = stopping.changed(), if !is_stopping => {}
            }
        }
    }

    /// Starts a request. Returns `None` after a re-authentication, which completes here.
    async fn start(&mut self, frame: Bytes) -> Result<Option<InFlight<'a>>, ConnectionError> {
        let _memory = self.frames.take_reservation();
        if self.security.sasl.is_some() && handlers::is_request_of(ApiKey::SaslHandshake, &frame) {
            self.flush().await?;
            authentication::in_time(self.security, Box::pin(self.authenticate(Some(frame)))).await?;
            return Ok(None);
        }
        if self.expires.is_some_and(|expires| Instant::now() >= expires) {
            return Err(AuthenticationError::Expired.into());
        }
        let overlaps = overlaps(&frame);
        let api = handlers::api_name(&frame);
        let begun = Instant::now();
        let span = tracing::debug_span!("request", api);
        let future = handlers::start(self.broker, &mut self.context, frame)
            .instrument(span.clone())
            .await?
            .instrument(span);
        Ok(Some(InFlight { overlaps, api, begun, future, _memory }))
    }

    async fn answer(
        &mut self,
        request: Option<InFlight<'_>>,
        outcome: RequestOutcome,
    ) -> Result<(), ConnectionError> {
        request
            .into_iter()
            .for_each(|done| self.broker.metrics.requests.note(done.api, done.begun.elapsed()));
        match outcome {
            RequestOutcome::Respond(response) => {
                self.responses.write(&mut self.transport, response).await.map_err(ConnectionError::Write)
            }
            RequestOutcome::RespondRaw(body) => {
                self.flush().await?;
                self.transport.send_frame(&body).await.map_err(ConnectionError::Write)
            }
            RequestOutcome::Silence => Ok(()),
            RequestOutcome::Close(error) => Err(error.into()),
        }
    }

    async fn flush(&mut self) -> Result<(), ConnectionError> {
        self.responses.flush(&mut self.transport).await.map_err(ConnectionError::Write)
    }
}

/// Returns the outcome of the oldest in-flight request if it is ready.
async fn poll_once(in_flight: &mut VecDeque<InFlight<'_>>) -> Option<RequestOutcome> {
    let mut oldest = pin!(oldest(in_flight));
    poll_fn(|context| match oldest.as_mut().poll(context) {
        Poll::Ready(outcome) => Poll::Ready(Some(outcome)),
        Poll::Pending => Poll::Ready(None),
    })
    .await
}

async fn sleep(limit: Option<Duration>) {
    match limit {
        Some(limit) => tokio::time::sleep(limit).await,
        None => std::future::pending().await,
    }
}

struct InFlight<'a> {
    overlaps: bool,
    api: &'static str,
    begun: Instant,
    future: Instrumented<Pending<'a>>,
    _memory: Option<OwnedSemaphorePermit>,
}

async fn oldest(in_flight: &mut VecDeque<InFlight<'_>>) -> RequestOutcome {
    match in_flight.front_mut() {
        Some(request) => (&mut request.future).await,
        None => std::future::pending().await,
    }
}

/// Returns whether the request in `frame` may be pipelined with others of its type.
fn overlaps(frame: &Bytes) -> bool {
    handlers::is_request_of(ApiKey::Produce, frame)
}

/// Returns whether the request in `frame` may start while the others are in flight.
fn may_start(frame: &Bytes, in_flight: &VecDeque<InFlight<'_>>) -> bool {
    in_flight.is_empty()
        || (overlaps(frame)
            && in_flight.len() < MAX_REQUESTS_IN_FLIGHT
            && in_flight.iter().all(|request| request.overlaps))
}
