//! Re-authenticates a SASL connection before its session expires (KIP-368).
//!
//! Like Java's client, it does so when the next request is due, so an idle connection costs nothing.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard};

use super::{CallError, Channel};
use crate::network;
use crate::security::Security;

/// The share of the session lifetime after which the client re-authenticates.
const REAUTHENTICATION_FACTOR: f64 = 0.85;

/// The SASL session of a connection whose broker limits its lifetime.
#[derive(Debug)]
pub(super) struct Session {
    security: Arc<Security>,
    timeout: Duration,
    /// The monotonic time of the next re-authentication. The lock is fair, which keeps requests in order.
    due: Mutex<Duration>,
}

/// Closes a connection whose exchange fails or is cancelled, because the broker would accept no other request on it.
struct CloseUnlessDone<'a>(Option<&'a Channel>);

impl Drop for CloseUnlessDone<'_> {
    fn drop(&mut self) {
        if let Some(channel) = self.0 {
            channel.close();
        }
    }
}

impl Session {
    /// Authenticates a new connection. Returns `None` without SASL, or if the session never expires.
    pub(super) async fn start(
        channel: &Channel,
        security: &Arc<Security>,
        timeout: Duration,
    ) -> Result<Option<Self>, CallError> {
        let due = authenticate(channel, security).await?;
        Ok(due.map(|due| Self { security: Arc::clone(security), timeout, due: Mutex::new(due) }))
    }

    /// Re-authenticates if that is due. The caller holds the guard until its request is queued, so that no request
    /// interrupts an exchange.
    pub(super) async fn enter(&self, channel: &Channel) -> Result<MutexGuard<'_, Duration>, CallError> {
        let mut due = self.due.lock().await;
        if network::now().monotonic >= *due {
            let mut closer = CloseUnlessDone(Some(channel));
            let renewed = tokio::time::timeout(self.timeout, authenticate(channel, &self.security)).await;
            let timed_out = |_| CallError::Connect {
                address: channel.address().to_owned(),
                reason: format!("re-authentication timed out after {:?}", self.timeout),
            };
            *due = renewed.map_err(timed_out)??.unwrap_or(Duration::MAX);
            closer.0 = None;
        }
        Ok(due)
    }
}

/// Returns the time of the next re-authentication.
async fn authenticate(channel: &Channel, security: &Security) -> Result<Option<Duration>, CallError> {
    let Some(sasl) = &security.sasl else { return Ok(None) };
    let lifetime = sasl.authenticate(channel).await?;
    Ok(lifetime
        .map(|lifetime| network::now().monotonic.saturating_add(lifetime.mul_f64(REAUTHENTICATION_FACTOR))))
}
