//! Session windows: periods of activity of a key, separated by an inactivity gap.

use std::time::Duration;

use super::window::saturating_ms;

/// The specification of session windows.
///
/// Two records of a key belong to one session if they are at most the inactivity gap apart. A session spans
/// its first to its last record, both inclusive, so a session of one record has length zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionWindows {
    gap_ms: i64,
    grace_ms: i64,
}

impl SessionWindows {
    /// Ends a session after more than `gap` of inactivity, without a grace period (Java:
    /// `ofInactivityGapWithNoGrace`).
    #[must_use]
    pub fn with_gap(gap: Duration) -> Self {
        Self { gap_ms: saturating_ms(gap), grace_ms: 0 }
    }

    /// Accepts records that are late by up to `grace` (Java: `ofInactivityGapAndGrace`).
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        Self { grace_ms: saturating_ms(grace), ..self }
    }

    /// Returns the inactivity gap in milliseconds.
    #[must_use]
    pub fn gap_ms(&self) -> i64 {
        self.gap_ms
    }

    /// Returns the grace period in milliseconds.
    #[must_use]
    pub fn grace_ms(&self) -> i64 {
        self.grace_ms
    }

    /// Returns how long after its end a session accepts records, in milliseconds: gap and grace.
    pub(crate) fn closes_after_ms(&self) -> i64 {
        self.gap_ms.saturating_add(self.grace_ms)
    }

    /// Returns how long a store must keep a session after its end, in milliseconds.
    ///
    /// This includes a second gap, because a late record can merge with a session that has already closed.
    #[must_use]
    pub fn retention_ms(&self) -> i64 {
        self.closes_after_ms().saturating_add(self.gap_ms).saturating_add(1)
    }
}
