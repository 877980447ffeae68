//! Charges requests to the client's quotas. As in Kafka (KIP-219), the response carries the throttle time and is sent
//! at once; the connection then starts no request until that time has passed.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tidemill_environment::Clock;

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::catalog::security::QuotaKind;
use crate::security::quotas::Quota;

/// The monotonic time in milliseconds until which a connection starts no request; 0 if it is not muted.
#[derive(Debug, Clone, Default)]
pub(crate) struct MuteDeadline(Arc<AtomicU64>);

/// The quotas of one request, and the longest throttle time that they have caused.
pub(super) struct Throttle<'a> {
    broker: &'a BrokerState,
    context: &'a RequestContext,
    time: Duration,
}

impl MuteDeadline {
    /// Returns the remaining time, if there is any.
    pub(crate) fn remaining(&self, clock: &dyn Clock) -> Option<Duration> {
        let until_ms = Some(self.0.load(Ordering::Relaxed)).filter(|until_ms| *until_ms > 0)?;
        Duration::from_millis(until_ms).checked_sub(clock.now().monotonic).filter(|rest| !rest.is_zero())
    }
}

impl<'a> Throttle<'a> {
    pub(super) fn new(broker: &'a BrokerState, context: &'a RequestContext) -> Self {
        Self { broker, context, time: Duration::ZERO }
    }

    /// Runs a handler, and charges the time that it occupies a thread to the request quota. Waiting is free.
    pub(super) async fn timing<T>(&mut self, handler: impl Future<Output = T>) -> T {
        let mut handler = pin!(handler);
        let Some(quota) = self.quota(QuotaKind::RequestPercentage) else { return handler.await };
        let clock = &self.broker.clock;
        let mut busy = Duration::ZERO;
        let output = poll_fn(|task| {
            let started = clock.now().monotonic;
            let polled = handler.as_mut().poll(task);
            busy += clock.now().monotonic.saturating_sub(started);
            polled
        })
        .await;
        // One slow request, such as a metadata change, must not mute a client for longer than its request timeout.
        let pause = self.record(quota, busy.as_secs_f64()).min(self.broker.quotas.window());
        self.time = self.time.max(pause);
        output
    }

    /// Charges produced or fetched bytes.
    pub(super) fn count_bytes(&mut self, kind: QuotaKind, size_bytes: usize) {
        if let Some(quota) = self.quota(kind) {
            self.time = self.time.max(self.record(quota, size_bytes as f64));
        }
    }

    /// Waits until the fetch quota has no debt, which a client could otherwise evade by reconnecting. Returns the
    /// size limit that keeps the next throttle time within one quota window.
    pub(super) async fn fetch_allowance(&self) -> i32 {
        let Some(quota) = self.quota(QuotaKind::ConsumerByteRate) else { return i32::MAX };
        let mut stopping = self.broker.stopping.clone();
        drop(tokio::time::timeout(self.record(quota, 0.0), stopping.wait_for(|stopping| *stopping)).await);
        self.broker.quotas.window_bytes(quota)
    }

    /// Mutes the connection, and returns the response's `throttle_time_ms`.
    pub(super) fn finish(self) -> i32 {
        if self.time.is_zero() {
            return 0;
        }
        let until_ms = (self.broker.clock.now().monotonic + self.time).as_millis();
        self.context.mute.0.fetch_max(u64::try_from(until_ms).unwrap_or(u64::MAX), Ordering::Relaxed);
        i32::try_from(self.time.as_millis()).unwrap_or(i32::MAX)
    }

    fn quota(&self, kind: QuotaKind) -> Option<Quota> {
        let user = self.context.permissions.identity().user();
        let client_id = self.context.client_id.as_deref();
        self.broker.quotas.find(
            &self.broker.metadata.image().security().quotas,
            kind,
            user,
            client_id.unwrap_or_default(),
        )
    }

    fn record(&self, quota: Quota, amount: f64) -> Duration {
        self.broker.quotas.record(quota, amount, self.broker.clock.now().monotonic)
    }
}
