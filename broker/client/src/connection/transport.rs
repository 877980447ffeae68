//! Opens the socket of a connection: TCP, and TLS if the client is configured for it.

use std::io;

#[cfg(feature = "tls")]
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
#[cfg(feature = "tls")]
use tokio_rustls::TlsConnector;

use super::BrokerAddress;

pub(super) type ReadHalf = Box<dyn AsyncRead + Send + Unpin>;
pub(super) type WriteHalf = Box<dyn AsyncWrite + Send + Unpin>;

/// The two directions of a socket, each for its own task.
pub(crate) struct Transport {
    pub(super) reader: ReadHalf,
    pub(super) writer: WriteHalf,
}

pub(super) async fn connect_tcp(address: &BrokerAddress) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((address.host.as_str(), address.port)).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

impl Transport {
    pub(crate) fn plaintext(stream: TcpStream) -> Self {
        let (reader, writer) = stream.into_split();
        Self { reader: Box::new(reader), writer: Box::new(writer) }
    }

    /// Performs the TLS handshake. `host` is sent as SNI and compared with the broker's certificate.
    #[cfg(feature = "tls")]
    pub(super) async fn tls(stream: TcpStream, host: &str, connector: &TlsConnector) -> io::Result<Self> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let (reader, writer) = tokio::io::split(connector.connect(name, stream).await?);
        Ok(Self { reader: Box::new(reader), writer: Box::new(writer) })
    }
}
