//! Tracks how much of its quotas each client has used, and computes throttle times (KIP-13, KIP-55, KIP-124).
//!
//! Each quota is a token bucket that is stored as the time until which its usage is paid for. A client that has been
//! idle may use one quota window at once, and is throttled while that time lies in the future.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use parking_lot::Mutex;

use crate::catalog::security::{EntityName, QuotaEntity, QuotaKind, QuotaLimits};

/// The number of buckets above which full ones are dropped.
const MIN_SWEEP_SIZE: usize = 1_024;
/// Keeps a throttle time within the protocol's field.
const MAX_COST: Duration = Duration::from_secs(7 * 86_400);

/// The quota that applies to one client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Quota {
    /// Identifies the clients that share the quota. It is a keyed hash, because client ids can be long.
    bucket: u64,
    per_second: f64,
}

/// The usage of all quotas.
pub(crate) struct Quotas {
    window: Duration,
    hasher: RandomState,
    buckets: Mutex<Buckets>,
}

#[derive(Default)]
struct Buckets {
    /// Times are shifted by one window, so that a bucket is full at the start of monotonic time.
    paid_until: HashMap<u64, Duration>,
    sweep_size: usize,
}

impl Quotas {
    pub(crate) fn new(window: Duration) -> Self {
        Self { window, hasher: RandomState::new(), buckets: Mutex::default() }
    }

    /// Finds the most specific quota of a client, in Kafka's order of precedence.
    pub(crate) fn find(
        &self,
        limits: &QuotaLimits,
        kind: QuotaKind,
        user: &str,
        client_id: &str,
    ) -> Option<Quota> {
        if limits.is_empty() {
            return None;
        }
        let candidates =
            |name: &str| [Some(EntityName::Named(name.to_owned())), Some(EntityName::Default), None];
        let mut entities = candidates(user).into_iter().flat_map(|user| {
            candidates(client_id)
                .into_iter()
                .map(move |client_id| QuotaEntity { user: user.clone(), client_id })
        });
        entities.find_map(|entity| {
            let limit = *limits.get(&entity)?.get(&kind)?;
            // A default is not shared: each user or client id has its own bucket.
            let sharers = (kind, entity.user.map(|_| user), entity.client_id.map(|_| client_id));
            let per_second = if kind == QuotaKind::RequestPercentage { limit / 100.0 } else { limit };
            Some(Quota { bucket: self.hasher.hash_one(sharers), per_second })
        })
    }

    /// Records bytes, or seconds of request handling, and returns how long the client must pause.
    pub(crate) fn record(&self, quota: Quota, amount: f64, now: Duration) -> Duration {
        let cost = Duration::try_from_secs_f64(amount / quota.per_second).unwrap_or(MAX_COST).min(MAX_COST);
        let mut buckets = self.buckets.lock();
        if buckets.paid_until.len() > buckets.sweep_size {
            buckets.paid_until.retain(|_, paid_until| *paid_until > now);
            buckets.sweep_size = (2 * buckets.paid_until.len()).max(MIN_SWEEP_SIZE);
        }
        let paid_until = buckets.paid_until.entry(quota.bucket).or_default();
        *paid_until = (*paid_until).max(now) + cost;
        paid_until.saturating_sub(now + self.window).min(MAX_COST)
    }

    /// Returns the time whose quota an idle client may use at once.
    pub(crate) fn window(&self) -> Duration {
        self.window
    }

    /// Returns the bytes that a quota grants in one window.
    pub(crate) fn window_bytes(&self, quota: Quota) -> i32 {
        (quota.per_second * self.window.as_secs_f64()) as i32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIND: QuotaKind = QuotaKind::ProducerByteRate;

    fn limits(entries: &[(Option<&str>, Option<&str>, f64)]) -> QuotaLimits {
        let name = |name: &str| {
            if name == "<default>" { EntityName::Default } else { EntityName::Named(name.into()) }
        };
        let entry = |(user, client_id, limit): &(Option<&str>, Option<&str>, f64)| {
            (QuotaEntity { user: user.map(name), client_id: client_id.map(name) }, [(KIND, *limit)].into())
        };
        entries.iter().map(entry).collect()
    }

    #[test]
    fn the_most_specific_quota_applies() {
        let default = Some("<default>");
        let quotas = Quotas::new(Duration::ZERO);
        let ordered = [
            (Some("ann"), Some("app"), 1.0),
            (Some("ann"), default, 2.0),
            (Some("ann"), None, 3.0),
            (default, Some("app"), 4.0),
            (default, default, 5.0),
            (default, None, 6.0),
            (None, Some("app"), 7.0),
            (None, default, 8.0),
        ];
        for first in 0..ordered.len() {
            let quota = quotas.find(&limits(&ordered[first..]), KIND, "ann", "app").unwrap();
            assert_eq!(quota.per_second, ordered[first].2);
        }
        assert!(quotas.find(&limits(&ordered[..4]), KIND, "bob", "other").is_none());
    }

    #[test]
    fn usage_beyond_one_window_is_throttled_across_a_users_client_ids() {
        let limits = limits(&[(Some("<default>"), None, 100.0)]);
        let seconds = Duration::from_secs;
        let quotas = Quotas::new(seconds(10));
        let record = |user, client_id, bytes, now| {
            quotas.record(quotas.find(&limits, KIND, user, client_id).unwrap(), bytes, seconds(now))
        };
        assert_eq!(record("ann", "a", 1_000.0, 0), seconds(0));
        assert_eq!(record("ann", "b", 300.0, 0), seconds(3));
        assert_eq!(record("bob", "a", 1_000.0, 0), seconds(0));
        assert_eq!(record("ann", "a", 100.0, 3), seconds(1));
        assert_eq!(record("ann", "a", 1_200.0, 1_000), seconds(2));
    }

    #[test]
    fn quota_buckets_of_idle_clients_are_evicted() {
        let limits = limits(&[(None, Some("<default>"), 100.0)]);
        let quotas = Quotas::new(Duration::from_secs(10));
        for second in 0..10_000 {
            let quota = quotas.find(&limits, KIND, "ann", &second.to_string()).unwrap();
            quotas.record(quota, 100.0, Duration::from_secs(second));
        }
        assert!(quotas.buckets.lock().paid_until.len() <= MIN_SWEEP_SIZE + 1);
    }
}
