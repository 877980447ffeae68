//! Topic and pattern subscriptions, for which the group assigns the partitions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use regex::Regex;

use super::errors::SubscribeError;
use super::handle::Consumer;
use super::listener::{NoListener, RebalanceListener};
use super::membership::{Membership, MembershipSettings};
use super::membership_calls;
use super::state::{ConsumerState, SubscriptionMode};
use crate::TopicPartition;
use crate::network;

impl Consumer {
    /// Subscribes to `topics` as a member of the group, replacing any previous subscription.
    ///
    /// # Errors
    /// [`SubscribeError`] if `group.id` is not set or partitions are assigned manually.
    pub fn subscribe(&self, topics: &[&str]) -> Result<(), SubscribeError> {
        self.subscribe_with(topics, Arc::new(NoListener))
    }

    /// Like [`Consumer::subscribe`], with a rebalance listener.
    ///
    /// # Errors
    /// As [`Consumer::subscribe`].
    pub fn subscribe_with(
        &self,
        topics: &[&str],
        listener: Arc<dyn RebalanceListener>,
    ) -> Result<(), SubscribeError> {
        let topics: BTreeSet<Arc<str>> = topics.iter().map(|topic| Arc::from(*topic)).collect();
        self.start_subscription(SubscriptionMode::Topics, listener)?;
        self.shared.cluster.follow_only(topics.clone(), false);
        self.shared.change_member(|member, _| member.set_topics(topics));
        Ok(())
    }

    /// Subscribes to all current and future topics whose whole name matches the regular expression.
    ///
    /// New topics are discovered within `metadata.max.age.ms`.
    ///
    /// # Errors
    /// As [`Consumer::subscribe`], and [`SubscribeError::Pattern`].
    pub fn subscribe_pattern(&self, pattern: &str) -> Result<(), SubscribeError> {
        self.subscribe_pattern_with(pattern, Arc::new(NoListener))
    }

    /// Like [`Consumer::subscribe_pattern`], with a rebalance listener.
    ///
    /// # Errors
    /// As [`Consumer::subscribe_pattern`].
    pub fn subscribe_pattern_with(
        &self,
        pattern: &str,
        listener: Arc<dyn RebalanceListener>,
    ) -> Result<(), SubscribeError> {
        let refused = |error: regex::Error| SubscribeError::Pattern {
            pattern: pattern.to_owned(),
            reason: error.to_string(),
        };
        let whole = Regex::new(&tidemill_text::whole_pattern(pattern)).map_err(refused)?;
        let since = self.shared.cluster.follow_only([], true);
        self.start_subscription(SubscriptionMode::Pattern { pattern: whole, since }, listener)
    }

    fn start_subscription(
        &self,
        subscription: SubscriptionMode,
        listener: Arc<dyn RebalanceListener>,
    ) -> Result<(), SubscribeError> {
        if self.shared.is_closed() {
            return Err(SubscribeError::Closed);
        }
        if self.shared.group.is_none() {
            return Err(SubscribeError::NoGroup);
        }
        let config = &self.shared.config;
        let settings = MembershipSettings {
            instance_id: config.group_instance_id.clone(),
            cooperative: self.shared.assignors.iter().all(|assignor| assignor.is_cooperative()),
            heartbeat_interval: config.heartbeat_interval,
            max_poll_interval: config.max_poll_interval,
            backoff: self.shared.cluster.retry_backoff(),
        };
        self.shared.change(|state: &mut ConsumerState| {
            if matches!(state.subscription, SubscriptionMode::Manual) {
                return Err(SubscribeError::Assigned);
            }
            state.subscription = subscription;
            state.listener = listener;
            state.membership.get_or_insert_with(|| Membership::new(settings, network::random()));
            Ok(())
        })
    }

    /// Revokes all partitions and leaves the group.
    pub async fn unsubscribe(&self) {
        network::within(async {
            let owned: Vec<TopicPartition> = {
                let state = self.shared.state.lock();
                state
                    .membership
                    .as_ref()
                    .map(|member| member.owned().iter().cloned().collect())
                    .unwrap_or_default()
            };
            self.give_up(&owned, true).await;
            membership_calls::leave_group(&self.shared, self.shared.cluster.request_timeout()).await;
            self.shared.change(|state| {
                let left: Vec<TopicPartition> = state.fetcher.assignment().cloned().collect();
                left.iter().for_each(|partition| state.fetcher.remove(partition));
                state.membership = None;
                state.subscription = SubscriptionMode::None;
                state.listener = Arc::new(NoListener);
            });
        })
        .await;
    }

    /// Returns the subscribed topics or, for a pattern, the topics that currently match.
    #[must_use]
    pub fn subscription(&self) -> BTreeSet<Arc<str>> {
        self.shared.state.lock().membership.as_ref().map(Membership::topics).unwrap_or_default()
    }

    /// Returns the time since the coordinator last confirmed the membership, or `None` without a
    /// subscription. After `session.timeout.ms`, the partitions may have been reassigned.
    #[must_use]
    pub fn unconfirmed_for(&self) -> Option<Duration> {
        let state = self.shared.state.lock();
        Some(network::now().monotonic.saturating_sub(state.membership.as_ref()?.confirmed))
    }

    /// Returns how long no broker has responded to this consumer's metadata requests; zero while the cluster
    /// is reachable.
    #[must_use]
    pub fn cluster_unreachable_for(&self) -> Duration {
        self.shared.cluster.unreachable_for()
    }

    /// Triggers a rebalance, for example because the input of a custom assignor has changed.
    pub fn enforce_rebalance(&self) {
        self.shared.change_member(|member, _| member.request_rejoin());
    }
}
