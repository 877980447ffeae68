//! Polling for asynchronous results.

use std::fmt::Debug;
use std::time::Duration;

use tidemill_environment::{Clock, SystemClock};

/// The timeout of every wait. Only a failing test waits this long, so it allows for an overloaded machine:
/// on two cores that run three test stages, the first copy of forty tables takes 150 s instead of 15.
pub const TIMEOUT: Duration = Duration::from_secs(360);
const MIN_PAUSE: Duration = Duration::from_millis(1);
/// The pause after a cheap attempt grows up to this.
const SHORT_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// Retries `attempt` until it succeeds. After [`TIMEOUT`], panics with the last error.
#[track_caller]
pub fn eventually<T>(attempt: impl FnMut() -> Result<T, String>) -> T {
    eventually_within(TIMEOUT, attempt)
}

/// Like [`eventually`], with another timeout.
#[track_caller]
pub fn eventually_within<T>(timeout: Duration, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let clock = SystemClock::new();
    let start = clock.now().monotonic;
    loop {
        let attempt_start = clock.now().monotonic;
        let error = match attempt() {
            Ok(value) => return value,
            Err(error) => error,
        };
        let elapsed = clock.now().monotonic - start;
        assert!(elapsed < timeout, "timed out after {timeout:?}: {error}");
        // The pause grows with the wait, so that a short wait ends promptly. A long one spends about a twentieth of its
        // time on attempts, which may each start a process such as psql.
        let limit = ((clock.now().monotonic - attempt_start) * 20).clamp(SHORT_PAUSE, MAX_PAUSE);
        std::thread::sleep((elapsed / 4).clamp(MIN_PAUSE, limit));
    }
}

/// Polls until `holds` returns true. `condition` describes it in the failure message.
#[track_caller]
pub fn wait_until(condition: &str, mut holds: impl FnMut() -> bool) {
    eventually(|| if holds() { Ok(()) } else { Err(format!("waiting until {condition}")) });
}

/// Polls until `find` returns a value.
#[track_caller]
pub fn wait_for_some<T>(description: &str, mut find: impl FnMut() -> Option<T>) -> T {
    eventually(|| find().ok_or_else(|| format!("waiting for {description}")))
}

/// Polls `read` until its result satisfies `holds`. The failure message shows the last result.
#[track_caller]
pub fn wait_for<T: Debug>(description: &str, mut read: impl FnMut() -> T, holds: impl Fn(&T) -> bool) -> T {
    eventually(|| {
        let value = read();
        if holds(&value) { Ok(value) } else { Err(format!("waiting for {description}; last: {value:?}")) }
    })
}
