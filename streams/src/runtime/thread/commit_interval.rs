//! When a thread commits: in its interval, and later while it is behind and commits take long.
//!
//! A commit writes and forwards each key once, however often it has changed since the last one. The fewer commits there are, the less
//! there is to do, and the results of a thread that is behind are outdated anyway.

use std::time::Duration;

/// A thread that is behind commits for one of so many parts of its time.
const PARTS: u32 = 10;

/// See the module. Times are those of the monotonic clock.
#[derive(Debug)]
pub(super) struct CommitPace {
    interval: Duration,
    /// While it is behind, it commits all the same after so long.
    behind: Duration,
    /// When the last commit was over.
    last: Duration,
    /// How long it took.
    took: Duration,
}

impl CommitPace {
    /// Begins as if there had been a commit just now.
    pub(crate) fn new(interval: Duration, behind: Duration, now: Duration) -> Self {
        Self { interval, behind, last: now, took: Duration::ZERO }
    }

    /// Takes note of a commit that is over and took so long.
    pub(crate) fn note(&mut self, now: Duration, took: Duration) {
        (self.last, self.took) = (now, took);
    }

    /// Returns how long it is until the next commit. `is_behind` is asked only if it matters.
    pub(crate) fn time_left(&self, now: Duration, is_behind: impl FnOnce() -> bool) -> Duration {
        let since = now.saturating_sub(self.last);
        let later = self.took.saturating_mul(PARTS).min(self.behind).saturating_sub(since);
        let left = self.interval.saturating_sub(since);
        if left.is_zero() && !later.is_zero() && is_behind() { later } else { left }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_commits_are_further_apart_while_the_thread_is_behind() {
        let [interval, behind, now] = [100, 1_000, 5_000].map(Duration::from_millis);
        let left_after = |interval: Duration, took_ms: u64, is_behind: bool| {
            let mut pace = CommitPace::new(interval, behind, Duration::ZERO);
            pace.note(now, Duration::from_millis(took_ms));
            pace.time_left(now + interval, || is_behind).as_millis()
        };
        for (took_ms, left_ms) in [(0, 0), (9, 0), (30, 200), (70, 600), (5_000, 900)] {
            assert_eq!(left_after(interval, took_ms, true), left_ms, "{took_ms} ms");
            assert_eq!(left_after(interval, took_ms, false), 0, "{took_ms} ms");
        }
        assert_eq!(left_after(Duration::from_secs(30), 5_000, true), 0, "longer intervals stay as they are");
    }

    #[test]
    fn nobody_commits_before_the_interval_is_over() {
        let pace = CommitPace::new(Duration::from_millis(100), Duration::from_secs(1), Duration::ZERO);
        assert_eq!(pace.time_left(Duration::from_millis(40), || true), Duration::from_millis(60));
    }
}
