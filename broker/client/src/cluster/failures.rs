//! Tracks the brokers that recently failed to respond, for all clients of the process.
//!
//! Requests that any broker can serve go to these brokers last. The first failure and the recovery are logged
//! once each.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;

use crate::connection::{BrokerAddress, CallError};
use crate::network;

/// How long a failure is remembered if the broker is not contacted again.
const RETENTION: Duration = Duration::from_secs(300);

static FAILURES: LazyLock<Mutex<HashMap<BrokerAddress, ConnectionFailure>>> = LazyLock::new(Mutex::default);

#[derive(Clone, Copy)]
struct ConnectionFailure {
    at: Duration,
    is_logged: bool,
}

/// Returns when the broker last failed, unless it has responded since.
pub(super) fn last(address: &BrokerAddress) -> Option<Duration> {
    let at = FAILURES.lock().get(address)?.at;
    (network::now().monotonic.saturating_sub(at) < RETENTION).then_some(at)
}

/// Records the outcome of a connection attempt or a request.
pub(super) fn record<T>(address: &BrokerAddress, outcome: &Result<T, CallError>) {
    match outcome {
        Ok(_) => {
            if FAILURES.lock().remove(address).is_some_and(|failure| failure.is_logged) {
                tracing::info!(%address, "the broker is reachable again");
            }
        }
        Err(error) if error.is_authentication() => {}
        Err(error @ (CallError::Connect { .. } | CallError::Timeout { .. })) => {
            if !insert(address, true) {
                tracing::warn!(%error, "a broker is unreachable");
            }
        }
        Err(_) => {}
    }
}

/// Records that a broker was slower than another that received the request later.
pub(super) fn record_slow(address: &BrokerAddress) {
    insert(address, false);
}

/// Returns whether an earlier failure of the broker was logged.
fn insert(address: &BrokerAddress, is_logged: bool) -> bool {
    let at = network::now().monotonic;
    let mut failures = FAILURES.lock();
    failures.retain(|_, failure| at.saturating_sub(failure.at) < RETENTION);
    let was_logged = failures.get(address).is_some_and(|failure| failure.is_logged);
    failures.insert(address.clone(), ConnectionFailure { at, is_logged: is_logged || was_logged });
    was_logged
}
