//! An I/O throttle for background threads, with waits that shutdown can interrupt.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tidemill_environment::Clock;

/// Maximum sleep between checks for cancellation.
const SLICE: Duration = Duration::from_millis(100);

/// How often a sleeping thread checks for a configuration change.
pub(super) const CONFIG_POLL: Duration = Duration::from_secs(1);

/// Shorter delays accumulate instead of causing a sleep each.
const MIN_WAIT: Duration = Duration::from_millis(10);

/// A rate limit shared by several threads.
pub(crate) struct IoPace {
    clock: Arc<dyn Clock>,
    state: Mutex<PaceState>,
    stopped: Condvar,
}

#[derive(Default)]
struct PaceState {
    stopping: bool,
    /// The time at which the I/O done so far is within the limit.
    paid_at: Duration,
    /// The limit under which `paid_at` was computed.
    bytes_per_second: f64,
}

impl IoPace {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, state: Mutex::default(), stopped: Condvar::new() }
    }

    /// Sleeps for `duration`, which is re-evaluated every second because it is configurable. Returns false at
    /// shutdown.
    pub(super) fn rest_for(&self, duration: impl Fn() -> Duration) -> bool {
        let mut rested = Duration::ZERO;
        loop {
            let step = duration().saturating_sub(rested).min(CONFIG_POLL);
            if !self.rest(step) {
                return false;
            }
            if step < CONFIG_POLL {
                return true;
            }
            rested += step;
        }
    }

    /// Accounts for `bytes` and sleeps as needed to stay within `bytes_per_second`. Returns false at
    /// shutdown, or when `goes_on` returns false.
    pub(super) fn spend(&self, bytes: u64, bytes_per_second: f64, goes_on: impl Fn() -> bool) -> bool {
        #[expect(clippy::cast_precision_loss, reason = "a duration, which may be rounded")]
        let seconds = bytes as f64 / bytes_per_second.max(1.0);
        let cost = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.bytes_per_second, bytes_per_second) != bytes_per_second {
            state.paid_at = Duration::ZERO;
        }
        let begin = state.paid_at.max(self.clock.now().monotonic);
        state.paid_at = begin.saturating_add(cost);
        let until = state.paid_at;
        while !state.stopping && goes_on() {
            let left = until.saturating_sub(self.clock.now().monotonic);
            if left < MIN_WAIT {
                return true;
            }
            self.stopped.wait_for(&mut state, left.min(SLICE));
        }
        false
    }

    /// Sleeps for `duration`. Returns false at shutdown.
    pub(super) fn rest(&self, duration: Duration) -> bool {
        let mut state = self.state.lock();
        let until = self.clock.now().monotonic.saturating_add(duration);
        while !state.stopping {
            let left = until.saturating_sub(self.clock.now().monotonic);
            if left.is_zero() {
                return true;
            }
            self.stopped.wait_for(&mut state, left);
        }
        false
    }

    pub(super) fn stop(&self) {
        self.state.lock().stopping = true;
        self.stopped.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use tidemill_environment::Now;

    use super::*;

    /// A clock that advances on every read.
    #[derive(Default)]
    struct Hand(AtomicU64);

    impl Clock for Hand {
        fn now(&self) -> Now {
            // Each read advances by 1 ms, so that waits terminate.
            let ms = self.0.fetch_add(1, Ordering::Relaxed);
            Now { monotonic: Duration::from_millis(ms), wall_ms: 0 }
        }
    }

    #[test]
    fn work_within_the_limit_never_waits_and_delays_accumulate() {
        let pace = IoPace::new(Arc::new(Hand::default()));
        assert!(pace.spend(u64::MAX, f64::MAX, || true));
        assert!((0..9).all(|_| pace.spend(1_000, 1_000_000.0, || true)));
        assert!(!pace.spend(1_000_000, 1_000_000.0, || false), "a second of debt is waited off");
    }

    #[test]
    fn stop_interrupts_throttling_and_sleeps() {
        let pace = IoPace::new(Arc::new(Hand::default()));
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| pace.spend(u64::MAX, 1.0, || true));
            let resting = scope.spawn(|| pace.rest(Duration::MAX));
            pace.stop();
            assert!(!waiting.join().unwrap() && !resting.join().unwrap());
        });
        assert!(!pace.spend(0, 1.0, || true));
    }
}
