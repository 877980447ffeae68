//! A broker behind a proxy that can delay or change its requests and responses.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use bytes::Bytes;
use tidemill_protocol::frame::{EncodedFrame, FramePart};
use tidemill_protocol::{ApiKey, Reader, RequestHeader};

use crate::broker::TestBroker;
use crate::ports::free_address;

/// Starts a broker behind a proxy, whose address is the second result. A request, and each later one on its connection,
/// waits until `on_request` has returned.
pub fn delaying_broker(on_request: impl Fn(ApiKey) + Send + Sync + 'static) -> (TestBroker, SocketAddr) {
    behind_proxy(move |client, upstream| {
        let delay = |request| {
            on_request(RequestHeader::decode(&mut Reader::new(request)).ok()?.api_key);
            None
        };
        forward(client, upstream, delay, |_| None)
    })
}

/// Starts a broker that advertises a proxy, whose address is the second result. `serve` gets each client connection and
/// the broker's own address.
pub(crate) fn behind_proxy(
    serve: impl Fn(&TcpStream, SocketAddr) -> io::Result<()> + Send + Sync + 'static,
) -> (TestBroker, SocketAddr) {
    let proxy = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = proxy.local_addr().expect("a bound socket");
    let upstream = free_address();
    let broker = TestBroker::with(&[
        ("listeners", &format!("PLAINTEXT://{upstream}")),
        ("advertised.listeners", &format!("PLAINTEXT://{address}")),
    ]);
    let serve = Arc::new(serve);
    thread::spawn(move || {
        for client in proxy.incoming().flatten() {
            let serve = Arc::clone(&serve);
            thread::spawn(move || serve(&client, upstream));
        }
    });
    (broker, address)
}

/// Relays both directions of a connection until it closes.
pub(crate) fn forward(
    client: &TcpStream,
    upstream: SocketAddr,
    amend_request: impl Fn(Bytes) -> Option<EncodedFrame>,
    amend_response: impl Fn(Bytes) -> Option<EncodedFrame> + Send,
) -> io::Result<()> {
    let server = TcpStream::connect(upstream)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| {
            drop(relay(&server, client, amend_response));
            client.shutdown(Shutdown::Both)
        });
        drop(relay(client, &server, amend_request));
        server.shutdown(Shutdown::Both)
    })
}

/// Copies frames until a socket closes. `amend` gets a frame without its size, and may replace it.
fn relay(
    mut from: &TcpStream,
    mut to: &TcpStream,
    amend: impl Fn(Bytes) -> Option<EncodedFrame>,
) -> io::Result<()> {
    loop {
        let mut size = [0; 4];
        from.read_exact(&mut size)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        from.read_exact(&mut frame)?;
        let frame = Bytes::from(frame);
        let Some(replacement) = amend(frame.clone()) else {
            to.write_all(&[&size[..], &frame].concat())?;
            continue;
        };
        for part in replacement.into_parts() {
            let FramePart::Bytes(bytes) = part else { panic!("an amended frame has no records") };
            to.write_all(&bytes)?;
        }
    }
}
