//! Retries an admin call with backoff until `default.api.timeout.ms` expires.

use std::time::Duration;

use tidemill_environment::SeededRandom;

use super::AdminError;
use crate::connection::Backoff;
use crate::network;

/// The retry state of one call.
pub(super) struct Retry {
    subject: String,
    started: Duration,
    timeout: Duration,
    backoff: Backoff,
    failures: u32,
    random: SeededRandom,
}

impl Retry {
    /// Starts the timeout of a call. `subject` is used in the error.
    pub(super) fn new(subject: &str, timeout: Duration, backoff: Backoff) -> Self {
        Self {
            subject: subject.to_owned(),
            started: network::now().monotonic,
            timeout,
            backoff,
            failures: 0,
            random: network::random(),
        }
    }

    /// Waits for the backoff before the next attempt.
    ///
    /// # Errors
    /// `error` itself if it is not retriable, or [`AdminError::Timeout`] if no time is left.
    pub(super) async fn after(&mut self, error: AdminError) -> Result<(), AdminError> {
        if !error.is_retriable() {
            return Err(error);
        }
        self.failures += 1;
        let delay = self.backoff.delay(self.failures, &mut self.random);
        let waited = network::now().monotonic.saturating_sub(self.started);
        if waited + delay >= self.timeout {
            return Err(AdminError::Timeout {
                subject: self.subject.clone(),
                timeout: self.timeout,
                last: error.to_string(),
            });
        }
        tokio::time::sleep(delay).await;
        Ok(())
    }
}
