//! One connection to a broker.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};

use bytes::Bytes;
use tidemill_protocol::frame::{self, FramePart};
use tidemill_protocol::{Message, Reader, Request, RequestHeader, ResponseHeader};

use crate::polling::TIMEOUT;

/// A connection that sends requests exactly as given. The `try_` methods return I/O errors, for tests that
/// kill the broker; the others panic.
#[derive(Debug)]
pub struct Wire {
    stream: TcpStream,
    correlation_id: i32,
}

impl Wire {
    /// Connects to a broker.
    pub fn connect(address: impl ToSocketAddrs) -> Self {
        let stream = TcpStream::connect(address).expect("the broker accepts connections");
        stream.set_read_timeout(Some(TIMEOUT)).expect("the timeout is not zero");
        stream.set_nodelay(true).expect("the socket is open");
        Self { stream, correlation_id: 0 }
    }

    /// Returns another handle of this connection, to send from another thread.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let stream = self.stream.try_clone().expect("a file descriptor is available");
        Self { stream, correlation_id: self.correlation_id }
    }

    /// Sends a request and waits for its response.
    pub fn call<R: Request>(&mut self, request: &R, version: i16) -> R::Response {
        self.send(request, version);
        self.receive::<R>(version)
    }

    /// Like [`Self::call`], in the newest version of the API.
    pub fn newest<R: Request>(&mut self, request: &R) -> R::Response {
        self.call(request, *R::VERSIONS.end())
    }

    /// Sends a request and waits for its response.
    ///
    /// # Errors
    /// The connection failed, timed out or was closed.
    pub fn try_call<R: Request>(&mut self, request: &R, version: i16) -> io::Result<R::Response> {
        self.try_send(request, version)?;
        self.try_receive::<R>(version)
    }

    /// Sends a request without waiting for its response.
    pub fn send<R: Request>(&mut self, request: &R, version: i16) {
        self.try_send(request, version)
            .unwrap_or_else(|error| panic!("cannot send {:?}: {error}", R::API_KEY));
    }

    fn try_send<R: Request>(&mut self, request: &R, version: i16) -> io::Result<()> {
        self.correlation_id += 1;
        self.stream.write_all(&encode_request(request, version, self.correlation_id))
    }

    /// Waits for the next response.
    pub fn receive<R: Request>(&mut self, version: i16) -> R::Response {
        self.try_receive::<R>(version).unwrap_or_else(|error| panic!("no {:?} response: {error}", R::API_KEY))
    }

    /// Waits for the next response.
    ///
    /// # Errors
    /// The connection failed, timed out or was closed.
    pub fn try_receive<R: Request>(&mut self, version: i16) -> io::Result<R::Response> {
        let frame = self.receive_raw()?.ok_or(ErrorKind::UnexpectedEof)?;
        let mut reader = Reader::new(frame);
        ResponseHeader::decode(&mut reader, R::API_KEY, version).expect("a valid response header");
        let response = R::Response::decode(&mut reader, version).expect("a valid response");
        reader.finish("response").expect("no bytes after the response");
        Ok(response)
    }

    /// Sends bytes without framing them.
    pub fn send_raw(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).expect("the connection is open");
    }

    /// Returns the next frame without its size prefix, or `None` if the broker has closed the connection.
    ///
    /// # Errors
    /// The read timed out, or the frame is incomplete.
    pub fn receive_raw(&mut self) -> io::Result<Option<Bytes>> {
        let mut size = [0; 4];
        if let Err(error) = self.stream.read_exact(&mut size) {
            let is_closed = matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset);
            return if is_closed { Ok(None) } else { Err(error) };
        }
        let mut frame = vec![0; usize::try_from(i32::from_be_bytes(size)).expect("a valid frame size")];
        self.stream.read_exact(&mut frame)?;
        Ok(Some(frame.into()))
    }

    /// Waits until the broker closes the connection or responds, and returns whether it closed it.
    pub fn is_closed(&mut self) -> bool {
        self.receive_raw().expect("the broker responds or closes the connection").is_none()
    }

    /// Closes the sending half of the connection.
    pub fn finish_sending(&mut self) {
        self.stream.shutdown(Shutdown::Write).expect("the connection is open");
    }
}

/// Encodes a request with its size prefix and header.
pub fn encode_request<R: Request>(request: &R, api_version: i16, correlation_id: i32) -> Vec<u8> {
    let client_id = Some("wire-test".to_owned());
    let header = RequestHeader { api_key: R::API_KEY, api_version, correlation_id, client_id };
    let frame = frame::encode_request(&header, request).expect("the request is valid in this version");
    let mut encoded = Vec::new();
    for part in frame.into_parts() {
        let FramePart::Bytes(bytes) = part else { panic!("only responses have deferred records") };
        encoded.extend_from_slice(&bytes);
    }
    encoded
}
