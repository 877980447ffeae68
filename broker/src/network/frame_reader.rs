//! Reads length-prefixed request frames from a socket.
//!
//! ```text
//! size: i32 (big endian, of what follows) | size bytes of request header and body
//! ```
//!
//! A frame larger than one buffer first waits for a [`RequestMemory`] reservation. A connection with no
//! partial frame holds no buffer.

use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tidemill_protocol::frame::{FrameSizeError, SIZE_PREFIX_BYTES, frame_size};
use tokio::sync::OwnedSemaphorePermit;

use super::frame_buffers::{BUFFER_BYTES, FrameBuffers};
use super::request_memory::RequestMemory;
use super::transport::Transport;

/// Minimum free space for a read, so that one read can return many small frames.
const MIN_READ_BYTES: usize = 32 * 1024;
/// How long a peer may send nothing while its frame holds request memory.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// An error reading a frame. All of these are fatal to the connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    /// The size prefix is negative or above the limit.
    #[error("{error} ({key})")]
    Size { error: FrameSizeError, key: &'static str },
    /// The size prefix is the start of a TLS handshake.
    #[error(
        "the client uses TLS, but the listener does not; check the port and the client's security.protocol"
    )]
    UnexpectedTls,
    /// The peer closed the connection inside a frame.
    #[error("peer closed the connection {received} bytes into a frame")]
    Torn { received: usize },
    /// The peer stopped sending inside a frame that holds request memory.
    #[error("peer sent nothing for {STALL_LIMIT:?}, {received} bytes into a frame")]
    Stalled { received: usize },
    /// The socket failed.
    #[error("cannot read from the socket")]
    Io(#[source] io::Error),
}

/// The maximum size of a frame, and the key that sets it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameLimit {
    pub(crate) bytes: usize,
    pub(crate) key: &'static str,
}

/// Reads frames from one connection. Dropping a pending [`FrameReader::next`] loses no byte.
pub(crate) struct FrameReader<'a> {
    buffer: BytesMut,
    /// The peak size of the buffer.
    buffer_bytes: usize,
    limit: FrameLimit,
    buffers: &'a FrameBuffers,
    memory: &'a RequestMemory,
    /// The memory reservation of the frame being read, or of the last one returned.
    reservation: Option<OwnedSemaphorePermit>,
}

impl<'a> FrameReader<'a> {
    /// Creates a reader that rejects frames above `limit` and takes its buffers from `buffers`.
    pub(crate) fn new(limit: FrameLimit, buffers: &'a FrameBuffers, memory: &'a RequestMemory) -> Self {
        Self { buffer: BytesMut::new(), buffer_bytes: 0, limit, buffers, memory, reservation: None }
    }

    /// Sets the limit for the following frames, and returns the previous one.
    pub(crate) fn replace_limit(&mut self, limit: FrameLimit) -> FrameLimit {
        std::mem::replace(&mut self.limit, limit)
    }

    /// Returns the next whole frame without its size prefix, or `None` when the peer closed between frames.
    pub(crate) async fn next(&mut self, stream: &mut Transport) -> Result<Option<Bytes>, FrameError> {
        loop {
            if let Some(frame) = self.take_buffered()? {
                return Ok(Some(frame));
            }
            if self.buffer.is_empty() {
                self.give_back();
            }
            self.wait_until_readable(stream).await?;
            self.make_room()?;
            match stream.read_once(&mut self.buffer).await {
                Some(Ok(0)) if self.buffer.is_empty() => return Ok(None),
                Some(Ok(0)) => return Err(FrameError::Torn { received: self.buffer.len() }),
                Some(Ok(_)) => {}
                // The readiness was spurious, or the task has exhausted its Tokio coop budget.
                None => {
                    if self.buffer.is_empty() {
                        self.give_back();
                    }
                    tokio::task::yield_now().await;
                }
                Some(Err(error)) => return Err(FrameError::Io(error)),
            }
        }
    }

    /// Takes the memory reservation of the last returned frame. The caller holds it until the request
    /// completes.
    pub(crate) fn take_reservation(&mut self) -> Option<OwnedSemaphorePermit> {
        self.reservation.take()
    }

    /// Waits for the memory of the frame being read, then for more of its bytes.
    async fn wait_until_readable(&mut self, stream: &mut Transport) -> Result<(), FrameError> {
        let Some(size_bytes) = self.frame_bytes()?.filter(|size_bytes| *size_bytes > BUFFER_BYTES) else {
            return stream.readable().await.map_err(FrameError::Io);
        };
        if self.reservation.is_none() {
            self.reservation = Some(self.memory.reserve(size_bytes).await);
            // Growing step by step would leave up to twice the reserved size with the allocator.
            self.buffer.reserve((size_bytes + MIN_READ_BYTES).saturating_sub(self.buffer.len()));
            self.buffer_bytes = self.buffer_bytes.max(size_bytes);
        }
        match tokio::time::timeout(STALL_LIMIT, stream.readable()).await {
            Ok(readable) => readable.map_err(FrameError::Io),
            Err(_) => Err(FrameError::Stalled { received: self.buffer.len() }),
        }
    }

    /// Returns the next frame if it is completely buffered.
    pub(crate) fn take_buffered(&mut self) -> Result<Option<Bytes>, FrameError> {
        match self.frame_bytes()? {
            Some(needed) if self.buffer.len() >= needed => {
                let mut frame = self.buffer.split_to(needed);
                frame.advance(SIZE_PREFIX_BYTES);
                Ok(Some(frame.freeze()))
            }
            _ => Ok(None),
        }
    }

    /// Bytes of the first frame in the buffer, prefix included, if that much is known.
    fn frame_bytes(&self) -> Result<Option<usize>, FrameError> {
        let Some(prefix) = self.buffer.first_chunk::<SIZE_PREFIX_BYTES>() else {
            return Ok(None);
        };
        let size = frame_size(*prefix, self.limit.bytes).map_err(|error| match prefix {
            [0x16, 0x03, ..] => FrameError::UnexpectedTls,
            _ => FrameError::Size { error, key: self.limit.key },
        })?;
        Ok(Some(size + SIZE_PREFIX_BYTES))
    }

    /// Ensures that the buffer has space for the next read.
    fn make_room(&mut self) -> Result<(), FrameError> {
        if self.buffer.is_empty() {
            self.give_back();
            self.buffer = self.buffers.take();
            self.buffer_bytes = BUFFER_BYTES;
            return Ok(());
        }
        let missing = self.frame_bytes()?.unwrap_or(SIZE_PREFIX_BYTES).saturating_sub(self.buffer.len());
        // Grow by at most a factor of two, so that the total copying stays linear in the frame size.
        let step = missing.clamp(MIN_READ_BYTES, self.buffer.len().max(BUFFER_BYTES));
        self.buffer_bytes = self.buffer_bytes.max(self.buffer.len() + step);
        self.buffer.reserve(step);
        Ok(())
    }

    fn give_back(&mut self) {
        let buffer = std::mem::take(&mut self.buffer);
        self.buffers.give_back(buffer, std::mem::take(&mut self.buffer_bytes));
    }
}

impl Drop for FrameReader<'_> {
    fn drop(&mut self) {
        self.give_back();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;

    const LIMIT: FrameLimit = FrameLimit { bytes: 100, key: "limit" };
    static MEMORY: LazyLock<RequestMemory> = LazyLock::new(|| RequestMemory::with_limit(usize::MAX));

    fn reader_holding<'a>(bytes: &[u8], buffers: &'a FrameBuffers) -> FrameReader<'a> {
        let mut reader = FrameReader::new(LIMIT, buffers, &MEMORY);
        reader.buffer = BytesMut::from(bytes);
        reader
    }

    #[test]
    fn frames_from_one_read_are_returned_separately() {
        let buffers = FrameBuffers::default();
        let mut reader = reader_holding(b"\0\0\0\x02ab\0\0\0\x01c", &buffers);
        assert_eq!(reader.take_buffered().unwrap().unwrap(), "ab");
        assert_eq!(reader.take_buffered().unwrap().unwrap(), "c");
        assert!(reader.take_buffered().unwrap().is_none());
    }

    #[test]
    fn a_frame_is_held_back_until_its_last_byte_has_arrived() {
        let whole = b"\0\0\0\x03abc";
        let buffers = FrameBuffers::default();
        for cut in 0..whole.len() {
            assert!(
                reader_holding(&whole[..cut], &buffers).take_buffered().unwrap().is_none(),
                "cut at {cut}"
            );
        }
    }

    #[test]
    fn an_invalid_size_prefix_is_rejected_before_any_allocation() {
        let buffers = FrameBuffers::default();
        for prefix in [-1_i32, i32::MIN, 101, i32::MAX] {
            let mut reader = reader_holding(&prefix.to_be_bytes(), &buffers);
            let capacity = reader.buffer.capacity();
            let error = reader.take_buffered().unwrap_err();
            assert!(matches!(error, FrameError::Size { .. }), "{error}");
            assert!(matches!(reader.make_room(), Err(FrameError::Size { .. })));
            assert_eq!(reader.buffer.capacity(), capacity);
        }
    }

    #[test]
    fn a_large_size_prefix_reserves_only_one_step() {
        let buffers = FrameBuffers::default();
        let mut reader = reader_holding(&(90 * 1024 * 1024_i32).to_be_bytes(), &buffers);
        reader.limit.bytes = 100 * 1024 * 1024;
        assert!(reader.take_buffered().unwrap().is_none());
        reader.make_room().unwrap();
        assert!(reader.buffer.capacity() <= 2 * BUFFER_BYTES);
    }

    #[test]
    fn a_reader_with_no_part_of_a_frame_has_no_buffer() {
        let buffers = FrameBuffers::default();
        let mut reader = reader_holding(b"\0\0\0\x02ab", &buffers);
        assert!(reader.take_buffered().unwrap().is_some());
        reader.give_back();
        assert_eq!(reader.buffer.capacity(), 0);
    }

    #[test]
    fn a_task_without_coop_budget_yields_and_then_reads() {
        let (done, read) = std::sync::mpsc::sync_channel(1);
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
            done.send(runtime.block_on(read_with_no_budget_left())).unwrap();
        });
        // Spinning instead of yielding would never end.
        assert_eq!(read.recv_timeout(std::time::Duration::from_secs(20)).unwrap(), "a");
    }

    async fn read_with_no_budget_left() -> Bytes {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (server, _) = listener.accept().await.unwrap();
        tokio::io::AsyncWriteExt::write_all(&mut client, b"\0\0\0\x01a").await.unwrap();
        server.readable().await.unwrap();
        while tokio::task::coop::has_budget_remaining() {
            let (ready, received) = tokio::sync::oneshot::channel();
            ready.send(()).unwrap();
            received.await.unwrap();
        }
        let buffers = FrameBuffers::default();
        let frame = FrameReader::new(LIMIT, &buffers, &MEMORY).next(&mut Transport::Plaintext(server)).await;
        frame.unwrap().unwrap()
    }
}
