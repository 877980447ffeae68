//! Schedules commits: every `commit.interval.ms`, or less often while the thread lags and commits are slow.
//!
//! A commit writes and forwards each changed key once, however often it changed. Fewer commits therefore mean
//! less work, and the results of a lagging thread are stale anyway.

use std::time::Duration;

/// A lagging thread spends about one part in this many of its time committing.
const PARTS: u32 = 10;

/// The commit schedule of one thread, on the monotonic clock.
#[derive(Debug)]
pub(super) struct CommitPace {
    interval: Duration,
    /// The maximum time between commits while the thread lags.
    behind: Duration,
    /// When the last commit finished.
    last: Duration,
    /// The duration of the last commit.
    took: Duration,
}

impl CommitPace {
    /// Begins as if there had been a commit just now.
    pub(crate) fn new(interval: Duration, behind: Duration, now: Duration) -> Self {
        Self { interval, behind, last: now, took: Duration::ZERO }
    }

    /// Records a finished commit and its duration.
    pub(crate) fn note(&mut self, now: Duration, took: Duration) {
        self.last = now;
        self.took = took;
    }

    /// Returns the time until the next commit. `is_behind` is called only if it affects the result.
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
    fn no_commit_before_the_interval_elapses() {
        let pace = CommitPace::new(Duration::from_millis(100), Duration::from_secs(1), Duration::ZERO);
        assert_eq!(pace.time_left(Duration::from_millis(40), || true), Duration::from_millis(60));
    }
}
