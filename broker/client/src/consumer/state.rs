//! The state shared by the consumer handle and its driver task.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use regex::Regex;
use tokio::sync::{Notify, mpsc};

use super::assignors::Assignor;
use super::commits::CommitJob;
use super::errors::PollError;
use super::fetcher::{Fetcher, FetcherSettings};
use super::listener::{NoListener, RebalanceListener};
use super::membership::Membership;
use super::polled::Polled;
use super::rebalance::has_changed;
use super::shared_fetches::SharedFetches;
use crate::cluster::{Cluster, CoordinatorLink, CoordinatorOf, Metadata};
use crate::config::ConsumerConfig;
use crate::network;

/// How the consumer's partitions are selected.
#[derive(Debug, Clone)]
pub(super) enum SubscriptionMode {
    /// Nothing.
    None,
    /// Manually assigned partitions.
    Manual,
    /// Topics by name, partitions assigned by the group.
    Topics,
    /// Topics whose names match, evaluated on metadata from refresh request `since` or later.
    Pattern { pattern: Regex, since: u64 },
}

/// The mutable state of a consumer.
pub(super) struct ConsumerState {
    pub(super) fetcher: Fetcher,
    pub(super) subscription: SubscriptionMode,
    pub(super) membership: Option<Membership>,
    pub(super) listener: Arc<dyn RebalanceListener>,
    /// The partition counts that this member used when it ran the assignor as leader.
    pub(super) assigned_counts: BTreeMap<Arc<str>, usize>,
    pub(super) next_auto_commit: Duration,
}

impl ConsumerState {
    /// Updates a pattern subscription from new metadata, and rejoins if the leader sees a changed partition
    /// count.
    pub(super) fn follow_view(&mut self, view: &Metadata, exclude_internal: bool) {
        let Some(member) = &mut self.membership else {
            return;
        };
        if let SubscriptionMode::Pattern { pattern, since } = &self.subscription
            && view.answers(*since)
        {
            let matching = view.topics.values().filter(|topic| {
                topic.error.is_none()
                    && pattern.is_match(&topic.name)
                    && !(exclude_internal && topic.is_internal)
            });
            let names: BTreeSet<Arc<str>> = matching.map(|topic| Arc::clone(&topic.name)).collect();
            member.set_topics(names);
        }
        if self.assigned_counts.is_empty() && member.is_leader() && member.is_stable() {
            // A restarted static member can be the leader of a generation for which it did not run the
            // assignor.
            let known =
                |topic: &Arc<str>| Some((Arc::clone(topic), view.topics.get(topic)?.partitions.len()));
            self.assigned_counts = member.topics().iter().filter_map(known).collect();
        }
        if member.is_leader() && member.is_stable() && has_changed(view, &self.assigned_counts) {
            tracing::info!("the partitions of a subscribed topic changed; rebalancing");
            member.request_rejoin();
        }
    }
}

impl fmt::Debug for ConsumerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State").field("subscription", &self.subscription).finish_non_exhaustive()
    }
}

/// One consumer.
#[derive(Debug)]
pub(super) struct ConsumerCore {
    pub(super) config: ConsumerConfig,
    pub(super) cluster: Cluster,
    pub(super) group: Option<CoordinatorLink>,
    pub(super) assignors: Vec<Arc<dyn Assignor>>,
    pub(super) commits: mpsc::Sender<CommitJob>,
    pub(super) state: Mutex<ConsumerState>,
    /// Wakes the driver.
    pub(super) wake: Notify,
    /// Wakes a waiting poll.
    pub(super) ready: Notify,
    closed: AtomicBool,
    /// Registers this consumer with the shared fetch cache.
    _reader: Option<Arc<()>>,
}

impl ConsumerCore {
    /// Creates the state of a consumer without a subscription.
    pub(super) fn new(
        config: ConsumerConfig,
        cluster: Cluster,
        assignors: Vec<Arc<dyn Assignor>>,
        commits: mpsc::Sender<CommitJob>,
    ) -> Self {
        let group = config
            .group_id
            .clone()
            .map(|group_id| CoordinatorLink::new(CoordinatorOf::Group, group_id, cluster.clone()));
        let reader = group.as_ref().and(cluster.shared_fetches()).map(SharedFetches::reader);
        let settings = FetcherSettings::of(&config, cluster.retry_backoff());
        let state = ConsumerState {
            fetcher: Fetcher::new(settings, network::random()),
            subscription: SubscriptionMode::None,
            membership: None,
            listener: Arc::new(NoListener),
            assigned_counts: BTreeMap::new(),
            next_auto_commit: network::now().monotonic + config.auto_commit_interval,
        };
        Self {
            config,
            cluster,
            group,
            assignors,
            commits,
            state: Mutex::new(state),
            wake: Notify::new(),
            ready: Notify::new(),
            closed: AtomicBool::new(false),
            _reader: reader,
        }
    }

    /// Changes the state and wakes the driver.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut ConsumerState) -> T) -> T {
        let result = change(&mut self.state.lock());
        self.wake.notify_one();
        result
    }

    /// Changes the member, if there is one, and wakes the driver.
    pub(super) fn change_member(&self, change: impl FnOnce(&mut Membership, Duration)) {
        let now = network::now().monotonic;
        self.change(|state| {
            if let Some(member) = &mut state.membership {
                change(member, now);
            }
        });
    }

    /// Returns the assignor called `name`.
    pub(super) fn assignor(&self, name: &str) -> Option<Arc<dyn Assignor>> {
        self.assignors.iter().find(|assignor| assignor.name() == name).map(Arc::clone)
    }

    /// Returns the rebalance listener.
    pub(super) fn listener(&self) -> Arc<dyn RebalanceListener> {
        Arc::clone(&self.state.lock().listener)
    }

    /// Stops the driver and the commit task.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.cluster.stop_creating_topics();
        self.end_commits();
        self.wake.notify_one();
        self.ready.notify_one();
    }

    /// Whether the consumer was closed.
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Takes the buffered records, unless an error must be reported first.
    pub(super) fn take(&self) -> Result<Polled, PollError> {
        if self.is_closed() {
            return Err(PollError::Closed);
        }
        let mut state = self.state.lock();
        if matches!(state.subscription, SubscriptionMode::None) {
            return Err(PollError::NothingToPoll);
        }
        if let Some(error) = state.fetcher.take_error() {
            return Err(error);
        }
        if let Some(code) = state.membership.as_ref().and_then(Membership::failure) {
            state.membership.iter_mut().for_each(Membership::clear_failure);
            return Err(PollError::Group {
                group_id: self.config.group_id.clone().unwrap_or_default(),
                code,
            });
        }
        let batches = state.fetcher.take(self.config.max_poll_records as usize)?;
        let has_freed_room = std::mem::take(&mut state.fetcher.has_freed_room);
        drop(state);
        // The metadata task has logged the cause.
        if batches.is_empty() && self.cluster.rejection().is_some() {
            let group_id = self.config.group_id.clone().unwrap_or_default();
            return Err(PollError::Group {
                group_id,
                code: tidemill_protocol::ErrorCode::SaslAuthenticationFailed,
            });
        }
        if has_freed_room {
            self.wake.notify_one();
        }
        Ok(Polled { batches })
    }

    /// Returns how long the driver sleeps when nothing is due.
    pub(super) fn idle_interval(&self) -> Duration {
        self.config.heartbeat_interval
    }
}
