//! A client's connections to brokers, opened on demand and then reused.
//!
//! A broker processes the requests of a connection in order, so a long poll would block every later request.
//! Produce and Fetch therefore use a separate connection ([`Lane::Data`]).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_environment::SeededRandom;

use super::failures;
use crate::config::ConnectionConfig;
use crate::connection::{self, Backoff, BrokerAddress, CallError, Channel};
use crate::network;

/// The purpose of a connection. Each broker has one connection per lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Lane {
    /// Short requests: metadata, offsets, heartbeats and administration.
    Control,
    /// JoinGroup and SyncGroup, which wait for the other members.
    Group,
    /// Produce and Fetch.
    Data,
}

/// Identifies a connection.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct SlotKey {
    address: BrokerAddress,
    lane: Lane,
}

/// A connection, or its reconnect state.
#[derive(Debug)]
struct ConnectionSlot {
    channel: Option<Arc<Channel>>,
    failures: u32,
    /// The last failed attempt: when it ended, and its error.
    last_failure: Option<(Duration, CallError)>,
    not_before: Duration,
    last_used: Duration,
    random: SeededRandom,
}

/// The connections of one client.
#[derive(Debug)]
pub(super) struct Brokers {
    config: ConnectionConfig,
    slots: Mutex<HashMap<SlotKey, Arc<tokio::sync::Mutex<ConnectionSlot>>>>,
}

impl Brokers {
    /// Creates an empty set of connections.
    pub(super) fn new(config: ConnectionConfig) -> Self {
        Self { config, slots: Mutex::new(HashMap::new()) }
    }

    /// Returns an open connection to `address`, connecting if necessary.
    ///
    /// After a failure, the next attempt waits for the reconnect backoff, so callers need no backoff of their
    /// own.
    pub(super) async fn channel(
        &self,
        address: &BrokerAddress,
        lane: Lane,
    ) -> Result<Arc<Channel>, CallError> {
        let slot = self.slot(address, lane);
        let asked = network::now().monotonic;
        let mut slot = slot.lock().await;
        let now = network::now().monotonic;
        let idle = now.saturating_sub(slot.last_used) > self.config.connections_max_idle;
        if let Some(channel) = slot.channel.as_ref().filter(|channel| !channel.is_closed() && !idle) {
            let channel = Arc::clone(channel);
            slot.last_used = now;
            return Ok(channel);
        }
        // Callers that queued behind a failed attempt share its error instead of each waiting for another timeout.
        if let Some((_, error)) = slot.last_failure.as_ref().filter(|(ended, _)| *ended > asked) {
            return Err(error.clone());
        }
        slot.channel = None;
        tokio::time::sleep(slot.not_before.saturating_sub(now)).await;
        let opened = connection::open(address, &self.config).await;
        failures::record(address, &opened);
        let now = network::now().monotonic;
        match opened {
            Ok(channel) => {
                tracing::debug!(%address, ?lane, "connected");
                let channel = Arc::new(channel);
                slot.failures = 0;
                // Avoids a tight reconnect loop if the broker accepts connections and closes them
                // immediately.
                slot.not_before = now + self.config.reconnect_backoff;
                slot.last_used = now;
                slot.channel = Some(Arc::clone(&channel));
                Ok(channel)
            }
            Err(error) => {
                slot.failures = slot.failures.saturating_add(1);
                let failures = slot.failures;
                slot.not_before = now + self.backoff().delay(failures, &mut slot.random);
                tracing::debug!(%address, %error, failures, "cannot connect");
                slot.last_failure = Some((now, error.clone()));
                Err(error)
            }
        }
    }

    /// Closes all connections.
    pub(super) fn close(&self) {
        let slots = std::mem::take(&mut *self.slots.lock());
        for slot in slots.into_values() {
            if let Ok(slot) = slot.try_lock()
                && let Some(channel) = &slot.channel
            {
                channel.close();
            }
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff { first: self.config.reconnect_backoff, max: self.config.reconnect_backoff_max }
    }

    fn slot(&self, address: &BrokerAddress, lane: Lane) -> Arc<tokio::sync::Mutex<ConnectionSlot>> {
        let key = SlotKey { address: address.clone(), lane };
        let mut slots = self.slots.lock();
        let slot = slots.entry(key).or_insert_with(|| {
            Arc::new(tokio::sync::Mutex::new(ConnectionSlot {
                channel: None,
                failures: 0,
                last_failure: None,
                not_before: Duration::ZERO,
                last_used: Duration::ZERO,
                random: network::random(),
            }))
        });
        Arc::clone(slot)
    }
}
