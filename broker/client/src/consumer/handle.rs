//! The public consumer: creation, manual assignment, polling and closing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::assignors::{self, Assignor};
use super::errors::{PollError, SubscribeError};
use super::polled::Polled;
use super::state::{ConsumerCore, SubscriptionMode};
use super::{BlockingConsumer, commits, driver, membership_calls};
use crate::TopicPartition;
use crate::cluster::Cluster;
use crate::config::{ConfigError, ConsumerConfig};
use crate::network;

/// A Kafka consumer. Only one thread or task may poll; the other methods may be called from any thread.
/// Clones refer to the same consumer.
///
/// Dropping the last clone closes its connections. [`Consumer::close`] also commits and leaves the group.
#[derive(Debug, Clone)]
pub struct Consumer {
    pub(super) shared: Arc<ConsumerCore>,
    _open: Arc<DriverGuard>,
}

/// Stops the driver when the last clone is dropped.
#[derive(Debug)]
struct DriverGuard {
    shared: Arc<ConsumerCore>,
}

impl Drop for DriverGuard {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Consumer {
    /// Creates a consumer without a subscription. Connections are opened on demand.
    ///
    /// # Errors
    /// [`ConfigError`] if the configuration is invalid or the network threads cannot be started.
    pub fn connect(config: ConsumerConfig) -> Result<Self, ConfigError> {
        let assignors = config.assignors.iter().map(|choice| assignors::of_choice(*choice)).collect();
        Self::connect_with_assignors(config, assignors)
    }

    /// Creates a consumer that uses `assignors`, in order of preference, instead of the configured ones.
    ///
    /// Partitions are kept through rebalances only if every assignor is cooperative.
    ///
    /// # Errors
    /// [`ConfigError`] if the configuration is invalid or the network threads cannot be started.
    pub fn connect_with_assignors(
        config: ConsumerConfig,
        assignors: Vec<Arc<dyn Assignor>>,
    ) -> Result<Self, ConfigError> {
        config.validate()?;
        for warning in &config.warnings {
            tidemill_config::warn(warning);
        }
        let cluster = Cluster::start(config.connection.clone(), config.allow_auto_create_topics)?;
        let (commits, queue) = mpsc::channel(commits::COMMIT_QUEUE);
        let shared = Arc::new(ConsumerCore::new(config, cluster, assignors, commits));
        network::spawn(driver::run(Arc::clone(&shared)));
        network::spawn(commits::run(Arc::clone(&shared), queue));
        Ok(Self { _open: Arc::new(DriverGuard { shared: Arc::clone(&shared) }), shared })
    }

    /// Returns a blocking wrapper that shares this client.
    #[must_use]
    pub fn blocking(&self) -> BlockingConsumer {
        BlockingConsumer::new(self.clone())
    }

    /// Returns the handle that is passed to rebalance listeners.
    pub(super) fn handle(&self) -> BlockingConsumer {
        BlockingConsumer::new(self.clone())
    }

    /// Assigns exactly these partitions manually, without group management.
    ///
    /// Partitions that were already assigned keep their positions. The others start at their committed
    /// offsets if `group.id` is set, and otherwise according to `auto.offset.reset`. [`Consumer::seek`]
    /// overrides both.
    ///
    /// # Errors
    /// [`SubscribeError::Subscribed`] if the consumer is subscribed.
    pub fn assign(&self, partitions: Vec<TopicPartition>) -> Result<(), SubscribeError> {
        if self.shared.is_closed() {
            return Err(SubscribeError::Closed);
        }
        let wanted: BTreeSet<TopicPartition> = partitions.into_iter().collect();
        let topics: BTreeSet<Arc<str>> =
            wanted.iter().map(|partition| Arc::clone(&partition.topic)).collect();
        self.shared.change(|state| {
            if matches!(state.subscription, SubscriptionMode::Topics | SubscriptionMode::Pattern { .. }) {
                return Err(SubscribeError::Subscribed);
            }
            state.subscription =
                if wanted.is_empty() { SubscriptionMode::None } else { SubscriptionMode::Manual };
            let gone: Vec<TopicPartition> =
                state.fetcher.assignment().filter(|known| !wanted.contains(known)).cloned().collect();
            for partition in &gone {
                state.fetcher.remove(partition);
            }
            for partition in wanted {
                state.fetcher.add(partition, self.shared.group.is_some(), false);
            }
            Ok(())
        })?;
        self.shared.cluster.follow_only(topics, false);
        Ok(())
    }

    /// Waits up to `timeout` for records, and returns immediately if any are buffered.
    ///
    /// Returns at most `max.poll.records` records and advances the positions past them. Rebalances run inside
    /// this method, so a subscribed consumer must poll at least every `max.poll.interval.ms`.
    ///
    /// # Errors
    /// [`PollError`] if a partition cannot be read, the group rejects this member, or there is no
    /// subscription or assignment.
    pub async fn poll(&self, timeout: Duration) -> Result<Polled, PollError> {
        let now = network::now().monotonic;
        self.shared.auto_commit(now);
        if self.note_poll(now) {
            return network::within(self.poll_in_group(timeout)).await;
        }
        let polled = self.shared.take()?;
        if !polled.is_empty() || timeout.is_zero() {
            return Ok(polled);
        }
        network::within(self.wait_for_records(timeout)).await
    }

    /// Resets the `max.poll.interval.ms` timer. Returns whether rebalance work is pending.
    fn note_poll(&self, now: Duration) -> bool {
        let mut state = self.shared.state.lock();
        let Some(member) = &mut state.membership else {
            return false;
        };
        let joins = !member.is_stable();
        member.on_poll(now);
        if joins {
            self.shared.wake.notify_one();
        }
        member.has_work()
    }

    async fn poll_in_group(&self, timeout: Duration) -> Result<Polled, PollError> {
        self.do_owner_work().await;
        self.wait_for_records(timeout).await
    }

    async fn wait_for_records(&self, timeout: Duration) -> Result<Polled, PollError> {
        let deadline = tokio::time::sleep(timeout);
        let mut deadline = std::pin::pin!(deadline);
        loop {
            // Waiting for records counts as polling.
            if let Some(member) = &mut self.shared.state.lock().membership {
                member.on_poll(network::now().monotonic);
            }
            self.do_owner_work().await;
            let polled = self.shared.take()?;
            if !polled.is_empty() {
                return Ok(polled);
            }
            tokio::select! {
                () = self.shared.ready.notified() => {}
                _ = self.shared.cluster.rejected() => {}
                () = &mut deadline => return self.shared.take(),
            }
        }
    }

    /// Like [`close`](Self::close), but a static member also leaves its group (KIP-1092), so that its
    /// partitions are reassigned immediately.
    pub async fn close_and_leave(&self, timeout: Duration) {
        if let Some(member) = &mut self.shared.state.lock().membership {
            member.become_dynamic();
        }
        self.close(timeout).await;
    }

    /// Commits the positions if `enable.auto.commit` is set, leaves the group and closes the connections. A
    /// static member remains in its group until its session expires.
    pub async fn close(&self, timeout: Duration) {
        let closing = async {
            let owned: Vec<TopicPartition> = {
                let state = self.shared.state.lock();
                state
                    .membership
                    .as_ref()
                    .map(|member| member.owned().iter().cloned().collect())
                    .unwrap_or_default()
            };
            if owned.is_empty() && self.shared.config.enable_auto_commit && self.shared.group.is_some() {
                let offsets = self.shared.state.lock().fetcher.consumed();
                if let Err(error) = self.shared.commit_and_wait(offsets, timeout).await {
                    tracing::warn!(%error, "cannot commit offsets while closing");
                }
            }
            self.give_up(&owned, true).await;
            membership_calls::leave_group(&self.shared, timeout).await;
        };
        let closed = network::within(async { tokio::time::timeout(timeout, closing).await }).await;
        if closed.is_err() {
            tracing::warn!(?timeout, "closing the consumer timed out while committing or leaving the group");
        }
        self.shared.close();
        self.shared.cluster.close();
    }
}
