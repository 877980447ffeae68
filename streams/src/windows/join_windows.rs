//! The window specification of stream-stream joins.

use std::time::Duration;

use super::window::saturating_ms;

/// The maximum time difference between two records of a stream-stream join.
///
/// A record at *t* joins the other side's records in `[t - before, t + after]`, both ends inclusive. A left
/// or outer join emits an unmatched record once stream time has passed its window and the grace period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JoinWindows {
    before_ms: i64,
    after_ms: i64,
    grace_ms: i64,
    is_eager: bool,
}

impl JoinWindows {
    /// Joins records that are at most `difference` apart, without grace (Java: `ofTimeDifferenceWithNoGrace`).
    #[must_use]
    pub fn of_time_difference(difference: Duration) -> Self {
        let difference_ms = saturating_ms(difference);
        Self { before_ms: difference_ms, after_ms: difference_ms, grace_ms: 0, is_eager: false }
    }

    /// Lets the other side's record be earlier by up to `difference`.
    #[must_use]
    pub fn before(self, difference: Duration) -> Self {
        Self { before_ms: saturating_ms(difference), ..self }
    }

    /// Lets the other side's record be later by up to `difference`.
    #[must_use]
    pub fn after(self, difference: Duration) -> Self {
        Self { after_ms: saturating_ms(difference), ..self }
    }

    /// Requires the other side's record to be later by at least `difference` (Java: a negative `before`).
    #[must_use]
    pub fn later_by_at_least(self, difference: Duration) -> Self {
        Self { before_ms: -saturating_ms(difference), ..self }
    }

    /// Requires the other side's record to be earlier by at least `difference` (Java: a negative `after`).
    #[must_use]
    pub fn earlier_by_at_least(self, difference: Duration) -> Self {
        Self { after_ms: -saturating_ms(difference), ..self }
    }

    /// Waits for records that are late by up to `grace` (Java: `ofTimeDifferenceAndGrace`).
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        Self { grace_ms: saturating_ms(grace), ..self }
    }

    /// Emits an unmatched record immediately, and again for each later match (Java: the deprecated
    /// `JoinWindows.of`).
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, JoinWindows, Produced, StreamJoined, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::string;
    /// let builder = StreamsBuilder::new();
    /// let views = builder.stream("views", Consumed::with(string(), string()));
    /// let clicks = builder.stream("clicks", Consumed::with(string(), string()));
    /// let windows = JoinWindows::of_time_difference(Duration::from_millis(10)).eager();
    /// let pair = |view: &String, click: Option<&String>| format!("{view} {click:?}");
    /// let pairs = views.left_join(&clicks, pair, windows, StreamJoined::inherited());
    /// pairs.to("pairs", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("views", string(), string()).pipe("ada".to_owned(), "home".to_owned(), 0)?;
    /// driver.input_topic("clicks", string(), string()).pipe("ada".to_owned(), "buy".to_owned(), 5)?;
    /// let pairs = driver.output_topic("pairs", string(), string()).read_values()?;
    /// assert_eq!(pairs, ["home None", "home Some(\"buy\")"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn eager(self) -> Self {
        Self { is_eager: true, ..self }
    }

    /// Returns whether unmatched records are emitted immediately.
    #[must_use]
    pub fn is_eager(&self) -> bool {
        self.is_eager
    }

    /// Returns how much earlier the other side's record may be, in milliseconds; negative if it must be later.
    #[must_use]
    pub fn before_ms(&self) -> i64 {
        self.before_ms
    }

    /// Returns how much later the other side's record may be, in milliseconds; negative if it must be earlier.
    #[must_use]
    pub fn after_ms(&self) -> i64 {
        self.after_ms
    }

    /// Returns the grace period in milliseconds.
    #[must_use]
    pub fn grace_ms(&self) -> i64 {
        self.grace_ms
    }

    /// Returns how long a store must keep a record, in milliseconds.
    #[must_use]
    pub fn retention_ms(&self) -> i64 {
        self.before_ms.saturating_add(self.after_ms).saturating_add(self.grace_ms)
    }
}
