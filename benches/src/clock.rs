//! The package's only access to the system clock, and a polling helper.

use std::time::{Duration, Instant, SystemTime};

/// Returns the current point in time.
#[expect(clippy::disallowed_methods, reason = "a benchmark measures real time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Returns the time since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "the records of a benchmark have the time of the machine")]
pub(crate) fn since_epoch() -> Duration {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}

/// Calls `attempt` every `pause` until it returns a value, or for `limit` at most.
pub(crate) fn until<T>(
    limit: Duration,
    pause: Duration,
    mut attempt: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let deadline = now() + limit;
    loop {
        if let Some(value) = attempt()? {
            return Ok(value);
        }
        anyhow::ensure!(now() < deadline, "gave up after {limit:?}");
        std::thread::sleep(pause);
    }
}
