//! A small pool of read buffers shared by all connections.
//!
//! Reused memory is already mapped and cached, whereas a fresh buffer for every frame costs one page fault
//! per page. A frame is a slice of its buffer, so a buffer is reused only after its frames are dropped.

use bytes::BytesMut;
use parking_lot::Mutex;

/// Size of a new buffer.
pub(super) const BUFFER_BYTES: usize = 128 * 1024;
/// Buffers that have grown beyond this size are not returned to the pool.
const MAX_KEPT_BYTES: usize = 1280 * 1024;
/// Maximum number of idle buffers.
const MAX_KEPT: usize = 8;

/// The buffers that no connection is using. At most [`MAX_KEPT`] of at most [`MAX_KEPT_BYTES`].
#[derive(Debug, Default)]
pub(crate) struct FrameBuffers {
    kept: Mutex<Vec<BytesMut>>,
}

impl FrameBuffers {
    /// Returns an empty buffer with a capacity of at least [`BUFFER_BYTES`].
    pub(super) fn take(&self) -> BytesMut {
        let kept = self.kept.lock().pop();
        if let Some(mut buffer) = kept
            && buffer.try_reclaim(BUFFER_BYTES)
        {
            return buffer;
        }
        // The pool is empty, or frames still reference the pooled buffer and will free it when they are
        // dropped.
        BytesMut::with_capacity(BUFFER_BYTES)
    }

    /// Returns a drained buffer to the pool. `size_bytes` is its peak size.
    pub(super) fn give_back(&self, mut buffer: BytesMut, size_bytes: usize) {
        if size_bytes == 0 || size_bytes > MAX_KEPT_BYTES {
            return;
        }
        buffer.clear();
        let mut kept = self.kept.lock();
        if kept.len() < MAX_KEPT {
            kept.push(buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_is_reused_after_its_frames_are_dropped() {
        let buffers = FrameBuffers::default();
        let mut buffer = buffers.take();
        buffer.extend_from_slice(b"frame");
        let address = buffer.as_ptr();
        let frame = buffer.split_to(5).freeze();
        drop(frame);
        buffers.give_back(buffer, BUFFER_BYTES);
        assert_eq!(buffers.take().as_ptr(), address);
    }

    #[test]
    fn a_frame_that_is_still_in_use_keeps_its_bytes() {
        let buffers = FrameBuffers::default();
        let mut buffer = buffers.take();
        buffer.extend_from_slice(b"frame");
        let frame = buffer.split_to(5).freeze();
        buffers.give_back(buffer, BUFFER_BYTES);
        buffers.take().extend_from_slice(&[0; BUFFER_BYTES]);
        assert_eq!(frame, "frame");
    }

    #[test]
    fn neither_many_nor_large_buffers_are_kept() {
        let buffers = FrameBuffers::default();
        for _ in 0..100 {
            buffers.give_back(BytesMut::with_capacity(BUFFER_BYTES), BUFFER_BYTES);
        }
        assert_eq!(buffers.kept.lock().len(), MAX_KEPT);
        buffers.kept.lock().clear();
        buffers.give_back(BytesMut::with_capacity(2 * MAX_KEPT_BYTES), 2 * MAX_KEPT_BYTES);
        assert!(buffers.kept.lock().is_empty());
    }
}
