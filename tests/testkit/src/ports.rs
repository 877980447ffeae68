//! Loopback ports for servers that cannot listen on port 0, such as those that restart at the same address.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// These ports are below the ephemeral range. The kernel could assign an ephemeral port to another socket
/// while the server is down.
const PORTS: Range<u16> = 10_000..20_000;

/// A UDP socket with the same number reserves a TCP port against other tests, in any process.
static RESERVATIONS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());

/// Returns a TCP port of 127.0.0.1 without a listener. No other test gets it until this process exits.
pub fn free_port() -> u16 {
    // Processes start at different ports, so that they rarely reuse a port that has just been released.
    let first = std::process::id() as usize * 101 % PORTS.len();
    for port in PORTS.cycle().skip(first).take(PORTS.len()) {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let Ok(reservation) = UdpSocket::bind(address) else { continue };
        if TcpListener::bind(address).is_ok() {
            RESERVATIONS.lock().expect("a push does not panic").push(reservation);
            return port;
        }
    }
    panic!("no free port in {PORTS:?}");
}

/// Returns 127.0.0.1 with a [`free_port`].
pub fn free_address() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()))
}
