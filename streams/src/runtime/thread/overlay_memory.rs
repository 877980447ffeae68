//! The memory budget for overlays (store caches), divided evenly among the threads that cache any values.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The budget of all threads together.
#[derive(Debug)]
pub(crate) struct OverlayMemory {
    limit_bytes: usize,
    /// The number of threads that cache values.
    holders: AtomicUsize,
}

/// One thread's share of the budget.
#[derive(Debug)]
pub(crate) struct OverlayPart {
    memory: Arc<OverlayMemory>,
    holds_any: Cell<bool>,
}

impl OverlayMemory {
    pub(crate) fn new(limit_bytes: usize) -> Self {
        Self { limit_bytes, holders: AtomicUsize::new(0) }
    }
}

impl OverlayPart {
    /// Creates the share of a thread that caches nothing yet.
    pub(crate) fn of(memory: &Arc<OverlayMemory>) -> Self {
        Self { memory: Arc::clone(memory), holds_any: Cell::new(false) }
    }

    /// Returns the thread's current limit, which shrinks when more threads cache values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.memory.limit_bytes / self.memory.holders.load(Ordering::Relaxed).max(1)
    }

    /// Records the thread's usage, and returns whether it exceeds the share.
    pub(crate) fn is_exceeded_by(&self, held_bytes: usize) -> bool {
        let holds_any = held_bytes > 0;
        if self.holds_any.replace(holds_any) != holds_any {
            let holders = &self.memory.holders;
            if holds_any {
                holders.fetch_add(1, Ordering::Relaxed);
            } else {
                holders.fetch_sub(1, Ordering::Relaxed);
            }
        }
        held_bytes > self.size_bytes()
    }
}

impl Drop for OverlayPart {
    fn drop(&mut self) {
        self.is_exceeded_by(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_is_split_among_threads_with_cached_values() {
        let memory = Arc::new(OverlayMemory::new(900));
        let parts = [(); 3].map(|()| OverlayPart::of(&memory));
        assert!(!parts[0].is_exceeded_by(900));
        assert!(!parts[1].is_exceeded_by(450));
        assert!(parts[0].is_exceeded_by(900), "a second thread halves the share");
        assert_eq!(parts[2].size_bytes(), 450);
        assert!(!parts[1].is_exceeded_by(0));
        assert!(!parts[0].is_exceeded_by(900));
        drop(parts);
        assert_eq!(memory.holders.load(Ordering::Relaxed), 0);
    }
}
