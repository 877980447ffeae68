//! Exponential backoff with full jitter, for retries of bulk requests.

use std::time::Duration;

use tidemill_environment::Random;

const MAX_PAUSE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub(super) struct Backoff {
    first: Duration,
    max_retries: u32,
    retries: u32,
}

impl Backoff {
    pub(super) fn new(first: Duration, max_retries: u32) -> Self {
        Self { first, max_retries, retries: 0 }
    }

    /// Resets the retry count after an attempt that made progress.
    pub(super) fn reset(&mut self) {
        self.retries = 0;
    }

    /// Returns the delay before the next attempt, or `None` if the retries are exhausted.
    pub(super) fn next(&mut self, random: &mut dyn Random) -> Option<Duration> {
        if self.retries >= self.max_retries {
            return None;
        }
        let longest = self.first.saturating_mul(2_u32.saturating_pow(self.retries)).min(MAX_PAUSE);
        self.retries += 1;
        let longest_us = u64::try_from(longest.as_micros()).unwrap_or(u64::MAX);
        Some(Duration::from_micros(random.below(longest_us.saturating_add(1))))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_environment::SeededRandom;

    use super::*;

    #[test]
    fn delays_grow_up_to_a_minute_until_retries_are_exhausted() {
        let mut random = SeededRandom::new(1);
        let mut backoff = Backoff::new(Duration::from_millis(100), 40);
        let pauses: Vec<Duration> = std::iter::from_fn(|| backoff.next(&mut random)).collect();
        assert_eq!(pauses.len(), 40);
        assert!(pauses[0] <= Duration::from_millis(100) && pauses[1] <= Duration::from_millis(200));
        assert!(pauses.iter().all(|pause| *pause <= MAX_PAUSE));
        assert!(pauses.iter().any(|pause| *pause > MAX_PAUSE / 2));
        backoff.reset();
        assert!(backoff.next(&mut random).is_some());
    }
}
