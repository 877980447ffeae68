//! Bounds the memory of requests being received or processed, across all connections
//! (`queued.max.request.bytes`, KIP-72).
//!
//! A request reserves the size in its length prefix before the rest is read, and waits if that much is not
//! free. Large requests have a separate pool, so that they cannot delay ordinary produce requests. A request
//! that fits in one read buffer needs no reservation; `max.connections` bounds that memory.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::BrokerConfig;
use crate::config::layers::BrokerLayers;
use crate::config::properties::Properties;

/// Requests above this size use the pool for large requests.
const LARGE_REQUEST_BYTES: usize = 4 << 20;

/// The two pools: a quarter of the limit for ordinary requests, the rest for large ones.
#[derive(Debug)]
pub(crate) struct RequestMemory {
    ordinary: MemoryPool,
    large: MemoryPool,
}

#[derive(Debug)]
struct MemoryPool {
    size_bytes: usize,
    free: Arc<Semaphore>,
}

impl RequestMemory {
    pub(crate) fn new(config: &BrokerConfig) -> Self {
        let none = Properties::new();
        let layers = BrokerLayers { dynamic_broker: &none, dynamic_default: &none, fixed: &config.fixed };
        // As in Kafka, a value that is not positive means no limit.
        let limit = layers.integer("queued.max.request.bytes").ok().filter(|limit| *limit > 0);
        Self::with_limit(limit.unwrap_or(usize::MAX))
    }

    pub(super) fn with_limit(limit_bytes: usize) -> Self {
        let pool = |size_bytes: usize| {
            let size_bytes = size_bytes.clamp(1, Semaphore::MAX_PERMITS);
            MemoryPool { size_bytes, free: Arc::new(Semaphore::new(size_bytes)) }
        };
        Self { ordinary: pool(limit_bytes / 4), large: pool(limit_bytes / 4 * 3) }
    }

    /// Waits for `size_bytes`. A request that is larger than its pool takes the whole pool.
    pub(super) async fn reserve(&self, size_bytes: usize) -> OwnedSemaphorePermit {
        let pool = if size_bytes > LARGE_REQUEST_BYTES { &self.large } else { &self.ordinary };
        let permits =
            u32::try_from(size_bytes.min(pool.size_bytes)).expect("a frame's size is a 32-bit number");
        Arc::clone(&pool.free).acquire_many_owned(permits).await.expect("the semaphore is never closed")
    }
}
