//! Enforces `buffer.memory`, the limit on bytes of unacknowledged records.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tidemill_environment::{MemoryBudget, Reservation};
use tokio::sync::Notify;

/// The buffer of one producer.
#[derive(Debug)]
pub(super) struct BufferMemory {
    budget: MemoryBudget,
    freed: Notify,
    waiting: AtomicUsize,
}

/// Reserved buffer memory, released on drop.
#[derive(Debug)]
pub(super) struct BufferReservation {
    reservation: Option<Reservation>,
    memory: Arc<BufferMemory>,
}

impl Drop for BufferReservation {
    fn drop(&mut self) {
        self.reservation = None;
        if self.memory.is_short() {
            self.memory.freed.notify_waiters();
        }
    }
}

/// Counts a waiter until it is dropped.
struct WaiterGuard<'a>(&'a AtomicUsize);

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl BufferMemory {
    /// Creates a buffer of `limit_bytes`.
    pub(super) fn new(limit_bytes: usize) -> Arc<Self> {
        let budget = MemoryBudget::new(limit_bytes);
        Arc::new(Self { budget, freed: Notify::new(), waiting: AtomicUsize::new(0) })
    }

    /// Returns the size of the buffer.
    pub(super) fn limit_bytes(&self) -> usize {
        self.budget.limit_bytes()
    }

    /// Whether a caller is waiting for memory. If so, batches are sent without lingering.
    pub(super) fn is_short(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    /// Reserves `size` bytes if they are available.
    pub(super) fn try_reserve(self: &Arc<Self>, size: usize) -> Option<BufferReservation> {
        let reservation = self.budget.try_reserve(size)?;
        Some(BufferReservation { reservation: Some(reservation), memory: Arc::clone(self) })
    }

    /// Waits until `size` bytes are available, without reserving them; the caller then retries.
    ///
    /// `waits` is called after the waiter has been counted, so that it can wake the sender to drain batches.
    pub(super) async fn wait_for(&self, size: usize, waits: impl Fn()) {
        self.waiting.fetch_add(1, Ordering::SeqCst);
        let _waiting = WaiterGuard(&self.waiting);
        waits();
        loop {
            let mut freed = std::pin::pin!(self.freed.notified());
            freed.as_mut().enable();
            if self.budget.try_reserve(size).is_some() {
                return;
            }
            freed.await;
        }
    }
}
