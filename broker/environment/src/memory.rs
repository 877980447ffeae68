//! A shared memory budget.
//!
//! The budget only counts bytes; it does not allocate. A caller reserves bytes before it buffers external
//! input, and drops the reservation together with the buffer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A limit on the total bytes reserved at any time. Clones share the budget.
#[derive(Debug, Clone)]
pub struct MemoryBudget {
    shared: Arc<MemoryUsage>,
}

#[derive(Debug)]
struct MemoryUsage {
    limit_bytes: usize,
    used_bytes: AtomicUsize,
}

/// Bytes reserved from a [`MemoryBudget`], which are released on drop.
#[derive(Debug)]
pub struct Reservation {
    shared: Arc<MemoryUsage>,
    size_bytes: usize,
}

impl MemoryBudget {
    /// Creates a budget of `limit_bytes`.
    #[must_use]
    pub fn new(limit_bytes: usize) -> Self {
        Self { shared: Arc::new(MemoryUsage { limit_bytes, used_bytes: AtomicUsize::new(0) }) }
    }

    /// Reserves `size_bytes`, or returns `None` if that would exceed the limit.
    #[must_use]
    pub fn try_reserve(&self, size_bytes: usize) -> Option<Reservation> {
        self.shared
            .used_bytes
            .try_update(Ordering::AcqRel, Ordering::Acquire, |used| {
                used.checked_add(size_bytes).filter(|wanted| *wanted <= self.shared.limit_bytes)
            })
            .ok()?;
        Some(Reservation { shared: Arc::clone(&self.shared), size_bytes })
    }

    /// Returns the bytes that are reserved now.
    #[must_use]
    pub fn used_bytes(&self) -> usize {
        self.shared.used_bytes.load(Ordering::Acquire)
    }

    /// Returns the size of the budget in bytes.
    #[must_use]
    pub fn limit_bytes(&self) -> usize {
        self.shared.limit_bytes
    }
}

impl Reservation {
    /// Returns the bytes this reservation holds.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.size_bytes
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.shared.used_bytes.fetch_sub(self.size_bytes, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_rejects_reservations_over_its_limit_until_bytes_are_released() {
        let budget = MemoryBudget::new(100);
        let first = budget.try_reserve(60).unwrap();
        assert!(budget.try_reserve(41).is_none());
        assert!(budget.try_reserve(usize::MAX).is_none());
        drop(first);
        assert_eq!(budget.used_bytes(), 0);
        assert_eq!(budget.try_reserve(100).unwrap().size_bytes(), 100);
    }
}
