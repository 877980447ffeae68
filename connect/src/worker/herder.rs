//! The herder, which serves the REST handlers and keeps the running tasks in line with the stored
//! configuration.
//!
//! The config topic is the desired state. After each change to it or to the group assignment, and periodically, the
//! worker reconciles: the leader updates the task configurations, and then each worker stops and starts its own tasks.
//!
//! * Changes, reconciliation and shutdown hold the lock `changes`, so they never overlap on one worker.
//! * Only the leader changes connectors and their task configurations.
//! * A worker that has lost the storage topics to another (`storage::ownership`) stops all its tasks.
//!
//! The herder's modifying operations are in `changes` and `offsets`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tidemill_access::Authorizer;
use tidemill_client::{Admin, AdminError, ConfigError};
use tidemill_connect_api::Config;
use tidemill_environment::SystemClock;
use tokio::sync::{Mutex, MutexGuard};

use super::request_error::RequestError;
use super::running_tasks::RunningTasks;
use super::task_generation::TaskGenerator;
use super::task_job::SharedState;
use super::task_metrics::TaskMetrics;
use super::verify::Verifications;
use crate::cluster::GroupMember;
use crate::config::WorkerConfig;
use crate::loggers::{self, Loggers};
use crate::plugins::{Plugins, is_sink};
use crate::storage::StorageOwner;
use crate::storage::{
    ConfigTopic, OffsetTopic, Status, StatusTopic, StorageError, StoredConnector, TaskId, TaskState,
};

/// An error that prevents the herder from starting.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("invalid Kafka client configuration for the worker")]
    Client(#[from] ConfigError),
    #[error("cannot reach the Kafka cluster; check bootstrap.servers")]
    Cluster(#[from] AdminError),
    #[error(
        "exactly.once.source.support=enabled needs transactions, which the Kafka cluster does not support"
    )]
    NoTransactions,
}

/// The addresses of a worker's REST API.
pub(crate) struct WorkerAddress {
    pub(crate) listener: SocketAddr,
    /// The advertised `host:port`, which is also the `worker_id` in statuses.
    pub(crate) id: String,
}

/// Manages the connectors and tasks of a worker.
pub(crate) struct Herder {
    pub(super) shared: Arc<SharedState>,
    task_generator: TaskGenerator,
    tasks: RunningTasks,
    /// `None` if the worker is not in a group.
    member: Option<GroupMember>,
    /// This worker's claim to the storage topics.
    owner: StorageOwner,
    pub(crate) loggers: Loggers,
    /// The worker's own admin client, without any connector's overrides.
    pub(crate) admin: Admin,
    /// Authorizes REST requests.
    pub(crate) authorizer: Authorizer,
    /// The config topic offset up to which cluster-wide log levels have been applied.
    levels_until: AtomicI64,
    /// Held for the duration of each change, to serialize changes.
    pub(super) changes: Mutex<()>,
    pub(super) verifications: Verifications,
}

impl Herder {
    /// Loads the stored state and starts this worker's tasks.
    pub(crate) async fn open(
        config: WorkerConfig,
        plugins: Plugins,
        loggers: Loggers,
        address: WorkerAddress,
        authorizer: Authorizer,
    ) -> Result<Arc<Self>, OpenError> {
        let WorkerAddress { listener, id: worker_id } = address;
        let clock = Arc::new(SystemClock::new());
        let admin = config.admin(&Config::new()).and_then(Admin::connect)?;
        if config.is_exactly_once && !admin.cluster_features().await?.has_transactions {
            return Err(OpenError::NoTransactions);
        }
        // Open the topics concurrently, because each new topic must wait for a leader election.
        let (configs, offsets, statuses) = tokio::try_join!(
            ConfigTopic::open(&config),
            OffsetTopic::open(&config),
            StatusTopic::open(&config, worker_id.clone()),
        )?;
        let owner = StorageOwner::new(&config, listener);
        owner.claim(&configs, &config.config_topic.name).await?;
        let shared = Arc::new(SharedState {
            cluster_id: admin.describe_cluster().await?.cluster_id,
            configs,
            offsets,
            statuses,
            clock: Arc::clone(&clock) as _,
            plugins,
            config,
        });
        let config = &shared.config;
        let member = config.group.as_ref().map(|group| GroupMember::join(config, group, worker_id, clock));
        let herder = Arc::new(Self {
            task_generator: TaskGenerator(Arc::clone(&shared)),
            tasks: RunningTasks::new(Arc::clone(&shared)),
            member: member.transpose()?,
            owner,
            loggers,
            admin,
            authorizer,
            levels_until: AtomicI64::new(shared.configs.end()),
            changes: Mutex::default(),
            verifications: Verifications::default(),
            shared,
        });
        herder.reconcile().await;
        Ok(herder)
    }

    /// Applies configuration and assignment changes for as long as the worker runs.
    pub(crate) async fn follow(self: Arc<Self>) {
        tokio::join!(self.follow_changes(), self.owner.defend(&self.shared.configs));
    }

    async fn follow_changes(&self) {
        /// The interval at which failed steps are retried when nothing changes.
        const RETRY_INTERVAL: Duration = Duration::from_secs(30);
        let mut stored = self.shared.configs.changes();
        loop {
            let assigned = async {
                match &self.member {
                    Some(member) => member.changed().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                Ok(()) = stored.changed() => {}
                () = assigned => {}
                () = tokio::time::sleep(RETRY_INTERVAL) => {}
            }
            self.follow_levels();
            let _changes = self.changes.lock().await;
            self.reconcile().await;
            if self.outage().is_none() {
                self.shared.statuses.republish().await;
            }
        }
    }

    /// Applies the cluster-wide log levels that were set since the last call.
    fn follow_levels(&self) {
        let configs = &self.shared.configs;
        let until = configs.end();
        let since = self.levels_until.swap(until, Ordering::Relaxed);
        for (logger, level) in configs.levels_since(since) {
            if let Some(level) = loggers::level(&level) {
                self.loggers.set(&logger, level, self.shared.clock.now().wall_ms);
            }
        }
    }

    /// Reconciles with the stored configuration: updates task configurations if this worker is the leader,
    /// then starts and stops local tasks.
    pub(super) async fn reconcile(&self) {
        let is_evicted = self.owner.is_evicted(&self.shared.configs);
        if self.is_leader() && !is_evicted {
            self.task_generator.reconcile().await;
        }
        let is_mine =
            |task: &TaskId| !is_evicted && self.member.as_ref().is_none_or(|member| member.has(task));
        let running = self.tasks.follow(is_mine).await;
        if let Some(member) = &self.member {
            member.update_tasks(self.shared.configs.all_tasks(), running);
        }
    }

    fn is_leader(&self) -> bool {
        self.member.as_ref().is_none_or(GroupMember::is_leader)
    }

    /// Returns the leader's `host:port`, or an error if there is no leader; `None` if this worker is the
    /// leader.
    pub(crate) fn other_leader(&self) -> Option<Result<String, RequestError>> {
        let member = self.member.as_ref().filter(|member| !member.is_leader())?;
        Some(member.leader().ok_or(RequestError::NoLeader))
    }

    /// Takes the change lock. Fails unless this worker is the leader.
    pub(super) async fn change(&self) -> Result<MutexGuard<'_, ()>, RequestError> {
        let change = self.changes.lock().await;
        if self.is_leader() { Ok(change) } else { Err(RequestError::NotLeader) }
    }

    /// Stops all tasks.
    pub(crate) async fn stop(&self) {
        let _change = self.changes.lock().await;
        let timeout = self.shared.config.shutdown_timeout;
        self.verifications.cancel_all();
        drop(self.tasks.follow(|_| false).await);
        if let Some(member) = &self.member {
            member.leave(timeout).await;
        }
        self.owner.release(&self.shared.configs, Duration::from_secs(1)).await;
    }

    /// Drops all tasks without committing offsets or leaving the group, to simulate a crash.
    pub(crate) async fn abandon(&self) {
        self.member.iter().for_each(GroupMember::abandon);
        self.verifications.cancel_all();
        self.tasks.abandon().await;
    }

    /// Waits until no change is in progress.
    pub(crate) async fn wait_until_idle(&self) {
        drop(self.changes.lock().await);
        self.tasks.wait_until_idle().await;
    }

    /// Returns the available connector plugins.
    pub(crate) fn plugins(&self) -> &Plugins {
        &self.shared.plugins
    }

    /// Returns the id of the Kafka cluster.
    pub(crate) fn cluster_id(&self) -> &str {
        &self.shared.cluster_id
    }

    /// Returns the worker configuration.
    pub(crate) fn config(&self) -> &WorkerConfig {
        &self.shared.config
    }

    /// Returns all connectors by name.
    pub(crate) fn connectors(&self) -> BTreeMap<String, StoredConnector> {
        let configs = &self.shared.configs;
        let names = configs.names().into_iter();
        names.filter_map(|name| configs.get(&name).map(|connector| (name, connector))).collect()
    }

    /// Returns a connector as it is stored.
    pub(crate) fn connector(&self, name: &str) -> Result<StoredConnector, RequestError> {
        let connector = self.shared.configs.get(name);
        connector.ok_or_else(|| RequestError::UnknownConnector { connector: name.to_owned() })
    }

    /// Returns a configuration with its secrets hidden.
    pub(crate) fn shown(&self, config: &Config) -> Config {
        self.plugins().shown(config, &self.config().secrets)
    }

    /// Returns the status of a connector or one of its tasks.
    pub(crate) fn status(&self, name: &str, task: Option<usize>) -> Status {
        let mut status = self.shared.statuses.get(name, task);
        if !status.state.is_active() {
            return status;
        }
        let id = task.map(|number| TaskId { connector: name.to_owned(), number });
        let is_unassigned =
            self.member.as_ref().zip(id).is_some_and(|(member, id)| member.is_unassigned(&id));
        let outage = self.outage();
        if is_unassigned || outage.is_some() {
            status.state = TaskState::Unassigned;
            status.trace = outage.map(str::to_owned);
        }
        status
    }

    /// Returns why no task can make progress, if the worker has lost its cluster or its group.
    pub(crate) fn outage(&self) -> Option<&'static str> {
        /// Shorter interruptions, such as a leader election, are not reported.
        const MIN_OUTAGE: Duration = Duration::from_secs(10);
        if self.shared.statuses.cluster_unreachable_for() > MIN_OUTAGE {
            return Some("The worker cannot reach any Kafka broker.");
        }
        if self.owner.is_evicted(&self.shared.configs) {
            return Some(
                "A worker of another group has taken over the storage topics, so this one runs no tasks.",
            );
        }
        let is_cut_off = self.member.as_ref().is_some_and(GroupMember::is_cut_off);
        is_cut_off.then_some("The worker has lost its group coordinator and is rejoining the group.")
    }

    /// Returns the metrics of all tasks on this worker.
    pub(crate) async fn metrics(&self) -> BTreeMap<TaskId, Arc<TaskMetrics>> {
        self.tasks.metrics().await
    }

    /// Returns the number of rebalances and the time since the last one; `None` if the worker is not in a
    /// group.
    pub(crate) fn rebalances(&self) -> Option<(u64, Duration)> {
        self.member.as_ref().map(GroupMember::rebalances)
    }

    /// Returns whether a configuration belongs to a sink connector.
    pub(crate) fn is_sink(&self, config: &Config) -> bool {
        let plugin = config.get("connector.class").and_then(|class| self.plugins().find(class));
        plugin.is_some_and(|plugin| is_sink(plugin.as_ref()))
    }
}
