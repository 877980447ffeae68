//! The socket of a connection, with or without TLS.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::Poll;

use bytes::BytesMut;
use rustix::net::SendFlags;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Interest};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

/// A TLS session. rustls reads 4 KiB at a time, so a buffer saves most system calls.
pub(super) type TlsSocket = TlsStream<BufReader<TcpStream>>;

/// The size of the read buffer of a [`TlsSocket`].
pub(super) const TLS_READ_BYTES: usize = 32 * 1024;

/// A client's socket.
pub(crate) enum Transport {
    Plaintext(TcpStream),
    Tls(Box<TlsSocket>),
    #[cfg(test)]
    Simulated(BufReader<turmoil::net::TcpStream>),
}

impl Transport {
    /// Waits until a read may return data. It needs no buffer, so that an idle connection holds none.
    pub(super) async fn readable(&mut self) -> io::Result<()> {
        match self {
            Self::Plaintext(stream) => stream.readable().await,
            Self::Tls(stream) => ignore_missing_close_notify(stream.fill_buf().await.map(drop)),
            #[cfg(test)]
            Self::Simulated(stream) => stream.fill_buf().await.map(drop),
        }
    }

    /// Reads without waiting; returns `None` if no data is available. A short read clears the runtime's readiness
    /// flag, which saves a system call that would return `EAGAIN`.
    pub(super) async fn read_once(&mut self, buffer: &mut BytesMut) -> Option<io::Result<usize>> {
        let mut reading = pin!(async {
            match self {
                Self::Plaintext(stream) => stream.read_buf(buffer).await,
                Self::Tls(stream) => ignore_missing_close_notify(stream.read_buf(buffer).await),
                #[cfg(test)]
                Self::Simulated(stream) => stream.read_buf(buffer).await,
            }
        });
        poll_fn(|context| match reading.as_mut().poll(context) {
            Poll::Ready(result) => Poll::Ready(Some(result)),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    /// Sends `body` after its size.
    pub(super) async fn send_frame(&mut self, body: &[u8]) -> io::Result<()> {
        let size = i32::try_from(body.len()).map_err(io::Error::other)?;
        self.send(&[&size.to_be_bytes(), body].concat(), SendFlags::empty()).await
    }

    /// Sends bytes. [`SendFlags::MORE`] lets the kernel put them in the same packet as the data that follows.
    pub(super) async fn send(&mut self, mut bytes: &[u8], flags: SendFlags) -> io::Result<()> {
        let stream = match self {
            Self::Plaintext(stream) => &*stream,
            #[cfg(test)]
            Self::Simulated(stream) => return stream.write_all(bytes).await,
            Self::Tls(stream) => {
                stream.write_all(bytes).await?;
                return stream.flush().await;
            }
        };
        while !bytes.is_empty() {
            let send = || Ok(rustix::net::send(stream, bytes, flags | SendFlags::NOSIGNAL)?);
            match stream.async_io(Interest::WRITABLE, send).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                sent => bytes = &bytes[sent..],
            }
        }
        Ok(())
    }
}

/// Many clients close the socket without ending the TLS session. Frames have a length, so truncation is still detected.
fn ignore_missing_close_notify<T: Default>(result: io::Result<T>) -> io::Result<T> {
    result.or_else(
        |error| if error.kind() == io::ErrorKind::UnexpectedEof { Ok(T::default()) } else { Err(error) },
    )
}
