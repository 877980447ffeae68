//! Accepts connections and spawns a task for each.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tracing::Instrument;

use super::connection::{self, ConnectionError, ConnectionOptions};
use super::connections_by_address::override_for;
use super::transport::Transport;
use crate::broker_state::{BrokerState, Endpoint};
use crate::error_chain::chain;
use crate::security::listeners::SecuredListener;

/// The limit on the connections of a controller listener.
const MAX_CONTROLLER_CONNECTIONS: usize = 4096;

/// A listening socket.
pub(crate) enum Acceptor {
    Tcp(TcpListener),
    #[cfg(test)]
    Simulated(turmoil::net::TcpListener),
}

impl Acceptor {
    async fn accept(&self) -> io::Result<(Transport, SocketAddr)> {
        match self {
            Self::Tcp(listener) => {
                listener.accept().await.map(|(stream, peer)| (Transport::Plaintext(stream), peer))
            }
            #[cfg(test)]
            Self::Simulated(listener) => listener
                .accept()
                .await
                .map(|(stream, peer)| (Transport::Simulated(tokio::io::BufReader::new(stream)), peer)),
        }
    }
}

/// Accepts on `listener` until the broker stops, then waits for the connections to finish.
///
/// Above `max.connections`, new connections wait in the kernel's queue. That limit does not apply to a controller listener,
/// so that clients cannot keep a broker from sending its heartbeats.
pub(crate) async fn run(
    listener: Acceptor,
    secured: Arc<SecuredListener>,
    broker: Arc<BrokerState>,
    is_controller: bool,
) {
    let mut stopping = broker.stopping.clone();
    let mut connections = JoinSet::new();
    let mut disk = broker.disk.subscribe();
    // Requests would wait for the disk, and this broker's metadata may name it as their leader.
    let is_stuck = || broker.cluster.is_some() && !is_controller && broker.disk.state().is_hanging;
    let controller_places = Arc::new(Semaphore::new(MAX_CONTROLLER_CONNECTIONS));
    while !*stopping.borrow() {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, peer)) if is_controller => {
                    let Ok(place) = Arc::clone(&controller_places).try_acquire_owned() else { continue };
                    let served = serve(stream, peer, Arc::clone(&secured), Arc::clone(&broker), true);
                    connections.spawn(async move { served.await; drop(place) });
                }
                // Closing the connection makes the client try another broker.
                Ok(_) if is_stuck() || broker.cluster.as_ref().is_some_and(|cluster| !cluster.has_opened_logs()) => {}
                Ok((stream, peer)) => {
                    let limit = limit_for(&broker, peer.ip());
                    let Some(admitted) = broker.connections_by_address.admit(peer.ip(), limit) else {
                        tracing::info!(%peer, limit, "closed a connection above max.connections.per.ip");
                        continue;
                    };
                    let Some(place) = broker.connection_limit.acquire(&broker).await else { break };
                    let served = serve(stream, peer, Arc::clone(&secured), Arc::clone(&broker), false);
                    connections.spawn(async move { served.await; drop((place, admitted)) });
                }
                Err(error) => {
                    // Most likely out of file descriptors. Back off instead of spinning.
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                }
            },
            _ = disk.changed() => if is_stuck() { connections.abort_all() },
            _ = stopping.changed() => {}
        }
        while let Some(ended) = connections.try_join_next() {
            report(&broker, ended);
        }
    }
    drop(listener);
    while let Some(ended) = connections.join_next().await {
        report(&broker, ended);
    }
}

/// Returns the current connection limit for `address`.
fn limit_for(broker: &BrokerState, address: IpAddr) -> usize {
    let image = broker.metadata.image();
    let layers = broker.layers(&image);
    let overrides = layers.text("max.connections.per.ip.overrides").unwrap_or_default();
    override_for(address, &overrides)
        .or_else(|| layers.integer("max.connections.per.ip").ok())
        .unwrap_or(usize::MAX)
}

fn report(broker: &BrokerState, ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        broker.metrics.request_panics.inc();
        tracing::error!(%error, "a request panicked; only its connection was closed");
    }
}

/// Sets the socket options and returns the local address.
fn prepare(stream: &TcpStream, send_buffer_bytes: Option<usize>) -> io::Result<SocketAddr> {
    stream.set_nodelay(true)?;
    if let Some(bytes) = send_buffer_bytes {
        rustix::net::sockopt::set_socket_send_buffer_size(stream, bytes)?;
    }
    stream.local_addr()
}

async fn serve(
    stream: Transport,
    peer: SocketAddr,
    listener: Arc<SecuredListener>,
    broker: Arc<BrokerState>,
    is_controller: bool,
) {
    let stopping = broker.stopping.clone();
    let span = tracing::debug_span!("connection", %peer);
    async move {
        let prepared = match &stream {
            Transport::Plaintext(stream) => prepare(stream, broker.config.network.send_buffer_bytes),
            _ => Ok(peer),
        };
        let endpoint = match prepared {
            Ok(address) => {
                Endpoint { listener: listener.config.name.as_str().into(), address, is_controller }
            }
            Err(error) => return tracing::debug!(%error, "connection ended before its first request"),
        };
        broker.metrics.connections.inc();
        let _open = broker.metrics.count_open_connection();
        let options = ConnectionOptions { broker, security: listener.current(), peer, endpoint, stopping };
        match connection::serve(stream, options).await {
            Ok(()) | Err(ConnectionError::Abandoned) => tracing::debug!("connection closed"),
            Err(ConnectionError::Authentication(error)) => {
                tracing::info!(%peer, listener = listener.config.name, "authentication failed: {error}");
            }
            Err(error) => tracing::info!(%peer, error = %chain(&error), "connection closed by the broker"),
        }
    }
    .instrument(span)
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_gets_the_configured_send_buffer_or_that_of_the_system() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stream = TcpStream::connect(address).await.unwrap();
        let size = || rustix::net::sockopt::socket_send_buffer_size(&stream).unwrap();
        let before = size();
        assert_eq!(prepare(&stream, None).unwrap(), stream.local_addr().unwrap());
        assert_eq!(size(), before);
        prepare(&stream, Some(50_000)).unwrap();
        // Linux doubles the value for its own bookkeeping.
        assert_eq!(size(), 100_000);
        assert!(stream.nodelay().unwrap());
    }
}
