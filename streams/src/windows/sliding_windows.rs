//! Sliding windows: one window for each distinct set of records within a time difference.

use std::time::Duration;

use super::window::saturating_ms;

/// The specification of sliding windows, whose bounds are aligned to record timestamps.
///
/// A window with time difference *d* covers `[start, start + d]`, both ends inclusive. One window ends at
/// each record, and another starts right after it if that window contains further records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlidingWindows {
    difference_ms: i64,
    grace_ms: i64,
}

impl SlidingWindows {
    /// Makes windows of records that are at most `difference` apart, without grace
    /// (Java: `ofTimeDifferenceWithNoGrace`).
    #[must_use]
    pub fn of_time_difference(difference: Duration) -> Self {
        Self { difference_ms: saturating_ms(difference), grace_ms: 0 }
    }

    /// Accepts records that are late by up to `grace` (Java: `ofTimeDifferenceAndGrace`).
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        Self { grace_ms: saturating_ms(grace), ..self }
    }

    /// Returns the time difference in milliseconds.
    #[must_use]
    pub fn difference_ms(&self) -> i64 {
        self.difference_ms
    }

    /// Returns the grace period in milliseconds.
    #[must_use]
    pub fn grace_ms(&self) -> i64 {
        self.grace_ms
    }

    /// Returns how long a store must keep a window, in milliseconds: twice the difference, and the grace.
    #[must_use]
    pub fn retention_ms(&self) -> i64 {
        self.difference_ms.saturating_mul(2).saturating_add(self.grace_ms)
    }
}
