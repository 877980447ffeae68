//! The memory for values above the databases, divided evenly among the threads that hold any.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// See the module.
#[derive(Debug)]
pub(crate) struct OverlayMemory {
    limit_bytes: usize,
    /// The threads that hold values.
    holders: AtomicUsize,
}

/// The part of one thread.
#[derive(Debug)]
pub(super) struct OverlayPart {
    memory: Arc<OverlayMemory>,
    holds_any: Cell<bool>,
}

impl OverlayMemory {
    /// Makes room for `limit_bytes` of values.
    pub(crate) fn new(limit_bytes: usize) -> Self {
        Self { limit_bytes, holders: AtomicUsize::new(0) }
    }
}

impl OverlayPart {
    /// Makes the part of a thread that holds nothing yet.
    pub(crate) fn of(memory: &Arc<OverlayMemory>) -> Self {
        Self { memory: Arc::clone(memory), holds_any: Cell::new(false) }
    }

    /// Returns what the thread may hold. That becomes less when others begin to hold something.
    pub(crate) fn size_bytes(&self) -> usize {
        self.memory.limit_bytes / self.memory.holders.load(Ordering::Relaxed).max(1)
    }

    /// Takes note of what the thread holds, and says whether that is too much.
    pub(super) fn is_exceeded_by(&self, held_bytes: usize) -> bool {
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
    fn memory_is_for_those_who_hold_something() {
        let memory = Arc::new(OverlayMemory::new(900));
        let parts = [(); 3].map(|()| OverlayPart::of(&memory));
        assert!(!parts[0].is_exceeded_by(900));
        assert!(!parts[1].is_exceeded_by(450));
        assert!(parts[0].is_exceeded_by(900), "another one has come");
        assert_eq!(parts[2].size_bytes(), 450);
        assert!(!parts[1].is_exceeded_by(0));
        assert!(!parts[0].is_exceeded_by(900));
        drop(parts);
        assert_eq!(memory.holders.load(Ordering::Relaxed), 0);
    }
}
