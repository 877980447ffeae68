//! Writes responses to a socket. Without TLS, record data goes from the page cache to the socket by `sendfile`.
//!
//! ```text
//! size: i32 | bytes ... [hole 0: region 0] ... bytes ... [hole 1: region 1] ... bytes
//! ```

use std::io;
use std::sync::Arc;

use rustix::io::ReadWriteFlags;
use rustix::net::SendFlags;
use tidemill_log::{Chunk, FileRegion};
use tidemill_protocol::frame::{EncodedFrame, FramePart};
use tokio::io::Interest;

use super::transport::Transport;

/// Maximum bytes per `sendfile` call, so that a fast peer cannot monopolize a network thread.
const SENDFILE_STEP_BYTES: u64 = 256 * 1024;

/// The size of the buffer through which record data is encrypted: four TLS records, which fit in the send buffer of rustls.
const COPY_STEP_BYTES: u32 = 64 * 1024;

/// Unused bytes at the start of that buffer. rustls copies each record to 5 bytes after a page boundary, and on AMD processors
/// `memcpy` is 16 times slower when the destination's offset in its page is just above the source's.
const COPY_PADDING_BYTES: usize = 2048;

/// Responses up to this size are coalesced in one buffer. Larger ones are sent without copying.
const MAX_PENDING_BYTES: usize = 32 * 1024;

/// The buffer capacity that is retained between sends.
const KEPT_BYTES: usize = 256;

/// An encoded response frame and the record data for each of its holes, in order.
#[derive(Debug)]
pub(crate) struct EncodedResponse {
    /// Size prefix, header and body, with holes where deferred records belong.
    pub(crate) frame: EncodedFrame,
    /// The data of each hole: as many entries as holes, each as long as its hole.
    pub(crate) fillings: Vec<Vec<Chunk>>,
}

/// Sends responses over one connection, coalescing small ones.
#[derive(Default)]
pub(crate) struct ResponseWriter {
    /// Buffered bytes that have not been sent yet.
    pending: Vec<u8>,
}

impl ResponseWriter {
    /// Sends one response completely.
    pub(crate) async fn send(transport: &mut Transport, response: EncodedResponse) -> io::Result<()> {
        let mut writer = Self::default();
        writer.write(transport, response).await?;
        writer.flush(transport).await
    }

    /// Writes `response`. Its last bytes may stay buffered until [`ResponseWriter::flush`]. Not
    /// cancellation-safe: drop the future only to close the connection.
    pub(crate) async fn write(
        &mut self,
        transport: &mut Transport,
        response: EncodedResponse,
    ) -> io::Result<()> {
        let mut fillings = response.fillings.into_iter();
        for part in response.frame.into_parts() {
            match part {
                FramePart::Bytes(bytes) if self.pending.len() + bytes.len() <= MAX_PENDING_BYTES => {
                    self.pending.extend_from_slice(&bytes);
                }
                FramePart::Bytes(bytes) => {
                    self.send_pending(transport, SendFlags::MORE).await?;
                    transport.send(&bytes, SendFlags::empty()).await?;
                }
                FramePart::Deferred(_) => {
                    for chunk in fillings.next().unwrap_or_default() {
                        self.send_pending(transport, SendFlags::MORE).await?;
                        match chunk {
                            Chunk::Bytes(bytes) => transport.send(&bytes, SendFlags::empty()).await?,
                            Chunk::FileRegion(region) => send_region(transport, &region).await?,
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Sends the buffered bytes.
    pub(crate) async fn flush(&mut self, transport: &mut Transport) -> io::Result<()> {
        self.send_pending(transport, SendFlags::empty()).await
    }

    async fn send_pending(&mut self, transport: &mut Transport, flags: SendFlags) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        transport.send(&self.pending, flags).await?;
        self.pending.clear();
        // Keep the memory of idle connections small.
        self.pending.shrink_to(KEPT_BYTES);
        Ok(())
    }
}

/// Sends a region of a log file through a bounded buffer.
async fn copy_region(transport: &mut Transport, region: &FileRegion) -> io::Result<()> {
    let mut buffer = vec![0; COPY_PADDING_BYTES + region.len.min(COPY_STEP_BYTES) as usize];
    for start in (0..region.len).step_by(COPY_STEP_BYTES as usize) {
        let position = region.position + u64::from(start);
        let len = (region.len - start).min(COPY_STEP_BYTES);
        load_into_page_cache(region, position, len.into()).await?;
        let step = &mut buffer[COPY_PADDING_BYTES..][..len as usize];
        region.file.read_exact_at(step, position).map_err(io::Error::other)?;
        transport.send(step, SendFlags::empty()).await?;
    }
    Ok(())
}

/// Sends a region of a log file, without copying it into this process unless it must be encrypted.
async fn send_region(transport: &mut Transport, region: &FileRegion) -> io::Result<()> {
    let (Transport::Plaintext(stream), Some(file)) = (&*transport, region.file.as_fd()) else {
        return copy_region(transport, region).await;
    };
    let end = region.position + u64::from(region.len);
    let mut position = region.position;
    let mut loaded = position;
    while position < end {
        if position == loaded {
            let step = (end - position).min(SENDFILE_STEP_BYTES);
            load_into_page_cache(region, position, step).await?;
            loaded += step;
        }
        let sent = stream
            .async_io(Interest::WRITABLE, || {
                let mut offset = position;
                let count = usize::try_from(loaded - position).expect("a step is at most 256 KiB");
                Ok(rustix::fs::sendfile(stream, file, Some(&mut offset), count)?)
            })
            .await?;
        if sent == 0 {
            return Err(io::Error::other(format!(
                "{} ended at byte {position}, {} bytes of the response are missing",
                region.file.path().display(),
                end - position
            )));
        }
        position += u64::try_from(sent).expect("usize fits u64");
    }
    Ok(())
}

/// Reads `len` bytes at `position` on an I/O thread unless they are in the page cache already, because
/// `sendfile` from a cold file would stall every connection of this network thread.
async fn load_into_page_cache(region: &FileRegion, position: u64, len: u64) -> io::Result<()> {
    let is_cached = |at: u64| {
        let mut probe = [0_u8; 1];
        let slices = &mut [io::IoSliceMut::new(&mut probe)];
        // Only `EAGAIN` means "not cached". Other errors, including a kernel without the flag, are left to
        // `sendfile`.
        region.file.as_fd().is_none_or(|file| {
            !matches!(
                rustix::io::preadv2(file, slices, at, ReadWriteFlags::NOWAIT),
                Err(rustix::io::Errno::AGAIN)
            )
        })
    };
    if is_cached(position) && is_cached(position + len - 1) {
        return Ok(());
    }
    let step = FileRegion {
        file: Arc::clone(&region.file),
        position,
        len: u32::try_from(len).expect("a step is at most 256 KiB"),
    };
    // Read the data instead of using `fadvise`, which caches single pages that take twice as long to send.
    let read = tokio::task::spawn_blocking(move || step.read().map(drop));
    read.await.map_err(io::Error::other)?.map_err(io::Error::other)
}
