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
use tokio::net::TcpStream;
use tokio::net::tcp::ReadHalf;
use tokio::sync::{OwnedSemaphorePermit, watch};

use super::frame_reader::{FrameError, FrameReader};
use super::response_writer::{EncodedResponse, ResponseWriter};
use crate::broker_state::{BrokerState, Endpoint};
use crate::handlers::{self, RequestContext, RequestError};

#[cfg(test)]
mod tests;

/// Maximum pipelined Produce requests per connection.
const MAX_REQUESTS_IN_FLIGHT: usize = 16;

/// The result of a request.
pub(crate) enum Outcome {
    /// Send this response.
    Respond(EncodedResponse),
    /// Send nothing (Produce with acks=0).
    Silence,
    /// Close the connection, as Kafka does for this error.
    Close(RequestError),
}

/// A started request.
pub(crate) type Pending<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// The reason for an abnormal end of a connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    /// A frame could not be read.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A request failed in a way that has no protocol response.
    #[error(transparent)]
    Request(#[from] RequestError),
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
    pub(crate) peer: SocketAddr,
    pub(crate) endpoint: Endpoint,
    /// Becomes true at shutdown. In-flight requests complete, but no new ones are read.
    pub(crate) stopping: watch::Receiver<bool>,
}

/// Serves one connection until the peer closes it, an error occurs or the broker shuts down.
pub(crate) async fn serve(mut stream: TcpStream, options: ConnectionOptions) -> Result<(), ConnectionError> {
    let (mut incoming, outgoing) = stream.split();
    let mut responses = ResponseWriter::new(outgoing.as_ref());
    let ended = serve_frames(&mut incoming, &mut responses, options).await;
    match ended {
        Err(ConnectionError::Write(_)) => {}
        // Still send the responses that were completed before the error.
        _ => responses.flush().await.map_err(ConnectionError::Write)?,
    }
    ended
}

async fn serve_frames(
    incoming: &mut ReadHalf<'_>,
    responses: &mut ResponseWriter<'_>,
    options: ConnectionOptions,
) -> Result<(), ConnectionError> {
    let ConnectionOptions { broker, peer, endpoint, mut stopping } = options;
    let mut context = RequestContext::new(peer, endpoint);
    let mut frames = FrameReader::new(
        broker.config.network.request_max_bytes,
        &broker.frame_buffers,
        &broker.request_memory,
    );
    let idle_limit = broker.config.network.connection_max_idle;
    let mut in_flight: VecDeque<InFlight<'_>> = VecDeque::new();
    let mut held: Option<Bytes> = None;
    loop {
        if held.is_none() && !*stopping.borrow() {
            held = frames.take_buffered()?;
        }
        if let Some(frame) = held.take_if(|frame| may_start(frame, &in_flight)) {
            let overlaps = handlers::overlaps(&frame);
            let future = handlers::start(&broker, &mut context, frame).await?;
            in_flight.push_back(InFlight { overlaps, future, _memory: frames.take_reservation() });
            // Do not flush while buffered frames complete immediately, so that one system call sends all
            // responses.
            if let Some(outcome) = poll_once(&mut in_flight).await {
                in_flight.pop_front();
                answer(responses, outcome).await?;
            }
            continue;
        }
        responses.flush().await.map_err(ConnectionError::Write)?;
        let answering = !in_flight.is_empty();
        let reading = held.is_none() && !*stopping.borrow();
        if !answering && !reading {
            return Ok(());
        }
        tokio::select! {
            biased;
            outcome = oldest(&mut in_flight), if answering => {
                in_flight.pop_front();
                answer(responses, outcome).await?;
            }
            frame = frames.next(incoming), if reading => match frame? {
                Some(frame) => held = Some(frame),
                None => return Ok(()),
            },
            () = sleep(idle_limit), if !answering => return Err(ConnectionError::Idle),
            _ = stopping.changed(), if reading => {}
        }
    }
}

async fn answer(responses: &mut ResponseWriter<'_>, outcome: Outcome) -> Result<(), ConnectionError> {
    match outcome {
        Outcome::Respond(response) => responses.write(response).await.map_err(ConnectionError::Write),
        Outcome::Silence => Ok(()),
        Outcome::Close(error) => Err(error.into()),
    }
}

/// Returns the outcome of the oldest in-flight request if it is ready.
async fn poll_once(in_flight: &mut VecDeque<InFlight<'_>>) -> Option<Outcome> {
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
    future: Pending<'a>,
    _memory: Option<OwnedSemaphorePermit>,
}

async fn oldest(in_flight: &mut VecDeque<InFlight<'_>>) -> Outcome {
    match in_flight.front_mut() {
        Some(request) => (&mut request.future).await,
        None => std::future::pending().await,
    }
}

/// Returns whether the request in `frame` may start while the others are in flight.
fn may_start(frame: &Bytes, in_flight: &VecDeque<InFlight<'_>>) -> bool {
    in_flight.is_empty()
        || (handlers::overlaps(frame)
            && in_flight.len() < MAX_REQUESTS_IN_FLIGHT
            && in_flight.iter().all(|request| request.overlaps))
}
